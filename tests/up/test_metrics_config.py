"""The folder of prometheus.yml."""

import shutil
import tempfile

import yaml

from kchaos.up.metrics import config as metrics_config


def test_only_what_a_killed_cluster_has_left_is_removed(tmp_path, monkeypatch):
    odd = tmp_path / 'a "b": #é'
    odd.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(odd))
    with metrics_config.written("https://[::1]:1/kchaos/metrics", "token", "PEM") as path:
        (job,) = yaml.safe_load(path.read_text(encoding="utf-8"))["scrape_configs"]
        assert job["tls_config"]["ca_file"] == str(path.with_name("ca.crt"))
        shutil.copytree(path.parent, f"{path.parent}-killed")
        metrics_config.remove_stale()
        assert list(odd.iterdir()) == [path.parent]
    assert list(odd.iterdir()) == []

# `make docs` writes the manual to site/. Its pages open offline; only the search needs a server.
site_name: kchaos
site_description: Chaos and property testing for Kubernetes manifests, controllers and etcd
docs_dir: docs
use_directory_urls: false
strict: true
theme:
  name: material
  font: false
  features: [navigation.instant.progress, navigation.sections, navigation.top, content.code.copy, toc.integrate]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, toggle: {icon: material/weather-night, name: dark}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, toggle: {icon: material/weather-sunny, name: light}}
plugins: [search]
markdown_extensions:
  - tables
  - admonition
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences
validation: {links: {not_found: warn, anchors: warn, unrecognized_links: warn}}
nav:
  - README.md
  - install.md
  - Check an application:
      - applications/README.md
      - applications/concepts.md
      - applications/files.md
      - applications/repositories.md
      - applications/programs.md
      - applications/needs.md
      - applications/operators.md
      - applications/node-upgrades.md
      - applications/snapshots.md
      - applications/properties.md
      - applications/campaigns.md
      - applications/upgrades.md
      - applications/versions.md
      - applications/reports.md
      - applications/findings.md
      - applications/fix.md
      - applications/verify.md
      - applications/load.md
      - applications/memory.md
      - applications/autoscalers.md
      - applications/alerts.md
      - applications/clusters.md
      - applications/karmada.md
      - applications/many-runs.md
      - applications/pull-requests.md
      - applications/ci.md
      - applications/pytest.md
      - applications/state-machines.md
      - applications/queries.md
      - applications/strategies.md
      - applications/chart-values.md
  - A cluster for tests:
      - cluster/README.md
      - cluster/api.md
      - cluster/time.md
      - cluster/dashboard.md
      - cluster/metrics.md
      - cluster/logs.md
      - cluster/several.md
  - Test a controller:
      - controllers/README.md
      - controllers/inputs.md
      - controllers/checks.md
      - controllers/pytest.md
  - etcd:
      - etcd/README.md
      - etcd/upgrades.md
      - etcd/own-data.md
      - etcd/wal.md
      - etcd/power-cuts.md
      - etcd/auth.md
      - etcd/control-plane.md
      - etcd/simulated.md
  - Security:
      - security/README.md
      - security/certificates.md
      - security/api-server.md
      - security/secrets.md
      - security/state-machine.md
  - Reference:
      - reference/README.md
      - reference/commands.md
      - reference/faults.md
      - reference/properties.md
      - reference/kchaos-yaml.md
      - reference/versions.md
      - reference/result.md
      - reference/run.md
      - reference/etcd-run.md
      - reference/operator.md
      - reference/outages.md
      - reference/combinations.md
      - reference/clients.md
  - "How it works, and how far to trust it":
      - trust/README.md
      - trust/conformance.md
      - trust/conformance-suite.md
      - trust/etcd-model.md
      - trust/real-cluster.md
      - trust/deployers.md
      - trust/outages.md
      - trust/first-items.md
      - trust/healthy.md
      - trust/laws.md
      - trust/sample-answers.md
      - trust/operators.md
      - trust/mutants.md
      - trust/etcd-mutants.md
      - trust/speed.md
      - Decisions:
          - adr/0001-boot-once.md
          - adr/0002-one-fault-at-a-time.md
          - adr/0003-severity-of-assumptions.md
          - adr/0004-forced-detach.md
          - adr/0005-cel-by-its-authors.md
          - adr/0006-documentation-site.md
          - adr/0007-peer-proxies-of-processes.md
          - adr/0008-containers.md
          - adr/0009-control-plane-on-etcd.md
          - adr/0010-disk-model.md
          - adr/0011-operations-on-etcd.md
          - adr/0012-load-as-a-fluid.md
          - adr/0013-served-cluster.md
          - adr/0014-security-layer.md
          - adr/0015-controllers-under-test.md
          - adr/0016-no-compiled-code.md
          - adr/0017-shared-runs.md
          - adr/0018-upkeep-in-closed-form.md
          - adr/0019-watching-a-cluster.md
          - adr/0020-several-clusters.md
          - adr/0021-reference-etcd.md
          - adr/0022-causes.md
          - adr/0023-read-as-deployed.md
          - adr/0024-upgrade-as-a-step.md
          - adr/0025-needs.md
          - adr/0026-recipes.md
          - adr/0027-snapshots.md
          - adr/0028-verify.md
          - adr/0029-copies-of-own-data.md
          - adr/0030-cache.md
          - adr/0031-diagnosis.md
          - adr/0032-tests-that-drive-a-cluster.md
          - adr/0033-drawn-applications.md
          - adr/0034-pull-requests.md
          - adr/0035-one-ranking.md

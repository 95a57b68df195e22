"""Which workloads keep data, where it lies, and how long that lasts."""

import pytest

from kchaos.models.data_programs import PROGRAMS, program_of
from kchaos.models.datastores import Lasts, Worth, store, stores
from kchaos.models.datavolume import words
from kchaos.models.manifests.redact import hashed


def workload(image, kind="Deployment", mounts=None, volumes=(), replicas=1, claims=(), **more):
    """Return a workload of one container; ``mounts``: path to volume."""
    container = {
        "name": "db",
        "image": image,
        "volumeMounts": [{"name": v, "mountPath": p} for p, v in (mounts or {}).items()],
        **more,
    }
    spec = {"containers": [container], "volumes": list(volumes)}
    top = {"replicas": replicas, "template": {"spec": spec}}
    if claims:
        top["volumeClaimTemplates"] = [{"metadata": {"name": name}} for name in claims]
    return {"kind": kind, "metadata": {"name": "db"}, "spec": spec if kind == "Pod" else top}


CLAIM = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
EMPTY = {"name": "data", "emptyDir": {}}


@pytest.mark.parametrize(
    ("image", "name"),
    [
        ("mongo:7", "MongoDB"),
        ("docker.io/library/mongo:4.4.6", "MongoDB"),
        ("registry.example/team/postgres:16-alpine", "PostgreSQL"),
        ("localhost:5000/postgres", "PostgreSQL"),
        ("docker.io/bitnami/postgresql-repmgr:17.6.0-debian-12-r2", "PostgreSQL"),
        ("postgis/postgis:16-3.4", "PostgreSQL"),
        ("mcr.microsoft.com/mssql/server:2022-latest", "SQL Server"),
        ("mcr.microsoft.com/azure-sql-edge", "SQL Server"),
        ("percona/percona-server:8.0", "MySQL"),
        ("percona:8.0", "MySQL"),
        ("percona/percona-server-mongodb:7.0", "MongoDB"),
        ("mysql/mysql-server:8.0.28", "MySQL"),
        ("acme/rs-mysql-db:latest", "MySQL"),
        ("rabbitmq:3-management@sha256:00", "RabbitMQ"),
        ("registry:2", "Docker Registry"),
        ("quay.io/prometheuscommunity/postgres-exporter:v0.15.0", None),
        ("prom/mysqld-exporter", None),
        ("mongo-express:1", None),
        ("rediscommander/redis-commander", None),
        ("bitnami/pgbouncer:1", None),
        ("dpage/pgadmin4:8", None),
        ("mysql/mysql-router:8.0.27", None),
        ("ghcr.io/zalando/postgres-operator:v2", None),
        ("acme/postgres-backup:16", None),
        ("acme/postgres-client", None),
        ("acme/shop-migrations:1", None),
        ("acme/wait-for-postgres", None),
        ("hello-app-redis:1.0", None),
        ("quay.io/prometheus/node-exporter", None),
        ("acme/service-registry:1", None),
        ("nginx", None),
        ("", None),
    ],
)
def test_an_image_is_known_by_the_words_of_its_name(image, name):
    """Private copies are the same program; exporters, operators and clients are not."""
    found = program_of(image)
    assert (found.name if found else None) == name


def test_a_database_that_does_not_say_which_is_known_by_its_port():
    """``catalogue-db`` at 3306 is a MySQL; ``catalogue`` at 3306 is whatever it is."""
    assert program_of("acme/catalogue-db:0.3", (3306,)).name == "MySQL"
    assert program_of("acme/catalogue:0.3", (3306,)) is None


def test_every_program_names_its_source_and_its_folders():
    """The table is complete: a source a row, and absolute paths."""
    for one in PROGRAMS:
        assert one.source.startswith("https://")
        assert all(path.startswith("/") for path in (*one.paths, one.declares or "/"))


def test_data_without_a_volume_is_in_the_container():
    """A Deployment of mongo without any volume: each pod begins empty, and a second one is a second database."""
    found = store(workload("mongo:7"))
    assert (found.path, found.lasts, found.volume, found.single, found.lost) == (
        "/data/db",
        Lasts.CONTAINER,
        "",
        True,
        True,
    )


@pytest.mark.parametrize(
    ("volume", "lasts"),
    [
        ({"emptyDir": {}}, Lasts.POD),
        ({"ephemeral": {"volumeClaimTemplate": {}}}, Lasts.POD),
        ({}, Lasts.POD),
        ({"hostPath": {"path": "/mnt"}}, Lasts.NODE),
        ({"persistentVolumeClaim": {"claimName": "x"}}, Lasts.BEYOND),
        ({"nfs": {"server": "a", "path": "/"}}, Lasts.BEYOND),
        ({"csi": {"driver": "nfs.csi.k8s.io"}}, Lasts.BEYOND),
        ({"csi": {"driver": "secrets-store.csi.k8s.io"}}, Lasts.POD),
        ({"gcePersistentDisk": {"pdName": "x"}}, Lasts.BEYOND),
    ],
)
def test_how_long_each_sort_of_volume_lasts(volume, lasts):
    """Claims, disks and shares outlast a pod; what is made with it goes with it."""
    found = store(workload("mysql:8", mounts={"/var/lib/mysql": "data"}, volumes=[{"name": "data", **volume}]))
    assert (found.lasts, found.volume) == (lasts, "data")


@pytest.mark.parametrize("volume", [{"emptyDir": {}}, {"hostPath": {"path": "/mnt"}}])
def test_the_volume_that_is_replaced_is_named(volume):
    """Whatever sort it is."""
    obj = workload("mysql:8", mounts={"/var/lib/mysql": "data"}, volumes=[{"name": "data", **volume}])
    assert "in place of the volume data, mounted at /var/lib/mysql" in words(obj, store(obj))


def test_a_claim_template_of_a_statefulset_lasts():
    """The twin of a StatefulSet with an emptyDir is fine."""
    kept = store(workload("postgres:16", "StatefulSet", {"/var/lib/postgresql/data": "data"}, claims=["data"]))
    lost = store(workload("postgres:16", "StatefulSet", {"/var/lib/postgresql/data": "data"}, [EMPTY]))
    assert (kept.lost, lost.lost) == (False, True)


def test_a_volume_at_the_wrong_path_does_not_hold_the_data():
    """It is there, and the database writes elsewhere: said with where it is mounted."""
    found = store(workload("mysql:8", mounts={"/var/lib/mysqldata": "data"}, volumes=[CLAIM]))
    assert (found.lost, found.path, found.beside) == (True, "/var/lib/mysql", ("data", "/var/lib/mysqldata"))


def test_an_image_of_its_own_may_keep_its_data_elsewhere():
    """Of ``acme-mysql`` with a volume of its own nobody knows the path better than its owner."""
    assert not store(workload("acme/acme-mysql:8", mounts={"/srv/data": "data"}, volumes=[CLAIM])).lost


def test_a_mount_above_what_the_image_declares_as_its_volume_holds_nothing():
    """containerd puts an empty volume at /data/db unless a mount has exactly that path."""
    assert store(workload("mongo:7", mounts={"/data": "data"}, volumes=[CLAIM])).lost
    assert store(workload("postgres:16", mounts={"/var/lib/postgresql": "data"}, volumes=[CLAIM])).lost
    assert not store(workload("postgres:18", mounts={"/var/lib/postgresql": "data"}, volumes=[CLAIM])).lost
    below = {"env": [{"name": "PGDATA", "value": "/var/lib/postgresql/mine"}]}
    assert not store(workload("postgres:16", mounts={"/var/lib/postgresql": "data"}, volumes=[CLAIM], **below)).lost


@pytest.mark.parametrize(
    "more",
    [
        {"env": [{"name": "PGDATA", "value": "/pg/data/16"}]},
        {"env": [{"name": "PGDATA", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "folder"}}}]},
        {"envFrom": [{"configMapRef": {"name": "whole"}}]},
        {"args": ["postgres", "-D", "/pg/data/16"]},
        {"command": ["sh", "-c", "exec postgres -D /pg/data/16"]},
    ],
)
def test_the_folder_may_be_named_in_variables_and_arguments(more):
    """A mount that covers it holds the data, and the official folder does not count any more."""
    configs = {"settings": {"folder": "/pg/data/16"}, "whole": {"PGDATA": "/pg/data/16"}}
    assert not store(workload("postgres:16", mounts={"/pg": "data"}, volumes=[CLAIM], **more), configs).lost
    assert store(
        workload("postgres:16", mounts={"/var/lib/postgresql/data": "data"}, volumes=[CLAIM], **more), configs
    ).lost


@pytest.mark.parametrize(
    ("image", "args", "worth"),
    [
        ("redis:7", [], Worth.AGAIN),
        ("redis:7", ["--appendonly", "yes"], Worth.DATA),
        ("redis:7", ["redis-server", "--save", "", "--appendonly", "no"], Worth.NOTHING),
        ("redis:7", ["redis-server", "/etc/s.conf", "--sentinel"], Worth.NOTHING),
        ("memcached", [], Worth.NOTHING),
        ("nats:2", [], Worth.NOTHING),
        ("nats:2", ["-js"], Worth.DATA),
        ("hashicorp/consul", [], Worth.NOTHING),
        ("hashicorp/consul", ["agent", "-server", "-bootstrap"], Worth.DATA),
        ("hashicorp/vault", [], Worth.NOTHING),
        ("mongo:7", ["mongos", "--configdb", "c/a:27019"], Worth.NOTHING),
    ],
)
def test_what_a_program_keeps_depends_on_how_it_is_started(image, args, worth):
    """A cache is no database, and what runs in memory loses nothing."""
    assert store(workload(image, args=args)).worth is worth


def test_a_client_in_a_database_image_keeps_nothing():
    """postgres:16 is also how people get pg_dump."""
    assert (
        store(
            workload("postgres:16", command=["sh", "-c", "while true; do pg_dump shop > /backup/x; sleep 3600; done"])
        )
        is None
    )
    assert store(workload("postgres:16", "Job")) is None


def test_members_of_one_database_are_not_two():
    """A StatefulSet of several, or one that is told how to find others, may grow; a single one may not, whatever its kind."""
    assert store(workload("postgres:16", "StatefulSet", claims=["data"])).single
    assert store(workload("postgres:16", "Deployment", replicas=2)).single
    assert not store(workload("mongo:7", "StatefulSet", replicas=3)).single
    assert not store(workload("mongo:7", "StatefulSet", args=["--replSet", "rs0"])).single


def test_databases_in_sidecars_and_bare_pods_count():
    """The container with the greatest loss comes first."""
    pod = workload("postgres:16", "Pod")
    pod["spec"]["containers"].insert(0, {"name": "app", "image": "acme/app"})
    pod["spec"]["containers"].insert(0, {"name": "cache", "image": "redis:7"})
    assert [one.container for one in stores(pod)] == ["db", "cache"]
    native = workload("acme/app")
    native["spec"]["template"]["spec"]["initContainers"] = [
        {"name": "mongo", "image": "mongo:7", "restartPolicy": "Always"}
    ]
    assert store(native).container == "mongo"


def test_a_workload_without_any_known_program_keeps_nothing_that_is_known():
    """Nothing is claimed, also of text that is no manifest yet."""
    assert store(workload("nginx")) is None
    assert store({"kind": "Deployment", "spec": {"template": None}}) is None


def test_variables_are_understood_by_their_hashes():
    """The loader keeps no value of a variable: what it says is told by comparing hashes."""
    arbiter = {"env": [{"name": "MONGODB_REPLICA_SET_MODE", "value": hashed("arbiter")}]}
    assert store(workload("bitnami/mongodb:8", "StatefulSet", **arbiter)).worth is Worth.NOTHING
    folder = {"env": [{"name": "PGDATA", "value": hashed("/pg/data")}]}
    assert store(workload("postgres:16", mounts={"/pg": "data"}, volumes=[CLAIM], **folder)).path == "/pg/data"
    elsewhere = {"env": [{"name": "PGDATA", "value": hashed("/pg/of/ours")}]}
    assert not store(workload("postgres:16", mounts={"/pg": "data"}, volumes=[CLAIM], **elsewhere)).lost
    assert store(workload("postgres:16", **elsewhere)).lost


def test_members_in_a_deployment_are_one_database():
    """Told how to find each other, three pods are no three databases; each lacks a disk of its own."""
    found = store(workload("acme/etcd:3", replicas=3, args=["--initial-cluster", "a=http://a:2380"]))
    assert (found.single, found.lost) == (False, True)

"""A table of programs that store data and where they store it, each with its source page or Dockerfile.

Only the name of an image is known, so :func:`program_of` matches the words in it:
``registry.example/team/postgres:16-alpine`` is PostgreSQL, ``postgres-exporter`` is not.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import NamedTuple

GITHUB = "https://github.com/"
LIBRARY = GITHUB + "docker-library/"


class Program(NamedTuple):
    """One program that stores data.

    - ``words``: its names in image references.
    - ``paths``: its data directories, starting with that of the official image.
    - ``env``, ``flags``: the variables and flags that set another directory.
    - ``image_volume``: the official image's VOLUME. The container runtime creates an empty volume there unless a mount
      has
      exactly that path.
    - ``group``: the group that must own the directory (``fsGroup``); 0 if the image sets ownership itself.
    - ``beneath``: it needs an empty directory, so it needs a subPath: a new disk contains ``lost+found``.
    - ``since``: the first major version that the row applies to. An image without a version counts as the newest.
    - ``rebuildable``: its data is a cache or can be rebuilt.
    - ``unless``: the use in which losing the data is harmless.
    - ``needs_hostname``: its directory is named after the host, whose name changes with each new pod of a Deployment.

    These fields list markers to look for in a container's arguments and variables:

    - ``stateless_if``: with any of them, it stores nothing.
    - ``stateful_if``: if not empty, it stores data only with one of them.
    - ``important_if``: the data matters, despite ``rebuildable``.
    - ``members``: several pods form one database.
    - ``votes``: this member only votes and has no data.
    """

    name: str
    words: tuple[str, ...]
    paths: tuple[str, ...]
    source: str
    env: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()
    image_volume: str = ""
    group: int = 0
    beneath: bool = False
    port: int = 0
    since: int = 0
    stateless_if: tuple[str, ...] = ()
    stateful_if: tuple[str, ...] = ()
    rebuildable: bool = False
    important_if: tuple[str, ...] = ()
    members: tuple[str, ...] = ()
    unless: str = ""
    needs_hostname: bool = False
    votes: tuple[str, ...] = ()


_POSTGRES = ("postgres", "postgresql", "postgis", "timescaledb", "pgvector", "spilo")
_POSTGRES_MEMBERS = ("REPMGR_", "PATRONI_", "POSTGRESQL_REPLICATION_MODE", "KUBERNETES_SCOPE_LABEL")

PROGRAMS: tuple[Program, ...] = (
    Program(
        "PostgreSQL",
        _POSTGRES,
        ("/var/lib/postgresql/18/docker", "/var/lib/postgresql/data", "/bitnami/postgresql", "/home/postgres/pgdata"),
        LIBRARY + "postgres/blob/master/18/bookworm/Dockerfile",
        since=18,
        env=("PGDATA", "POSTGRESQL_DATA_DIR"),
        flags=("-D",),
        image_volume="/var/lib/postgresql",
        port=5432,
        members=_POSTGRES_MEMBERS,
    ),
    Program(
        "PostgreSQL",
        _POSTGRES,
        ("/var/lib/postgresql/data", "/bitnami/postgresql", "/home/postgres/pgdata"),
        LIBRARY + "postgres/blob/master/16/bookworm/Dockerfile",
        env=("PGDATA", "POSTGRESQL_DATA_DIR"),
        flags=("-D",),
        image_volume="/var/lib/postgresql/data",
        beneath=True,
        port=5432,
        members=_POSTGRES_MEMBERS,
    ),
    Program(
        "MySQL",
        ("mysql", "percona", "pxc", "xtradb"),
        ("/var/lib/mysql", "/bitnami/mysql"),
        LIBRARY + "mysql/blob/master/8.0/Dockerfile.oracle",
        env=("MYSQL_DATADIR", "MYSQL_DATA_DIR"),
        flags=("--datadir",),
        image_volume="/var/lib/mysql",
        beneath=True,
        port=3306,
        members=("--group-replication", "group_replication", "wsrep", "MYSQL_REPLICATION_MODE"),
    ),
    Program(
        "MariaDB",
        ("mariadb",),
        ("/var/lib/mysql", "/bitnami/mariadb"),
        GITHUB + "MariaDB/mariadb-docker/blob/master/11.4/Dockerfile",
        env=("MARIADB_DATADIR", "MARIADB_DATA_DIR"),
        flags=("--datadir",),
        image_volume="/var/lib/mysql",
        beneath=True,
        members=("wsrep", "MARIADB_GALERA_", "MARIADB_REPLICATION_MODE"),
    ),
    Program(
        "MongoDB",
        ("mongo", "mongodb"),
        ("/data/db", "/bitnami/mongodb"),
        LIBRARY + "mongo/blob/master/7.0/Dockerfile",
        flags=("--dbpath",),
        image_volume="/data/db",
        port=27017,
        stateless_if=("mongos", "MONGODB_REPLICA_SET_MODE=arbiter"),
        votes=("MONGODB_REPLICA_SET_MODE=arbiter",),
        members=("--replSet", "MONGODB_REPLICA_SET"),
    ),
    Program(
        "SQL Server",
        ("mssql", "sqlserver", "sql-edge"),
        ("/var/opt/mssql",),
        "https://learn.microsoft.com/sql/linux/sql-server-linux-docker-container-configure",
        group=10001,
        port=1433,
    ),
    Program(
        "Redis",
        ("redis", "redisslave", "valkey", "keydb"),
        ("/data", "/bitnami/redis", "/bitnami/valkey"),
        GITHUB + "redis/docker-library-redis/blob/master/7.2/debian/Dockerfile",
        flags=("--dir",),
        image_volume="/data",
        stateless_if=("--sentinel", "redis-sentinel", "--save  ", '--save ""', "--save ''"),
        rebuildable=True,
        important_if=("--appendonly yes", "appendonly yes", "REDIS_AOF_ENABLED=yes"),
        members=("--cluster-enabled yes", "REDIS_CLUSTER_"),
    ),
    Program("Memcached", ("memcached",), (), LIBRARY + "memcached/blob/master/1/debian/Dockerfile"),
    Program(
        "RabbitMQ",
        ("rabbitmq",),
        ("/var/lib/rabbitmq", "/bitnami/rabbitmq", "/opt/bitnami/rabbitmq/.rabbitmq/mnesia"),
        LIBRARY + "rabbitmq/blob/master/4.0/ubuntu/Dockerfile",
        env=("RABBITMQ_MNESIA_BASE", "RABBITMQ_DATA_DIR"),
        image_volume="/var/lib/rabbitmq",
        members=("cluster_formation", "RABBITMQ_CLUSTER_", "RABBITMQ_ERLANG_COOKIE", "K8S_SERVICE_NAME"),
        unless="no message has to survive a restart",
        needs_hostname=True,
    ),
    Program(
        "Elasticsearch",
        ("elasticsearch",),
        ("/usr/share/elasticsearch/data", "/bitnami/elasticsearch"),
        GITHUB + "elastic/dockerfiles/blob/8.15/elasticsearch/Dockerfile",
        env=("path.data",),
        flags=("-Epath.data",),
        group=1000,
        stateless_if=("node.data=false", "node.roles= "),
        members=("discovery.seed_hosts", "cluster.initial_master_nodes", "discovery.zen"),
        unless="the index can be rebuilt",
    ),
    Program(
        "OpenSearch",
        ("opensearch",),
        ("/usr/share/opensearch/data", "/bitnami/opensearch"),
        GITHUB
        + "opensearch-project/opensearch-build/blob/main/docker/release/dockerfiles/opensearch.al2023.dockerfile",
        env=("path.data",),
        group=1000,
        stateless_if=("node.data=false",),
        members=("discovery.seed_hosts", "cluster.initial_master_nodes"),
        unless="the index can be rebuilt",
    ),
    Program(
        "Cassandra",
        ("cassandra",),
        ("/var/lib/cassandra", "/bitnami/cassandra", "/cassandra_data"),
        LIBRARY + "cassandra/blob/master/4.1/Dockerfile",
        env=("CASSANDRA_DATA_DIR",),
        image_volume="/var/lib/cassandra",
        members=("CASSANDRA_SEEDS",),
    ),
    Program(
        "Kafka",
        ("kafka",),
        ("/tmp/kraft-combined-logs", "/var/lib/kafka/data", "/bitnami/kafka", "/kafka"),
        GITHUB + "apache/kafka/blob/trunk/docker/jvm/Dockerfile",
        env=("KAFKA_LOG_DIRS", "KAFKA_LOG_DIR", "KAFKA_CFG_LOG_DIRS"),
        group=1000,
        members=("KAFKA_CONTROLLER_QUORUM_", "KAFKA_CFG_CONTROLLER_QUORUM_", "KAFKA_ZOOKEEPER_CONNECT"),
        unless="no message has to survive a restart",
    ),
    Program(
        "ZooKeeper",
        ("zookeeper",),
        ("/data", "/bitnami/zookeeper", "/var/lib/zookeeper"),
        GITHUB + "31z4/zookeeper-docker/blob/master/3.9.3/Dockerfile",
        env=("ZOO_DATA_DIR",),
        flags=("--data_dir",),
        image_volume="/data",
        members=("ZOO_SERVERS", "ZOOKEEPER_SERVERS", "--servers"),
    ),
    Program(
        "etcd",
        ("etcd",),
        ("/var/lib/etcd", "/bitnami/etcd"),
        GITHUB + "etcd-io/etcd/blob/main/Dockerfile-release.amd64",
        env=("ETCD_DATA_DIR",),
        flags=("--data-dir", "-data-dir"),
        members=("--initial-cluster", "ETCD_INITIAL_CLUSTER"),
    ),
    Program(
        "Consul",
        ("consul",),
        ("/consul/data", "/bitnami/consul"),
        GITHUB + "hashicorp/docker-consul/blob/master/0.X/Dockerfile",
        flags=("-data-dir", "--data-dir"),
        image_volume="/consul/data",
        stateless_if=(" -dev ",),
        stateful_if=(" -server ", " -server=true", "-bootstrap", '"server": true'),
        members=("-retry-join", "-join", "-bootstrap-expect"),
    ),
    Program(
        "Vault",
        ("vault", "openbao"),
        ("/vault/file", "/vault/data"),
        GITHUB + "hashicorp/docker-vault/blob/master/0.X/Dockerfile",
        stateless_if=(" -dev ",),
        stateful_if=(" server ",),
        rebuildable=True,
        important_if=("raft",),
        members=("raft",),
    ),
    Program(
        "MinIO",
        ("minio",),
        ("/data", "/bitnami/minio", "/export"),
        GITHUB + "minio/minio/blob/master/Dockerfile.release",
        flags=("server",),
        image_volume="/data",
        stateless_if=(" gateway ",),
        members=("...}",),
    ),
    Program(
        "InfluxDB",
        ("influxdb",),
        ("/var/lib/influxdb2", "/var/lib/influxdb", "/bitnami/influxdb"),
        GITHUB + "influxdata/influxdata-docker/blob/master/influxdb/2.7/Dockerfile",
        env=("INFLUXDB_DATA_DIR",),
    ),
    Program(
        "Prometheus",
        ("prometheus",),
        ("/prometheus", "/bitnami/prometheus"),
        GITHUB + "prometheus/prometheus/blob/main/Dockerfile",
        flags=("--storage.tsdb.path", "-storage.local.path"),
        image_volume="/prometheus",
        group=65534,
        stateless_if=("--agent ", "--enable-feature=agent"),
        unless="nobody looks at older metrics",
    ),
    Program(
        "ClickHouse",
        ("clickhouse",),
        ("/var/lib/clickhouse", "/bitnami/clickhouse"),
        GITHUB + "ClickHouse/ClickHouse/blob/master/docker/server/README.md",
        members=("CLICKHOUSE_SHARD_ID", "KEEPER"),
    ),
    Program(
        "Neo4j",
        ("neo4j",),
        ("/data", "/bitnami/neo4j"),
        GITHUB + "neo4j/docker-neo4j/blob/master/README.md",
        image_volume="/data",
    ),
    Program(
        "CouchDB",
        ("couchdb",),
        ("/opt/couchdb/data", "/bitnami/couchdb"),
        GITHUB + "apache/couchdb-docker/blob/main/3.3.3/Dockerfile",
        image_volume="/opt/couchdb/data",
        members=("ERL_FLAGS", "NODENAME"),
    ),
    Program(
        "NATS JetStream",
        ("nats",),
        ("/data", "/bitnami/nats"),
        "https://docs.nats.io/nats-server/flags",
        flags=("-sd", "--store_dir"),
        stateful_if=(" -js ", " --js ", "--jetstream", " -sd", "--store_dir"),
        members=("--cluster", "-cluster", "--routes"),
    ),
    Program(
        "CockroachDB",
        ("cockroach", "cockroachdb"),
        ("/cockroach/cockroach-data", "/bitnami/cockroach"),
        GITHUB + "cockroachdb/cockroach/blob/master/build/deploy/Dockerfile",
        flags=("--store", "-s"),
        stateless_if=(" demo ",),
        members=("--join",),
    ),
    Program(
        "OpenLDAP",
        ("openldap", "ldap"),
        ("/var/lib/ldap", "/bitnami/openldap"),
        GITHUB + "osixia/docker-openldap/blob/master/image/Dockerfile",
        members=("LDAP_REPLICATION",),
    ),
    Program(
        "Grafana",
        ("grafana",),
        ("/var/lib/grafana", "/bitnami/grafana"),
        GITHUB + "grafana/grafana/blob/main/Dockerfile",
        env=("GF_PATHS_DATA",),
        group=472,
        stateless_if=("GF_DATABASE_HOST", "GF_DATABASE_URL"),
        rebuildable=True,
    ),
    Program(
        "Gitea",
        ("gitea", "forgejo"),
        ("/data", "/var/lib/gitea"),
        GITHUB + "go-gitea/gitea/blob/main/Dockerfile",
        image_volume="/data",
    ),
    Program(
        "Jenkins",
        ("jenkins",),
        ("/var/jenkins_home", "/bitnami/jenkins"),
        GITHUB + "jenkinsci/docker/blob/master/README.md",
        env=("JENKINS_HOME",),
        image_volume="/var/jenkins_home",
        group=1000,
    ),
    Program(
        "Docker Registry",
        ("=registry", "=harbor-registry"),
        ("/var/lib/registry", "/storage"),
        GITHUB + "distribution/distribution-library-image/blob/master/Dockerfile",
        env=("REGISTRY_STORAGE_FILESYSTEM_ROOTDIRECTORY",),
        image_volume="/var/lib/registry",
        stateless_if=(
            "REGISTRY_STORAGE_S3",
            "REGISTRY_STORAGE_GCS",
            "REGISTRY_STORAGE_AZURE",
            "REGISTRY_PROXY_REMOTEURL",
            "REGISTRY_STORAGE=s3",
            "REGISTRY_STORAGE=gcs",
            "REGISTRY_STORAGE=azure",
        ),
    ),
)

_VARIANT_SUFFIXES = (
    "db",
    "database",
    "server",
    "standalone",
    "single",
    "cluster",
    "ha",
    "galera",
    "repmgr",
    "primary",
    "secondary",
    "master",
    "slave",
    "replica",
    "leader",
    "follower",
    "node",
    "oss",
    "ce",
    "ee",
    "community",
    "enterprise",
    "management",
    "stack",
    "alpine",
    "debian",
    "ubuntu",
    "centos",
    "ubi",
    "rhel",
    "linux",
    "bookworm",
    "bullseye",
    "slim",
    "amd",
    "arm",
    "x86",
    "custom",
    "image",
    "docker",
    "ssl",
    "tls",
    "lts",
    "stable",
    "latest",
    "v",
    "pg",
    "jammy",
    "focal",
)
"""Suffixes that name a variant of the same program. Any other suffix (exporter, operator, ui) is another program."""
_CLIENT_PREFIXES = (
    "app",
    "api",
    "client",
    "web",
    "example",
    "sample",
    "boot",
    "worker",
    "consumer",
    "producer",
    "for",
    "to",
    "with",
    "wait",
    "init",
    "backup",
    "dump",
    "migrate",
    "migration",
    "migrations",
    "test",
    "seed",
    "exporter",
    "plugin",
    "connect",
    "prometheus",
)
"""Prefixes of images that only use the program (``hello-app-redis``, ``wait-for-postgres``)."""
_GENERIC_NAMES = ("server", "db", "database", "standalone")


@lru_cache(maxsize=1024)
def program_of(image: str, ports: tuple[int, ...] = ()) -> Program | None:
    """Return the program in an image, or None if it is not a known data store.

    The container's ``ports`` identify images with a generic name: ``catalogue-db`` on port 3306 is MySQL.
    """
    bare = re.sub(r":[^/]*$", "", image.partition("@")[0]).lower()
    *above, last = bare.split("/")
    words = [one for one in re.split(r"[-_.]+", last) if one]
    if above and words and all(one in _GENERIC_NAMES for one in words):  # mcr.microsoft.com/mssql/server
        words = [one for one in re.split(r"[-_.]+", above[-1]) if one] + words
    called_database = bool(words) and words[-1] in ("db", "database")
    while len(words) > 1 and (words[-1].rstrip("0123456789") in _VARIANT_SUFFIXES or words[-1].isdecimal()):
        words.pop()
    if not words or any(one in _CLIENT_PREFIXES for one in words[:-1]):
        return None
    head, two, whole = words[-1], "-".join(words[-2:]), f"={'-'.join(words)}"
    matches = [
        one for one in PROGRAMS if any(word in one.words for word in (head, head.rstrip("0123456789"), two, whole))
    ]
    if not matches and called_database:
        matches = [one for one in PROGRAMS if one.port in ports]
    version = _major(image)
    return next((one for one in matches if version is None or version >= one.since), None)


def _major(image: str) -> int | None:
    """Return the major version in an image's tag. For ``2.14-pg15`` it is the PostgreSQL version."""
    tag = image.partition("@")[0].rpartition("/")[2].partition(":")[2]
    found = re.search(r"pg(\d+)", tag) or re.match(r"v?(\d+)", tag)
    return int(found[1]) if found else None

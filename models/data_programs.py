"""Which programs keep data, and where: one table, a row a program, each with the page or Dockerfile that says so.

Images are known by name only, so a row is found by the words of a name (:func:`program_of`): ``registry.example/team/postgres:16-alpine`` is
PostgreSQL, ``postgres-exporter`` is not.
"""

from __future__ import annotations

import re
from typing import NamedTuple

GITHUB = "https://github.com/"
LIBRARY = GITHUB + "docker-library/"


class Program(NamedTuple):
    """One program that keeps data.

    ``words``: how images name it. ``paths``: folders that hold its data, the official image's first. ``env``, ``flags``: what names another
    one. ``declares``: what the official image declares as a VOLUME; a container runtime puts a new empty one there unless a mount has exactly
    that path. ``group``: whom the folder must belong to (``fsGroup``), 0 if the image sees to it. ``beneath``: it wants an empty folder, and a
    new disk holds ``lost+found``. ``since``: the major version from which on the row holds; an image without one is the newest.

    What it keeps, by signs among its arguments and variables: with any of ``none`` nothing, where ``needs`` is given only with one of those.
    ``again``: what it keeps is a cache or can be had again, but for the signs ``dear``. ``members``: signs that several pods are one database.
    ``unless``: in which use nobody misses it. ``hosted``: its folder has the host's name, which a new pod of a Deployment has not.
    ``votes``: signs that it only votes, without data of its own.
    """

    name: str
    words: tuple[str, ...]
    paths: tuple[str, ...]
    source: str
    env: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()
    declares: str = ""
    group: int = 0
    beneath: bool = False
    port: int = 0
    since: int = 0
    none: tuple[str, ...] = ()
    needs: tuple[str, ...] = ()
    again: bool = False
    dear: tuple[str, ...] = ()
    members: tuple[str, ...] = ()
    unless: str = ""
    hosted: bool = False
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
        declares="/var/lib/postgresql",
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
        declares="/var/lib/postgresql/data",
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
        declares="/var/lib/mysql",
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
        declares="/var/lib/mysql",
        beneath=True,
        members=("wsrep", "MARIADB_GALERA_", "MARIADB_REPLICATION_MODE"),
    ),
    Program(
        "MongoDB",
        ("mongo", "mongodb"),
        ("/data/db", "/bitnami/mongodb"),
        LIBRARY + "mongo/blob/master/7.0/Dockerfile",
        flags=("--dbpath",),
        declares="/data/db",
        port=27017,
        none=("mongos", "MONGODB_REPLICA_SET_MODE=arbiter"),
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
        declares="/data",
        none=("--sentinel", "redis-sentinel", "--save  ", '--save ""', "--save ''"),
        again=True,
        dear=("--appendonly yes", "appendonly yes", "REDIS_AOF_ENABLED=yes"),
        members=("--cluster-enabled yes", "REDIS_CLUSTER_"),
    ),
    Program("Memcached", ("memcached",), (), LIBRARY + "memcached/blob/master/1/debian/Dockerfile"),
    Program(
        "RabbitMQ",
        ("rabbitmq",),
        ("/var/lib/rabbitmq", "/bitnami/rabbitmq", "/opt/bitnami/rabbitmq/.rabbitmq/mnesia"),
        LIBRARY + "rabbitmq/blob/master/4.0/ubuntu/Dockerfile",
        env=("RABBITMQ_MNESIA_BASE", "RABBITMQ_DATA_DIR"),
        declares="/var/lib/rabbitmq",
        members=("cluster_formation", "RABBITMQ_CLUSTER_", "RABBITMQ_ERLANG_COOKIE", "K8S_SERVICE_NAME"),
        unless="no message has to outlast a restart",
        hosted=True,
    ),
    Program(
        "Elasticsearch",
        ("elasticsearch",),
        ("/usr/share/elasticsearch/data", "/bitnami/elasticsearch"),
        GITHUB + "elastic/dockerfiles/blob/8.15/elasticsearch/Dockerfile",
        env=("path.data",),
        flags=("-Epath.data",),
        group=1000,
        none=("node.data=false", "node.roles= "),
        members=("discovery.seed_hosts", "cluster.initial_master_nodes", "discovery.zen"),
        unless="the index can be built again",
    ),
    Program(
        "OpenSearch",
        ("opensearch",),
        ("/usr/share/opensearch/data", "/bitnami/opensearch"),
        GITHUB
        + "opensearch-project/opensearch-build/blob/main/docker/release/dockerfiles/opensearch.al2023.dockerfile",
        env=("path.data",),
        group=1000,
        none=("node.data=false",),
        members=("discovery.seed_hosts", "cluster.initial_master_nodes"),
        unless="the index can be built again",
    ),
    Program(
        "Cassandra",
        ("cassandra",),
        ("/var/lib/cassandra", "/bitnami/cassandra", "/cassandra_data"),
        LIBRARY + "cassandra/blob/master/4.1/Dockerfile",
        env=("CASSANDRA_DATA_DIR",),
        declares="/var/lib/cassandra",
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
        unless="no message has to outlast a restart",
    ),
    Program(
        "ZooKeeper",
        ("zookeeper",),
        ("/data", "/bitnami/zookeeper", "/var/lib/zookeeper"),
        GITHUB + "31z4/zookeeper-docker/blob/master/3.9.3/Dockerfile",
        env=("ZOO_DATA_DIR",),
        flags=("--data_dir",),
        declares="/data",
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
        declares="/consul/data",
        none=(" -dev ",),
        needs=(" -server ", " -server=true", "-bootstrap", '"server": true'),
        members=("-retry-join", "-join", "-bootstrap-expect"),
    ),
    Program(
        "Vault",
        ("vault", "openbao"),
        ("/vault/file", "/vault/data"),
        GITHUB + "hashicorp/docker-vault/blob/master/0.X/Dockerfile",
        none=(" -dev ",),
        needs=(" server ",),
        again=True,
        dear=("raft",),
        members=("raft",),
    ),
    Program(
        "MinIO",
        ("minio",),
        ("/data", "/bitnami/minio", "/export"),
        GITHUB + "minio/minio/blob/master/Dockerfile.release",
        flags=("server",),
        declares="/data",
        none=(" gateway ",),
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
        declares="/prometheus",
        group=65534,
        none=("--agent ", "--enable-feature=agent"),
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
        declares="/data",
    ),
    Program(
        "CouchDB",
        ("couchdb",),
        ("/opt/couchdb/data", "/bitnami/couchdb"),
        GITHUB + "apache/couchdb-docker/blob/main/3.3.3/Dockerfile",
        declares="/opt/couchdb/data",
        members=("ERL_FLAGS", "NODENAME"),
    ),
    Program(
        "NATS JetStream",
        ("nats",),
        ("/data", "/bitnami/nats"),
        "https://docs.nats.io/nats-server/flags",
        flags=("-sd", "--store_dir"),
        needs=(" -js ", " --js ", "--jetstream", " -sd", "--store_dir"),
        members=("--cluster", "-cluster", "--routes"),
    ),
    Program(
        "CockroachDB",
        ("cockroach", "cockroachdb"),
        ("/cockroach/cockroach-data", "/bitnami/cockroach"),
        GITHUB + "cockroachdb/cockroach/blob/master/build/deploy/Dockerfile",
        flags=("--store", "-s"),
        none=(" demo ",),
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
        none=("GF_DATABASE_HOST", "GF_DATABASE_URL"),
        again=True,
    ),
    Program(
        "Gitea",
        ("gitea", "forgejo"),
        ("/data", "/var/lib/gitea"),
        GITHUB + "go-gitea/gitea/blob/main/Dockerfile",
        declares="/data",
    ),
    Program(
        "Jenkins",
        ("jenkins",),
        ("/var/jenkins_home", "/bitnami/jenkins"),
        GITHUB + "jenkinsci/docker/blob/master/README.md",
        env=("JENKINS_HOME",),
        declares="/var/jenkins_home",
        group=1000,
    ),
    Program(
        "Docker Registry",
        ("=registry", "=harbor-registry"),
        ("/var/lib/registry", "/storage"),
        GITHUB + "distribution/distribution-library-image/blob/master/Dockerfile",
        env=("REGISTRY_STORAGE_FILESYSTEM_ROOTDIRECTORY",),
        declares="/var/lib/registry",
        none=(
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

_SORT = (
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
"""What may follow a program's name and leaves it the same program; after any other word (exporter, operator, ui) it is another one."""
_USES = (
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
"""What stands before the name of a program that is only used (``hello-app-redis``, ``wait-for-postgres``)."""
_ANY = ("server", "db", "database", "standalone")


def program_of(image: str, ports: tuple[int, ...] = ()) -> Program | None:
    """Return the program that an image holds, None for one that keeps nothing or is not known.

    ``ports``: those of its container, which tell what an image is that calls itself only a database (``catalogue-db`` at 3306: MySQL).
    """
    bare = re.sub(r":[^/]*$", "", image.partition("@")[0]).lower()
    *above, last = bare.split("/")
    words = [one for one in re.split(r"[-_.]+", last) if one]
    if above and words and all(one in _ANY for one in words):  # mcr.microsoft.com/mssql/server
        words = [one for one in re.split(r"[-_.]+", above[-1]) if one] + words
    called_database = bool(words) and words[-1] in ("db", "database")
    while len(words) > 1 and (words[-1].rstrip("0123456789") in _SORT or words[-1].isdecimal()):
        words.pop()
    if not words or any(one in _USES for one in words[:-1]):
        return None
    head, two, whole = words[-1], "-".join(words[-2:]), f"={'-'.join(words)}"
    some = [one for one in PROGRAMS if any(word in one.words for word in (head, head.rstrip("0123456789"), two, whole))]
    if not some and called_database:
        some = [one for one in PROGRAMS if one.port in ports]
    version = _major(image)
    return next((one for one in some if version is None or version >= one.since), None)


def _major(image: str) -> int | None:
    """Return the major version that a tag names; of ``2.14-pg15`` it is PostgreSQL's."""
    tag = image.partition("@")[0].rpartition("/")[2].partition(":")[2]
    found = re.search(r"pg(\d+)", tag) or re.match(r"v?(\d+)", tag)
    return int(found[1]) if found else None

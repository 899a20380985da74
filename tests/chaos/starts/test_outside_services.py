"""A broker needs no operator if a service, name, address or certificate is unavailable only while it starts.

The cases are those of "Faults during a start" in docs/reference/recovery-limits.md.
"""

import socket
import ssl
import subprocess
import sys
from contextlib import closing, contextmanager
from importlib.util import find_spec

import pytest
import yaml
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from engine.base.exit_codes import ExitCode
from tests.chaos.starts.stored_broker import TIERED
from tests.engine.node.tls_client import TlsAdminClient
from tests.support.brokers.broker import START_SECONDS_MAX, BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.brokers.registry import ask
from tests.support.data.authority import SERVER, Authority, write_server_files
from tests.support.external import kerberos
from tests.support.fakes.loopback_store import loopback_store
from tests.support.fakes.oidc import Provider
from tests.support.fakes.rest_catalog import RestCatalogServer
from tests.support.ports import free_port
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300)]

VALUES = [b"%04d" % number * 250 for number in range(60)]
CRASH_LOOP_LIMIT = 1


@contextmanager
def unreadable(path):
    """Make reads of the file fail with EIO, also in C libraries: no process has memory at address 0."""
    kept = path.rename(path.with_name("kept"))
    path.symlink_to("/proc/self/mem")
    yield
    kept.replace(path)


@contextmanager
def missing(path):
    kept = path.rename(path.with_name("kept"))
    yield
    kept.replace(path)


@contextmanager
def edited(broker):
    document = yaml.safe_load(broker.config_path.read_text())
    yield document["redpanda"]
    broker.config_path.write_text(yaml.safe_dump(document))


@contextmanager
def spawned(broker):
    broker.spawn()
    try:
        yield
    finally:
        broker.kill()


def client(broker, settings=None):
    return {"bootstrap.servers": broker.bootstrap, "log_level": 0, **(settings or {})}


def create(broker, topic, config=None, settings=None):
    admin = AdminClient(client(broker, settings))
    admin.create_topics([NewTopic(topic, 1, config=config or {})])[topic].result(60)


def produce(broker, topic, settings=None):
    producer, errors = Producer({**client(broker, settings), "batch.size": 4000}), []
    for value in VALUES:
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None] * len(VALUES)


def read(broker, topic, settings=None):
    with closing(
        Consumer({**client(broker, settings), "group.id": "g", "fetch.wait.max.ms": 50})
    ) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        return [each.value() for each in consumer.consume(len(VALUES), 60)]


def require_records(broker, settings=None):
    create(broker, "plain", settings=settings)
    produce(broker, "plain", settings)
    assert read(broker, "plain", settings) == VALUES


def require_health(broker):
    path, headers = "/v1/cluster/health_overview", broker.first_user_headers
    wait_until(lambda: ask(broker.admin_url, "GET", path, headers=headers)[1]["is_healthy"], "health")


def require_exit(broker, cause, status=ExitCode.FAILED):
    with spawned(broker):
        assert broker.process.wait(START_SECONDS_MAX) == status, broker.log_tail()
    assert cause in broker.log()


def run_rpk(broker, environment, *arguments):
    settings = {"RPK_BROKERS": broker.bootstrap, "HOME": str(broker.directory)}
    return subprocess.run(
        [sys.executable, "-m", "rpk", *arguments],
        env=environment | settings | {"XDG_CONFIG_HOME": str(broker.directory)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


def storage_problems(broker):
    return ask(broker.admin_url, "GET", "/v1/cloud_storage/problems")[1]["problems"]


@pytest.fixture
def broker(tmp_path):
    node = {"crash_loop_limit": CRASH_LOOP_LIMIT}
    return BrokerProcess(tmp_path / "broker", node=node, registry={}, proxy={})


@pytest.fixture
def server_tls(tmp_path):
    """The context of a server on 127.0.0.1 or localhost, whose CA is in ca.crt."""
    write_server_files(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "node.pem")
    return context


# --- the bucket ---


def archived_broker(directory, store, **settings):
    """Return a stopped broker whose topic `old` begins in the bucket."""
    pytest.importorskip("obstore")
    settings |= store.settings | {"enabled": True, "bucket": "b", "access_key": "k", "secret_key": "s"}
    settings |= {"segment_max_upload_interval_sec": 1, "manifest_max_upload_interval_sec": 1}
    cluster = {f"cloud_storage_{name}": value for name, value in settings.items()}
    with BrokerProcess(directory, cluster=cluster | {"log_compaction_interval_ms": 500}) as broker:
        create(broker, "old", TIERED)
        produce(broker, "old")
        wait_until(lambda: not any(broker.data_directory.glob(f"kafka/old/*/{'0' * 20}.log")), "archival")
        assert broker.stop() == 0
    return broker


def use_without_bucket(broker):
    broker.wait_ready(START_SECONDS_MAX)
    require_records(broker)
    create(broker, "new", TIERED)
    produce(broker, "new")
    wait_until(lambda: storage_problems(broker), "a report of the fault")


def require_bucket(broker, store):
    assert read(broker, "old") == VALUES
    wait_until(lambda: any("/new/" in key and ".log" in key for key in list(store.objects)), "an upload")
    wait_until(lambda: not storage_problems(broker), "the end of the report")
    require_health(broker)


def test_a_late_s3_endpoint_is_used(tmp_path):
    port = free_port()
    with loopback_store(port=port) as store:
        broker = archived_broker(tmp_path, store)
    with spawned(broker):
        use_without_bucket(broker)
        with loopback_store(port=port, objects=store.objects) as late:
            require_bucket(broker, late)


@pytest.mark.soak
@pytest.mark.parametrize("fault", [unreadable, missing])
def test_the_bucket_is_used_once_its_trust_file_returns(tmp_path, server_tls, fault):
    with loopback_store(tls=server_tls) as store:
        broker = archived_broker(tmp_path / "broker", store, trust_file=str(tmp_path / "ca.crt"))
        try:
            with fault(tmp_path / "ca.crt"):
                broker.spawn()
                use_without_bucket(broker)
            require_bucket(broker, store)
        finally:
            broker.kill()


# --- the Iceberg catalog ---


def table_broker(directory, url, **properties):
    cluster = {
        "cloud_storage_enabled": True,
        "cloud_storage_bucket": f"file://{directory}/bucket",
        "iceberg_enabled": True,
        "iceberg_catalog_type": "rest",
        "iceberg_catalog_commit_interval_ms": 100,
        "iceberg_rest_catalog_endpoint": url,
    }
    return BrokerProcess(directory / "broker", cluster=cluster | properties)


def rows_in(catalog):
    snapshot = catalog.tables["table"].current_snapshot() if "table" in catalog.tables else None
    return int(snapshot.summary["total-records"]) if snapshot else 0


def fill_table(broker, catalog):
    with broker:
        create(broker, "table", {"redpanda.iceberg.mode": "key_value"})
        produce(broker, "table")
        wait_until(lambda: rows_in(catalog) == len(VALUES), "the first rows")
        assert broker.stop() == 0


def use_without_catalog(broker):
    broker.wait_ready(START_SECONDS_MAX)
    require_records(broker)
    produce(broker, "table")
    wait_until(lambda: storage_problems(broker), "a report of the fault")


def require_table(broker, catalog):
    wait_until(lambda: rows_in(catalog) == 2 * len(VALUES), "the rows from the time of the fault")
    wait_until(lambda: not storage_problems(broker), "the end of the report")
    require_health(broker)


@pytest.mark.soak
def test_a_late_catalog_gets_the_rows(tmp_path):
    catalog = RestCatalogServer(port=free_port())
    with catalog as url:
        broker = table_broker(tmp_path, url)
        fill_table(broker, catalog)
    with spawned(broker):
        use_without_catalog(broker)
        with catalog:
            require_table(broker, catalog)


@pytest.mark.soak
def test_the_catalog_gets_the_rows_once_its_trust_file_returns(tmp_path):
    authority, trust_file = Authority(), tmp_path / "ca.crt"
    trust_file.write_text(authority.certificate)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue(tmp_path, "CN=catalog", "localhost", usages=[SERVER]))
    catalog = RestCatalogServer(context)
    with catalog as url:
        broker = table_broker(tmp_path, url, iceberg_rest_catalog_trust_file=str(trust_file))
        fill_table(broker, catalog)
        try:
            with unreadable(trust_file):
                broker.spawn()
                use_without_catalog(broker)
            require_table(broker, catalog)
        finally:
            broker.kill()


# --- logins ---

PASSWORD_LOGIN = {
    "security.protocol": "sasl_plaintext",
    "sasl.mechanism": "SCRAM-SHA-256",
    "sasl.username": "admin",
    "sasl.password": "secret",
}


def login_broker(directory, mechanism, **properties):
    cluster = {"enable_sasl": True, "sasl_mechanisms": ["SCRAM", mechanism], "superusers": ["admin", "alice"]}
    environment = {"RP_BOOTSTRAP_USER": "admin:secret", "KRB5RCACHENAME": "none:"}
    return BrokerProcess(directory, cluster=cluster | properties, environment=environment)


def test_tokens_are_accepted_once_the_oidc_provider_is_up(tmp_path):
    port = free_port()
    url = f"http://127.0.0.1:{port}/.well-known/openid-configuration"
    with login_broker(tmp_path, "OAUTHBEARER", oidc_discovery_url=url) as broker:
        wait_until(lambda: "oidc_discovery_url: " in broker.log(), "a failed fetch of the keys")
        require_records(broker, PASSWORD_LOGIN)
        with Provider(port=port) as provider:
            wait_until(lambda: provider.jwks_requests, "a fetch that no login asked for")
            login = {"RPK_SASL_MECHANISM": "OAUTHBEARER", "RPK_PASS": provider.token("alice")}
            listed = run_rpk(broker, broker.environment | login, "topic", "list")
            assert "plain" in listed.stdout, listed.stderr
            require_health(broker)


@pytest.mark.parametrize("fault", [unreadable, missing])
def test_tickets_are_accepted_once_the_keytab_returns(tmp_path, fault):
    if reason := kerberos.missing() or (find_spec("gssapi") is None and "gssapi is not installed"):
        pytest.skip(reason)
    with kerberos.Realm(tmp_path / "realm") as realm:
        keytab = realm.keytab("redpanda/localhost")
        realm.log_in("alice")
        login = realm.environment | {"RPK_SASL_MECHANISM": "GSSAPI", "RPK_SASL_KERBEROS_HOST": "localhost"}
        files = {"sasl_kerberos_keytab": str(keytab), "sasl_kerberos_config": str(realm.config)}
        broker = login_broker(tmp_path / "broker", "GSSAPI", **files)
        try:
            with fault(keytab):
                require_records(broker.start(), PASSWORD_LOGIN)
                assert run_rpk(broker, login, "topic", "list").returncode != 0
            listed = run_rpk(broker, login, "topic", "list")
            assert "plain" in listed.stdout, listed.stderr
            require_health(broker)
        finally:
            broker.kill()


# --- names, addresses and peers ---


def in_namespace(flag, script, reason):
    """Return a prefix that runs a command in a new namespace, after `script`."""
    prefix = ("unshare", "--map-root-user", flag, "sh", "-c", f'{script} && exec "$@"', "sh")
    probe = subprocess.run([*prefix, "true"], capture_output=True, text=True, check=False)
    if probe.returncode:
        pytest.skip(f"{reason}: {probe.stderr.strip()}")
    return prefix


class PrivateNames:
    """Commands that run with `prefix` resolve only localhost and the names from `add`, and ask no name server."""

    def __init__(self, directory):
        self._hosts, sources = directory / "hosts", directory / "nsswitch.conf"
        self._hosts.write_text("127.0.0.1 localhost\n")
        sources.write_text("hosts: files\n")
        script = f"mount --bind {self._hosts} /etc/hosts && mount --bind {sources} /etc/nsswitch.conf"
        self.prefix = in_namespace("--mount", script, "no private mounts here")

    def add(self, name):
        with self._hosts.open("a") as file:
            file.write(f"127.0.0.1 {name}\n")


def require_cluster(cluster):
    for at, broker in enumerate(cluster.brokers):
        broker.wait_ready(START_SECONDS_MAX)
        cluster.wait_healthy(at=at, brokers=len(cluster.brokers), seconds=60)
    create_topic(cluster, "t", 1, {})
    produce(cluster, "t")
    assert read(cluster, "t") == VALUES


def spawn_waiting(broker, message):
    broker.spawn()
    wait_until(lambda: message in broker.log() or broker.process.poll() is not None, message)
    assert broker.process.poll() is None, broker.log_tail()


@pytest.mark.soak
def test_seeds_form_a_cluster_once_their_names_resolve(tmp_path):
    names = PrivateNames(tmp_path)
    cluster = ClusterProcesses(tmp_path, prefix=names.prefix)
    try:
        for broker in cluster.brokers:
            with edited(broker) as node:
                for address in node["advertised_rpc_api"], *(seed["host"] for seed in node["seed_servers"]):
                    address["address"] = "seeds.test"
            spawn_waiting(broker, "seeds.test")
        names.add("seeds.test")
        require_cluster(cluster)
    finally:
        cluster.stop()


@pytest.mark.soak
def test_a_broker_waits_for_peers_that_start_late(tmp_path):
    cluster = ClusterProcesses(tmp_path)
    first, *others = cluster.brokers
    try:
        for message in "to create the cluster", "waiting for a majority":
            spawn_waiting(first, message)
            for broker in others:
                broker.spawn()
            require_cluster(cluster)
            cluster.stop()
    finally:
        cluster.stop()


def require_listeners(broker):
    with broker:
        require_records(broker)
        assert ask(broker.registry_url, "GET", "/subjects") == (200, [])
        assert "plain" in ask(broker.proxy_url, "GET", "/topics")[1]
        require_health(broker)


@pytest.mark.parametrize("listener", ["kafka", "admin", "registry", "proxy"])
def test_starts_with_a_port_in_use_are_no_crash_loop(broker, listener):
    port = getattr(broker, f"{listener}_port")
    with socket.create_server((broker.address, port)):
        for _ in range(CRASH_LOOP_LIMIT + 2):
            require_exit(broker, str(port))
    require_listeners(broker)


def test_a_member_exits_while_its_rpc_port_is_in_use(tmp_path):
    cluster = ClusterProcesses(tmp_path)
    first = cluster.brokers[0]
    with socket.create_server((first.address, first.rpc_port)):
        require_exit(first, str(first.rpc_port))
    with cluster:
        require_cluster(cluster)


def test_a_single_broker_serves_without_its_rpc_port(broker):
    with socket.create_server((broker.address, broker.rpc_port)):
        require_listeners(broker)
    assert "other brokers cannot join this one" in broker.log()


def test_a_broker_exits_while_the_host_lacks_its_address(broker):
    script = "ip link set lo up && ip address delete 127.0.0.1/8 dev lo"
    broker.prefix = in_namespace("--net", script, "no private network here")
    require_exit(broker, "use an address of this host")
    broker.prefix = ()
    require_listeners(broker)


@pytest.mark.parametrize("listener", ["kafka_api", "admin"])
def test_a_broker_exits_while_the_name_of_a_listener_is_unknown(tmp_path, broker, listener):
    names = PrivateNames(tmp_path)
    broker.prefix = names.prefix
    with edited(broker) as node:
        node["advertised_kafka_api"] = [dict(node["kafka_api"][0])]
        node[listener][0]["address"] = "broker.test"
    require_exit(broker, "broker.test")
    names.add("broker.test")
    require_listeners(broker)


# --- certificates and configuration files ---


def require_tls(broker, authority):
    with broker:
        require_records(broker, {"security.protocol": "ssl", "ssl.ca.location": str(authority)})
        require_health(broker)


@pytest.mark.parametrize("name", ["node.crt", "node.key", "ca.crt"])
def test_a_read_error_in_a_configured_certificate_is_no_configuration_error(tmp_path, broker, name):
    write_server_files(tmp_path)
    files = {"cert_file": "node.crt", "key_file": "node.key", "truststore_file": "ca.crt"}
    with edited(broker) as node:
        node["kafka_api_tls"] = [{"enabled": True, **{key: str(tmp_path / files[key]) for key in files}}]
    with missing(tmp_path / name):
        require_exit(broker, "kafka_api_tls", ExitCode.USAGE)
    with unreadable(tmp_path / name):
        require_exit(broker, "kafka_api_tls")
    require_tls(broker, tmp_path / "ca.crt")


@pytest.mark.parametrize("name", ["node-1.pem", "authorities-1.pem"])
def test_a_read_error_in_the_managed_certificate_costs_one_start(tmp_path, broker, name):
    with broker:
        admin = TlsAdminClient(broker, tmp_path)
        admin.call("PUT", "/certificate", admin.certify())
        admin.call("PUT", "/mode", {"kafka": "required"})
        assert broker.stop() == 0
    with unreadable(broker.data_directory / "tls" / name):
        require_exit(broker, "Input/output error")
    require_tls(broker, admin.ca_file)


def test_a_first_start_does_not_skip_unreadable_cluster_properties(broker):
    with unreadable(broker.directory / ".bootstrap.yaml"):
        require_exit(broker, "Input/output error")
    with broker:
        assert ask(broker.admin_url, "GET", "/v1/cluster_config")[1]["group_topic_partitions"] == 3


def test_rpk_exits_for_a_restart_if_the_config_file_is_unreadable(broker):
    with unreadable(broker.config_path):
        started = run_rpk(broker, broker.environment, "redpanda", "start", "--config", broker.config_path)
    assert started.returncode == ExitCode.FAILED
    assert "Input/output error" in started.stderr

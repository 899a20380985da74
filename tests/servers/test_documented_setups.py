"""Sets a server up in each documented way, and probes all of its ports, Kafka APIs and HTTP routes from another host."""

import http.client
import json
import os
import re
import socket
import ssl
import subprocess
from base64 import b64encode
from contextlib import closing, suppress
from functools import cache, partial
from ipaddress import ip_address
from unittest.mock import MagicMock
from uuid import UUID

import psutil
import pytest
import yaml

from engine.admin.routes import endpoints
from engine.admin.routing import DRY_RUN_PREFIX
from engine.proxy import routes as proxy_routes
from engine.registry import routes as registry_routes
from engine.wire.api_keys import ApiKey
from tests.attacks.conftest import ADMIN, PASSWORD, Attacker
from tests.engine.kafka.sample_requests import SAMPLE_REQUESTS, TABLE, codes, versions
from tests.support.clients.raw_kafka import Closed, plain
from tests.support.machines.hosts import ADMIN_PORT, KAFKA_PORT, RPC_PORT, RPK, Lan, missing

pytestmark = [
    pytest.mark.integration,
    pytest.mark.xdist_group("documented setups"),
    pytest.mark.timeout(600),
    pytest.mark.skipif(missing() is not None, reason=str(missing())),
]

REGISTRY_PORT, PROXY_PORT = 8081, 8082
USER = "mallory"
TOPIC, GROUP, SUBJECT, OTHER_USER, RECORD = (
    f"hidden-{kind}" for kind in ("topic", "group", "subject", "user", "record")
)
HIDDEN = re.compile(r"hidden-\w+")
SASL = {"enable_sasl": True}
FIRST_USER = {"RP_BOOTSTRAP_USER": f"{ADMIN}:{PASSWORD}"}

PUBLIC_ROUTES = {
    ADMIN_PORT: {"GET /v1/status/ready"},
    REGISTRY_PORT: {"GET /", "GET /status/ready", "GET /schemas/types"},
    PROXY_PORT: {"GET /", "GET /status/ready"},
}
USER_ROUTES = {
    ADMIN_PORT: {
        "GET /v1/cluster/conditions",
        "GET /v1/cluster/conditions/history",
        "GET /v1/cluster/uuid",
        "GET /v1/cluster_config/schema",
        "GET /v1/security/users/roles",
    },
    REGISTRY_PORT: {
        "GET /v1/metadata/id",
        "GET /schemas",
        "GET /subjects",
        "GET /contexts",
        "GET /config",
        "GET /mode",
    },
    PROXY_PORT: {"GET /brokers", "GET /topics"},
}
"""The further routes that succeed for a user without ACLs. Listings among them omit what it may not describe."""
PUBLIC_APIS = {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}
USER_APIS = {
    ApiKey.API_VERSIONS,
    ApiKey.METADATA,
    ApiKey.DESCRIBE_CLUSTER,
    ApiKey.LIST_GROUPS,
    ApiKey.LIST_TRANSACTIONS,
}
KAFKA_REQUESTS = {
    **{key: body for key, (_, body) in SAMPLE_REQUESTS.items()},
    ApiKey.METADATA: {"topics": None},
    ApiKey.PRODUCE: {"acks": -1, "topic_data": [{"name": "t", "partition_data": [{"records": b""}]}]},
    ApiKey.FETCH: {"topics": [{"topic": "t", "partitions": [{"partition_max_bytes": 1 << 20}]}]},
}
HTTP_BODIES = {
    ADMIN_PORT: {
        "username": "intruder",
        "password": PASSWORD,
        "upsert": {"enable_sasl": False},
        "remove": [],
    },
    REGISTRY_PORT: {"schema": '"int"', "compatibility": "NONE", "mode": "READONLY"},
    PROXY_PORT: {"records": [{"value": "intruder"}]},
}


class Server:
    """A host on which rpk runs as on a machine that is no container, and the client's view of it."""

    def __init__(self, host):
        self.host, self.address = host, host.address
        self.tls, self.schema_guid = None, str(UUID(int=1))
        self._environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith(("RPK_", "XDG_"))},
            "HOME": str(host.directory),
        }

    def _command(self, words):
        program = (
            "from rpk.redpanda import default_addresses as host;"
            "host.CONTAINER_MARKER_FILES = host.VARIABLES = ();"
            f"import runpy; runpy.run_path({RPK!r}, run_name='__main__')"
        )
        return [*self.host.broker.prefix, os.path.join(os.path.dirname(RPK), "python"), "-c", program, *words]

    def rpk(self, line, **variables):
        done = subprocess.run(
            self._command(line.split()),
            env=self._environment | variables,
            cwd=self.host.directory,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=180,
            check=False,
        )
        assert done.returncode == 0, f"{line}: {done.stdout}{done.stderr}"

    def write_files(self, properties=(), **node):
        document = {"redpanda": {"data_directory": str(self.host.broker.data_directory), **node}}
        self.host.config.write_text(yaml.safe_dump(document))
        first = {"storage_min_free_bytes": 10 << 20, "group_topic_partitions": 1, **dict(properties)}
        (self.host.directory / ".bootstrap.yaml").write_text(yaml.safe_dump(first))

    def write_listeners(self, properties=(), **kafka):
        """Write a file with all listeners on the network, so that each API's own default is tested."""
        self.write_files(
            properties,
            kafka_api=[{"address": self.address, "port": KAFKA_PORT, **kafka}],
            admin=[{"address": self.address, "port": ADMIN_PORT}],
            rpc_server={"address": self.address, "port": RPC_PORT},
        )
        self.add_http_listeners()

    def add_http_listeners(self):
        document = yaml.safe_load(self.host.config.read_text())
        for section, port in (("schema_registry", REGISTRY_PORT), ("pandaproxy", PROXY_PORT)):
            document[section] = {f"{section}_api": [{"address": self.address, "port": port}]}
        self.host.config.write_text(yaml.safe_dump(document))

    def start(self, *flags, **variables):
        broker = self.host.broker
        with broker.log_path.open("ab") as log:
            broker.process = subprocess.Popen(
                self._command(["redpanda", "start", "--no-check", "--config", str(self.host.config), *flags]),
                env=self._environment | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        broker.wait_ready(120)

    def create_first_user(self):
        self.rpk(f"security user create {ADMIN} --password {PASSWORD} --config {self.host.config}")

    def processes(self):
        """Return the processes in the host's network namespace, with those that rpk has detached."""
        namespace = os.readlink(self.host.namespace_path)
        found = []
        for process in psutil.process_iter():
            with suppress(OSError):
                if os.readlink(f"/proc/{process.pid}/ns/net") == namespace:
                    found.append(process)
        return found

    def listeners(self):
        """Return the address and port of each listening socket. The calling thread may be in any namespace."""
        found = set()
        for process in self.processes():
            with suppress(psutil.NoSuchProcess), pytest.MonkeyPatch.context() as patch:
                # psutil reads PROCFS_PATH/net, which would list the sockets of this process's namespace.
                view = self.host.directory / f"proc-{process.pid}"
                view.mkdir(exist_ok=True)
                for name, target in (("net", "/net"), (str(process.pid), "")):
                    with suppress(FileExistsError):
                        (view / name).symlink_to(f"/proc/{process.pid}{target}")
                patch.setattr(psutil, "PROCFS_PATH", str(view))
                found |= {each.laddr for each in process.net_connections() if not each.raddr}
        return found

    def kafka(self, user=""):
        connection = Attacker(f"{self.address}:{KAFKA_PORT}")
        connection.source = ""
        if self.tls:
            connection.socket = self.tls.wrap_socket(connection.connect())
        if user:
            assert connection.log_in(user).error_code == 0
        return connection

    def http(self, user, port, method, path, body=None):
        headers = {"Content-Type": "application/json"}
        if port == PROXY_PORT:
            headers = {"Content-Type": "application/vnd.kafka.json.v2+json"}
        if user:
            headers["Authorization"] = "Basic " + b64encode(f"{user}:{PASSWORD}".encode()).decode()
        connection = (
            http.client.HTTPSConnection(self.address, port, timeout=60, context=self.tls)
            if self.tls
            else http.client.HTTPConnection(self.address, port, timeout=60)
        )
        with closing(connection):
            connection.request(method, path, None if method == "GET" else json.dumps(body), headers)
            response = connection.getresponse()
            if response.status == 200 and path.endswith("/stream"):
                return 200, "a stream without an end"
            return response.status, response.read().decode(errors="replace")

    def administer(self, *request):
        status, text = self.http(ADMIN, *request)
        assert status == 200, (request, text)
        return text


def by_hand(server):
    server.write_files(SASL)
    server.rpk(f"redpanda config bootstrap --self {server.address} --config {server.host.config}")
    server.rpk(f"redpanda mode production --config {server.host.config}")
    server.add_http_listeners()
    server.start()
    assert_closed_before_the_first_user(server)
    server.create_first_user()


def first_start_with_a_user(server):
    server.write_listeners(SASL)
    server.start(**FIRST_USER)


def first_start_without_a_user(server):
    server.write_listeners(SASL)
    server.start()
    assert_closed_before_the_first_user(server)
    server.create_first_user()


def sasl_listener(server):
    server.write_listeners(authentication_method="sasl")
    server.start(**FIRST_USER)


def sasl_listener_without_a_user(server):
    server.write_listeners(authentication_method="sasl")
    server.start()
    server.create_first_user()


def security_enable(server):
    server.write_listeners()
    server.start()
    server.rpk(
        f"profile create open -s brokers={server.address}:{KAFKA_PORT} -s admin.hosts={server.address}:{ADMIN_PORT}"
    )
    server.rpk("security enable --force")
    server.rpk(f"security user update {ADMIN} --new-password {PASSWORD}")
    (authority,) = (server.host.directory / ".config").rglob("ca.pem")
    server.tls = ssl.create_default_context(cafile=authority)
    server.tls.check_hostname = False


def assert_closed_before_the_first_user(server):
    assert server.host.lan.from_outside(lambda: probe(server, "")) == []


@cache
def routes():
    """Return the method and path of every route, by port."""
    admin = []
    for endpoint in endpoints():
        paths = [endpoint.path]
        if endpoint.dry_run:
            paths += [DRY_RUN_PREFIX + path.removeprefix("/v1/") for path in paths]
        admin += [(endpoint.method, path) for path in paths]
    tables = {
        REGISTRY_PORT: registry_routes.Endpoints(MagicMock(), MagicMock(), MagicMock(), lambda each: each),
        PROXY_PORT: proxy_routes.Endpoints(MagicMock()),
    }
    return {ADMIN_PORT: admin} | {
        port: [(method, route.path) for route in table.routes() for method in route.methods - {"HEAD"}]
        for port, table in tables.items()
    }


def with_real_names(value):
    """Replace the topic and the group of a sample request with existing ones."""
    if isinstance(value, dict):
        return {name: with_real_names(each) for name, each in value.items()}
    if isinstance(value, list):
        return [with_real_names(each) for each in value]
    return {"t": TOPIC, "g": GROUP, "bob": OTHER_USER}.get(value, value)


def leaked(request, response):
    return set(HIDDEN.findall(str(response))) - set(HIDDEN.findall(str(request)))


def probe_http(server, user):
    names = {"topic": TOPIC, "group": GROUP, "subject": SUBJECT, "user": OTHER_USER, "partition": "0"}
    names |= {"namespace": "kafka", "guid": server.schema_guid}
    for port, table in routes().items():
        allowed = PUBLIC_ROUTES[port] | (USER_ROUTES[port] if user else set())
        for method, pattern in table:
            path = re.sub(r"\{(\w+)[^}]*\}", lambda match: names.get(match[1], "1"), pattern)
            status, text = server.http(user, port, method, path, HTTP_BODIES[port])
            route = f"{method} {pattern}"
            # The HTTP Proxy validates a user's request, and looks up its consumer, before it calls the Kafka API.
            is_refused = 400 <= status < 500 if user and port == PROXY_PORT else status in (401, 403)
            if route == "POST /v1/security/join":  # it takes a token instead of a login
                is_refused = 400 <= status < 500
            if leaked(path, text) or not (is_refused or route in allowed):
                yield f"{port} {route}: {status} {text[:150]}"


def probe_kafka(server, user):
    keys = {ApiKey(api.key) for api in TABLE.apis}
    for key in sorted(keys - PUBLIC_APIS):
        body = with_real_names(KAFKA_REQUESTS.get(key, {}))
        # Later versions of Produce and Fetch name a topic by its ID.
        version = 12 if key in (ApiKey.PRODUCE, ApiKey.FETCH) else versions(key)[-1]
        if key in (ApiKey.DELETE_TOPICS, ApiKey.OFFSET_COMMIT):
            version = 5
        with server.kafka(user) as connection:
            try:
                response = connection.ask(key, version, body)
            except Closed:
                if user:
                    yield f"{key.name}: the connection was closed"
                continue
        expected = SAMPLE_REQUESTS.get(key, SAMPLE_REQUESTS[ApiKey.LIST_OFFSETS])[0]
        is_refused = set(codes(response)) - {0} == {expected}
        if not user or leaked(body, plain(response)) or not (is_refused or key in USER_APIS):
            yield f"{key.name}: {str(plain(response))[:300]}"


def probe(server, user):
    """Return each response that gives `user`, or a client without a login, more than the allow-lists do."""
    return [*probe_http(server, user), *probe_kafka(server, user)]


def fill(server):
    for name in (USER, OTHER_USER):
        user = {"username": name, "password": PASSWORD, "algorithm": "SCRAM-SHA-256"}
        server.administer(ADMIN_PORT, "POST", "/v1/security/users", user)
    with server.kafka(ADMIN) as admin:
        topic = {"name": TOPIC, "num_partitions": 1, "replication_factor": 1}
        assert not any(codes(admin.ask(ApiKey.CREATE_TOPICS, 7, {"topics": [topic], "timeout_ms": 60_000})))
        server.administer(PROXY_PORT, "POST", f"/topics/{TOPIC}", {"records": [{"value": RECORD}]})
        server.administer(REGISTRY_PORT, "POST", f"/subjects/{SUBJECT}/versions", {"schema": '"string"'})
        version = server.administer(REGISTRY_PORT, "GET", f"/subjects/{SUBJECT}/versions/1")
        server.schema_guid = json.loads(version)["guid"]
        commit = {"group_id": GROUP, "topics": [{"name": TOPIC, "partitions": [{"committed_offset": 1}]}]}

        def is_committed():
            admin.ask(ApiKey.FIND_COORDINATOR, 3, {"key": GROUP})
            return not any(codes(admin.ask(ApiKey.OFFSET_COMMIT, 5, commit)))

        server.host.lan.wait(is_committed, "the offset is committed")


def contents(server):
    reads = (
        (ADMIN_PORT, "/v1/security/users"),
        (ADMIN_PORT, "/v1/security/roles"),
        (ADMIN_PORT, "/v1/cluster_config"),
        (ADMIN_PORT, "/v1/transform"),
        (REGISTRY_PORT, "/schemas"),
        (REGISTRY_PORT, "/config"),
        (REGISTRY_PORT, "/mode"),
        (PROXY_PORT, f"/topics/{TOPIC}"),
        (PROXY_PORT, f"/topics/{TOPIC}/partitions/0/offsets"),
    )
    state = [server.administer(port, "GET", path) for port, path in reads]
    state.append(
        [each["node_id"] for each in json.loads(server.administer(ADMIN_PORT, "GET", "/v1/brokers"))]
    )
    with server.kafka(ADMIN) as admin:
        for key in (ApiKey.DESCRIBE_ACLS, ApiKey.DESCRIBE_CLIENT_QUOTAS, ApiKey.OFFSET_FETCH):
            state.append(plain(admin.ask(key, versions(key)[-1], with_real_names(KAFKA_REQUESTS[key]))))
    return state


def assert_cannot_join(server, stranger):
    seed = {"host": {"address": server.address, "port": RPC_PORT}}
    Server(stranger).write_files(
        rpc_server={"address": stranger.address, "port": RPC_PORT},
        seed_servers=[seed],
        empty_seed_starts_cluster=False,
    )
    stranger.broker.spawn()
    stranger.wait_logged("TLS" if server.tls else "neither a seed server nor a member")
    stranger.broker.kill()
    assert "redpanda ready" not in stranger.log()
    files = [path for path in stranger.broker.data_directory.rglob("*") if path.is_file()]
    assert [path for path in files if b"hidden-" in path.read_bytes()] == []


@pytest.fixture
def lan(tmp_path):
    with closing(Lan(tmp_path, 2)) as network:
        yield network


def soak(*values):
    return pytest.param(*values, marks=pytest.mark.soak)


@pytest.mark.parametrize(
    "set_up",
    [
        by_hand,
        sasl_listener,
        *map(
            soak,
            (
                first_start_with_a_user,
                first_start_without_a_user,
                sasl_listener_without_a_user,
                security_enable,
            ),
        ),
    ],
)
def test_a_server_on_the_network_gives_nothing_to_strangers_or_users_without_acls(lan, set_up):
    server = Server(lan.hosts[0])
    set_up(server)
    exposed = {port for address, port in server.listeners() if not ip_address(address).is_loopback}
    assert exposed == {KAFKA_PORT, RPC_PORT, *routes()}, "each port needs a probe"
    lan.from_outside(lambda: fill(server))
    before = lan.from_outside(lambda: contents(server))
    faults = lan.from_outside(
        lambda: [f"{user}: {each}" for user in ("", USER) for each in probe(server, user)]
    )
    assert not faults, "\n".join(faults)
    assert_cannot_join(server, lan.hosts[1])
    assert lan.from_outside(lambda: contents(server)) == before


@pytest.mark.parametrize(
    "line",
    [
        "redpanda start",
        "redpanda start --mode dev-container",
        soak("container start"),
        soak("container start --secure"),
    ],
)
def test_a_local_broker_cannot_be_reached_from_another_host(lan, request, line):
    server = Server(lan.hosts[0])
    if line.startswith("container"):
        request.addfinalizer(lambda: server.rpk("container purge --yes"))
        server.rpk(line)
    else:
        server.write_files()
        server.start(*line.split()[2:])
    listeners = server.listeners()
    assert {port for _, port in listeners} >= {KAFKA_PORT, ADMIN_PORT}
    assert [each for each in listeners if not ip_address(each.ip).is_loopback] == []
    for _, port in listeners:
        with pytest.raises(ConnectionRefusedError):
            lan.from_outside(partial(socket.create_connection, (server.address, port), 30))

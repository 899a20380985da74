"""Plants a unique value in every secret property, flag and variable, runs every command, and searches for the values.

Commands run in this process, where they can start no program and reach only the test's own servers. Those that make
changes get --dry-run, except for `WRITING_LINES`.
"""

import base64
import errno
import os
import re
import shlex
import socket
import socketserver
import stat
import subprocess
import threading
import zipfile
from contextlib import suppress
from functools import cache
from pathlib import Path

import pytest
import yaml

from engine.config.cluster_config import CLUSTER_PROPERTIES
from rpk.cli.loader import LazyGroup
from rpk.cli.table import ROOT
from rpk.config.keys import KEYS
from rpk.out.output import FORMATS
from tests.rpk.cli.test_dry_run import EXEMPT, READ_ONLY, leaves
from tests.support.brokers.broker import BrokerProcess
from tests.support.in_process import run_rpk_in_environment

pytestmark = [pytest.mark.integration, pytest.mark.xdist_group("planted"), pytest.mark.timeout(600)]

USER = "admin"
OUTPUT_FORMATS = [each for each in FORMATS if each != "help"]
PROPERTIES = [name for name, entry in CLUSTER_PROPERTIES.items() if entry.is_secret]
SECRET_KEYS = [key for key in KEYS if key.secret]
PLANTED = re.compile(r"Pl4nted(\d+)x")
SOURCES: list[str] = []


@cache
def plant(source):
    """Return the unique value of a source. It has no word by which a pattern could recognize it."""
    SOURCES.append(source)
    return f"Pl4nted{len(SOURCES) - 1}x"


def found_in(data):
    """Return the sources whose values occur in text or bytes, also as HTTP basic credentials."""
    text = data.decode("latin-1") if isinstance(data, bytes) else data
    for encoded in re.findall(r"Basic ([\w+/]{8,})", text):
        with suppress(ValueError):
            text += base64.b64decode(encoded + "==").decode("latin-1")
    return sorted({SOURCES[int(number)] for number in PLANTED.findall(text)})


PASSWORD = plant("the superuser's password")
ADDED_ARGUMENTS = {
    "topic consume": "--num 1",
    "topic analyze": "--time-range=-1h:end",
    "debug bundle": "--metrics-samples 1",
}
"""Arguments without which a command's first example would not end promptly."""
SERVICES = EXEMPT.keys() - {"topic consume"}
"""Commands that run until they are stopped. They get an unknown flag, and so fail."""


def command_lines():
    """Yield each command's first example, without its shell syntax."""
    by_module = {}
    for leaf in leaves(LazyGroup(ROOT, "rpk")):
        path = leaf.path.removeprefix("rpk ")
        match = re.match(rf"rpk {re.escape(path)}( [^|>]*)?", leaf.examples[0][0] if leaf.examples else "")
        if match or leaf.entry.module not in by_module:  # of a command's aliases, the one in its example
            by_module[leaf.entry.module] = path, match
    for path, match in by_module.values():
        arguments = shlex.split(f"{(match and match[1]) or ''} {ADDED_ARGUMENTS.get(path, '')}")
        if path in SERVICES:
            arguments = ["--unknown-flag"]
        elif path not in READ_ONLY | EXEMPT.keys():
            arguments = ["--dry-run", *arguments]
        if not path.startswith("__"):
            yield [*path.split(), *arguments]


def secret_lines():
    """Yield command lines that contain a secret, and that change only the test's broker and home."""
    for name in PROPERTIES:
        value = plant(f"{name} as an argument")
        yield f"cluster config set {name} {value}"
        yield f"cluster config set {name}={value} log_segment_size=nonsense"
        yield f"cluster config get {name}"
        yield f"redpanda config set redpanda.{name} {value}"
        yield f"redpanda config set redpanda.{name}=*{value}"
        yield f"redpanda config set redpanda '{{{name}: {value}}}' --config whole.yaml"
        yield f"redpanda start --dry-run --set {name}={value}"
        yield f"container start --dry-run --any-port --set {name}={value}"
    for key in SECRET_KEYS:
        value = plant(f"{key.name} as an argument")
        yield f"profile set {key.name}={value} --config other.yaml"
        yield f"profile create new --set {key.name}={value} --config other.yaml"
        yield f"redpanda config set rpk.{'.'.join(key.path)} {value}"
    value = plant("a flag of one command")
    yield f"redpanda config set pandaproxy_client.scram_password={value}"
    yield f"redpanda config set rpk.additional_start_flags=[--set=redpanda.{PROPERTIES[0]}={value}]"
    yield "redpanda start --dry-run"
    yield f"security user create app --password {value}"
    yield f"security user create other -p {value} --mechanism nonsense"
    yield f"security user update app --new-password {value} --mechanism SCRAM-SHA-256"
    yield f"generate app -l python -o app --new-sasl-credentials generated:{value}"
    yield f"generate app -l python -o app --new-sasl-credentials {value}"
    yield f"transform deploy mask.js -i orders -o clean --var {value}"
    yield f"transform deploy mask.js -i orders -o clean --var KEY={value}"
    yield f"debug bundle --metrics-samples 1 -o sent.zip --upload-url http://127.0.0.1:1/b?X-Amz-Signature={value}"


WRITING_LINES = (
    "cluster config export --all -f properties.yaml",
    "cluster config import --all -f secret-properties.yaml",
    "cluster export -f exported.yaml --yes",
    "cluster plan -f declared.yaml",
    "cluster apply -f declared.yaml --yes",
    "debug bundle --metrics-samples 1 -o bundle.zip",
    "cluster config lint",
)


class Recorder(socketserver.ThreadingTCPServer):
    """A plaintext server that keeps the first bytes of each connection, and responds with HTTP status 401."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.received = []

    def finish_request(self, request, _address):
        with suppress(OSError):
            request.settimeout(5)
            self.received.append(request.recv(65536))
            request.sendall(b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")


class User:
    """A user with secrets in a profile and in redpanda.yaml. `leaks` lists the locations where one was seen."""

    def __init__(self, home, broker):
        self.home, self.broker = home, broker
        self.environment = {"HOME": str(home), "PATH": os.defpath, "COLUMNS": "200"}
        self.leaks, self.successes = [], 0
        self.write_profile(
            kafka_api={"brokers": [broker.bootstrap]},
            admin_api={"addresses": [broker.admin_url]},
            schema_registry={"addresses": [broker.registry_url], "user": USER, "password": PASSWORD},
        )
        node = {name: plant(f"{name} in redpanda.yaml") for name in PROPERTIES}
        login = {"sasl": {"user": USER, "password": plant("the password in redpanda.yaml")}}
        self.write(
            "redpanda.yaml",
            {
                "redpanda": {"data_directory": str(home / "data"), **node},
                "pandaproxy_client": {"scram_username": USER, "scram_password": plant("scram_password")},
                "rpk": {"kafka_api": login},
            },
        )

    def write(self, name, document, mode=0o600):
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(yaml.safe_dump(document))
        path.chmod(mode)

    def write_profile(self, *, kafka_api, mechanism="SCRAM-SHA-256", **sections):
        sasl = {"user": USER, "password": PASSWORD, "mechanism": mechanism}
        profiles = [
            {"name": name, "kafka_api": {**kafka_api, "sasl": sasl}, **sections}
            for name in ("staging", "a", "b")
        ]
        cloud = [{"name": "cloud", "client_secret": plant("the client secret in rpk.yaml")}]
        document = {"version": 6, "current_profile": "staging", "profiles": profiles, "cloud_auth": cloud}
        self.write(".config/rpk/rpk.yaml", document)

    def run(self, arguments, *flags):
        result = run_rpk_in_environment([*arguments, "-v", *flags], self.environment, stdin="record\n")
        self.successes += result.returncode == 0
        self.search(f"the output of {shlex.join(arguments)}", result.stdout + result.stderr)
        return result

    def search(self, location, data):
        if sources := found_in(data):
            self.leaks.append(f"{location}: {', '.join(sources)}")

    def search_files(self):
        """Search every file that other users may read, and exports, reports and logs whatever their mode."""
        shared = {"properties.yaml", "exported.yaml", "cluster.yaml", "broker.log"}
        for path in (*self.home.rglob("*"), *self.broker.directory.rglob("*")):
            with suppress(FileNotFoundError):  # the broker is running
                if path.suffix == ".zip":
                    with zipfile.ZipFile(path) as archive:
                        for name in archive.namelist():
                            self.search(f"{name} in {path.name}", archive.read(name))
                elif path.is_file() and (
                    path.name in shared or "reports" in path.parts or self.is_open(path)
                ):
                    self.search(str(path), path.read_bytes())

    def is_open(self, path):
        root = self.home if path.is_relative_to(self.home) else self.broker.directory
        parents = path.relative_to(root).parents[:-1]
        return path.stat().st_mode & stat.S_IROTH and all(
            (root / each).stat().st_mode & stat.S_IXOTH for each in parents
        )

    def assert_no_leak(self):
        self.search_files()
        assert not self.leaks, "\n".join(dict.fromkeys(self.leaks))


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    security = {"enable_sasl": True, "superusers": [USER], "admin_api_require_auth": True}
    process = BrokerProcess(
        tmp_path_factory.mktemp("planted"),
        cluster=security | {name: plant(f"{name} in the cluster") for name in PROPERTIES},
        environment={"RP_BOOTSTRAP_USER": f"{USER}:{PASSWORD}"},
        arguments=("--default-log-level=debug",),
        registry={},
    )
    (process.directory / ".bootstrap.yaml").chmod(0o600)
    yield process.start()
    process.stop()


@pytest.fixture
def recorder():
    with Recorder() as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def user(broker, recorder, tmp_path, monkeypatch):
    """A user whose commands start no program. Connections to anything but the broker go to the recorder."""
    user = User(tmp_path, broker)
    connect, resolve = socket.socket.connect, socket.getaddrinfo
    ports = (broker.kafka_port, broker.admin_port, broker.registry_port)

    def refuse_program(argv):
        user.search("the process list", repr(argv))
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))

    def divert(self, address):
        if not isinstance(address, tuple):
            raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        connect(self, ("127.0.0.1", address[1]) if address[1] in ports else recorder.server_address)

    monkeypatch.setattr(subprocess.Popen, "_execute_child", lambda _, argv, *__: refuse_program(argv))
    monkeypatch.setattr(os, "execve", lambda _, argv, __: refuse_program(argv))
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *rest, **more: resolve("127.0.0.1", *rest, **more))
    monkeypatch.setattr(socket.socket, "connect", divert)
    monkeypatch.chdir(tmp_path)
    umask = os.umask(0o022)
    yield user
    os.umask(umask)


def test_no_command_shows_a_stored_secret(user):
    for line in ("topic create orders", "topic produce orders"):
        assert user.run(line.split()).returncode == 0
    lines = list(command_lines())
    for arguments in lines:
        for each in OUTPUT_FORMATS:
            user.run(arguments, "--format", each, "--timeout", "2s")
    assert user.successes > len(lines) * len(OUTPUT_FORMATS) // 2
    user.assert_no_leak()


def test_no_command_that_takes_a_secret_shows_it_or_leaves_it_readable(user):
    user.write("other.yaml", {"version": 6, "current_profile": "a", "profiles": [{"name": "a"}]}, 0o644)
    user.write("redpanda.yaml.bak", {}, 0o644)
    user.write("secret-properties.yaml", {name: plant(f"{name} in an import") for name in PROPERTIES})
    variables = {name.upper(): plant(f"{name} in a cluster file's variable") for name in PROPERTIES}
    user.write("declared.yaml", {"properties": {name: {"env": name.upper()} for name in PROPERTIES}})
    user.environment |= variables
    Path("mask.js").write_text("export default (record) => record;\n")
    for line in (*secret_lines(), *WRITING_LINES):
        for each in () if "--dry-run" in line else ("text", "json"):
            user.run(shlex.split(line), "--dry-run", "--format", each)
        for each in OUTPUT_FORMATS:
            user.run(shlex.split(line), "--format", each)
    user.assert_no_leak()


def test_no_failing_command_shows_a_flag_or_variable(user):
    names = [name for key in SECRET_KEYS for name in (key.variable, *key.legacy)]
    names += ["RP_BOOTSTRAP_USER", "RPK_JOIN_TOKEN", "RPK_CONSOLE_TOKEN"]
    user.environment |= {name: plant(name) for name in names}
    flags = [word for key in SECRET_KEYS for word in ("-X", f"{key.name}={plant(f'-X {key.name}')}")]
    for arguments in command_lines():
        user.run(arguments, "--timeout", "200ms")
        user.run(arguments, *flags, "--timeout", "200ms", "--format", "json")
        user.run(arguments, f"--password={plant('--password')}", "--timeout", "200ms")
        user.run(arguments, *flags, f"--pasword={plant('a misspelled flag')}")
    user.assert_no_leak()


@pytest.mark.parametrize("target", ["TLS profile", "project file"])
def test_no_command_sends_a_stored_password_to_another_plaintext_server(user, recorder, target):
    address = "{}:{}".format(*recorder.server_address)
    if target == "TLS profile":
        user.write_profile(kafka_api={"brokers": [address], "tls": {"enabled": True}}, mechanism="PLAIN")
    else:
        sections = {name: {"addresses": [address]} for name in ("admin_api", "schema_registry")}
        user.write(".rpk.yaml", {"kafka_api": {"brokers": [address]}, **sections})
    for arguments in command_lines():
        start = len(recorder.received)
        user.run(arguments, "--timeout", "50ms")
        user.search(f"the requests of {shlex.join(arguments)}", b"\n".join(recorder.received[start:]))
    assert recorder.received
    user.assert_no_leak()

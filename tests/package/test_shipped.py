"""The main uses and each optional feature, with the Pythons that users get instead of the checkout's.

One kind of installation is `dist/rpk`, whose build directory is deleted first. The other is pip's, under conda-forge's
Python. Both are uncompiled, which saves minutes for each; `tests/servers` runs a compiled executable.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import pytest

from tests.package.conftest import NOT_SOURCE
from tests.support.brokers.local_cluster import RPK
from tests.support.cache import conda_environment
from tests.support.data.wasm_modules import module
from tests.support.external.conda_python import BUILDS, DEFAULT, conda_python
from tests.support.fakes.machines import MACHINES
from tests.support.standard_names import unhandled
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until
from tools.conda_forge import GLIBC
from tools.one_file import shared_libraries

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1800)]

ROOT = Path(__file__).resolve().parents[2]
EXTRAS = "query,iceberg,kubernetes"
"""With `tiered`, which is always included, these are all that have wheels."""
EXECUTABLES = [f"executable-{DEFAULT}"]
INSTALLATIONS = [*EXECUTABLES, *(f"conda-{version}" for version in BUILDS)]


class Installation:
    """An rpk with a home directory of its own, and the Python that runs it."""

    def __init__(self, home):
        self.home = home
        self.program = self.python = None
        inherited = ("RPK_", "REDPANDA_", "PYTHON", "XDG_", "MAKE")
        self._build_variables = {
            name: value for name, value in os.environ.items() if not name.startswith(inherited)
        } | {"RPK_NO_COMPILE": "1"}
        self.variables = {"PATH": os.defpath, "HOME": str(home), "RPK_UNPACK_DIR": str(home / "unpacked")}

    def build_executable(self, python):
        source = self._make(python, "executable", f"EXTRAS={EXTRAS}")
        self.program = shutil.move(source / "dist" / "rpk", self.home)
        shutil.rmtree(source)
        self.rpk("--version")
        (self.python,) = self.home.glob("unpacked/*/bin/python")

    def install(self, python):
        programs = self._make(python, "bytecode") / ".venv" / "bin"
        self.program, self.python = programs / "rpk", programs / "python"

    def _make(self, python, *words):
        source = self.home / "source"
        shutil.copytree(ROOT, source, ignore=NOT_SOURCE)
        self.run("make", "-C", source, f"PYTHON={python}", *words, env=self._build_variables, timeout=1200)
        return source

    def run(self, *words, stdin="", env=None, timeout=3 * WAIT_SECONDS_MAX):
        done = subprocess.run(
            words, input=stdin, env=env or self.variables, cwd=self.home, timeout=timeout,
            capture_output=True, text=True, check=False,
        )  # fmt: skip
        assert done.returncode == 0, f"{words}\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
        return done.stdout

    def rpk(self, *words, **options):
        return self.run(self.program, *words, **options)

    def json(self, *words):
        return json.loads(self.rpk(*words, "--format", "json"))

    def script(self, code, *arguments):
        return self.run(self.python, "-I", "-c", code, *arguments)

    def write(self, name, content):
        (self.home / name).write_bytes(content.encode() if isinstance(content, str) else content)
        return name

    def values(self, topic, *flags, count=1):
        return self.rpk("topic", "consume", topic, "-n", str(count), "-f", "%v\n", *flags).splitlines()


@pytest.fixture(scope="module")
def shipped(request):
    """The installation that the parameter names, with a running broker."""
    kind, version = request.param.split("-")
    with tempfile.TemporaryDirectory() as directory:
        # As on a server, the user that root's transforms run as can reach the files.
        Path(directory).chmod(0o755)
        installation = Installation(Path(directory))
        (installation.build_executable if kind == "executable" else installation.install)(
            conda_python(version)
        )
        try:
            installation.rpk("container", "start", "--any-port")
            yield installation
        finally:
            installation.rpk("container", "purge", "--yes")


def with_each(names):
    """Run a test with these installations. One worker runs all tests of an installation, so that it is built once."""
    cases = [pytest.param(name, marks=pytest.mark.xdist_group(name)) for name in names]
    return pytest.mark.parametrize("shipped", cases, indirect=True)


every_installation, every_executable = with_each(INSTALLATIONS), with_each(EXECUTABLES)


@every_installation
def test_the_source_needs_no_name_that_the_python_lacks(shipped):
    assert unhandled(shipped.python) == []


ALL_HELP = """
from rpk.cli.main import main
from rpk.cli.table import ROOT
from rpk.out.commands import Group, Reference

def walk(entry, *path):
    assert main([*path, "--help"]) == 0, path
    for child in entry.children if isinstance(entry, Group) else ():
        child = child.load() if isinstance(child, Reference) else child
        walk(child, *path, child.name)

walk(ROOT)
assert main(["--print-tree", "--format", "json"]) == 0
"""


@every_installation
def test_help_is_the_same_as_with_the_checkouts_python(shipped):
    expected = shipped.run(Path(RPK).with_name("python"), "-I", "-c", ALL_HELP)
    assert "--num INTEGER" in expected
    assert shipped.script(ALL_HELP).splitlines() == expected.splitlines()


@every_installation
def test_records_round_trip_with_each_codec_and_a_group(shipped):
    codecs = ["none", "gzip", "snappy", "lz4", "zstd"]
    values = [codec * 100 for codec in codecs]
    shipped.rpk("topic", "create", "codecs")
    for codec, value in zip(codecs, values, strict=True):
        shipped.rpk("topic", "produce", "codecs", "-z", codec, stdin=f"{value}\n")
    assert shipped.values("codecs", "--group", "readers", count=len(values)) == values


@every_installation
def test_the_disk_self_test_measures_everything(shipped):
    shipped.rpk(
        "cluster", "self-test", "start", "--only-disk-test", "--disk-duration-ms", "50", "--no-confirm"
    )

    def report():
        return shipped.json("cluster", "self-test", "status")[0]

    wait_until(lambda: report()["status"] == "idle", "the self-test ends")
    rows = report()["results"]
    assert rows
    assert [row for row in rows if row.get("error") or not row["rps"]] == []


# The versions show that the modules load their own C libraries, and not the host's.
STANDARD_LIBRARY = """
import _decimal, bz2, datetime, lzma, pyexpat, sqlite3, ssl, zlib, zoneinfo

def noon_in(zone):
    return datetime.datetime(2020, 7, 1, 12, tzinfo=zoneinfo.ZoneInfo(zone)).strftime("%z")

facts = [noon_in("Asia/Kolkata")]
zoneinfo.reset_tzpath([path for path in zoneinfo.TZPATH if not path.startswith(("/usr/", "/etc/"))])
facts += [noon_in("America/Toronto"), sqlite3.sqlite_version, ssl.OPENSSL_VERSION, zlib.ZLIB_RUNTIME_VERSION]

def transform(record):
    record.value = " ".join(facts).encode()
    return record
"""


def transformed(shipped, name, code, value):
    """Deploy a transform and return what it writes for a record."""
    topic = name.replace(".", "-")
    shipped.rpk("topic", "create", topic, f"{topic}-out")
    shipped.rpk("transform", "deploy", shipped.write(name, code), "--name", topic, "-i", topic, "-o", f"{topic}-out", "--from-offset", "+0")  # fmt: skip
    shipped.rpk("topic", "produce", topic, stdin=f"{value}\n")
    return shipped.values(f"{topic}-out")[0]


@every_installation
def test_python_transforms_have_time_zones_and_the_pythons_own_libraries(shipped):
    outside = shipped.script(f"{STANDARD_LIBRARY}\nprint(*facts, end='')")
    assert outside.startswith("+0530 -0400 ")
    assert transformed(shipped, "facts.py", STANDARD_LIBRARY, "a") == outside


@every_installation
def test_javascript_and_webassembly_transforms_run(shipped):
    script = "export default (record) => ({ ...record, value: record.value.toUpperCase() })"
    assert transformed(shipped, "upper.js", script, "a") == "A"
    assert transformed(shipped, "same.wasm", module(), "a") == "a"


@every_installation
def test_tuning_is_planned(shipped, tmp_path):
    MACHINES["gcp_virtio"](tmp_path)
    assert "aio-max-nr" in shipped.rpk("redpanda", "tune", "aio_events", "--dry-run", "--root", tmp_path)


SCHEMAS = {
    "avsc": '{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}',
    "proto": 'syntax = "proto3"; message Order { string item = 1; }',
    "json": '{"type": "object", "properties": {"item": {"type": "string"}}}',
}


@every_executable
def test_records_are_encoded_and_decoded_with_each_kind_of_schema(shipped):
    for kind, schema in SCHEMAS.items():
        shipped.rpk("topic", "create", kind)
        shipped.rpk("registry", "schema", "create", f"{kind}-value", "--schema", shipped.write(f"order.{kind}", schema))  # fmt: skip
        shipped.rpk("topic", "produce", kind, "--schema-id", "topic", stdin='{"item": "tea"}\n')
        assert json.loads(shipped.values(kind, "--use-schema-registry=value")[0]) == {"item": "tea"}


def get(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
        url, timeout=WAIT_SECONDS_MAX
    ) as reply:
        return reply.read().decode()


@every_executable
def test_the_http_proxy_and_the_metrics_are_served(shipped):
    (broker,) = shipped.json("container", "status")
    shipped.rpk("topic", "create", "listed")
    assert "listed" in json.loads(get(f"http://{broker['proxy_address']}/topics"))
    assert "redpanda_cluster_brokers" in get(f"http://{broker['admin_address']}/public_metrics")


@every_executable
def test_a_secured_cluster_of_three_serves_records_and_the_console(shipped, tmp_path):
    shipped.variables["HOME"] = str(tmp_path)
    try:
        started = shipped.rpk("container", "start", "-n", "3", "--any-port", "--secure", "--console")
        shipped.rpk("topic", "create", "secret", "-r", "3")
        shipped.rpk("topic", "produce", "secret", stdin="a\n")
        assert shipped.values("secret") == ["a"]
        assert "<html" in get(re.search(r"(http://\S+)#token=", started)[1])
    finally:
        try:
            shipped.rpk("container", "purge", "--yes")
        finally:
            shipped.variables["HOME"] = str(shipped.home)


ICEBERG_VALUES = """
import sys
from pyiceberg.table import StaticTable
print(*(value.decode() for value in StaticTable.from_metadata(sys.argv[1]).scan().to_arrow()["value"].to_pylist()))
"""


@every_executable
def test_a_topic_is_uploaded_written_as_a_table_and_queried(shipped):
    bucket = shipped.home / "bucket"
    bucket.mkdir()
    shipped.rpk(
        "cluster", "config", "set", f"cloud_storage_bucket={bucket.as_uri()}", "cloud_storage_enabled=true",
        "cloud_storage_segment_max_upload_interval_sec=1", "iceberg_enabled=true", "iceberg_catalog_commit_interval_ms=1000",
    )  # fmt: skip
    shipped.rpk("topic", "create", "visits", "-c", "redpanda.remote.write=true", "-c", "redpanda.iceberg.mode=key_value")  # fmt: skip
    shipped.rpk("topic", "produce", "visits", stdin="a\n")
    assert shipped.json("topic", "query", "select decode(value) as v from visits") == [{"v": "a"}]
    wait_until(lambda: any(bucket.glob("**/visits/**/*.log*")), "a segment is uploaded")
    table = bucket / "redpanda-iceberg-catalog/redpanda/visits"
    wait_until(lambda: any(table.glob("metadata/version-hint.text")), "the table exists")
    wait_until(lambda: shipped.script(ICEBERG_VALUES, table.as_uri()) == "a\n", "the table has the row")


@every_executable
def test_the_benchmark_runs(shipped):
    brief = ("--rate", "100", "--warmup", "0", "--duration", "1s", "-p", "1")
    assert "p99" in shipped.rpk("benchmark", "produce", *brief).lower()


IMPORT_ALL = """
import importlib, pkgutil, engine, rpk
for package in (engine, rpk):
    for found in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
        if not found.name.endswith(("__main__", "pytest_plugin")):
            print(importlib.import_module(found.name).__name__)
"""


@every_executable
def test_every_module_imports_including_the_kubernetes_operator(shipped):
    assert "rpk.kubernetes.runtime" in shipped.script(IMPORT_ALL).split()


LOAD_ALL = """
import ctypes, os, sys
for path in sys.argv[1:]:
    ctypes.CDLL(path, os.RTLD_NOW)
print(os.confstr("CS_GNU_LIBC_VERSION"))
print(*{line.split(None, 5)[5] for line in open("/proc/self/maps") if ".so" in line}, sep="", end="")
"""


@every_executable
def test_each_library_loads_on_the_oldest_glibc_without_the_hosts_libraries(shipped):
    glibc, machine = f"{GLIBC[0]}.{GLIBC[1]}", platform.machine()
    sysroot = f"sysroot_linux-{'64' if machine == 'x86_64' else machine}={glibc}"
    # Wheels take the C++ library from the host. This is RHEL 8's version.
    old_host = conda_environment(f"glibc-{glibc}", sysroot, "libstdcxx-ng=8.5").parent.resolve()
    loaders = sorted(old_host.glob("*/sysroot/lib64/ld-linux-*"))
    if not loaders:
        pytest.skip(f"micromamba could not install glibc {glibc}")
    tree = shipped.python.resolve().parents[1]
    search = f"{loaders[0].parent}:{tree}/lib:{old_host}/lib"
    version, *loaded = shipped.run(
        loaders[0], "--inhibit-cache", "--library-path", search, shipped.python, "-I", "-c", LOAD_ALL,
        *shared_libraries(tree),
    ).splitlines()  # fmt: skip
    assert version == f"glibc {glibc}"
    system = loaders[0].resolve().parent
    outside = {Path(path).name for path in loaded if not path.startswith((f"{tree}/", f"{system}/"))}
    assert {name.partition(".")[0] for name in outside} <= {"libstdc++"}

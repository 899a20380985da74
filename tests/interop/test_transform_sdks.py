"""Tests of data transforms built with Redpanda's published Rust, Go and JavaScript SDKs."""

import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from engine.transforms.runner import Limits, TransformError
from rpk.wasm.templates import project_files
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.transforming import transform, written
from tests.support.brokers.transforms import Transforms
from tests.support.cache import locked

pytestmark = [pytest.mark.interop, pytest.mark.timeout(600)]

needs_go = pytest.mark.skipif(shutil.which("go") is None, reason="go is not installed")

HERE = Path(__file__).parent
RUST_TARGET = "wasm32-wasip1"
GO_SDK = "github.com/redpanda-data/redpanda/src/transform-sdk/go/transform"
CARGO = """
[package]
name = "transform"
version = "0.1.0"
edition = "2021"

[dependencies]
redpanda-transform-sdk = "1.1"
"""


def run(*words: str, cwd: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, cwd=cwd, capture_output=True, text=True)


@pytest.fixture(scope="module")
def rust_module() -> bytes:
    if shutil.which("cargo") is None:
        pytest.skip("cargo is not installed")
    with locked("transform-sdk-rust") as cache:
        project = cache / "transform-sdk-rust"
        (project / "src").mkdir(parents=True, exist_ok=True)
        libraries = run("rustc", "--print", "target-libdir", "--target", RUST_TARGET, cwd=project)
        if libraries.returncode or not Path(libraries.stdout.strip()).exists():
            pytest.skip(f"rustc has no target {RUST_TARGET}: rustup target add {RUST_TARGET}")
        (project / "Cargo.toml").write_text(CARGO)
        shutil.copy(HERE / "transform.rs", project / "src" / "main.rs")
        if (
            not (project / "Cargo.lock").exists()
            and (fetched := run("cargo", "fetch", cwd=project)).returncode
        ):
            pytest.skip(f"the SDK cannot be fetched: {fetched.stderr.strip().splitlines()[-1]}")
        built = run("cargo", "build", "--offline", "--release", f"--target={RUST_TARGET}", cwd=project)
        assert built.returncode == 0, built.stderr
        return (project / "target" / RUST_TARGET / "release" / "transform.wasm").read_bytes()


def test_rust_sdk_transform_filters_routes_and_logs(rust_module):
    records = [(b"k", b"v", [("h", b"x"), ("n", None)]), b"drop", b"other", (b"k", None)]
    result = transform(rust_module, records, environment={"MODE": "test"})
    assert result.failure is None
    assert written(result) == [
        (0, b"k", b"v", (("h", b"x"), ("n", None))),
        (0, b"k", None),
        (1, None, b"other"),
    ]
    assert [line.text for line in result.logs] == ["mode test"]


@pytest.mark.parametrize("value", [b"fail", b"panic", b"nowhere"])
def test_rust_error_stops_the_transform_at_the_failing_record(rust_module, value):
    result = transform(rust_module, [b"good", value, b"never"])
    assert result.next_offset == result.failure.offset == 11
    assert written(result) == [(0, None, b"good")]
    if value != b"nowhere":
        assert "as asked" in result.failure.message


def build_go(directory: Path) -> bytes:
    """Compile the Go package in `directory` to WebAssembly and return the module."""
    built = subprocess.run(
        ["go", "build", "-o", "transform.wasm", "."],
        cwd=directory,
        env={**os.environ, "GOOS": "wasip1", "GOARCH": "wasm"},
        capture_output=True,
        text=True,
    )
    assert built.returncode == 0, built.stderr
    return (directory / "transform.wasm").read_bytes()


GO_REGISTRY = f"""package main

import "{GO_SDK}"
import "{GO_SDK}/sr"

func must[T any](value T, err error) T {{
	if err != nil {{ panic(err) }}
	return value
}}

func main() {{
	created := must(sr.NewClient().CreateSchema("out-value", sr.Schema{{Type: sr.TypeJSON, Schema: `{{"type":"string"}}`}}))
	transform.OnRecordWritten(func(event transform.WriteEvent, writer transform.RecordWriter) error {{
		if _, err := sr.NewClient().LookupSchemaById(999); err == nil {{ panic("an unknown id was found") }}
		byId, latest := must(sr.NewClient().LookupSchemaById(created.ID)), must(sr.NewClient().LookupSchemaByVersion("out-value", -1))
		return writer.Write(transform.Record{{Value: []byte(byId.Schema + latest.Schema.Schema)}})
	}})
}}
"""


def build_project(directory, language, replaced=(), environment=None):
    """Build a new project with the CLI, and return its module."""
    for name, text in (project_files(language, "example") | dict(replaced)).items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(text)
    subprocess.run(
        [sys.executable, "-m", "rpk.cli.main", "transform", "build"],
        cwd=directory,
        env=environment,
        check=True,
    )
    return (directory / "example.wasm").read_bytes()


@needs_go
@pytest.mark.parametrize(
    ("replaced", "expected"),
    [pytest.param({}, "v", marks=pytest.mark.soak), ({"transform.go": GO_REGISTRY}, '{"type":"string"}' * 2)],
    ids=["template", "registry"],
)
def test_go_with_the_sdk(tmp_path, replaced, expected):
    module = build_project(tmp_path, "go", replaced)
    with BrokerProcess(tmp_path / "broker") as broker:
        transforms = Transforms(broker)
        transforms.create("in", "out")
        assert transforms.deploy("go", module, "out", topic="in") == (200, None)
        transforms.produce("in", "v")
        assert transforms.values("out", 1) == [expected]


@needs_go
def test_go_without_the_sdk(tmp_path):
    """Cover the runtime, memory use and imports of a module from the standard Go compiler."""
    (tmp_path / "go.mod").write_text("module transform\n\ngo 1.21\n")
    shutil.copy(HERE / "transform.go", tmp_path / "main.go")
    module = build_go(tmp_path)
    result = transform(module, [b"x", b"y" * 50_000, b"panic"], environment={"MODE": "test"})
    assert written(result) == [(0, None, b"x"), (0, None, b"y" * 50_000)]
    assert result.failure.message.endswith("panic: as asked")
    assert result.logs[0].text == "mode test"
    with pytest.raises(TransformError, match="bytes of memory, 2097152 are allowed"):
        transform(module, [], limits=Limits(memory_bytes=2 << 20))


SCRIPT_2021 = """
const transform = new api.SimpleTransform();
transform.subscribe([["in", api.PolicyInjection.Latest]]);
transform.errorHandler(api.PolicyError.Deregister);
transform.processRecord((batch) => {
  const copy = api.copyRecordBatch(batch);
  const changed = copy.map(({ header, records }) => api.createRecordBatch({
    header,
    records: records.map((record) => ({ ...record, value: Buffer.from(record.value.toString().toUpperCase()) })),
  }));
  return Promise.resolve(new Map([["result", changed]]));
});
module.exports = { default: transform };
"""


def test_legacy_javascript_wasm_api_transform_runs(tmp_path):
    """The package and the script are concatenated, like a webpack bundle."""
    if shutil.which("npm") is None:
        pytest.skip("npm is not installed")
    with locked("wasm-api") as cache:
        archives = list(cache.glob("redpanda-data-wasm-api-*.tgz"))
        if not archives and (fetched := run("npm", "pack", "@redpanda-data/wasm-api", cwd=cache)).returncode:
            pytest.skip(f"the package cannot be fetched: {fetched.stderr.strip().splitlines()[0]}")
        archive = next(cache.glob("redpanda-data-wasm-api-*.tgz"))
    with tarfile.open(archive) as opened:
        package = opened.extractfile("package/wasm-api.js").read().decode()
    api = f"const api = (() => {{ const module = {{ exports: {{}} }}; {package}\nreturn module.exports }})()"
    records = [(b"k", b"v", [("h", b"x")]), (b"k", None)]
    result = transform(api + SCRIPT_2021, records, outputs=["in._result_"])
    assert result.failure is None
    assert written(result) == [(0, b"k", b"V", (("h", b"x"),)), (0, b"k", None)]

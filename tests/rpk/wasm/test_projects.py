"""Tests of `rpk transform init`, `build` and `test`, which need no cluster."""

import json
import shutil
from pathlib import Path

import pytest

from rpk.wasm.templates import FILES, project_files


@pytest.mark.smoke
@pytest.mark.parametrize("language", ["javascript", "python"])
def test_a_new_project_passes_its_own_test(invoke, monkeypatch, language):
    created = invoke("wasm", "init", "mask", "-l", language)
    assert (created.status, created.stderr) == (0, "")
    monkeypatch.chdir("mask")
    assert invoke("wasm", "build").status == 0
    result = invoke("wasm", "test", "--format", "json")
    assert (result.status, result.stderr) == (0, "")
    report = json.loads(result.stdout)
    assert [json.loads(each["value"])["name"] for each in report["outputs"][:2]] == ["ann", "bob"]
    assert "ssn" not in report["outputs"][1]["value"]
    Path("test/expected.json").write_text('{"key": "1", "value": "other"}')
    changed = invoke("wasm", "test")
    assert changed.status == 11
    assert "expected other" in changed.stdout


def test_init_never_overwrites_files(invoke):
    assert invoke("wasm", "init", "mask", "-l", "go", "--dry-run").stdout.startswith("Dry run: ")
    assert not Path("mask").exists()
    Path("mask").mkdir()
    Path("mask/README.md").write_text("mine")
    result = invoke("wasm", "init", "mask", "-l", "rust")
    assert (result.status, "README.md already exists" in result.stderr) == (1, True)
    assert [each.name for each in Path("mask").iterdir()] == ["README.md"]
    assert invoke("wasm", "init", "x", "-l", "cobol").status == 2
    assert invoke("wasm", "init", "a b", "-l", "go").status == 2
    assert invoke("wasm", "init", "x").status == 2


@pytest.mark.parametrize("language", FILES)
def test_template_placeholders_are_all_replaced(language):
    files = project_files(language, "mask")
    assert not [path for path, text in files.items() if "NAME" in path + text or "LANGUAGE" in text]


def run(invoke, source, records, *more, file="t.js"):
    Path(file).write_text(source)
    return invoke("wasm", "test", file, "--input", "-", *more, stdin=records)


@pytest.mark.integration
def test_records_logs_and_errors_are_shown(invoke):
    source = "export default (r) => {\n console.log('saw', r.value)\n if (r.value === 'bad') throw new Error('no')\n return [r, r] }"
    result = run(invoke, source, '[{"value": "a"}, {"value": "bad"}]')
    assert result.status == 1
    assert "record 1: Error: no (line 3)" in result.stderr
    assert "saw bad" in result.stdout


@pytest.mark.integration
def test_expected_json_is_compared_structurally(invoke):
    Path("out.json").write_text('{"value": {"b": 1, "a": [2]}, "topic": "output"}')
    source = 'def transform(record):\n  record.value = b\'{"a":  [2],"b":1}\'\n  return record'
    assert run(invoke, source, '{"value": "x"}', "--expect", "out.json", file="t.py").status == 0


@pytest.mark.integration
@pytest.mark.parametrize(
    ("words", "status", "expected_error"),
    [
        ((), 2, "no file was given"),
        (("t.js",), 2, "--input"),
        (("t.js", "--input", "none.json"), 5, "none.json does not exist"),
        (("none.js", "--input", "in.json"), 5, "none.js does not exist"),
        (("t.js", "--input", "t.js"), 2, "JSON"),
        (("bad.js", "--input", "in.json"), 1, "SyntaxError"),
        (("bad.wasm", "--input", "in.json"), 1, "is not a WebAssembly module"),
    ],
)
def test_bad_source_or_input_is_reported(invoke, words, status, expected_error):
    Path("t.js").write_text("export default (r) => r")
    Path("bad.js").write_text("export default (r) => {")
    Path("bad.wasm").write_text("hello")
    Path("in.json").write_text('{"value": "x"}')
    result = invoke("wasm", "test", *words)
    assert (result.status, expected_error in result.stderr) == (status, True), result.stderr


@pytest.mark.integration
@pytest.mark.skipif(shutil.which("cargo") is None, reason="cargo is not installed")
def test_rust_project_builds_with_cargo(invoke, monkeypatch):
    invoke("wasm", "init", "fast", "-l", "rust")
    monkeypatch.chdir("fast")
    assert "cargo build --release --target=wasm32-wasi" in invoke("wasm", "build", "--dry-run").stdout

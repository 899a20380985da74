"""Tests of the request that `rpk transform deploy` sends, and of its argument validation."""

import json

import pytest

from rpk.out.errors import ConfigError
from rpk.wasm import deploy
from rpk.wasm.project import Project, read_project
from tests.support.fakes.admin import FakeAdmin

CODE = "export default (record) => record\n"


@pytest.fixture
def sent(tmp_path, monkeypatch):
    """The deploy requests sent, as (metadata, code) pairs. The working directory contains mask.js."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mask.js").write_text(CODE)
    requests = []

    def respond(path, body, _address):
        assert path == "/v1/transform/deploy"
        head, end = json.JSONDecoder().raw_decode(body.decode("latin-1"))
        requests.append((head, body[end:]))
        return {"warnings": ["no Landlock"]}

    monkeypatch.setattr(deploy, "connect", lambda *_args, **_more: FakeAdmin(respond))
    return requests


@pytest.mark.parametrize("values", [["a,b,c"], ["a, b", "c"], ["a\nb,c\n"]])
def test_output_topics_are_a_list(invoke, sent, values):
    flags = [word for value in values for word in ("-o", value)]
    assert invoke("transform", "deploy", "mask.js", "-i", "users", *flags).status == 0
    assert sent[0][0]["output_topics"] == ["a", "b", "c"]


def test_deploy_sends_flags_and_code(invoke, sent):
    words = [
        "--var",
        "A=b=c",
        "--compression",
        "zstd",
        "--from-offset",
        "-5",
        "--on-error",
        "dead-letter=bad",
        "--allow-host",
        "127.0.0.1:8000",
    ]
    result = invoke("transform", "deploy", "mask.js", "-i", "users", "-o", "a", "-o", "b", *words)
    assert (result.status, result.stdout) == (0, 'transform "mask" deployed.\n')
    assert "no Landlock" in result.stderr
    assert sent == [
        (
            {
                "name": "mask",
                "input_topic": "users",
                "output_topics": ["a", "b"],
                "environment": [{"key": "A", "value": "b=c"}],
                "compression": "zstd",
                "offset": {"format": "from_end", "value": 5},
                "file_name": "mask.js",
                "on_error": "dead-letter",
                "dead_letter_topic": "bad",
                "allowed_hosts": ["127.0.0.1:8000"],
            },
            CODE.encode(),
        )
    ]


def test_flags_override_transform_yaml(invoke, sent, tmp_path):
    (tmp_path / "transform.yaml").write_text(
        "name: app\ninput-topic: in\noutput-topic: out\nenv: {A: 1, B: true}\ncompression: lz4\n"
    )
    assert "app.wasm does not exist" in invoke("transform", "deploy").stderr
    (tmp_path / "app.wasm").write_bytes(b"\0asm\1\0\0\0")
    assert invoke("wasm", "deploy", "--var", "A=2").status == 0
    ((head, code),) = sent
    assert (head["name"], head["input_topic"], head["output_topics"]) == ("app", "in", ["out"])
    assert (head["environment"], head["compression"], code) == (
        [{"key": "A", "value": "2"}, {"key": "B", "value": "true"}],
        "lz4",
        b"\0asm\1\0\0\0",
    )


def test_typescript_project_deploys_its_javascript_entry_point(invoke, sent, tmp_path):
    (tmp_path / "transform.yaml").write_text(
        "name: app\ninput-topic: in\noutput-topics: [out]\nlanguage: typescript\n"
    )
    assert "npm run build" in invoke("transform", "deploy").stderr
    for entry_point in ("src/index.js", "dist/app.js"):
        (tmp_path / entry_point).parent.mkdir()
        (tmp_path / entry_point).write_text(entry_point)
        assert invoke("wasm", "deploy").status == 0
    assert [(head["name"], code) for head, code in sent] == [
        ("app", b"src/index.js"),
        ("app", b"dist/app.js"),
    ]


@pytest.mark.parametrize(
    ("words", "status", "expected_error"),
    [
        (["none.js", "-i", "a", "-o", "b"], 5, "none.js does not exist"),
        (["mask.js"], 2, "missing --input-topic"),
        (["mask.js", "-i", "a"], 2, "missing --output-topic"),
        ([], 2, "no file was given"),
        (["mask.js", "--file", "mask.js"], 2, "cannot be combined"),
        (["mask.js", "-i", "a", "-o", "b", "--from-offset", "5"], 2, "+N"),
        (["mask.js", "-i", "a", "-o", "b", "--on-error", "dead-letter"], 2, "dead-letter=TOPIC"),
        (["mask.js", "-i", "a", "-o", "b", "--compression", "rar"], 2, "zstd"),
        (["mask.js", "-i", "a", "-o", "b", "--var", "A"], 2, "KEY=VALUE"),
        (["text.wasm", "-i", "a", "-o", "b"], 2, "not a WebAssembly module"),
    ],
)
def test_invalid_arguments_send_no_request(invoke, sent, tmp_path, words, status, expected_error):
    (tmp_path / "text.wasm").write_text("text")
    result = invoke("transform", "deploy", *words)
    assert (result.status, expected_error in result.stderr) == (status, True), result.stderr
    assert sent == []


def test_read_project_parses_and_validates_transform_yaml(tmp_path):
    assert read_project(str(tmp_path)) is None
    path = tmp_path / "transform.yaml"
    path.write_text("name: x\noutput-topics: [a, b]\nunknown: 1\n")
    assert read_project(str(tmp_path)) == Project(name="x", output_topics=("a", "b"))
    for text in ("output-topics: {a: b}\n", "env: [a]\n", "name: [a]\n", "- a\n"):
        path.write_text(text)
        with pytest.raises(ConfigError, match=r"transform\.yaml"):
            read_project(str(tmp_path))


@pytest.mark.parametrize(
    ("start", "milliseconds"),
    [
        ("@1769850000", 1769850000000),
        ("@1769850000123", 1769850000123),
        ("@2026-01-31T10:00:00+01:00", 1769850000000),
        ("@0", 0),
    ],
)
def test_from_offset_reads_times_like_other_commands(invoke, sent, start, milliseconds):
    result = invoke("transform", "deploy", "mask.js", "-i", "a", "-o", "b", "--from-offset", start)
    assert result.status == 0
    assert sent[0][0]["offset"] == {"format": "timestamp", "value": milliseconds}

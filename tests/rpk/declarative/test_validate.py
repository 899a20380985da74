"""`rpk cluster validate` reports every error of a file with its line, without a cluster or secrets."""

import json
import socket
from pathlib import Path

import pytest

FAULTY = """\
properties:
  log_retention_mss: 1d  # error
  auto_create_topics_enabled: maybe  # error
  some_other_engines_property: 1  # warning
  cloud_storage_secret_key: {env: UNSET}
topics:
  - name: orders
    partitions: 0  # error
    replica: 3  # error
    configs:
      retention.ms: 5GiB  # error
      cleanup.policy: never  # error
      retension.ms: 1  # error
      segment.bytes: [[1]]  # error
      confluent.tier.enable: true  # warning
  - bad name  # error
  - partitions: 3  # error
  - [nested]  # error
users:
  - {name: app, password: {file: missing}}
  - {name: two, password: "${PASSWORD}"}  # error
  - {name: three, password: {enf: X}}  # error
roles:
  - {name: readers, members: ["Group:a"]}  # error
acls:
  - {principal: app, operations: [reed], topics: [a]}  # error
  - {principal: app, operations: [], topics: [a]}  # error
  - {principal: app, operations: [read]}  # error
  - {principal: app, operations: [read, write], topics: ["a*"], permission: deny}  # error
  - {principal: app, operations: [read], topics: [a], host: gateway}  # warning
quotas:
  - user: app
    limits:
      producer_byte_rate: fast  # error
      consumer_byte_rate: slow  # error
schemas:
  - {name: a, file: missing.avsc}  # error
  - {name: b, schema: '{"type": "nonsense"}'}  # error
groups:
  - {name: g, configs: {consumer.session.timeout.ms: 1MiB}}  # error
registry:
  mode: sideways  # error
prune:
  topics: ["shop*"]  # error
  users: [""]  # error
absent:
  topics: [orders]  # error
  acls: [{principal: app}]  # error
deployment: {hosts: [a]}  # error
tpoics: []  # error
...
"""


@pytest.fixture
def validate(invoke, monkeypatch):
    monkeypatch.setattr(socket.socket, "connect", lambda *_: pytest.fail("validate opened a connection"))

    def run(*texts, status):
        flags = []
        for at, text in enumerate(texts):
            Path(f"{at}.yaml").write_text(text)
            flags += ["-f", f"{at}.yaml"]
        result = invoke("cluster", "validate", *flags, "--format", "json")
        assert result.status == status, result
        return json.loads(result.stdout)

    return run


def test_every_error_is_reported_once_with_its_line(validate):
    report = validate(FAULTY, status=2)
    for kind in ("error", "warning"):
        marked = [at for at, line in enumerate(FAULTY.splitlines(), 1) if line.endswith(f"# {kind}")]
        assert [each["line"] for each in report[f"{kind}s"]] == marked, report


def test_the_documented_file_is_valid_without_its_secrets(validate):
    manual = (Path(__file__).resolve().parents[3] / "docs/cluster-file.md").read_text()
    Path("order.avsc").write_text('"string"')
    Path("mask.js").write_text("export default (record) => record")
    report = validate(manual.split("```yaml\n")[1].split("```")[0], status=0)
    assert (report["ok"], report["warnings"]) == (True, [])


def test_a_syntax_error_and_conflicts_between_files_are_reported_together(validate):
    report = validate(
        "topics: [a:1, b]", "\ntopics: [a:2]\nabsent: {topics: [b]}", "a: b\n\tc", "[]", status=2
    )
    places = [(each["file"], each["line"]) for each in report["errors"]]
    assert places == [("1.yaml", 2), ("1.yaml", 3), ("2.yaml", 2), ("3.yaml", 1)]

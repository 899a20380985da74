"""`rpk cluster export`, `plan` and `apply` against real brokers."""

import json
from pathlib import Path
from urllib.request import Request, urlopen

import jsonschema_rs
import pytest
import yaml

from rpk.client import users
from rpk.declarative.editor_schema import schema
from tests.support.external import apache_kafka
from tests.support.external.apache_kafka import ApacheKafka

pytestmark = pytest.mark.integration

DOCUMENTED = (
    (Path(__file__).resolve().parents[3] / "docs/cluster-file.md")
    .read_text()
    .split("```yaml\n")[1]
    .split("```")[0]
)


def cluster(rpk, verb, text, *flags, status=0):
    Path("cluster.yaml").write_text(text)
    return rpk("cluster", verb, "-f", "cluster.yaml", "--yes", *flags, status=status)


def steps(rpk, verb, text, *flags):
    document = json.loads(cluster(rpk, verb, text, "--format", "json", *flags).stdout)
    return [f"{each['action']} {each['name']}" for each in document["steps"]]


def test_the_documented_file_applies_exports_and_reverts(rpk, monkeypatch):
    monkeypatch.setenv("SHOP_PASSWORD", "the first secret")
    monkeypatch.setenv("SHOP_SALT", "the second secret")
    Path("order.avsc").write_text('{\n "type": "record", "name": "Order", "fields": []\n}\n')
    Path("mask.js").write_text("export default (record) => record")
    before = yaml.safe_load(rpk("cluster", "export").stdout)
    planned = steps(rpk, "plan", DOCUMENTED)
    cluster(rpk, "plan", DOCUMENTED, "--exit-code", status=11)
    assert yaml.safe_load(rpk("cluster", "export").stdout) == before
    assert steps(rpk, "apply", DOCUMENTED, "--revert-file", "revert.yaml") == planned
    assert cluster(rpk, "plan", DOCUMENTED, "--prune", "--exit-code").stdout == "No changes.\n"

    exported = rpk("cluster", "export").stdout
    assert steps(rpk, "plan", exported, "--prune") == []
    validator = jsonschema_rs.validator_for(schema())
    for text in (DOCUMENTED, exported, Path("revert.yaml").read_text()):
        validator.validate(yaml.safe_load(text))
        assert "secret" not in text.replace("secrets/", "")
    assert not validator.is_valid({"topics": [{"name": "a", "partition": 1}]})
    assert not validator.is_valid({"acls": [{"principal": "a", "topics": ["a"]}]})

    monkeypatch.setenv("SHOP_PASSWORD", "another secret")
    Path("mask.js").write_text("export default () => null")
    changed = cluster(rpk, "apply", DOCUMENTED)
    assert "another" not in changed.stdout + changed.stderr
    assert "the previous password is not saved" in changed.stderr
    assert "Applied 2 of 2 changes; the cluster matches the file." in changed.stdout

    rpk("cluster", "apply", "--prune", "--yes", "-f", "revert.yaml")
    after = yaml.safe_load(rpk("cluster", "export").stdout)
    for data in (before, after):  # the revert soft-deletes the new subject, which an export includes
        data["schemas"] = [each for each in data.get("schemas", ()) if not each.get("deleted")]
    assert after == before


@pytest.mark.parametrize(
    ("text", "expected_error"),
    [
        ("- name: kept\n  partitions: 1", "4: topics[1].partitions: topic kept keeps its 2 partitions"),
        ("- {name: kept, replicas: 3}", "3: topics[1]: "),
        ("- name: bad\n  configs:\n    retension.ms: 1", "5: topics[1].configs.retension.ms: "),
        ("properties:\n  no_such_property: 1", "4: properties.no_such_property: unknown cluster property"),
        ("properties:\n  log_segment_size: 1GiB\n  default_topic_partitions: 0", "5: properties.default_topic_partitions: "),
        ("users: [nopassword]", "3: users[0]: user nopassword needs a password"),
        ("users:\n- name: u\n  password: {env: UNSET}", "5: users[0].password: the variable UNSET is not set"),
        ("schemas:\n- {name: s, schema: '{'}", "4: schemas[0]: the schema is invalid"),
        ("schemas:\n- {name: s, schema: '{', earlier: [{schema: '\"int\"'}]}", "4: schemas[0]: the schema is invalid"),
        ("schemas:\n- {name: s, file: gone.avsc}", "4: schemas[0]: file gone.avsc does not exist"),
        ("quotas:\n- {user: u, limits: {speed: 1}}", "4: quotas[0]: "),
        ("cluster_id: another", "3: cluster_id: the file is for cluster another"),
        ("prune: {topics: [k]}", "3: prune: the file must end with a line of three dots"),
        ("prune: {topics: [k*]}\n...", "3: prune.topics[0]: only a lone *"),
        ("prune: {quotas: [shop-]}\n...", "3: prune.quotas[0]: does not say whose quotas"),
        ("absent: {properties: [no_such]}", "3: absent.properties[0]: unknown cluster property"),
        ("absent: {topics: [never]}", "3: absent.topics[0]: never is also declared"),
        ("acls: [{principal: u, operations: [all], topics: [t], host: a.example.com}]", "3: acls[0].host: is not an IP address"),
        ("quotas:\n- {ip: '::1', limits: {connection_creation_rate: 1}}\n- {ip: '0::1', limits: {connection_creation_rate: 2}}", "5: quotas[1]: ip=::1 is listed twice"),
        ("acls: [{principal: u, operations: [all], topics: []}]", "3: acls[0]: specifies no topics"),
    ],
)  # fmt: skip
def test_a_bad_file_changes_nothing_and_is_reported_with_its_line(rpk, text, expected_error):
    section = "" if "prune:" in text else "prune: {}"
    rpk("topic", "create", "kept", "-p", "2", "--if-not-exists")
    assert (
        f"cluster.yaml:{expected_error}"
        in cluster(rpk, "apply", f"topics:\n- never\n{text}\n{section}", "--prune", status=2).stderr
    )
    assert "never" not in rpk("topic", "list").stdout


def check_pruning(rpk):
    """Check pruning by prefix. Shared by the bundled broker and Apache Kafka tests."""
    first = """
topics: [p.old, p.x-changelog, q.foreign, {name: p.kept, configs: {retention.ms: -1, min.cleanable.dirty.ratio: 0.50}}]
acls: [{principal: p-app, topics: [p.old, p.kept], operations: [read]}, {principal: q-app, operations: [all], cluster: true}]
quotas: [{client_id: p-app, limits: {producer_byte_rate: 1MiB, consumer_byte_rate: 1MiB}}]
users: [{name: p-app, password: a-password}]
"""
    second = """
topics: [{name: p.kept, partitions: 2, configs: {min.cleanable.dirty.ratio: 0.50}}]
acls: [{principal: p-app, topics: [p.kept, p.new], operations: [read]}]
quotas: [{client_id: p-app, limits: {producer_byte_rate: 1MiB}}]
prune: {topics: [p.], acls: [p-], users: [p-]}
...
"""
    cluster(rpk, "apply", first)
    assert steps(rpk, "plan", rpk("cluster", "export").stdout, "--prune") == []
    added = ["update p.kept", "create User:p-app read topic:p.new"]
    removed = [
        "reset p.kept",
        "delete p.old",
        "reset client-id=p-app",
        "delete User:p-app read topic:p.old",
        "delete p-app",
    ]
    assert steps(rpk, "apply", second, "--dry-run") == added
    shown = cluster(rpk, "apply", second, "--prune", "--dry-run")
    assert "Plan: 1 to create, 1 to update, 2 to reset, 3 to delete." in shown.stdout
    assert "records beyond the new retention.ms will be deleted" in shown.stderr
    assert steps(rpk, "apply", second, "--prune") == added + removed
    assert steps(rpk, "plan", second, "--prune") == []
    assert {"p.x-changelog", "q.foreign"} <= set(rpk("topic", "list").stdout.split())
    assert "q-app" in rpk("security", "acl", "list").stdout


def test_pruning_stays_within_its_prefixes_and_comes_last(rpk):
    check_pruning(rpk)


@pytest.mark.soak
def test_pruning_and_planning_work_on_apache_kafka(invoke, tmp_path, monkeypatch):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    authorizer = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }

    def rpk(*words, status=0):
        result = invoke(*words)
        assert result.status == status, (words, result)
        return result

    with ApacheKafka(tmp_path / "kafka", authorizer, heap="384m") as kafka:
        monkeypatch.setenv("RPK_BROKERS", kafka.bootstrap)
        check_pruning(rpk)
        assert "keeps its 1 replica(s)" in cluster(rpk, "plan", "topics: ['p.kept:2:2']", status=2).stderr
        assert "1: roles: the cluster has no Admin API" in cluster(rpk, "plan", "roles: [r]", status=2).stderr


def test_nothing_is_removed_after_a_failed_addition_and_a_second_run_finishes(rpk):
    rpk("topic", "create", "replaced")
    text = """
schemas:
- {name: outer, schema: '{"type": "array", "items": "Inner"}', references: [{name: Inner, subject: inner, version: %d}]}
- {name: inner, schema: '{"type": "fixed", "name": "Inner", "size": 1}'}
absent: {topics: [replaced]}
"""
    assert "only 1 of 3 changes were applied" in cluster(rpk, "apply", text % 9, "--prune", status=1).stderr
    assert steps(rpk, "apply", text % 1, "--prune") == ["create outer", "delete replaced"]


def test_addresses_in_apache_kafkas_spelling_apply_converge_and_delete(rpk):
    acl = "{principal: six, operations: [all], topics: [t], host: '2001:DB8:0:0:0:0:0:1'}"
    ip = "ip: '2001:db8:0:0:0:0:0:2'"
    text = f"acls: [{acl}]\nquotas: [{{{ip}, limits: {{connection_creation_rate: 9}}}}]"
    objects = ["User:six all topic:t from 2001:db8::1", "ip=2001:db8::2"]
    assert steps(rpk, "apply", text) == [f"create {each}" for each in objects]
    Path("other.yaml").write_text(text.replace(":0:0:0:0:0:", "::"))
    assert steps(rpk, "apply", text, "-f", "other.yaml") == []
    assert "User:six" in rpk("security", "acl", "list", "--allow-host", "2001:db8:0:0:0:0:0:1").stdout
    deleted = steps(rpk, "apply", f"absent: {{acls: [{acl}], quotas: [{{{ip}}}]}}", "--prune")
    assert sorted(deleted) == [f"delete {each}" for each in objects]


def test_without_a_terminal_apply_needs_yes(rpk):
    Path("cluster.yaml").write_text("topics: [unconfirmed]")
    assert "--yes" in rpk("cluster", "apply", "-f", "cluster.yaml", status=2).stderr
    assert "unconfirmed" not in rpk("topic", "list").stdout


def test_a_declared_retention_survives_a_shorter_default(rpk):
    rpk("topic", "create", "weekly")
    text = "properties: {log_retention_ms: 1h}\ntopics: [{name: weekly, configs: {retention.ms: 7d}}]"
    assert steps(rpk, "apply", text) == ["update weekly", "update log_retention_ms"]
    assert steps(rpk, "plan", text) == []
    by_alias = "topics: [weekly]\nabsent: {properties: [delete_retention_ms]}"
    assert steps(rpk, "apply", by_alias, "--prune") == ["delete log_retention_ms", "reset weekly"]


def test_reverting_deletes_subjects_that_refer_to_each_other_or_have_only_a_level(rpk):
    text = """
schemas:
- {name: a, schema: '{"type": "fixed", "name": "A", "size": 1}', compatibility: FULL}
- {name: b, schema: '{"type": "array", "items": "A"}', references: [{name: A, subject: a, version: 1}]}
- {name: c, compatibility: NONE}
"""
    cluster(rpk, "apply", text, "--revert-file", "revert.yaml")
    cluster(rpk, "apply", "absent: {schemas: [a]}", "--prune", status=2)
    assert steps(rpk, "plan", text) == []
    rpk("cluster", "apply", "--prune", "--yes", "-f", "revert.yaml")
    assert steps(rpk, "plan", text) == ["create a", "create b", "create c"]


def test_a_new_subject_can_have_a_history_that_predates_its_level(rpk):
    text = """schemas: [{name: h, schema: '"string"', earlier: [{schema: '"int"'}], compatibility: FULL}]"""
    cluster(rpk, "apply", text)
    assert steps(rpk, "plan", text) == []
    assert "incompatible" in cluster(rpk, "plan", text.replace("string", "boolean"), status=2).stderr


def test_the_revert_file_does_not_replace_the_cluster_file(rpk):
    cluster(rpk, "apply", "topics: [t]", "--revert-file", "./cluster.yaml", status=2)
    assert Path("cluster.yaml").read_text() == "topics: [t]"


def test_export_overwrites_a_file_only_when_confirmed(rpk):
    Path("cluster.yaml").write_text("# by hand")
    rpk("cluster", "export", "-f", "cluster.yaml", status=2)
    assert Path("cluster.yaml").read_text() == "# by hand"
    rpk("cluster", "export", "-f", "cluster.yaml", "--yes")
    assert "cluster_id" in Path("cluster.yaml").read_text()


def test_a_role_can_have_a_slash_in_its_name(rpk):
    text = "roles: [{name: team/a, members: [app]}]"
    assert steps(rpk, "apply", text) == ["create team/a"]
    assert steps(rpk, "plan", text) == []
    assert steps(rpk, "apply", "absent: {roles: [team/a]}", "--prune") == ["delete team/a"]


def test_empty_file_gets_a_warning(rpk):
    assert "cluster.yaml declares nothing" in cluster(rpk, "plan", "").stderr


def test_pruning_keeps_tiered_storage_and_a_revert_turns_it_off_again(rpk):
    rpk("topic", "create", "tiered")
    text = "topics: [{name: tiered, configs: {redpanda.remote.write: true, redpanda.storage.mode: local}}]"
    cluster(rpk, "apply", text, "--revert-file", "revert.yaml")
    assert steps(rpk, "plan", "topics: [tiered]\nprune: {}", "--prune") == []
    rpk("cluster", "apply", "--prune", "--yes", "-f", "revert.yaml")
    assert steps(rpk, "plan", text.replace("true", "false").replace("local", "unset")) == []


def test_an_inherited_value_matches_beside_properties_that_do_not_change(rpk):
    rpk("topic", "create", "inherits")
    text = """
properties: {auto_create_topics_enabled: true}
topics: [{name: inherits, partitions: 2, configs: {retention.ms: 7d}}]
"""
    assert steps(rpk, "apply", text) == ["update inherits"]


def test_create_only_configs_are_not_reapplied(rpk):
    text = "topics: [{name: once, configs: {compaction.strategy: offset, redpanda.remote.recovery: false}}]"
    cluster(rpk, "apply", text)
    assert steps(rpk, "plan", f"properties: {{log_segment_ms: 1d}}\n{text}") == ["update log_segment_ms"]


def subject_config(broker, subject, body=None):
    data, method = (json.dumps(body).encode(), "PUT") if body else (None, "GET")
    headers = {"Content-Type": "application/json"}
    with urlopen(
        Request(f"{broker.registry_url}/config/{subject}", data, headers, method=method), timeout=60
    ) as response:
        return json.load(response)


def test_a_subject_can_have_options_without_a_level(rpk, broker):
    text = """schemas: [{name: options, schema: '"int"'}]"""
    cluster(rpk, "apply", text)
    subject_config(broker, "options", {"normalize": True})
    assert steps(rpk, "plan", rpk("cluster", "export").stdout, "--prune") == []
    subject_config(broker, "options", {"compatibility": "FULL"})
    assert steps(rpk, "apply", f"{text}\nprune: {{}}", "--prune") == ["reset options"]
    assert subject_config(broker, "options") == {"normalize": True}


def test_a_history_that_stopped_midway_is_finished_by_a_second_run(rpk):
    text = """
schemas:
- name: resumed
  compatibility: FULL
  earlier: [{schema: '"int"'}]
  schema: '{"type": "array", "items": "Late"}'
  references: [{name: Late, subject: late, version: 1}]
"""
    cluster(rpk, "apply", text, status=1)
    cluster(
        rpk, "apply", """schemas: [{name: late, schema: '{"type": "fixed", "name": "Late", "size": 1}'}]"""
    )
    assert steps(rpk, "apply", text) == ["update resumed"]


def test_a_create_only_config_is_exported_and_never_pruned(rpk):
    cluster(rpk, "apply", "topics: [{name: fixed, configs: {compaction.strategy: offset}}]")
    exported = {each["name"]: each for each in yaml.safe_load(rpk("cluster", "export").stdout)["topics"]}
    assert exported["fixed"]["configs"] == {"compaction.strategy": "offset"}
    assert steps(rpk, "plan", "topics: [fixed]\nprune: {}", "--prune") == []


def test_url_credentials_are_never_shown_and_survive_export_and_import(rpk, broker):
    name, url = "iceberg_rest_catalog_endpoint", "https://me:hunter2@catalog.invalid/v1?token=hunter3"
    file = f"properties:\n  {name}: {url}\n...\n"

    def set_url():
        """Set the URL, and return the configuration version, which grows only if the stored value differs."""
        body = json.dumps({"upsert": {name: url}, "remove": []}).encode()
        request = Request(
            f"{broker.admin_url}/v1/cluster_config", body, {"Content-Type": "application/json"}, method="PUT"
        )
        with urlopen(request) as response:
            return json.load(response)["config_version"]

    shown = [
        cluster(rpk, "plan", file, "--format", "json"),
        rpk("cluster", "config", "set", name, url, "--dry-run"),
    ]
    shown += [cluster(rpk, "apply", file), rpk("cluster", "config", "get", name), rpk("cluster", "export")]
    version = set_url()
    assert steps(rpk, "plan", shown[-1].stdout) == steps(rpk, "plan", file) == []
    assert steps(rpk, "apply", file) == []
    exported = rpk("cluster", "config", "export").stdout
    assert "https://[secret]@catalog.invalid/v1?token=[secret]" in exported
    assert "hunter" not in exported + "".join(each.stdout + each.stderr for each in shown)

    def import_text(text, status=0):
        Path("config.yaml").write_text(text)
        return rpk("cluster", "config", "import", "-f", "config.yaml", status=status)

    import_text(exported)
    assert (
        "in place of credentials" in import_text(exported.replace("catalog.invalid", "b.invalid"), 1).stderr
    )
    assert set_url() == version
    import_text(exported.replace("invalid/v1", "invalid/v2"))
    import_text(exported)
    assert set_url() == version + 2
    rpk("cluster", "config", "set", name, "null")


@pytest.mark.parametrize("command", ["apply", "user delete"])
def test_a_user_with_both_mechanisms_is_changed_and_deleted(rpk, monkeypatch, command):
    def create_with_both_mechanisms(self, name, password, mechanism):
        with users.kafka.connect(self._run) as client:
            for each in users.MECHANISMS:
                users.add_credential(client, name, password, each)

    monkeypatch.setattr(users.Users, "create", create_with_both_mechanisms)
    monkeypatch.setenv("PASSWORD", "a long password")
    text = "users: [{name: changed, password: {env: PASSWORD}}, {name: leaver, password: {env: PASSWORD}}]"
    cluster(rpk, "apply", text)
    if command == "apply":
        cluster(rpk, "apply", "absent: {users: [leaver]}", "--prune")
    else:
        with monkeypatch.context() as patch:  # as on Apache Kafka, which has no Admin API
            patch.setattr(users.Users, "_call", call_kafka_api)
            rpk("security", "user", "delete", "leaver", "--yes")
    assert "leaver" not in rpk("security", "user", "list").stdout

    text = "users: [{name: changed, password: {env: PASSWORD}}]"
    monkeypatch.setenv("PASSWORD", "another long password")
    assert steps(rpk, "apply", text) == ["update changed"]
    assert steps(rpk, "plan", text) == []
    cluster(rpk, "apply", "absent: {users: [changed]}", "--prune")


def call_kafka_api(self, by_admin, by_kafka):
    with users.kafka.connect(self._run) as client:
        return by_kafka(client)

"""Users with both SCRAM mechanisms, principals and inherited configs on a real Apache Kafka."""

import pytest
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from tests.rpk.declarative.test_apply import cluster, steps
from tests.support.external import apache_kafka
from tests.support.waiting import wait_until

pytestmark = pytest.mark.soak
BOTH = {ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512}


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    with apache_kafka.ApacheKafka(tmp_path_factory.mktemp("kafka"), settings, heap="384m") as started:
        yield started


@pytest.fixture
def rpk(invoke, kafka, monkeypatch):
    monkeypatch.setenv("RPK_BROKERS", kafka.bootstrap)

    def run(*words, status=0):
        result = invoke(*words)
        assert result.status == status, (words, result)
        return result

    return run


@pytest.mark.parametrize("command", ["apply", "user"])
def test_a_user_with_both_mechanisms_is_changed_and_deleted(rpk, kafka, monkeypatch, command):
    admin = AdminClient({"bootstrap.servers": kafka.bootstrap})

    def credentials():
        users = admin.describe_user_scram_credentials().result(60)
        return {
            name: {each.mechanism: each.iterations for each in user.scram_credential_infos}
            for name, user in users.items()
            if name.startswith(command)
        }

    changed, leaver = f"{command}-changed", f"{command}-leaver"
    for mechanism in BOTH:
        info = ScramCredentialInfo(mechanism, 8192)
        upsertions = [UserScramCredentialUpsertion(name, info, b"first") for name in (changed, leaver)]
        for future in admin.alter_user_scram_credentials(upsertions).values():
            future.result(60)
    wait_until(lambda: credentials() == dict.fromkeys((changed, leaver), dict.fromkeys(BOTH, 8192)))

    if command == "apply":
        monkeypatch.setenv("PASSWORD", "a long password")
        text = f"users: [{{name: {changed}, password: {{env: PASSWORD}}, mechanism: SCRAM-SHA-512}}]"
        cluster(rpk, "apply", f"{text}\nabsent: {{users: [{leaver}]}}", "--prune")
    else:
        update = "security", "user", "update", changed, "--new-password", "a long password"
        assert "--mechanism" in rpk(*update, status=2).stderr
        rpk(*update, "--mechanism", "SCRAM-SHA-512")
        rpk("security", "user", "delete", leaver, "--yes")
    # rpk's iteration count shows that the password was replaced.
    kept = BOTH if command == "apply" else [ScramMechanism.SCRAM_SHA_512]  # apply cannot compare the password
    wait_until(lambda: credentials() == {changed: dict.fromkeys(kept, 4096)})


def test_any_principal_type_is_accepted_and_an_inherited_config_is_set(rpk):
    cluster(rpk, "apply", "topics: [t]")
    text = "topics: [{name: t, configs: {retention.ms: 7d}}]\nacls: [{principal: 'Role:readers', operations: [all], topics: [t]}]"
    assert steps(rpk, "apply", text) == ["update t", "create Role:readers all topic:t"]
    assert steps(rpk, "plan", text) == []

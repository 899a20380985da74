"""Tests Apache Kafka's command line tools against the bundled engine, and compares their output with Kafka's."""

import re
import subprocess

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from engine.wire.api_keys import ApiKey
from tests.interop.sasl_helpers import FIRST_USER, PASSWORD, SASL_REQUIRED, librdkafka
from tests.support.brokers.broker import BrokerProcess
from tests.support.clients.raw_kafka import RawKafka
from tests.support.external import apache_kafka
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.timeout(600)]
ACLS, CONFIGS = "org.apache.kafka.tools.AclCommand", "org.apache.kafka.tools.ConfigCommand"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"


@pytest.fixture
def tool(tmp_path):
    """A function that runs a Kafka tool as the superuser and returns its stdout."""
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    class_path = apache_kafka.tools_class_path()
    closed = {**SASL_REQUIRED, "superusers": ["admin"]}
    login = tmp_path / "login.properties"
    login.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
        f'sasl.jaas.config={SCRAM} required username="admin" password="{PASSWORD}";\n'
    )
    with BrokerProcess(tmp_path / "broker", cluster=closed, environment=FIRST_USER) as broker:

        def run(program, *words):
            to = ("--bootstrap-server", broker.bootstrap, "--command-config", str(login))
            result = subprocess.run(
                ["java", "-Xmx256m", "-cp", class_path, program, *to, *words],
                capture_output=True,
                text=True,
                timeout=120,
                check=False,
            )
            assert result.returncode == 0, result.stdout + result.stderr
            assert "Error" not in result.stdout, result.stdout
            return result.stdout

        run.broker, run.bootstrap = broker, broker.bootstrap
        yield run


def describes_users(bootstrap):
    """Return whether the broker supports DescribeClientQuotas, which `kafka-configs.sh --describe` needs for users."""
    with RawKafka(bootstrap) as raw:
        served = {api.api_key for api in raw.ask(ApiKey.API_VERSIONS, 0, {}).api_keys}
    return ApiKey.DESCRIBE_CLIENT_QUOTAS in served


@pytest.mark.soak
@pytest.mark.provokes("authentication_failed")
def test_kafka_tools_create_and_delete_a_user_and_its_acls(tool):
    user = ("--entity-type", "users", "--entity-name", "carol")
    tool(CONFIGS, "--alter", *user, "--add-config", "SCRAM-SHA-512=[iterations=8192,password=new-one]")
    if describes_users(tool.bootstrap):
        assert "SCRAM-SHA-512=iterations=8192" in tool(CONFIGS, "--describe", *user)
    login = librdkafka(tool.bootstrap, "SCRAM-SHA-512", user="carol", password="new-one")
    assert not AdminClient(login).list_topics(timeout=20).topics

    resource = ("--topic", "app-", "--resource-pattern-type", "prefixed")
    added = tool(ACLS, "--add", "--allow-principal", "User:carol", "--producer", *resource)
    assert "principal=User:carol, host=*, operation=WRITE, permissionType=ALLOW" in added
    listed = tool(ACLS, "--list", "--principal", "User:carol", *resource)
    assert "name=app-, patternType=PREFIXED" in listed
    errors = []
    producer = Producer(login)
    producer.produce("app-1", b"x", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0
    assert errors == [None]

    tool(ACLS, "--remove", "--force", "--allow-principal", "User:carol", "--producer", *resource)
    assert "User:carol" not in tool(ACLS, "--list")
    tool(CONFIGS, "--alter", *user, "--delete-config", "SCRAM-SHA-512")
    with pytest.raises(KafkaException):
        AdminClient({**login, "log_level": 0}).list_topics(timeout=3)


@pytest.fixture(scope="module")
def engines(tmp_path_factory):
    """The addresses of the bundled engine and of Apache Kafka."""
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    directory = tmp_path_factory.mktemp("engines")
    with BrokerProcess(directory / "ours") as ours, apache_kafka.ApacheKafka(directory / "theirs") as theirs:
        yield ours.bootstrap, theirs.bootstrap


def run_tool(bootstrap, name, *arguments):
    """Run a Kafka tool, and return its exit code and the words of its stdout."""
    java = (*apache_kafka.QUICK_JAVA, "-Xmx256m", "-cp", apache_kafka.tools_class_path())
    command = [*java, f"org.apache.kafka.tools.{name}", "--bootstrap-server", bootstrap, *arguments]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    return result.returncode, result.stdout.split()


@pytest.mark.soak
def test_every_supported_api_has_the_newest_version_of_apache_kafka(engines):
    def newest_versions(bootstrap):
        with RawKafka(bootstrap) as raw:
            return {api.api_key: api.max_version for api in raw.ask(ApiKey.API_VERSIONS, 0, {}).api_keys}

    ours, theirs = map(newest_versions, engines)
    # Only brokers send the later versions of AddPartitionsToTxn.
    assert {ApiKey(key) for key in ours if ours[key] != theirs[key]} == {ApiKey.ADD_PARTITIONS_TO_TXN}


@pytest.mark.soak
def test_kafka_transactions_lists_ids_by_pattern(engines):
    for bootstrap in engines:
        for name in ("pay-1", "pay-2", "repay-1"):
            Producer({"bootstrap.servers": bootstrap, "transactional.id": name}).init_transactions(60)
        code, words = run_tool(
            bootstrap, "TransactionsCommand", "list", "--transactional-id-pattern", "pay-.*"
        )
        assert (code, sorted(word for word in words if "pay" in word)) == (0, ["pay-1", "pay-2"])


@pytest.mark.soak
def test_kafka_features_shows_and_confirms_the_metadata_version(engines):
    for bootstrap in engines:
        code, words = run_tool(bootstrap, "FeatureCommand", "describe")
        finalized = re.search(r"metadata\.version .*? FinalizedVersionLevel: (4\.\d-IV\d)", " ".join(words))
        assert code == 0
        assert finalized, words
        assert run_tool(bootstrap, "FeatureCommand", "upgrade", "--metadata", finalized[1])[0] == 0


@pytest.mark.soak
def test_kafka_streams_groups_prints_the_same_for_a_static_member(engines):
    def outputs(bootstrap):
        admin = AdminClient({"bootstrap.servers": bootstrap})
        admin.create_topics([NewTopic("words", 2)])["words"].result(60)
        member = {"group_id": "app", "member_id": "m", "instance_id": "pod-0"}
        join = dict.fromkeys(("active_tasks", "standby_tasks", "warmup_tasks"), ()) | {
            "rebalance_timeout_ms": 60_000,
            "process_id": "p",
            "topology": {"subtopologies": [{"subtopology_id": "0", "source_topics": ["words"]}]},
        }
        unchanged = dict.fromkeys(("active_tasks", "standby_tasks", "warmup_tasks"))

        def streams_groups(*words):
            return run_tool(bootstrap, "streams.StreamsGroupCommand", "--group", "app", *words)

        with RawKafka(bootstrap) as raw:

            def heartbeat(epoch):
                fields = {"member_epoch": epoch} | (unchanged if epoch else join)
                return raw.ask(ApiKey.STREAMS_GROUP_HEARTBEAT, 1, member | fields)

            raw.ask(ApiKey.FIND_COORDINATOR, 0, {"key": "app"})
            wait_until(lambda: not heartbeat(0).error_code)
            shown = [streams_groups("--describe", option) for option in ("--members", "--topology")]
            assert not heartbeat(-1).error_code
        return [*shown, streams_groups("--delete")]

    ours, theirs = map(outputs, engines)
    assert ours == theirs
    # Without a plugin, Apache Kafka stores no topology description, and the tool exits with 1.
    assert [code for code, _ in ours] == [0, 1, 0]

"""`rpk cluster quotas`: flag validation, import differences and round trips."""

import json
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from rpk.cluster.quotas import texts as quota_texts
from rpk.out.errors import UsageError
from tests.support.brokers.broker import BrokerProcess

APP = (("client-id", "app"),)
OTHERS = (("client-id", None), ("user", "a,b"))


@given(st.floats(min_value=1e-9, max_value=1e18))
def test_number_text_round_trips_without_an_exponent(value):
    text = quota_texts.number_text(value)
    assert float(text) == value
    assert text.replace(".", "", 1).isdigit()


def test_describe_output_can_be_imported():
    quotas = {
        APP: {"producer_byte_rate": 1e6, "request_percentage": 0.00001},
        OTHERS: {"consumer_byte_rate": 7},
    }
    text = json.dumps(
        {
            "quotas": [
                {
                    "entity": quota_texts.entity_json(entity),
                    "values": [
                        {"key": key, "values": quota_texts.number_text(value)}
                        for key, value in limits.items()
                    ],
                }
                for entity, limits in quotas.items()
            ]
        }
    )
    assert quota_texts.parse_quotas(text, "a file") == quotas
    assert quota_texts.difference(quotas, quotas) == {}
    after = {APP: {"producer_byte_rate": 2e6}}
    assert quota_texts.difference(quotas, after) == {
        APP: {"producer_byte_rate": 2e6, "request_percentage": None},
        OTHERS: {"consumer_byte_rate": None},
    }


@pytest.mark.parametrize(
    "text",
    [
        "",
        "{}",
        "[",
        "quotas: 5",
        "quotas: [{entity: app, values: []}]",
        "quotas: [{entity: [{name: app}], values: []}]",
        "quotas: [{entity: [{name: a, type: user}], values: [{key: k, values: many}]}]",
        "quotas: [{entity: [{name: a, type: user}], values: []}, {entity: [{name: a, type: user}], values: []}]",
    ],
)
def test_invalid_quota_file_is_rejected(text):
    with pytest.raises(UsageError):
        quota_texts.parse_quotas(text, "a file")


@pytest.mark.parametrize(
    "words",
    [
        ("alter",),
        ("alter", "--name", "client-id=app"),
        ("alter", "--add", "producer_byte_rate=1"),
        ("alter", "--name", "app", "--add", "producer_byte_rate=1"),
        ("alter", "--name", "topic=app", "--add", "producer_byte_rate=1"),
        ("alter", "--name", "user=a,user=b", "--add", "producer_byte_rate=1"),
        ("alter", "--name", "user=a", "--default", "user", "--add", "producer_byte_rate=1"),
        ("alter", "--default", "client-id-prefix", "--add", "producer_byte_rate=1"),
        ("alter", "--name", "user=User:a", "--add", "producer_byte_rate=1"),
        ("alter", "--name", "user=a", "--add", "producer_byte_rate"),
        ("alter", "--name", "user=a", "--add", "producer_byte_rate=fast"),
        ("alter", "--name", "user=a", "--add", "producer_byte_rate=1", "--delete", "producer_byte_rate"),
        ("describe", "--any", "topic"),
        ("import",),
        ("import", "--from", "{}"),
    ],
)
def test_invalid_flags_are_rejected_before_connecting(invoke, words):
    assert invoke("cluster", "quotas", *words, "-X", "brokers=127.0.0.1:1").status == 2


@pytest.fixture
def broker(home, monkeypatch, tmp_path):
    with BrokerProcess(tmp_path / "broker") as process:
        monkeypatch.setenv("RPK_BROKERS", process.bootstrap)
        yield SimpleNamespace(home=home, process=process)


@pytest.mark.integration
def test_alter_describe_and_import_round_trip_on_a_broker(invoke, broker):
    def altered(*words):
        result = invoke("cluster", "quotas", "alter", *words)
        assert result.status == 0, result.stderr
        return result.stdout.splitlines()[1].split()

    assert altered("--name", "client-id=app", "--add", "producer_byte_rate=1000,request_percentage=12.5") == [
        "client-id=app",
        "OK",
    ]
    both = altered("--name", "user=a", "--default", "client-id", "--add", "consumer_byte_rate=5", "--dry")
    assert both == ["client-id=<default>,user=a", "OK"]
    kept = invoke("cluster", "quotas", "describe", "--format", "yaml").stdout
    (broker.home / "quotas.yaml").write_text(kept)
    everything = invoke("cluster", "quota", "describe")
    assert everything.stdout == "client-id=app\n\tproducer_byte_rate=1000\n\trequest_percentage=12.5\n"

    none = '{"quotas": []}'
    assert invoke("cluster", "quotas", "import", "--from", none).status == 2, "stdin is no terminal"
    planned = invoke("cluster", "quotas", "import", "--from", none, "--dry-run", "--format", "json")
    assert json.loads(planned.stdout)[0] == {
        "entity": "client-id=app",
        "quota-type": "producer_byte_rate",
        "old-value": "1000",
        "new-value": "-",
    }
    assert invoke("cluster", "quotas", "describe").stdout == everything.stdout
    assert invoke("cluster", "quotas", "import", "--from", none, "--no-confirm").status == 0
    assert invoke("cluster", "quotas", "describe").stdout == ""
    assert invoke("cluster", "quotas", "import", "--from", broker.home / "quotas.yaml", "--yes").status == 0
    assert invoke("cluster", "quotas", "describe").stdout == everything.stdout
    assert invoke("cluster", "quotas", "import", "--from", broker.home / "nosuch").status == 5

    refused = invoke("cluster", "quotas", "alter", "--name", "user=a", "--add", "speed=1", "--format", "json")
    assert refused.status == 1
    assert json.loads(refused.stdout)["status"].startswith(
        "Error: INVALID_REQUEST: there is no limit 'speed'"
    )

"""Copying into `_schemas`, whose cleanup policy the copy cannot suspend as it does for other topics."""

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask

pytestmark = pytest.mark.integration

KEY = '{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}'
VALUE = r'{"subject":"s","version":1,"id":7,"schema":"\"int\"","deleted":false}'


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_a_saved_registry_is_restored_as_a_compacted_topic(invoke, tmp_path, monkeypatch, policy):
    def rpk(line, status=0, stdin=""):
        result = invoke(*line.split(), stdin=stdin)
        assert result.status == status, result
        return result

    with BrokerProcess(tmp_path / "broker", registry={}) as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        rpk(f"topic create saved -c cleanup.policy={policy}")
        rpk(f"topic produce saved -k {KEY}", stdin=f"{VALUE}\n")
        rpk("topic copy saved _schemas")
        rpk("topic alter-config _schemas --set cleanup.policy=delete --no-confirm", status=1)
        rpk("topic trim-prefix _schemas --offset end --no-confirm", status=1)
        assert ask(broker.registry_url, "GET", "/schemas/ids/7")[1]["schema"] == '"int"'

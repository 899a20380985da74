"""The record panel and resending when the state of a transaction cannot be read."""

import pytest

from rpk.config.run import Options, Run
from rpk.config.settings import Settings, Value
from rpk.console.api.produce import ResendParams, resend
from rpk.console.api.records import RecordParams, get_record
from rpk.console.call import Call
from rpk.console.records.reader import Reader
from rpk.out.errors import OperationFailed
from tests.support.data.sample_records import create_topic, produce

pytestmark = pytest.mark.integration


def test_a_failed_lookup_shows_the_record_but_prevents_a_resend(broker, monkeypatch):
    def fail(*_):
        raise OperationFailed("the leader is unavailable")

    topic = create_topic(broker.bootstrap, "unknown-state")
    produce(broker.bootstrap, topic, [b"kept"])
    run = Run(Options(), {})
    run.settings = Settings({"brokers": Value(broker.bootstrap, "RPK_BROKERS")})
    call = Call(run, ())
    monkeypatch.setattr(Reader, "transaction_states", fail)
    record = get_record(call, RecordParams(topic=topic, partition=0, offset="0"))
    assert (record["value"]["text"], record["transaction_error"]) == ("kept", "the leader is unavailable")
    with pytest.raises(OperationFailed, match="the leader is unavailable"):
        resend(call, ResendParams(topic=topic, places=[(0, "0")], to=topic))

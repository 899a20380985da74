from engine.base.clock import ManualClock
from engine.coordinator.outbox import Outbox


def test_only_open_writes_time_out_once_each_and_in_write_order():
    clock = ManualClock()
    outbox = Outbox(clock)
    timeouts_ms = {"slow": 2_000, "closed": 1_000, "short": 1_000, "unreported": 3_000}
    numbers = {name: outbox.write([(b"key", None)], name, ms) for name, ms in timeouts_ms.items()}
    assert outbox.settle(numbers["closed"]) == ("closed", False)
    clock.advance(1)
    assert (outbox.take_overdue(), outbox.next_deadline()) == (None, 2)
    clock.advance(1)
    assert list(iter(outbox.take_overdue, None)) == ["slow", "short"]
    assert (outbox.open_writes, outbox.next_deadline()) == (3, 3)
    clock.advance(1)
    assert outbox.settle(numbers["unreported"]) == ("unreported", False)
    assert outbox.next_deadline() is None
    assert outbox.settle(numbers["short"]) == ("short", True)
    assert outbox.settle(numbers["slow"]) == ("slow", True)

    later = outbox.write([(b"key", None)], "later", 1_000)
    assert outbox.next_deadline() == 4
    assert outbox.settle(later) == ("later", False)

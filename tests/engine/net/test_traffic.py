"""The traffic table covers the last minute, in a bounded number of rows."""

from engine.net import traffic


def test_client_id_churn_keeps_the_size_the_totals_and_a_late_heavy_client():
    table = traffic.TrafficTable(lambda: 0.0)
    evicted = table.row("kafka", "FETCH", "User:a", "waiting")
    for number in range(5_000):
        table.row("kafka", "METADATA", f"User:{number % 300}", f"{number:<1000}").request_count += 1
        if number >= 3_000:
            table.row("kafka", "METADATA", "User:a", "heavy").request_count += 1
    table.charge(evicted, 1.0)
    rows = dict(table.recent(0.0))
    assert len(rows) <= traffic.ROWS_MAX + traffic.USER_OVERFLOW_ROWS_MAX + 2
    assert max(len(key[3] or "") for key in rows) == traffic.NAME_CHARS_MAX
    assert sum(each.request_count for each in rows.values()) == 7_000
    assert sum(each.loop_seconds for each in rows.values()) == 1.0
    assert rows["kafka", "METADATA", "User:a", "heavy"].request_count == 2_000
    assert any(principal and client_id is None for _, _, principal, client_id in rows)


def test_requests_leave_the_window():
    now = 0.0
    table = traffic.TrafficTable(lambda: now)
    while now < 100:
        table.row("kafka", "FETCH", "User:a", "app").request_count += 1
        now += 1
    ((_, usage),) = table.recent(now)
    assert usage.request_count == table.window_seconds(now) == 55
    assert not table.recent(now + 60)

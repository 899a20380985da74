"""Which partitions count for the lag of a group."""

from types import SimpleNamespace

from rpk.group.lag import lags

ENDS = {("orders", 0): (0, 10), ("orders", 1): (5, 20), ("other", 0): (0, 99)}


def cluster(committed):
    """A client of two topics; `orders` has two partitions."""

    def bounds(keys, _metadata):
        return {key: ENDS[key] for key in keys}

    def metadata(names):
        return SimpleNamespace(
            topics=[
                SimpleNamespace(
                    name=name, partitions=[SimpleNamespace(index=at) for topic, at in ENDS if topic == name]
                )
                for name in names
            ]
        )

    commits = {key: SimpleNamespace(offset=offset) for key, offset in committed.items()}
    return SimpleNamespace(
        groups=SimpleNamespace(offsets=lambda _: commits),
        offsets=SimpleNamespace(bounds=bounds),
        metadata=metadata,
    )


def lag_of(members, committed):
    group = SimpleNamespace(name="billing", protocol_type="consumer", members=members)
    return {(item.topic, item.partition): item.lag for item in lags(cluster(committed), group)}


def test_empty_group_lag_covers_all_partitions_of_committed_topics():
    assert lag_of([], {("orders", 0): 4}) == {("orders", 0): 6, ("orders", 1): 15}
    assert lag_of([], {}) == {}


def test_deleted_records_do_not_count():
    assert lag_of([], {("orders", 0): 10, ("orders", 1): 2}) == {("orders", 0): 0, ("orders", 1): 15}


def test_active_group_lag_covers_assigned_and_committed_partitions():
    member = SimpleNamespace(assigned=[("other", 0)])
    assert lag_of([member], {("orders", 0): 4}) == {("orders", 0): 6, ("other", 0): 99}

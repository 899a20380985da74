"""Sizes a consumer's fetches and prefetch queue by the round-trip time to the brokers.

librdkafka decompresses a whole fetch response at once and allocates about 400 bytes for each record, so 1 MiB of
short records occupies 50 MB. Reading ahead only has to cover one round trip; anything more just takes memory.
"""

from dataclasses import replace

from rpk.client.records.librdkafka import FETCH_BYTES, ConsumerOptions

_ROUND_TRIP_MAX_S = 0.05
"""The round-trip time at which the read-ahead stops growing."""
_BYTES_PER_S = 256 << 20
_RECORDS_PER_S = 2_000_000
"""Upper estimates of how fast records are printed."""
_FETCH_BYTES_MIN = 128 << 10
_FETCH_BYTES_PER_PARTITION = 2 << 10
"""Every fetch request lists all of a broker's partitions, so small fetches of many partitions would be costly."""
_PREFETCH_BYTES_MIN = 4 << 20
_PREFETCH_RECORDS_MIN = 10_000


def with_read_ahead(options: ConsumerOptions, *, round_trip_s: float, partitions: int) -> ConsumerOptions:
    """Return `options` with the read-ahead for this round-trip time. A fetch size other than the default is kept."""
    round_trip_s = min(round_trip_s, _ROUND_TRIP_MAX_S)
    fetch_bytes = options.fetch_max_bytes
    if fetch_bytes == FETCH_BYTES:
        needed = max(int(round_trip_s * _BYTES_PER_S), partitions * _FETCH_BYTES_PER_PARTITION)
        fetch_bytes = min(max(needed, _FETCH_BYTES_MIN), FETCH_BYTES)
    return replace(
        options,
        fetch_max_bytes=fetch_bytes,
        prefetch_bytes=min(max(2 * fetch_bytes, _PREFETCH_BYTES_MIN), options.prefetch_bytes),
        prefetch_records=max(int(round_trip_s * _RECORDS_PER_S), _PREFETCH_RECORDS_MIN),
    )

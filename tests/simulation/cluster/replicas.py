"""Compares the replicas of a partition with each other, including what a read_committed consumer does not see."""

from collections.abc import Mapping

from engine.partition.partition import READ_UNCOMMITTED, Partition
from engine.wire.batch_header import crc_matches, iter_headers
from engine.wire.records import iter_records
from tests.simulation.cluster.model import Violation
from tests.support.clients.read_committed import read_now


def _contents(name: str, partition: Partition) -> dict[int, dict[str, object]]:
    """Return the fields of every record and transaction marker by offset."""
    contents = {}
    start = position = partition.log_start_offset
    while (read := read_now(partition, position, 1 << 20, READ_UNCOMMITTED)) is not None and read.bytes:
        data = read.read()
        for at, header in iter_headers(data):
            if not crc_matches(data, at, header):
                raise Violation(f"replicas differ: {name} has a wrong checksum at {header.base_offset}")
            for record in iter_records(data, at):
                if record.offset >= start:
                    contents[record.offset] = record._asdict() | {
                        "producer": (header.producer_id, header.producer_epoch, header.base_sequence),
                        "leader epoch": header.leader_epoch,
                        "cached epoch": partition.log.epochs.epoch_at(record.offset),
                    }
        position = read.next_offset
    return contents


def compare_replicas(replicas: Mapping[str, Partition], compacted_offset: int) -> None:
    """Converged replicas hold the same records. Below `compacted_offset`, each may lack different ones."""
    contents = {name: _contents(name, partition) for name, partition in replicas.items()}
    for offset in sorted(set().union(*contents.values())):
        (first, expected), *others = (
            (name, records.get(offset))
            for name, records in contents.items()
            if offset in records or offset >= compacted_offset
        )
        for name, record in others:
            if record != expected:
                raise Violation(f"replicas differ: at {offset}, {first} has {expected}, {name} has {record}")

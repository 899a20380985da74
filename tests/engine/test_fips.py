"""The broker's hashes with a stand-in for RHEL's Python in FIPS mode, which refuses BLAKE2."""

import hashlib
from uuid import UUID

import pytest

from engine.coordinator.groups.modern.topics import KnownTopic, metadata_hash_of
from engine.storage.compaction_keys import map_key


def hash_with(partitions):
    return metadata_hash_of([KnownTopic("orders", UUID(int=1), partitions)])


def test_the_stored_hash_of_a_groups_topics_is_that_of_earlier_releases():
    assert hash_with(3) == -2342235787142244865


@pytest.mark.parametrize("refusal", [TypeError, ValueError])
def test_groups_and_compaction_work_without_blake2(monkeypatch, refusal):
    def refuse(*_, **__):
        raise refusal

    monkeypatch.setattr(hashlib, "blake2b", refuse)
    assert hash_with(3) == hash_with(3) != hash_with(4)
    assert -(2**63) <= hash_with(3) < 2**63
    assert map_key(b"a" * 40) != map_key(b"a" * 41)
    assert len(map_key(b"a" * 40)) == 33

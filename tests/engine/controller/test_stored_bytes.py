"""The exact bytes of every record kind, snapshot and command, which other releases read and write.

`stored_bytes.json` has a minimal example of each class (required fields only) and a full one. Add entries for
a new class or field, but never change how an existing value is encoded.
"""

import inspect
import itertools
import json
import types
import typing
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from uuid import UUID

import pytest

from engine.controller.command_codec import decode_command, decode_decision, encode_command, encode_decision
from engine.controller.decisions.commands import Command, DeleteTopics, DeployTransform
from engine.controller.decisions.decision import Decision
from engine.controller.errors import UnknownRecord
from engine.controller.tables.snapshot import parts_of, records_of
from engine.controller.tables.state import CODEC
from engine.controller.tables.topics import (
    Archive,
    PartitionMetadata,
    ReplicasForced,
    TopicCreated,
    TopicMetadata,
)
from engine.controller.tables.transforms import Transform
from engine.controller.tables.users import CredentialSet
from engine.wire.error_codes import ErrorCode

STORED = json.loads(Path(__file__).with_name("stored_bytes.json").read_text("utf-8"))
RECORD_TYPES = list(CODEC._by_type)
FIXED_VALUES = {
    "mechanism": "SCRAM-SHA-256",
    "upserts": {"é": [1, "x", None], "large": 2**70, "ratio": 1e-07, "on": True, "$": None},
    "records": [],
}
"""Values, by field name, that cannot be derived from the field's type."""
STORED_SEPARATELY = {(PartitionMetadata, "disabled"), (PartitionMetadata, "archive")}
ADDED_LATER = {
    (CredentialSet, "account_id"),
    (PartitionMetadata, "founders"),
    (PartitionMetadata, "revision"),
    (PartitionMetadata, "unverified_archive"),
    (ReplicasForced, "keeps_archives"),
    (TopicCreated, "first_added"),
    (TopicMetadata, "first_added"),
    (Transform, "first_added_partition"),
}
"""Fields that keep their defaults in the examples, so that the recorded bytes stay those of earlier releases."""
is_full = pytest.mark.parametrize("full", [False, True], ids=["minimal", "full"])


def example(kind, full, omitted=()):
    """Build an instance whose fields have distinct values. Optional fields are set only if `full`."""
    numbers = itertools.count(1)

    def build(hint):
        number = next(numbers)
        hint = getattr(hint, "__supertype__", hint)
        origin, arguments = typing.get_origin(hint), typing.get_args(hint)
        if origin in {typing.Union, types.UnionType}:
            return None if not full and type(None) in arguments else build(arguments[0])
        if origin is tuple and arguments[-1] is not Ellipsis:
            return tuple(map(build, arguments))
        if origin in {tuple, list}:
            return origin([build(arguments[0])])
        if origin in {dict, Mapping}:
            return {build(str): build(arguments[1])}
        scalars = {
            int: number,
            float: number * 1e16,
            bool: full,
            str: f'é日😀"\n{number}' if full else f"text{number}",
            bytes: b"\xfb\xff\0%d" % number,
            UUID: UUID(int=0xABC << 116 | number),
            ErrorCode: ErrorCode.NOT_CONTROLLER,
        }
        if hint in scalars:
            return scalars[hint]
        hints = typing.get_type_hints(hint)
        return hint(
            **{
                name: FIXED_VALUES[name] if name in FIXED_VALUES else build(hints[name])
                for name, parameter in inspect.signature(hint).parameters.items()
                if (full or parameter.default is parameter.empty)
                and (hint, name) not in {*omitted, *ADDED_LATER}
            }
        )

    return build(kind)


def stored(kind, full):
    return STORED[f"{kind.__name__} {'full' if full else 'minimal'}"]


def key_and_value(text):
    """Parse a stored record, written as KIND VERSION BODY."""
    name, version, body = text.split(" ", 2)
    return name.encode(), bytes([int(version)]) + body.encode()


@is_full
@pytest.mark.parametrize("kind", RECORD_TYPES)
def test_record_bytes_are_unchanged(kind, full):
    record, encoded = example(kind, full, STORED_SEPARATELY), key_and_value(stored(kind, full))
    assert CODEC.encode(record) == encoded
    assert CODEC.decode(*encoded) == record


@pytest.mark.parametrize("kind", RECORD_TYPES)
def test_record_fields_of_a_newer_release_are_ignored(kind):
    key, value = key_and_value(stored(kind, True))
    assert CODEC.decode(key, value[:-1] + b',"new":[{}]}') == CODEC.decode(key, value)


@pytest.mark.parametrize("kind", RECORD_TYPES)
def test_mistyped_record_fields_are_rejected(kind):
    key, value = key_and_value(stored(kind, True))
    body = json.loads(value[1:])
    for name in body.keys() - {
        "draining",
        "maintenance",
    }:  # A registration reads any value but true as false.
        with pytest.raises(UnknownRecord, match="damaged"):
            CODEC.decode(key, value[:1] + json.dumps({**body, name: [[None]]}).encode())


@pytest.mark.parametrize(
    ("text", "rewritten"),
    [
        ('node_ids 1 {"next":3}', 'node_ids 2 {"next":3,"removed":[]}'),
        (
            'quota_set 1 {"entity":[],"limit":"a","value":3}',
            'quota_set 1 {"entity":[],"limit":"a","value":3.0}',
        ),
    ],
)
def test_other_forms_of_a_record_are_read(text, rewritten):
    assert CODEC.encode(CODEC.decode(*key_and_value(text))) == key_and_value(rewritten)


def test_founders_and_revision_are_stored_under_their_own_keys():
    partition = PartitionMetadata(
        index=0, log_id=1, leader=2, replicas=(2,), isr=(2,), founders=(), revision=3
    )
    body = {"i": 0, "log": 1, "l": 2, "e": 0, "r": [2], "isr": [2], "v": [], "n": 3}
    assert (partition.to_json(), PartitionMetadata.from_json(body)) == (body, partition)


def test_an_unverified_archive_is_stored_under_its_own_key():
    before, body = example(PartitionMetadata, False), example(PartitionMetadata, False).to_json()
    after = replace(before, unverified_archive=Archive(manifest="m", start_offset=1, end_offset=2))
    body |= {"u": ["m", 1, 2]}
    assert (after.to_json(), PartitionMetadata.from_json(body)) == (body, after)


def test_first_added_partition_is_stored_under_its_own_key():
    before = example(Transform, True)
    after, body = replace(before, first_added_partition=3), before.to_json() | {"first_added_partition": 3}
    assert (after.to_json(), Transform.from_json(body)) == (body, after)


def test_deploy_command_of_an_earlier_release_is_read():
    earlier = stored(DeployTransform, True).replace(',"first_added_partition":null', "")
    assert decode_command(earlier.encode()) == example(DeployTransform, True)


def test_first_added_partition_of_a_topic_is_stored_under_its_own_key():
    before = example(TopicCreated, False)
    after, body = replace(before, first_added=3), before.to_json() | {"first_added": 3}
    assert (after.to_json(), TopicCreated.from_json(body)) == (body, after)


def test_decision_of_an_earlier_release_is_read():
    earlier = (
        stored(Decision, True).replace(',"first_added":null', "").replace(',"unverified_archive":null', "")
    )
    assert decode_decision(earlier.encode()) == example(Decision, True)


def test_snapshot_bytes_are_unchanged():
    records = [example(kind, True, STORED_SEPARATELY) for kind in RECORD_TYPES[:3]]
    encoded = list(map(key_and_value, STORED["snapshot"]))
    assert list(map(CODEC.encode, parts_of(records, CODEC, 400))) == encoded
    assert list(records_of(itertools.starmap(CODEC.decode, encoded), CODEC)) == records


@is_full
@pytest.mark.parametrize("kind", [*typing.get_args(Command), Decision])
def test_command_and_decision_bytes_are_unchanged(kind, full):
    encode, decode = (
        (encode_decision, decode_decision) if kind is Decision else (encode_command, decode_command)
    )
    message, encoded = example(kind, full), stored(kind, full).encode()
    assert encode(message) == encoded
    assert decode(encoded) == message
    assert decode(encoded[:-1] + b',"new":{"$":"FromANewerRelease"}}') == message


def test_topic_id_and_name_stay_distinct_in_a_command():
    command = DeleteTopics(targets=("0" * 32, UUID(int=0), "\ud800"))
    encoded = b'{"$":"DeleteTopics","targets":["%s",{"$uuid":"%s"},"\\ud800"]}' % (b"0" * 32, b"0" * 32)
    assert encode_command(command) == encoded
    assert decode_command(encoded) == command

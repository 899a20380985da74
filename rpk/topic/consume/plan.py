"""Validates the flags of `rpk topic consume`, and turns them into a plan. It contacts no broker."""

import time
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.records.librdkafka import FETCH_WAIT_MS, SHORT_FETCH_WAIT_MS, ConsumerOptions
from rpk.config.durations import parse_duration
from rpk.config.lists import comma_separated
from rpk.out.colour import is_terminal
from rpk.out.errors import UsageError
from rpk.topic.consume.flags import BALANCERS, ConsumeFlags
from rpk.topic.consume.output import RecordPrinter
from rpk.topic.consume.session import Selection
from rpk.topic.filters import compile_filters
from rpk.topic.offsets import END, START, OffsetRange, Position, parse_offset_range
from rpk.topic.record_formats import refuse_file_name, writer_for

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.config.run import Run
    from rpk.topic.schemas import Decoder
    from rpk.topic.translate import Translator

INT32_MAX = 0x7FFF_FFFF
GROUP_BYTES_MAX = 0x7FFF
SESSION_TIMEOUT_MAX_S = 3600


class Plan(NamedTuple):
    """A validated read. `needs_batches` means that the output has fields that librdkafka hides."""

    flags: ConsumeFlags
    partitions: list[int]
    offsets: OffsetRange
    options: ConsumerOptions
    selection: Selection
    printer: RecordPrinter
    session_timeout_s: float
    needs_batches: bool


def plan(run: Run, flags: ConsumeFlags) -> Plan:
    """Return the read that the flags describe. Raises UsageError."""
    _check_output_flags(run, flags)
    session_timeout_s = parse_duration(flags.session_timeout, option_name="--session-timeout")
    if not 1 <= session_timeout_s <= SESSION_TIMEOUT_MAX_S:
        raise UsageError(f"--session-timeout must be between 1s and 1h, got {flags.session_timeout}")
    refuse_file_name("--format", flags.format)
    offsets = parse_offset_range(flags.offset, int(time.time() * 1000))
    partitions = _partitions(flags.partitions or ())
    printer, needs_batches = _printer(run, flags)
    selection = _selection(run, flags)
    if flags.group:
        _check_group_flags(flags, offsets)
    options = _consumer_options(run, flags, offsets, is_filtered=selection.predicate is not None)
    if flags.tail is not None:
        offsets = _with_tail(offsets, flags.tail)
    if flags.group and needs_batches:
        raise UsageError(
            "--group cannot be combined with printing transaction markers, attributes, producer IDs or watermarks",
            hint="omit --group to read batches directly",
        )
    return Plan(flags, partitions, offsets, options, selection, printer, session_timeout_s, needs_batches)


# --- the output


def _check_output_flags(run: Run, flags: ConsumeFlags) -> None:
    if "csv" in (flags.format, run.out.format):
        raise UsageError(
            "consume does not support CSV output",
            hint="""rpk topic query 'select * from "TOPIC"' --format csv; or -f '%k,%v\\n', which quotes nothing""",
        )
    if flags.commit:
        run.out.warning("--commit is deprecated: groups always commit what was printed")
    if flags.exec_ is not None and not flags.exec_.strip():
        raise UsageError(
            "--exec: the command is empty", hint="pass a shell command, such as --exec ./handle.sh"
        )


def _printer(run: Run, flags: ConsumeFlags) -> tuple[RecordPrinter, bool]:
    """Return the printer, and whether it needs whole batches."""
    decoder = _decoder(run, flags)
    render, layout = writer_for(
        flags.format,
        pretty=flags.pretty_print,
        meta_only=flags.meta_only,
        terminal=is_terminal(run.out.stdout) and not flags.raw and flags.exec_ is None,
        value_errors=decoder is not None,
    )
    printer = RecordPrinter(
        render=render,
        decoder=decoder,
        translator=_translator(run, flags),
        command=flags.exec_,
        group=flags.group,
    )
    return printer, flags.print_control_records or (layout is not None and layout.needs_batches)


def _decoder(run: Run, flags: ConsumeFlags) -> Decoder | None:
    if flags.use_schema_registry is None and not flags.display:
        return None
    from rpk.client.record_schemas import TopicSchemas
    from rpk.client.schema_contexts import TopicContexts
    from rpk.topic.consume.jobs import skip_hint
    from rpk.topic.schemas import Decoder, decoded_sides

    sides = decoded_sides(flags.use_schema_registry or ())
    decoder = Decoder(TopicSchemas(TopicContexts(run)), sides, run.out.warning, display=flags.display)
    if flags.group or flags.exec_:
        decoder.skip_hint = partial(skip_hint, run, flags.group)
    return decoder


def _translator(run: Run, flags: ConsumeFlags) -> Translator | None:
    if not flags.translate:
        return None
    from rpk.topic.consume.jobs import skip_hint
    from rpk.topic.translate import Translator

    return Translator(flags.translate, partial(skip_hint, run, flags.group))


# --- the records to read


def _selection(run: Run, flags: ConsumeFlags) -> Selection:
    for flag, count in (("--num", flags.num), ("--num-per-partition", flags.num_per_partition)):
        if count < 0:
            raise UsageError(f"{flag} must not be negative, got {count}", hint="use 0 for no limit")
    return Selection(
        records=flags.num,
        per_partition=flags.num_per_partition,
        idle_s=parse_duration(flags.idle_timeout, option_name="--idle-timeout"),
        total_s=run.timeout_s() if run.options.timeout is not None else 0.0,
        predicate=compile_filters(
            flags.grep or (), flags.filter_key or (), flags.filter_value or (), flags.filter_header or ()
        ),
    )


def _partitions(texts: Sequence[str]) -> list[int]:
    indexes: list[int] = []
    for text in texts:
        for word in comma_separated([text]) or [text]:
            if not (word.isascii() and word.isdigit() and int(word[:11]) <= INT32_MAX):
                raise UsageError(
                    f"--partitions {text}: {word!r} is not a partition number", hint="use -p 0,3 or -p 0 -p 3"
                )
            indexes.append(int(word))
    return list(dict.fromkeys(indexes))


def _with_tail(offsets: OffsetRange, tail: int) -> OffsetRange:
    if tail <= 0:
        raise UsageError(f"--tail must be positive, got {tail}")
    if offsets.start not in (START, END):
        raise UsageError(
            "--tail cannot be combined with a start offset",
            hint="use --tail N -o :end to stop at the current end",
        )
    return OffsetRange(start=Position(kind="end", number=-tail), end=offsets.end)


# --- the client


def _consumer_options(
    run: Run, flags: ConsumeFlags, offsets: OffsetRange, *, is_filtered: bool
) -> ConsumerOptions:
    if len(flags.group.encode()) > GROUP_BYTES_MAX:
        raise UsageError(f"--group: the name is longer than {GROUP_BYTES_MAX} bytes")
    may_have_records = flags.group or offsets.start != END or flags.tail
    has_limit = (flags.num or flags.num_per_partition) and may_have_records and not is_filtered
    may_be_brief = flags.exec_ is None and bool(offsets.end is not None or has_limit)
    wait_ms, waiting_ms = _fetch_waits_ms(run, flags.fetch_max_wait, may_be_brief=may_be_brief)
    return ConsumerOptions(
        group=flags.group or None,
        balancer=_balancer(flags.balancer),
        fetch_max_bytes=_size("--fetch-max-bytes", flags.fetch_max_bytes),
        fetch_max_wait_ms=wait_ms,
        waiting_fetch_wait_ms=waiting_ms,
        fetch_max_partition_bytes=_size("--fetch-max-partition-bytes", flags.fetch_max_partition_bytes),
        read_committed=flags.read_committed,
        rack=flags.rack,
    )


def _check_group_flags(flags: ConsumeFlags, offsets: OffsetRange) -> None:
    if flags.partitions:
        raise UsageError(
            "--group cannot be combined with --partitions", hint="the group assigns partitions to its members"
        )
    if offsets.end not in (None, END) or flags.tail is not None:
        raise UsageError(
            f"--group cannot be combined with {f'--offset {flags.offset}' if flags.tail is None else '--tail'}",
            hint="stop at the current end with -o :end, or use -n or --idle-timeout",
        )
    if offsets.start not in (START, END):
        raise UsageError(
            f"--group cannot be combined with --offset {flags.offset}: a group resumes from its committed offsets, or else from start or end",
            hint="change the committed offsets with rpk group seek",
        )


def _fetch_waits_ms(run: Run, text: str, *, may_be_brief: bool) -> tuple[int, int | None]:
    """Return the fetch wait, and the one that replaces it if the read has to wait for new records."""
    if text:
        return round(1000 * parse_duration(text, option_name="--fetch-max-wait")), None
    if not run.settings.is_default("globals.fetch_max_wait"):
        return round(1000 * run.settings.fetch_max_wait_s), None
    return (SHORT_FETCH_WAIT_MS, FETCH_WAIT_MS) if may_be_brief else (FETCH_WAIT_MS, None)


def _balancer(name: str) -> str:
    if name == "sticky":
        # Substituting cooperative-sticky would fail in a group whose other members use sticky, because all
        # members must share a protocol (INCONSISTENT_GROUP_PROTOCOL).
        raise UsageError(
            "--balancer sticky is not supported: librdkafka offers range, roundrobin and cooperative-sticky",
            hint="cooperative-sticky also preserves assignments; all members of the group must use it",
        )
    if name not in BALANCERS:
        raise UsageError(f"unknown --balancer {name}", hint=f"use one of {', '.join(BALANCERS)}")
    return name


def _size(flag: str, size: int) -> int:
    if not 1 <= size <= INT32_MAX:
        raise UsageError(f"{flag} must be between 1 and {INT32_MAX}, got {size}")
    return size

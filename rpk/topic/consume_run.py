"""Runs the plan of `rpk topic consume` with one of three consumers: of a group, of batches, or of records."""

from __future__ import annotations

import signal
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from rpk.client.records.consumer import ConsumerOptions, RecordConsumer
from rpk.client.records.read_ahead import with_read_ahead
from rpk.out.colour import is_terminal
from rpk.out.errors import NotFound, RpkError
from rpk.topic.consume_follow import TopicFollower, matches_internal
from rpk.topic.consume_session import Selection, read_range
from rpk.topic.interrupt import Interrupt
from rpk.topic.read_replicas import STALE, staleness
from rpk.topic.selection import matching_topics, select_partitions

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.client.records.batch_consumer import BatchConsumer
    from rpk.config.run import Run
    from rpk.topic.consume_plan import Plan

SEARCH_WAIT_MS = 10


def execute(run: Run, plan: Plan) -> None:
    """Look up the topics, then read and print their records."""
    topics, round_trip_s = _topics(run, plan.flags.topics, regex=plan.flags.regex)
    partitions = [key for topic in topics for key in select_partitions(topic, plan.partitions)]
    if (watch := plan.printing.selection.watch) is not None:
        watch.identify(topics)
    if plan.offsets.end is None and not plan.partitions:
        follower = TopicFollower(run, plan.flags.topics, partitions, regex=plan.flags.regex)
        selection = replace(plan.printing.selection, follower=follower)
        plan = plan._replace(printing=plan.printing._replace(selection=selection))
    run.debug(f"round trip to the brokers: at most {round_trip_s * 1000:.1f} ms")
    prefetching = with_read_ahead(plan.options, round_trip_s=round_trip_s, partitions=len(partitions))
    if plan.options.group:
        _consume_group(run, plan, partitions, prefetching)
    elif plan.needs_batches:
        from rpk.client.records.batch_consumer import BatchConsumer

        control_records = plan.flags.print_control_records
        source = BatchConsumer(run, plan.options, control_records=control_records, outage_s=None)
        _consume_range(run, plan, partitions, source)
    else:
        connect = partial(RecordConsumer, run, outage_s=None, overrides={"auto.offset.reset": "error"})
        # librdkafka cannot cancel a fetch that waits at the end of the log, so going back from there would wait too.
        searching = replace(prefetching, fetch_max_wait_ms=SEARCH_WAIT_MS)
        _consume_range(run, plan, partitions, connect(prefetching), partial(connect, searching))


def _topics(run: Run, names: Sequence[str], *, regex: bool) -> tuple[list[Topic], float]:
    """Return the topics, and an upper bound for the round-trip time to the brokers in seconds."""
    if not regex:
        from rpk.client.records.topic_lookup import TopicLookup

        lookup = TopicLookup(run)
        usable = lookup.usable(names)
        if usable.keys() >= set(names):
            return [usable[name] for name in dict.fromkeys(names)], lookup.round_trip_s
        with lookup.admin_client() as client:
            return client.named_topics(names), lookup.round_trip_s
    from rpk.client.kafka.client import connect

    with connect(run) as client:
        selected = matching_topics(client, names, internal=matches_internal(names))
    if not selected:
        raise NotFound(
            f"no topic matches {' or '.join(names)}",
            hint="list the topics with rpk topic list",
            name="NO_MATCH",
        )
    for topic in selected:
        if topic.error is not None:
            raise topic.error
    return selected, float("inf")


@contextmanager
def _reading(
    run: Run, source: RecordConsumer | BatchConsumer, selection: Selection
) -> Iterator[tuple[Interrupt, Selection]]:
    """Handle signals during a read, and close its connections afterwards. Fail if it read a stale read replica."""
    if selection.watch is not None:
        selection.watch.read_replicas = source.read_replicas
    if selection.follower is not None:
        source.late_topics = selection.follower.late_topics
        if selection.watch is not None:
            selection.watch.late_topics = source.late_topics
    with Interrupt() as interrupt, closing(source):
        ends_early = False
        try:
            yield interrupt, replace(selection, cancelled=lambda: bool(interrupt.signal_number))
        except (RpkError, BrokenPipeError) as error:
            ends_early = not (isinstance(error, RpkError) and error.name == STALE)
            raise
        finally:
            if interrupt.signal_number == signal.SIGINT and is_terminal(run.out.stderr):
                # Ends the line on which the terminal echoed ^C.
                print(file=run.out.stderr, flush=True)
            if selection.follower is not None:
                for warning in selection.follower.take_lost().values():
                    selection.warn(warning)
                selection.follower.close()
            if selection.watch is not None:
                selection.watch.close()
                if ends_early or interrupt.signal_number:
                    selection.watch.warn_if_stale()
        interrupt.end()
    if (stale := staleness(run, source.read_replicas)) is not None:
        raise stale


def _consume_range(
    run: Run,
    plan: Plan,
    partitions: Sequence[TopicPartition],
    source: RecordConsumer | BatchConsumer,
    open_searcher: Callable[[], RecordConsumer] | None = None,
) -> None:
    offsets, printing = plan.offsets, plan.printing
    with _reading(run, source, printing.selection) as (interrupt, selection):
        session = read_range(source, partitions, offsets, selection, open_searcher)
        run.debug(lambda: f"bounds {session.bounds}")
        if not session.bounds:
            run.out.notice("no records in this range")
            return
        printing.read(run, session, interrupt, idle_hint=offsets.end is None and not selection.idle_s)
        printing.report(run, session.progress)


def _consume_group(
    run: Run, plan: Plan, partitions: Sequence[TopicPartition], options: ConsumerOptions
) -> None:
    from rpk.client.records.group_consumer import POLL_INTERVAL_MAX_S, POLL_INTERVAL_S, GroupConsumer
    from rpk.topic.consume_group import GroupSession

    printing = plan.printing
    runs_commands = printing.command is not None
    source = GroupConsumer(
        run,
        options,
        session_timeout_s=plan.session_timeout_s,
        poll_interval_s=POLL_INTERVAL_MAX_S if runs_commands else POLL_INTERVAL_S,
    )
    with _reading(run, source, printing.selection) as (interrupt, selection):
        output = printing.output(run, interrupt)
        session = GroupSession(
            source,
            selection,
            partitions,
            run.out,
            output,
            group=options.group or "",
            drain=plan.offsets.end is not None,
            commit_each=runs_commands,
        )
        try:
            printing.read(run, session, interrupt, output=output)
        except (RpkError, BrokenPipeError):
            # The error that stopped the read determines the exit status.
            try:
                session.finish()
            except RpkError as error:
                run.out.warning(f"{error.message}: {error.cause}")
            raise
        session.finish()
        session.report_unread()
        printing.report(run, session.progress)

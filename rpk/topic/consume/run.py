"""Runs the plan of `rpk topic consume`: opens its source and its monitor, and ends the read."""

import signal
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING

from typer import Exit

from rpk.client.records.cluster import Cluster
from rpk.client.records.consumer import RecordConsumer
from rpk.client.records.read_ahead import with_read_ahead
from rpk.out.colour import is_terminal
from rpk.out.errors import NotFound, RpkError
from rpk.topic.consume.monitor import FOLLOWING_OUTAGE_S, Following, Monitor, reason
from rpk.topic.consume.probe import matches_internal
from rpk.topic.consume.ranges import read_range
from rpk.topic.consume.session import Context
from rpk.topic.interrupt import Interrupt
from rpk.topic.read_replicas import STALE, staleness
from rpk.topic.selection import matching_topics, select_partitions

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.client.records.source import Source
    from rpk.config.run import Run
    from rpk.topic.consume.plan import Plan


def execute(run: Run, plan: Plan) -> None:
    """Look up the topics, then read and print their records."""
    flags, selection = plan.flags, plan.selection
    with closing(Cluster(run)) as cluster:
        topics = _matching(cluster, flags.topics) if flags.regex else cluster.named_topics(flags.topics)
        partitions = [key for topic in topics for key in select_partitions(topic, plan.partitions)]
        run.debug(f"round trip to the brokers: at most {cluster.round_trip_s * 1000:.1f} ms")
        options = with_read_ahead(plan.options, round_trip_s=cluster.round_trip_s, partitions=len(partitions))
        follows = plan.offsets.end is None and not plan.partitions
        monitor = Monitor(
            run,
            cluster,
            options,
            outage_s=FOLLOWING_OUTAGE_S if plan.offsets.end is None and not selection.has_limit else None,
            timeout_s=selection.total_s,
            following=Following(partitions, flags.topics if flags.regex else ()) if follows else None,
        )
        with _reading(run, cluster) as interrupt:
            context = Context(run.out, monitor, lambda: bool(interrupt.signal_number), plan.printer.decoder)
            consume = _consume_group if options.group else _consume_range
            consume(run, plan._replace(options=options), context, partitions, interrupt)


def _matching(cluster: Cluster, patterns: Sequence[str]) -> list[Topic]:
    with cluster.client(retries=True) as client:
        selected = matching_topics(client, patterns, internal=matches_internal(patterns))
    if not selected:
        message = f"no topic matches {' or '.join(patterns)}"
        raise NotFound(message, hint="list the topics with rpk topic list", name="NO_MATCH")
    for topic in selected:
        if topic.error is not None:
            raise topic.error
    return cluster.covering(selected)


@contextmanager
def _reading(run: Run, cluster: Cluster) -> Iterator[Interrupt]:
    """Handle signals during a read. Afterwards, fail if it read a stale read replica, or warn if it fails anyway."""
    with Interrupt() as interrupt:
        try:
            yield interrupt
            interrupt.end()
        except (RpkError, BrokenPipeError, Exit) as error:
            if interrupt.signal_number == signal.SIGINT and is_terminal(run.out.stderr):
                # Ends the line on which the terminal echoed ^C.
                print(file=run.out.stderr, flush=True)
            is_stale_error = isinstance(error, RpkError) and error.name == STALE
            if (
                not is_stale_error
                and (stale := staleness(run, cluster.read_replicas))
                and stale.name == STALE
            ):
                run.out.warning(reason(stale))
            raise
    if (stale := staleness(run, cluster.read_replicas)) is not None:
        raise stale


def _consume_range(
    run: Run, plan: Plan, context: Context, partitions: Sequence[TopicPartition], interrupt: Interrupt
) -> None:
    cluster, offsets, printer = context.monitor.cluster, plan.offsets, plan.printer

    def open_source(options: ConsumerOptions) -> Source:
        if not plan.needs_batches:
            return RecordConsumer(run, cluster, options)
        from rpk.client.records.batch_source import BatchSource

        return BatchSource(run, cluster, options, control_records=plan.flags.print_control_records)

    with closing(open_source(plan.options)) as source:
        session = read_range(
            context, source, open_source, partitions, offsets, plan.selection, full_scan=plan.flags.full_scan
        )
        run.debug(lambda: f"bounds {session.bounds}")
        if not session.bounds:
            run.out.notice("no records in this range")
            return
        idle_hint = offsets.end is None and not plan.selection.idle_s
        printer.read(run, session, printer.output(run, interrupt), interrupt, idle_hint=idle_hint)
        session.check_topics()
        printer.report(run, session)


def _consume_group(
    run: Run, plan: Plan, context: Context, partitions: Sequence[TopicPartition], interrupt: Interrupt
) -> None:
    from rpk.client.records.group_consumer import POLL_INTERVAL_MAX_S, POLL_INTERVAL_S, GroupConsumer
    from rpk.topic.consume.group import GroupSession

    printer = plan.printer
    runs_commands = printer.command is not None
    source = GroupConsumer(
        run,
        context.monitor.cluster,
        plan.options,
        session_timeout_s=plan.session_timeout_s,
        poll_interval_s=POLL_INTERVAL_MAX_S if runs_commands else POLL_INTERVAL_S,
    )
    with closing(source):
        output = printer.output(run, interrupt)
        session = GroupSession(
            context,
            source,
            partitions,
            plan.selection,
            output,
            offsets=plan.offsets,
            commit_each=runs_commands,
        )
        try:
            printer.read(run, session, output, interrupt)
            session.check_topics()
        except RpkError, BrokenPipeError:
            # The error that stopped the read determines the exit status.
            try:
                session.finish()
            except RpkError as error:
                run.out.warning(reason(error))
            raise
        session.finish()
        printer.report(run, session)
        session.report_unread()

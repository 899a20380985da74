"""Runs the plan of `rpk topic produce`, and reports the outcome."""

import time
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING

from rpk.client.records.producer import RecordProducer
from rpk.out.colour import is_terminal
from rpk.out.progress import Progress
from rpk.topic.acknowledged import DeliveryReports
from rpk.topic.interrupt import Interrupt
from rpk.topic.produce_diagnosis import Diagnosis
from rpk.topic.produce_retention import RetentionCheck
from rpk.topic.produce_session import ProduceSession
from rpk.topic.record_streams import InputStream, OutputStream, goes_to_a_file
from rpk.topic.selection import select_partitions
from rpk.topic.stalled import StallDetector

if TYPE_CHECKING:
    from rpk.client.kafka.model import Topic
    from rpk.config.run import Run
    from rpk.topic.produce_plan import Plan

TRANSACTION_STEP_S = 60.0
"""The timeout for beginning a transaction, and for ending it."""


def execute(run: Run, plan: Plan) -> None:
    """Check the topic, then produce the input or, in a dry run, validate it."""
    # Start the producer early: connecting and getting a producer id take a few round trips in the background.
    producer = None if plan.dry_run else RecordProducer(run, plan.options)
    if plan.defaults.topic is not None:
        _checked_topic(plan, plan.defaults.topic)
    retention = RetentionCheck(run, plan.defaults, plan.topics)
    if producer is None:
        from rpk.topic.produce_dry_run import DryRun

        DryRun(run, plan.options, plan.defaults, partial(_checked_topic, plan), retention).check(plan.reader)
        return
    if plan.preview is not None and (source := InputStream(run.out.stdin, -1)).is_file and source.fd >= 0:
        retention.check_file(source, plan.preview, plan.format)
    with Interrupt() as interrupt:
        _produce(run, plan, producer, retention, interrupt)


def _checked_topic(plan: Plan, name: str) -> Topic:
    topic = plan.topics(name)
    if plan.defaults.partition >= 0:
        select_partitions(topic, [plan.defaults.partition])
    return topic


def _session(
    run: Run, plan: Plan, producer: RecordProducer, source: InputStream, retention: RetentionCheck
) -> tuple[ProduceSession, DeliveryReports]:
    diagnosis = Diagnosis(run, plan.options)
    acks = DeliveryReports(
        producer,
        plan.formatter.render if plan.formatter is not None else None,
        OutputStream(run.out).write,
        run.out.notice,
        wrap=plan.options.keep_headers,
        compression=plan.options.compression,
        diagnosis=diagnosis,
        settings=run.settings,
        outlasts_reader=source.is_file,  # a pipe may never end
    )
    check_topic = partial(_checked_topic, plan)
    return ProduceSession(
        plan.reader, producer, acks, plan.defaults, check_topic, StallDetector(run), retention
    ), acks


def _show_progress(
    progress: Progress | None, source: InputStream, acks: DeliveryReports, through: int
) -> None:
    if progress is not None:
        read = source.share_read
        progress.update(through, share=None if read is None else read * through / max(acks.read, 1))


def _produce(
    run: Run, plan: Plan, producer: RecordProducer, retention: RetentionCheck, interrupt: Interrupt
) -> None:
    out, source = run.out, InputStream(run.out.stdin, interrupt.wake_fd)
    producer.begin(run.timeout_s(TRANSACTION_STEP_S), plan.defaults.topic)
    if source.is_terminal:
        out.streaming = True
        out.notice(
            "Reading records from the terminal. Press Ctrl-D on an empty line to finish, or Ctrl-C to cancel."
        )
    session, acks = _session(run, plan, producer, source, retention)
    acks_visible = plan.formatter is not None and not goes_to_a_file(out.stdout)
    shows_progress = is_terminal(out.stderr) and not source.is_terminal and not acks_visible

    def stopped() -> str:
        acks.finalize_counts()
        return f"stopped: {acks.summary}"

    interrupt.last_notice = stopped
    try:
        with Progress(out, "records produced") if shows_progress else nullcontext() as progress:
            out.streaming = out.streaming or shows_progress
            started_s = time.monotonic()
            error = session.run(source, interrupt, partial(_show_progress, progress, source, acks))
        if count := session.possible_duplicates():
            out.warning(
                f"up to {count} records may be duplicates, because they were sent again; --acks -1 prevents that"
            )
        keep = error is None and not interrupt.signal_number and acks.output_error is None
        if producer.end(run.timeout_s(TRANSACTION_STEP_S), keep=keep) and not keep:
            out.notice("the transaction was aborted: read-committed consumers will not see its records")
    except Exception:
        out.notice(stopped())
        raise
    is_complete = session.has_read_all and acks.acked == acks.read and error is None
    if interrupt.signal_number or (acks.output_error is not None and not is_complete):
        out.notice(stopped())
    elif shows_progress and error is None:
        out.notice(f"{acks.acked} records produced in {time.monotonic() - started_s:.1f}s")
    if acks.output_error is not None:
        raise acks.output_error
    if keep and not acks.read:
        plan.defaults.check_empty_input(plan.reader)
    interrupt.end()
    if error is not None:
        out.notice(acks.summary if acks.read else "no records were produced")
        raise error

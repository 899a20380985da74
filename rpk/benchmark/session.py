"""Runs a load test from the creation of its topic to the exit status."""

from contextlib import closing, contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from rpk.benchmark import report
from rpk.benchmark.load_topic import LoadTopic
from rpk.benchmark.model import TOPIC_PREFIX
from rpk.benchmark.process import reserve_open_files, stopping_on_hangup
from rpk.benchmark.search import RATE_MAX, next_rate
from rpk.benchmark.step import Step
from rpk.client.kafka.errors import granting_command
from rpk.client.records.load_clients import LoadClients
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.progress import Progress
from rpk.topic.collector import infrequent_gc
from rpk.topic.interrupt import Interrupt

if TYPE_CHECKING:
    from collections.abc import Iterator

    from rpk.benchmark.model import Result, TopicPlan, Workload
    from rpk.config.run import Run

_PROBE_RATE = 10_000


def run_benchmark(
    run: Run, workload: Workload, plan: TopicPlan, metrics_path: str | None, *, dry_run: bool
) -> None:
    """Run the test and print its report. Raises RpkError if it failed, after the report if there is one."""
    topic = LoadTopic(run, plan)
    if dry_run:
        with _with_load_test_hints(run, workload, plan):
            topic.prepare(dry_run=True)
        report.print_plan(run.out, workload, topic, existing=plan.existing)
        return
    with Interrupt() as interrupt, stopping_on_hangup(interrupt):
        session = _Session(run, workload, topic, interrupt)
        with _with_load_test_hints(run, workload, plan):
            topic.prepare(dry_run=False)
        failures: list[RpkError] = []
        try:
            if not plan.existing:
                run.out.notice(f"created topic {topic.name}; it is deleted when the test ends")
            with _with_load_test_hints(run, workload, plan):
                session.measure()
        except RpkError as error:
            failures.append(error)
        finally:
            try:
                topic.remove()
            except RpkError as error:
                failures.append(error)
        if session.results:
            outcome = report.Outcome(workload, session.results, interrupted=session.stopped())
            outcome.print(run.out, topic)
            if metrics_path is not None:
                try:
                    outcome.write_metrics(run.out, metrics_path)
                except RpkError as error:
                    failures.append(error)
            if failure := outcome.failure():
                failures.insert(0, failure)
        for other in failures[0 if session.stopped() else 1 :]:
            run.out.error(other)
        interrupt.end()
        if failures:
            raise failures[0]


@contextmanager
def _with_load_test_hints(run: Run, workload: Workload, plan: TopicPlan) -> Iterator[None]:
    try:
        yield
    except RpkError as error:
        _add_hint(error, workload, plan, run.settings.principal)
        raise


def _add_hint(error: RpkError, workload: Workload, plan: TopicPlan, principal: str) -> None:
    """Replace the hint of an error that kept the test from starting, if there is a better one."""
    if error.name == "MESSAGE_TOO_LARGE":
        error.hint = "lower --record-size, or raise the topic's max.message.bytes"
        if not plan.existing:
            error.hint += " with -c max.message.bytes=BYTES"
    elif error.name == "INVALID_RECORD":
        error.hint = (
            "the records have no key and random values: use a topic without compaction or schema validation"
        )
    elif error.name in ("TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED") and plan.generated:
        # An ACL for this run's topic would not match the next run's.
        operations = "create,delete,write,read" if workload.end_to_end else "create,delete,write"
        command = granting_command(principal, operations, "topic", TOPIC_PREFIX)
        error.hint = f"{command} --resource-pattern-type prefixed"


class _Session:
    def __init__(self, run: Run, workload: Workload, topic: LoadTopic, interrupt: Interrupt) -> None:
        self._run = run
        self._workload = workload
        self._topic = topic
        self._interrupt = interrupt
        self.results: list[Result] = []

    def stopped(self) -> bool:
        return bool(self._interrupt.signal_number)

    def measure(self) -> None:
        workload, topic = self._workload, self._topic
        reserve_open_files(workload.clients + workload.end_to_end, topic.brokers)
        topic.wait_for_leaders(self.stopped)
        if self.stopped():
            return
        clients = LoadClients(
            self._run.settings,
            topic.name,
            producers=workload.clients,
            acks=workload.acks,
            linger_ms=workload.linger_ms,
            record_bytes=workload.record_bytes,
        )
        with closing(clients), infrequent_gc():
            with self._run.waiting("the first records"):
                if workload.end_to_end:
                    clients.read_from(topic.end_offsets())
                clients.connect()
                self._probe(clients)
            if workload.max_p99_s is not None:
                self._search(clients, workload.max_p99_s)
            elif not self.stopped():
                self.results.append(self._run_measured_step(clients, workload.rate))

    def _step(self, clients: LoadClients, workload: Workload, rate: int | None) -> Step:
        return Step(
            clients, workload, rate, partitions=self._topic.partitions, read_timeout_s=self._run.timeout_s()
        )

    def _probe(self, clients: LoadClients) -> None:
        """Pass a record through every client and partition, so that a missing ACL or a size limit fails at once."""
        records = max(self._workload.clients, self._topic.partitions)
        probe = replace(self._workload, warmup_s=0.0, duration_s=records / _PROBE_RATE)
        result = self._step(clients, probe, _PROBE_RATE).run(self.stopped, lambda _result, _elapsed_s: None)
        if result.first_error is not None:
            raise result.first_error
        if result.missing:
            raise OperationFailed(
                f"{result.missing} of the first {result.sent} records were acknowledged but not consumed",
                hint="check rpk cluster health, or wait longer with --timeout",
                name="RECORDS_MISSING",
            )

    def _search(self, clients: LoadClients, max_p99_s: float) -> None:
        passed = failed = None
        while not self.stopped() and (rate := next_rate(passed, failed, self._workload.rate or RATE_MAX)):
            result = self._run_measured_step(clients, rate)
            if self.stopped():
                return  # an unfinished step proves nothing
            self.results.append(result)
            if result.meets(max_p99_s):
                passed = rate
            else:
                failed = rate
            verdict = "passed" if passed == rate else "failed" if result.sustained else "was not sustained"
            self._run.out.notice(f"{rate} records/s {verdict}: {report.format_summary(result)}")
            if result.errors or result.missing:
                return

    def _run_measured_step(self, clients: LoadClients, rate: int | None) -> Result:
        workload = self._workload
        with Progress(self._run.out, "benchmark" if rate is None else f"rate {rate}") as progress:

            def show(result: Result, elapsed_s: float) -> None:
                note = report.format_summary(result) if result.measured_s else "warming up"
                progress.update(
                    note=note, share=min(elapsed_s / (workload.warmup_s + workload.duration_s), 1.0)
                )

            return self._step(clients, workload, rate).run(self.stopped, show)

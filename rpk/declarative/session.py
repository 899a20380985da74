"""Plans a file against a cluster, applies the plan, and verifies the result. Prints nothing."""

import os
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from rpk.client.kafka import client as kafka
from rpk.client.kafka.permissions import require_cluster_permission
from rpk.config.run import Run
from rpk.declarative import planner, rendering
from rpk.declarative.acl_checks import acl_refusal, may_be_apache_kafka
from rpk.declarative.executor import Executor
from rpk.declarative.lockout import Caller, affects_access, lockouts
from rpk.declarative.observer import Observer, Unsupported, is_denial
from rpk.declarative.placement import check_placement, is_move
from rpk.declarative.source import REVERT_COMMENT, Source
from rpk.declarative.state import KINDS, Observed
from rpk.declarative.steps import CREATE, UPDATE, Plan, Refusal, Step
from rpk.declarative.visibility import may_be_hidden
from rpk.declarative.written_secrets import WrittenSecrets
from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError
from rpk.security.acl_questions import allows_without_acls
from rpk.system import files, paths
from rpk.system.polling import Polling

SETTLE_S, SETTLE_POLL_S = 20.0, 0.5
"""How long and how often to poll after an apply. Brokers apply a change shortly after the controller
acknowledges it.
"""
CONFLICT_S = 5.0
"""How long a concurrent apply gets to finish an object that it has just created."""
REVERT_FILES_MAX = 200
_CLUSTER_ID_CHARS_MAX = 100
_EXISTS_ERRORS = ("TOPIC_ALREADY_EXISTS", "USER_EXISTS")
_REVERT_PREFIX = "revert-"


@dataclass(slots=True)
class Outcome:
    """The result of an apply: the executed steps with their errors and, if none failed, the differences that remain."""

    results: list[tuple[Step, RpkError | None]] = field(default_factory=list)
    remaining: list[Step] = field(default_factory=list)
    skipped: list[Step] = field(default_factory=list)
    """The steps whose objects already matched the file, because another client changed them after planning."""
    unchanged: list[Step] = field(default_factory=list)
    """The unverifiable steps that turned out to change nothing. They are not among `results`."""

    @property
    def is_moving(self) -> bool:
        """Whether the only remaining differences are replicas that have yet to move into their racks."""
        return bool(self.remaining) and all(map(is_move, self.remaining))

    def failure(self, planned: int) -> RpkError | None:
        """Return the error to report, if the cluster was not verified to match."""
        planned -= len(self.unchanged)
        if failed := [(step, error) for step, error in self.results if error]:
            step, error = failed[0]
            return type(error)(
                f"only {len(self.results) - len(failed)} of {planned} changes were applied",
                cause=f"{step.action} {step.kind} {step.name}: {error.as_json()['message']}",
                hint=error.hint or "correct the cause and apply the file again",
                name=error.name,
            )
        if self.is_moving:
            return OperationFailed(
                f"the cluster accepted all changes, but topic {self.remaining[0].name} still has replicas outside its racks",
                hint="follow the moves with rpk cluster partitions move-status, or apply again with a longer --timeout",
                name="REPLICAS_MOVING",
            )
        if self.remaining:
            return OperationFailed(
                f"the cluster accepted all changes, but {self.remaining[0].name} still differs from the file",
                hint="see rpk cluster plan; the cluster may rewrite a value, or something else may be changing it",
                name="NOT_CONVERGED",
            )
        return None


class Session:
    """The plan of one cluster file against one cluster. The constructor reads the cluster, and raises
    RpkError if it cannot. A caller that applies repeatedly passes the same `written` to each session.

    A session that `is_review` is never applied. It lists in `plan.unchecked` what the caller may not read or validate.
    """

    def __init__(
        self,
        run: Run,
        source: Source,
        *,
        prune: bool = False,
        update_secrets: bool = True,
        written: WrittenSecrets | None = None,
        is_review: bool = False,
    ) -> None:
        self._is_review = is_review
        self._run = run
        self._source = source
        self._prune = prune
        self._written = written or WrittenSecrets()
        if prune and any(source.desired.prefixes.values()) and not source.document.has_end_marker:
            raise source.missing_end_marker()
        is_empty = not any(map(source.desired.concerns, KINDS)) and not source.deployment
        if not source.has_normalized_addresses and not may_be_apache_kafka(run):
            source.normalize_addresses()
        self._observer = self._observe()
        self.observed: Observed = self._observer.observed
        self.plan: Plan = planner.plan(
            source.desired,
            self.observed,
            prune=prune,
            update_secrets=update_secrets,
            is_written=partial(self._written.has, self.observed.cluster_id, source.desired),
        )
        check_placement(run, source.desired, self.observed, self.plan)
        self._skipped: list[Step] = []
        self._revert_path = ""
        self.plan.unchecked[:0] = self._observer.unchecked
        if prune and is_review:
            self.plan.unchecked += [
                f"undeclared {kind}: some may be hidden from {run.settings.principal}"
                for kind in ("topics", "schemas")
                if source.desired.prefixes.get(kind) and may_be_hidden(run, source.desired, kind)
            ]
        if is_empty:
            self.plan.notes.append(f"{source.document.path} declares nothing")

    def require_safe(self) -> None:
        """Raise the first reason why the plan is impossible or would lock the caller out, with its line."""
        refusal = (
            next(iter(self.plan.refusals), None)
            or acl_refusal(self._run, self._source.desired, self.observed)
            or self._lockout()
        )
        if refusal is not None:
            raise self._source.error(refusal)

    def check(self) -> None:
        """Call `require_safe`, then have the cluster validate the steps."""
        self.require_safe()
        if (refusal := self._rejection()) is not None:
            raise self._source.error(refusal)

    def save_revert_file(self, path: str = "") -> str:
        """Write the file that undoes the plan, by default among the latest ones in the state directory.

        `apply` then removes the steps that it did not run from the file.
        """
        if not path:
            directory = os.path.join(paths.state_directory(self._run.environment), "reverts")
            stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
            path = os.path.join(directory, f"{_REVERT_PREFIX}{stamp}-{time.time_ns() % 10**9:09}.yaml")
            with suppress(FileNotFoundError):
                own = sorted(name for name in os.listdir(directory) if name.startswith(_REVERT_PREFIX))
                for name in own[: 1 - REVERT_FILES_MAX]:
                    files.remove(os.path.join(directory, name))
        self._revert_path = path
        self._write_revert_file(self._pending())
        return path

    def _write_revert_file(self, steps: Sequence[Step]) -> None:
        steps = [step for step in steps if not is_move(step) and not step.unverifiable]
        comments = [REVERT_COMMENT]
        comments += [
            f"Not reverted: {step.kind} {step.name}: {step.irreversible}"
            for step in steps
            if step.irreversible
        ]
        files.write_text(
            self._revert_path,
            rendering.text(rendering.revert_file(steps, self._source.desired, self.observed), comments),
        )

    def skip_finished_steps(self) -> None:
        """Read the cluster again, and skip the steps whose objects match the file by now. Raises RpkError."""
        self._skipped += self._finished(self._pending())

    def apply(
        self,
        on_result: Callable[[Step, RpkError | None], None] = lambda *_: None,
        *,
        move_timeout_s: float = 0,
    ) -> Outcome:
        """Execute the plan, then re-plan until the cluster has converged or `SETTLE_S` has passed.

        Replicas get `move_timeout_s` to move into their racks.
        """
        outcome, executor = Outcome(skipped=self._skipped), Executor(self._run)
        pending = self._pending()
        planned = len(pending)

        def record(step: Step, error: RpkError | None) -> None:
            if error is not None:
                error.message = self._source.inputs.redacted(error.message)
                error.cause = error.cause and self._source.inputs.redacted(error.cause)
            outcome.results.append((step, error))
            on_result(step, error)

        while pending and not any(error for _, error in outcome.results):
            conflicts, executed = [], set()
            for step, error in executor.results(pending):
                executed.add(_identity(step))
                self._written.update(
                    self.observed.cluster_id, self._source.desired, step, succeeded=error is None
                )
                if _is_conflict(step, error):
                    conflicts.append((step, error))
                elif error is None and step.kind == "users" and step.key in executor.adopted_users:
                    self._skipped.append(step)
                elif (
                    error is None and step.kind == "properties" and step.key in executor.unchanged_properties
                ):
                    outcome.unchanged.append(step)
                else:
                    record(step, error)
            if not conflicts:
                break
            pending = [step for step in pending if _identity(step) not in executed]
            finished = self._finished_concurrently([step for step, _ in conflicts], pending)
            self._skipped += finished
            identities = set(map(_identity, finished))
            pending = [step for step in pending if _identity(step) not in identities]
            for step, error in conflicts:
                if _identity(step) not in identities:
                    record(step, error)
        self.plan.notes = list(
            dict.fromkeys([*self.plan.notes, *map(self._source.inputs.redacted, executor.notes)])
        )
        # A failed step may have been applied in part, unless its object was created or deleted by another client.
        changed = [
            step for step, error in outcome.results if step.action == UPDATE or not _is_conflict(step, error)
        ]
        if (
            len(changed) + len(outcome.unchanged) < planned
            and self._revert_path
            and not files.is_stream(self._revert_path)
        ):
            try:
                self._write_revert_file(changed)
            except RpkError as error:
                self.plan.notes.append(
                    f"the revert file also lists changes that this run did not make: {error.as_json()['message']}"
                )
        if self.plan.steps and not any(error for _, error in outcome.results):
            self._verify(outcome, move_timeout_s)
        return outcome

    def _verify(self, outcome: Outcome, move_timeout_s: float) -> None:
        start_s = time.monotonic()
        applied = {(step.kind, step.key): step for step in self.plan.steps}
        while True:
            again = self._replan(self.plan.steps)
            refused = [applied.get((each.kind, each.key)) for each in again.refusals]
            outcome.remaining = [step for step in again.steps if (step.kind, step.key) in applied]
            outcome.remaining += filter(None, refused)
            timeout_s = move_timeout_s if outcome.is_moving else SETTLE_S
            if not outcome.remaining or time.monotonic() - start_s >= timeout_s:
                return
            time.sleep(SETTLE_POLL_S)

    def _pending(self) -> list[Step]:
        skipped = set(map(_identity, self._skipped))
        return [step for step in self.plan.writes if _identity(step) not in skipped]

    def _replan(self, steps: Iterable[Step], *, update_secrets: bool = False) -> Plan:
        # Properties that were not read would count as changing, which alters the steps for topics.
        observed = self._observe({"properties", *(step.kind for step in steps)}).observed
        plan = planner.plan(self._source.desired, observed, prune=self._prune, update_secrets=update_secrets)
        check_placement(self._run, self._source.desired, observed, plan)
        return plan

    def _finished(self, steps: Sequence[Step]) -> list[Step]:
        """Return the steps that are no longer needed. A secret that cannot be compared counts as different."""
        again = self._replan(steps, update_secrets=True)
        needed = set(map(_identity, again.writes))
        refused = {(each.kind, each.key) for each in again.refusals}
        return [
            step for step in steps if _identity(step) not in needed and (step.kind, step.key) not in refused
        ]

    def _finished_concurrently(self, conflicts: Sequence[Step], later: Sequence[Step]) -> list[Step]:
        """Wait up to `CONFLICT_S` for the objects of `conflicts` to match, and return all finished steps."""
        expected = set(map(_identity, conflicts))
        for _ in Polling(CONFLICT_S, SETTLE_POLL_S):
            try:
                finished = self._finished([*conflicts, *later])
            except RpkError as error:
                self._run.debug(error.message)
                return []  # the conflicts are reported as failures
            if expected <= set(map(_identity, finished)):
                break
        return finished

    def _observe(self, kinds: set[str] | None = None) -> Observer:
        source, desired = self._source, self._source.desired
        observer = Observer(self._run, desired, skips_denied=self._is_review)
        if desired.cluster_id not in ("", observer.observed.cluster_id):
            declared = desired.cluster_id
            if len(declared) > _CLUSTER_ID_CHARS_MAX:
                declared = f"{declared[:_CLUSTER_ID_CHARS_MAX]}[...]"
            problem = f"the file is for cluster {declared}, but this is {observer.observed.cluster_id}"
            raise source.document.error(
                ("cluster_id",), problem, hint="select the right profile, or remove this line"
            )
        for kind in KINDS:
            if desired.concerns(kind) and (kinds is None or kind in kinds):
                try:
                    observer.read(kind)
                except Unsupported as error:
                    if desired.of(kind):
                        raise source.error(Refusal(kind, None, error.message, error.hint)) from error
                    if self._prune and desired.prefixes[kind]:
                        observer.unchecked.append(f"undeclared {kind}: {error.message}")
                    desired.prefixes[kind] = ()
                except AuthError as error:
                    # Without --prune, an export's prefixes only count what it would delete.
                    if self._prune or desired.of(kind) or not is_denial(error):
                        self._skip_denied(observer, kind, error)
                    desired.forget(kind)
                    continue
                if kind == "properties" and kinds is None:
                    source.type_properties(observer.property_schema)
        deletes_topics = any(desired.deletes("topics", name) for name in observer.observed.topics)
        if deletes_topics and not desired.concerns("transforms") and observer.observed.can_change_replicas:
            try:
                with suppress(Unsupported):
                    observer.read("transforms")  # topics that transforms use must not be deleted
            except AuthError as error:
                self._skip_denied(observer, "transforms", error)
        return observer

    def _skip_denied(self, observer: Observer, kind: str, error: AuthError) -> None:
        """Continue a review without the objects of `kind`. Raises the error in all other cases."""
        if not (self._is_review and is_denial(error)):
            raise error
        observer.observed.of(kind).clear()
        observer.unchecked.append(f"{kind}: {error.as_json()['message']}")

    def _lockout(self) -> Refusal | None:
        if not any(map(affects_access, self.plan.steps)):
            return None
        if self._is_review and not self._may_alter_cluster():
            self.plan.unchecked.append("whether the plan locks out the user who applies it")
            return None
        unread = set()
        for kind in ("properties", "roles", "acls"):
            try:
                if not self._source.desired.concerns(kind):
                    self._observer.read(kind)
            except RpkError:
                if kind == "acls" and self.observed.effective:
                    raise
                unread.add(
                    kind
                )  # the check then assumes that ACLs are enforced, and that any role may be the caller's
        settings = self._run.settings
        sasl, tls = settings.sasl, settings.kafka_tls
        is_known = sasl.mechanism != "GSSAPI" if sasl else not (tls and tls.cert_file)
        with kafka.connect(self._run) as client:
            is_open = allows_without_acls(client)
        # For a token, assuming the default mapping catches more lockouts than assuming nothing.
        principal = f"User:{sasl.user}" if sasl else settings.principal
        caller = Caller(
            principal if is_known else None,
            settings.client_address,
            sasl.mechanism if sasl else "",
            is_open,
            "roles" in unread,
        )
        return next(lockouts(self.plan.steps, self.observed, caller), None)

    def _may_alter_cluster(self) -> bool:
        """Whether the caller could apply changes of access, so that a lockout would concern it."""
        with kafka.connect(self._run) as client:
            try:
                require_cluster_permission(client, "alter", "cannot change ACLs")
            except AuthError:
                return False
        return True

    def _rejection(self) -> Refusal | None:
        executor = Executor(self._run, validate_only=True)
        # Properties are validated together. Without other changes, a plan must not need the permission to write.
        has_properties = any(step.kind == "properties" for step in self.plan.steps)
        steps = [
            step
            for step in self.plan.writes
            if not step.unverifiable or (has_properties and step.kind == "properties")
        ]
        unread = {
            each.kind
            for each in steps
            if planner.has_unread_secret(self._source.desired, each.kind, each.key)
        }
        for kind in sorted(unread - {"users"}):  # no cluster validates users
            self.plan.unchecked.append(
                f"whether the cluster accepts the changes to {kind}: they need a secret"
            )
        steps = [step for step in steps if step.kind not in unread]
        denied: dict[str, str] = {}
        for step, error in executor.results(steps):
            if error is None:
                continue
            if self._is_review and is_denial(error):
                denied.setdefault(step.kind, error.cause or error.message)
                continue
            if error.retryable or isinstance(error, AuthError):
                raise error
            problem = str(error.as_json()["message"])
            if not _waits_for_earlier_step(step, problem, self.plan.steps):
                named = [each for each in steps if each.kind == "properties" and f"{each.key}:" in problem]
                culprit = named[0] if named and step.kind == "properties" else step
                key = next((each.key for each in step.changes if each.key in problem), None)
                field_path = ("configs", key) if key and step.kind == "topics" and "." in key else ()
                return Refusal(culprit.kind, culprit.key, problem, error.hint, field_path)
        self.plan.unchecked += [
            f"whether the cluster accepts the changes to {kind}: {cause}" for kind, cause in denied.items()
        ]
        self.plan.notes += dict.fromkeys(map(self._source.inputs.redacted, executor.notes))
        return None


def _identity(step: Step) -> tuple[str, object, bool]:
    """Return a key that stays the same when a creation becomes an update because the object has appeared."""
    return step.kind, step.key, step.prunes


def _is_conflict(step: Step, error: RpkError | None) -> bool:
    """Whether the step failed because another client created, grew or deleted its object after planning."""
    if error is None:
        return False
    if step.prunes:
        return isinstance(error, NotFound)
    if step.action == CREATE:
        return error.reason == "ALREADY_EXISTS" or error.name in _EXISTS_ERRORS
    return error.name == "INVALID_PARTITIONS"


def _waits_for_earlier_step(step: Step, problem: str, steps: Sequence[Step]) -> bool:
    """Return whether a validation error is caused by a missing prerequisite that an earlier step creates."""
    earlier = [each for each in steps if each.phase < step.phase]
    if step.kind == "properties" and any(each.kind == "users" and each.action == CREATE for each in earlier):
        return "user" in problem
    return any(
        (each.kind == "properties" and each.key in problem)
        or (each.kind == "topics" and each.action == CREATE and f"'{each.key}' does not exist" in problem)
        for each in earlier
    )

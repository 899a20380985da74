"""Executes or validates the steps for subjects and for the registry's global settings."""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from graphlib import CycleError, TopologicalSorter
from itertools import groupby

from rpk.client import registry
from rpk.client.registry import RegistryClient, segment
from rpk.config.run import Run
from rpk.declarative.schema_reader import own_mode
from rpk.declarative.schema_references import references
from rpk.declarative.state import Schema, Subject
from rpk.declarative.steps import DELETE, RESET, Step
from rpk.out.errors import NotFound, OperationFailed, RpkError
from rpk.registry.schema_check import checked

Version = tuple[str, Schema]
"""A subject's name and one of its versions."""


def set_global(run: Run, step: Step) -> None:
    """Change one of the registry's global settings."""
    with registry.connect(run) as client:
        if step.key == "mode":
            client.set_mode(None, step.payload, force=step.payload == "IMPORT")
        else:
            client.change("PUT", "/config", {step.key: _json_value(step.key, step.payload)})


class SubjectWriter:
    """A writer for the subject steps of one phase. Versions are ordered across subjects, because the versions of
    two subjects may refer to each other.
    """

    def __init__(self, run: Run, steps: Sequence[Step]) -> None:
        self._run = run
        self._steps = {step.key: step for step in steps}
        self._errors: dict[str, RpkError] = {}

    def validate(self, *, new_global_level: bool) -> list[RpkError | None]:
        """Have the registry check the new schemas. Return each step's error."""
        for name, step in self._steps.items():
            if not step.prunes and step.payload:
                self._attempt(
                    name, partial(self._validate, name, step.payload, new_global_level=new_global_level)
                )
        return [self._errors.get(name) for name in self._steps]

    def execute(self) -> list[RpkError | None]:
        """Run the steps. Return each step's error."""
        first = next(iter(self._steps.values()))
        if first.reports_only:
            return [_behind_error(step) for step in self._steps.values()]
        subjects = {name: step.payload or Subject() for name, step in self._steps.items()}
        if first.action == DELETE:
            for name in reversed(_by_references(subjects)):
                self._attempt(name, partial(self._delete_subject, name))
        elif first.action == RESET:
            self._delete_versions(_in_order(subjects))
            for name in subjects:
                self._attempt(name, partial(self._reset, name))
        else:
            self._add(subjects)
        return [self._errors.get(name) for name in self._steps]

    def _attempt(self, name: str, action: Callable[[], None]) -> None:
        """Run an action unless the subject has already failed, or the registry is unavailable."""
        if unavailable := next((each for each in self._errors.values() if each.retryable), None):
            self._errors.setdefault(name, unavailable)
        if name not in self._errors:
            try:
                action()
            except RpkError as error:
                self._errors[name] = error

    def _validate(self, name: str, subject: Subject, *, new_global_level: bool) -> None:
        # References, and the compatibility of later versions, depend on steps that have not run yet.
        for at, schema in enumerate(subject.versions):
            if not schema.references:
                with registry.connect(self._run) as client:
                    status, messages = checked(client, name, schema.body())
                is_checked = not (at or subject.level or schema.id or new_global_level)
                if status == "invalid" or (status == "incompatible" and is_checked):
                    raise OperationFailed(f"the schema is {status}", cause="; ".join(messages))

    def _add(self, subjects: dict[str, Subject]) -> None:
        # Imports come first, or the registry could assign one of their IDs to a new schema.
        ordered = sorted(_in_order(subjects), key=lambda each: not each[1].id)
        imported: list[Version] = []
        for (name, has_id), versions in groupby(ordered, key=lambda each: (each[0], bool(each[1].id))):
            schemas = [schema for _, schema in versions]
            write = partial(self._import, imported=imported) if has_id else self._register
            self._attempt(name, partial(write, name, schemas))
        # A version that was deleted must not stay visible because a later one failed.
        failures, self._errors = self._errors, {}
        self._delete_versions([each for each in imported if each[1].deleted])
        self._errors |= failures
        # Settings come last: deleting a subject's last version removes them, and `normalize` would rewrite imports.
        # After a failure, the final level would also keep the next apply from registering the remaining versions.
        for name in subjects:
            self._attempt(name, partial(self._configure, name))

    def _import(self, name: str, schemas: Sequence[Schema], imported: list[Version]) -> None:
        with self._in_mode(name, "IMPORT"):
            for schema in schemas:
                with registry.connect(self._run) as client:
                    assigned = client.register(
                        name, schema.body() | {"id": schema.id, "version": schema.version}
                    )
                if assigned != schema.id:
                    raise OperationFailed(f"the registry assigned ID {assigned} instead of {schema.id}")
                imported.append((name, schema))

    def _register(self, name: str, schemas: Sequence[Schema]) -> None:
        step = self._steps[name]
        with self._writable(name), registry.connect(self._run) as client:
            _set_options(client, name, step)
            if step.payload.level:
                has_history = step.changes[-1].key == "compatibility"
                client.set_level(name, "NONE" if has_history else step.payload.level)
            for schema in schemas:
                client.register(name, schema.body())

    def _configure(self, name: str) -> None:
        step = self._steps[name]
        if any(change.key not in ("mode", "version") for change in step.changes):
            with self._writable(name), registry.connect(self._run) as client:
                _set_options(client, name, step)
                if step.payload.level:
                    client.set_level(name, step.payload.level)
        if "mode" in step.payload.settings:
            self._set_mode(name, step.payload.settings["mode"])

    def _delete_versions(self, versions: Sequence[Version]) -> None:
        def delete(name: str, schema: Schema) -> None:
            with self._writable(name), registry.connect(self._run) as client:
                client.delete_version(name, schema.version)

        for name, schema in reversed(versions):
            self._attempt(name, partial(delete, name, schema))

    def _reset(self, name: str) -> None:
        if self._steps[name].changes[0].key != "compatibility":
            return
        path = f"/config/{segment(name)}"
        # The registry can only delete the whole config. It does so itself with a subject's last version.
        with self._writable(name), registry.connect(self._run) as client, suppress(NotFound):
            options = client.get(path)
            options.pop("compatibilityLevel", None)
            client.change("DELETE", path)
            if options:
                client.change("PUT", path, options)

    def _delete_subject(self, name: str) -> None:
        with registry.connect(self._run) as client:
            # The level goes last, so that a subject that cannot be deleted keeps it.
            subject = self._steps[name].payload
            if subject.numbers:
                client.delete_subject(name)
            with suppress(NotFound):
                client.change("DELETE", f"/config/{segment(name)}")
        if "mode" in subject.settings:
            self._set_mode(name, "")

    def _declares_mode(self, name: str) -> bool:
        return "mode" in (self._steps[name].payload or Subject()).settings

    @contextmanager
    def _writable(self, name: str) -> Iterator[None]:
        """Allow ordinary writes to a subject whose mode the file declares. Any other mode is left in effect."""
        if self._declares_mode(name):
            with self._in_mode(name, "READWRITE"):
                yield
        else:
            yield

    @contextmanager
    def _in_mode(self, name: str, mode: str) -> Iterator[None]:
        """Set a subject's mode, and restore it on exit, also after a failure or an interrupt."""
        with registry.connect(self._run) as client:
            previous, effective = own_mode(client, name), client.mode(name)
        if effective == "READONLY" and not self._declares_mode(name):
            raise OperationFailed(
                f"subject {name} is read-only",
                hint="declare its mode in settings, or change it with rpk registry mode set",
                name="OPERATION_NOT_PERMITTED",
            )
        if previous == "IMPORT" and not self._declares_mode(name):
            previous = ""  # set by a concurrent apply since the plan was made
        try:
            self._set_mode(name, mode)
            yield
        finally:
            self._set_mode(name, previous)

    def _set_mode(self, name: str, mode: str) -> None:
        # A new client has its own deadline, so a mode is restored even after a timeout.
        with registry.connect(self._run) as client:
            if mode:
                client.set_mode(name, mode, force=mode == "IMPORT")
            else:
                with suppress(NotFound):
                    client.reset_mode(name)


def _behind_error(step: Step) -> RpkError:
    return OperationFailed(
        f"the latest version of {step.key}, {step.changes[0].old}, is newer than the declared schema",
        hint="put the latest schema in the file, or delete the later versions with rpk registry schema delete",
        name="NOT_CONVERGED",
    )


def _json_value(key: str, text: str) -> str | bool | None:
    return None if not text else text == "true" if key == "normalize" else text


def _set_options(client: RegistryClient, name: str, step: Step) -> None:
    # Unchanged options are included, since deleting a subject's last version removes them.
    options = {key: _json_value(key, text) for key, text in step.payload.settings.items() if key != "mode"}
    if options:
        client.change("PUT", f"/config/{segment(name)}", options)


def _by_references(subjects: dict[str, Subject]) -> list[str]:
    """Order subjects after those that their live versions refer to, unless they form a cycle."""
    uses = {
        name: sorted(
            {used for each in subject.versions if not each.deleted for used, _ in references(name, each)}
            & subjects.keys() - {name}
        )
        for name, subject in subjects.items()
    }
    try:
        return list(TopologicalSorter(uses).static_order())
    except CycleError:
        return list(subjects)


def _in_order(subjects: dict[str, Subject]) -> list[Version]:
    """Order versions after those that they refer to, keeping a subject's versions together where possible."""
    queues = {name: deque(subjects[name].versions) for name in _by_references(subjects)}
    pending = {(name, each.version) for name, queue in queues.items() for each in queue if each.id}
    ordered: list[Version] = []
    while True:
        count = len(ordered)
        for name, queue in queues.items():
            while queue and pending.isdisjoint(references(name, queue[0])):
                pending.discard((name, queue[0].version))
                ordered.append((name, queue.popleft()))
        if len(ordered) == count:
            # The registry reports the references that cannot be resolved.
            return ordered + [(name, each) for name, queue in queues.items() for each in queue]

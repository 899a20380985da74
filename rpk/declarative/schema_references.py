"""Checks the planned steps for subjects against the references between schemas. Pure."""

from collections.abc import Iterator, Sequence

from rpk.declarative.state import Observed, Schema, Subject
from rpk.declarative.steps import CREATE, DELETE, Refusal, Step
from rpk.declarative.subject_names import referenced_subject


def references(name: str, schema: Schema) -> list[tuple[str, int]]:
    """Return the subject and version number of each reference of a schema in subject `name`."""
    return [(referenced_subject(used, name), number) for _, used, number in schema.references]


def unpinned_targets(steps: Sequence[Step], observed: Observed) -> Iterator[Refusal]:
    """Refuse to import a schema that references a version which a schema without an ID would become."""
    added = _added(steps)
    for name, versions in added.items():
        for schema in versions:
            for used, number in references(name, schema) if schema.id else ():
                targets = added.get(used, ())
                taken = (*observed.schemas.get(used, Subject()).numbers, *(each.version for each in targets))
                if any(not each.id for each in targets) and number > max(taken):
                    yield Refusal(
                        "schemas",
                        used,
                        f"schema ID {schema.id} of {name} references version {number} of {used}, which a schema "
                        "without id and version would become, so existing records might not decode",
                        f"declare the original version {number} with its id and version, in earlier if it is not the latest",
                    )


def referenced_deletions(steps: Sequence[Step], observed: Observed) -> Iterator[Refusal]:
    """Refuse to delete a version that a remaining or new version references."""
    referrers = {target: list(each) for target, each in observed.schema_referrers.items()}
    for name, versions in _added(steps).items():
        for schema in versions:
            for target in () if schema.deleted else references(name, schema):
                referrers.setdefault(target, []).append((name, schema.version))
    removals = [step for step in steps if step.prunes and step.payload]
    # Single versions are deleted in an earlier phase than subjects.
    single = {each for step in removals if step.action != DELETE for each in _deleted(step)}
    deleted = {each for step in removals for each in _deleted(step)}
    for step in removals:
        gone = deleted if step.action == DELETE else single
        for target in _deleted(step):
            if names := sorted({each[0] for each in referrers.get(target, ()) if each not in gone}):
                problem = f"version {target[1]} of {step.key} cannot be deleted: it is referenced by {', '.join(names)}"
                hint = f"keep it by declaring {step.key} in the file, or first delete the versions that reference it"
                yield Refusal("schemas", step.key, problem, hint)
                break


def with_lasting_targets(steps: Sequence[Step]) -> list[Step]:
    """Mark the creation of a subject as irreversible if a version that a revert keeps references it."""
    added = _added(steps)
    created = {step.key for step in steps if step.action == CREATE and not step.irreversible}
    pending, referrers = [name for name in added if name not in created], {}
    while pending:
        name = pending.pop()
        for schema in added[name]:
            for used, _ in () if schema.deleted else references(name, schema):
                if used in created and used not in referrers:
                    referrers[used] = name
                    pending.append(used)
    return [
        step._replace(irreversible=f"a version of {referrers[step.key]} that remains references it")
        if step.key in referrers
        else step
        for step in steps
    ]


def _added(steps: Sequence[Step]) -> dict[str, tuple[Schema, ...]]:
    return {step.key: step.payload.versions for step in steps if not step.prunes and step.payload}


def _deleted(step: Step) -> list[tuple[str, int]]:
    numbers = (
        step.payload.numbers if step.action == DELETE else [each.version for each in step.payload.versions]
    )
    return [(step.key, number) for number in numbers]

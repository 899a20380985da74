"""Plans the changes to subjects and to the registry's global settings. Pure."""

from collections.abc import Iterator, Mapping

from rpk.declarative.schema_references import referenced_deletions, unpinned_targets, with_lasting_targets
from rpk.declarative.schema_text import schema_diff
from rpk.declarative.state import REGISTRY_DEFAULTS, Desired, Observed, Schema, Subject
from rpk.declarative.steps import CREATE, DELETE, LATEST_VERSION, RESET, UPDATE, Change, Refusal, Step
from rpk.declarative.subject_names import context_of

ID_HINT = (
    "to change a schema, move the old version with its id, version and text into earlier, "
    "and declare the new one without id and version; existing records and references need the old one"
)


def registry_steps(desired: Desired, observed: Observed) -> Iterator[Step]:
    """Yield a step for each global setting that differs. A deleted setting returns to its default."""
    current = {**REGISTRY_DEFAULTS, **observed.registry}
    for name, default in REGISTRY_DEFAULTS.items():
        is_deleted = desired.deletes("registry", name)
        value = default if is_deleted else desired.registry.get(name, current[name])
        if value != current[name]:
            change = Change("value", current[name], value)
            yield Step("registry", DELETE if is_deleted else UPDATE, name, (change,), value)


def subject_steps(desired: Desired, observed: Observed, *, prune: bool) -> Iterator[Step | Refusal | str]:
    """Yield the steps, refusals and notes for subjects."""
    yield from duplicate_ids(desired.schemas)
    items = list(_differences(desired, observed, prune=prune))
    steps = [each for each in items if isinstance(each, Step)]
    yield from (each for each in items if not isinstance(each, Step))
    yield from unpinned_targets(steps, observed)
    if prune:
        yield from referenced_deletions(steps, observed)
    yield from with_lasting_targets(steps)


def _differences(desired: Desired, observed: Observed, *, prune: bool) -> Iterator[Step | Refusal | str]:
    for name, declared in desired.schemas.items():
        if name in observed.schema_conflicts:
            yield Refusal("schemas", name, observed.schema_conflicts[name], ID_HINT)
            continue
        existing = observed.schemas.get(name)
        yield from _additions(name, declared, existing)
        if existing:
            if existing.has_other_key_order:
                yield f"the latest schema of {name} differs from the file only in key order, so no version is registered"
            yield from _removals(name, declared, existing)
            yield from _later_versions(name, declared, existing, prune=prune)
    for name, subject in observed.schemas.items():
        if desired.deletes("schemas", name):
            if prune and subject.numbers and subject.settings.get("mode") == "READONLY":
                problem = f"subject {name} cannot be deleted: it is read-only"
                yield Refusal("schemas", name, problem, f"run rpk registry mode reset {name} first")
            yield Step("schemas", DELETE, name, payload=subject)


def duplicate_ids(subjects: Mapping[str, Subject]) -> Iterator[Refusal]:
    """Yield a refusal for each schema that has the ID of another one."""
    owners: dict[tuple[str, int], tuple[str, Schema]] = {}
    for name, subject in subjects.items():
        for schema in subject.versions:
            if schema.id:
                owner, first = owners.setdefault((context_of(name), schema.id), (name, schema))
                if not schema.has_content_of(first):
                    problem = f"schema ID {schema.id} is also declared for another schema, in subject {owner}"
                    yield Refusal("schemas", name, problem, ID_HINT)


def _additions(name: str, declared: Subject, existing: Subject | None) -> Iterator[Step]:
    current = existing or Subject()
    known = {each._replace(deleted=False): each for each in current.versions}
    missing = tuple(
        each
        for each in declared.versions
        if (stored := known.get(each._replace(deleted=False))) is None or stored.deleted > each.deleted
    )
    if declared.versions and declared.versions[-1] not in missing:
        # Without its number, an earlier version that was deleted would become the latest.
        missing = tuple(each for each in missing if each.id)
    level = declared.level if declared.level != current.level else None
    changes = [Change("compatibility", current.level, level)] if level else []
    changes += [Change("version", None, _description(each)) for each in missing]
    # The history of a subject may predate its level, which is then set last.
    # An interrupted apply leaves such a subject at NONE.
    if level and len(declared.versions) > 1 and (existing is None or current.level == "NONE"):
        changes.append(changes.pop(0))
    settings = dict(declared.settings)
    if current.settings.get("mode") == "IMPORT" and any(each.id for each in declared.versions):
        settings.setdefault("mode", "")  # left by an import that was killed
    changes[:0] = [
        Change(key, current.settings.get(key), value or None)
        for key, value in settings.items()
        if current.settings.get(key, "") != value
    ]
    if not changes:
        return
    lasting = "a registered version is not removed" if existing and missing else ""
    if existing is None and settings.get("mode") == "READONLY":
        lasting = "a read-only subject can be deleted only after rpk registry mode reset"
    live = [each for each in missing if not each.deleted]
    yield Step(
        "schemas",
        UPDATE if existing else CREATE,
        name,
        tuple(changes),
        declared._replace(level=level, versions=missing, settings=settings),
        irreversible=lasting,
        diff=schema_diff(current.latest, live[-1]) if current.latest and live else "",
    )


def _description(schema: Schema) -> str:
    if not schema.id:
        return f"a new {schema.type} schema"
    return (
        f"{schema.version}: {schema.type} schema with ID {schema.id}{', deleted' if schema.deleted else ''}"
    )


def _to_delete(declared: Subject, existing: Subject) -> tuple[Schema, ...]:
    return tuple(each for each in declared.versions if each.deleted and each.version in existing.numbers)


def _removals(name: str, declared: Subject, existing: Subject) -> Iterator[Step]:
    versions = _to_delete(declared, existing)
    changes = [Change("compatibility", existing.level, None)] if existing.level and not declared.level else []
    changes += [Change("version", str(each.version), None) for each in versions]
    if changes:
        lost = "a soft-deleted version returns only if it is declared without deleted" if versions else ""
        payload = declared._replace(versions=versions) if versions or declared.settings else None
        yield Step("schemas", RESET, name, tuple(changes), payload, irreversible=lost)


def _later_versions(name: str, declared: Subject, existing: Subject, *, prune: bool) -> Iterator[Step | str]:
    """Report a subject whose latest version is newer than the file's. No step can correct that without
    deleting a schema that producers may use, so this one always fails.
    """
    live = [each for each in declared.versions if not each.deleted]
    deleted = {each.version for each in _to_delete(declared, existing)} if prune else set()
    remaining = [number for number in existing.numbers if number not in deleted]
    if not live or not remaining:
        return
    is_behind = remaining[-1] > live[-1].version if live[-1].version else not existing.is_latest
    if is_behind:
        change = Change(LATEST_VERSION, str(remaining[-1]), "an earlier one")
        diff = schema_diff(existing.latest, live[-1]) if existing.latest else ""
        yield Step("schemas", UPDATE, name, (change,), diff=diff)
        yield f"subject {name} has a later version than the declared one; apply reports that and does not delete it"

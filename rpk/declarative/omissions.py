"""Finds what a cluster file cannot reproduce, so that an export can list it."""

from collections.abc import Iterable, Iterator, Mapping

from engine.config.url_credentials import is_masked, mask_setting
from rpk.declarative.state import HIDDEN, Observed, Subject, name_of
from rpk.declarative.subject_names import referenced_subject


def unportable_subjects(subjects: Mapping[str, Subject]) -> dict[str, str]:
    """Return the subjects that cannot be imported into another registry, with the reason."""
    reasons = {name: "it is an alias" for name, subject in subjects.items() if "alias" in subject.options}
    numbers = {name: {each.version for each in subject.versions} for name, subject in subjects.items()}
    while True:
        known = len(reasons)
        for name, subject in subjects.items():
            for _, used, version in (each for schema in subject.versions for each in schema.references):
                target = referenced_subject(used, name)
                if target in reasons or version not in numbers.get(target, ()):
                    reasons.setdefault(
                        name, f"it refers to version {version} of {used}, which is not exported"
                    )
        if len(reasons) == known:
            return reasons


def of_objects(state: Observed) -> Iterator[str]:
    """Describe the observed objects, and their parts, that an export omits."""
    properties = state.properties.items()
    yield from _listed(
        "the values of secret properties", (name for name, value in properties if value == HIDDEN)
    )
    yield from _listed(
        "the credentials in the properties",
        (name for name, value in properties if value != HIDDEN and is_masked(mask_setting(value))),
    )
    yield from _listed("internal topics", state.internal_topics)
    if state.users:
        yield "the passwords of all users"
    yield from _listed(
        "the second mechanism of the users",
        (f"{name} ({other})" for name, user in state.users.items() for other in user.other_mechanisms),
    )
    yield from _listed(
        "ACLs on other resource types", (name_of("acls", acl) for acl in state.unsupported_acls)
    )
    yield from _listed("global registry settings", state.unsupported_registry_settings)
    for name, subject in state.schemas.items():
        yield from _listed(f"settings of subject {name}", subject.options)
    if state.transforms:
        yield "the code, variables and offsets of all transforms"


def _listed(what: str, names: Iterable[str]) -> Iterator[str]:
    if text := ", ".join(sorted(names)):
        yield f"{what}: {text}"

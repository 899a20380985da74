"""Finds what the source has and a cutover leaves behind: topics, subjects, transforms, ACLs, users and quotas.

None of them loses a record or widens access; see `obstacles` for those that would.
"""

from typing import TYPE_CHECKING

from engine.security.user_names import user_name_error
from rpk.client import admin, registry
from rpk.client.kafka.addresses import normalized
from rpk.client.users import Users
from rpk.out.errors import RpkError
from rpk.out.wording import listed
from rpk.topic.copy_schemas import moving_steps
from rpk.topic.migration.denials import effective_acls
from rpk.topic.migration.topics import SCHEMAS_TOPIC, belongs_to_brokers, extents, import_sources

if TYPE_CHECKING:
    from collections.abc import Iterator

    from rpk.config.run import Run
    from rpk.topic.copy_schemas import moving_steps
from rpk.topic.migration.importer import Importer


def omissions(run: Run, target: Run, importer: Importer) -> Iterator[str]:
    """Yield a warning for each omission, and for each comparison that failed."""
    for comparison in (
        _topics(run, importer),
        _subjects(run, target),
        _transforms(run, target, importer),
        _access(target, importer),
        _quotas(importer),
    ):
        importer.renew()
        try:
            yield from comparison
        except RpkError as error:
            if error.name != "SECURITY_DISABLED":
                yield f"not compared: {error.as_json()['message']}"


def _topics(run: Run, importer: Importer) -> Iterator[str]:
    source, destination = importer.source, importer.destination
    others = [each for each in source.metadata().topics if each.name not in importer.topics.active]
    keys = [
        (each.name, part.index) for each in others if not belongs_to_brokers(each) for part in each.partitions
    ]
    present = {(each.name, part.index) for each in destination.metadata().topics for part in each.partitions}
    shared = present.intersection(keys)
    left = {key[0] for key in keys if key not in shared}
    left.update(import_sources(destination, sorted({name for name, _ in shared})))
    # A topic that an earlier cutover moved has at least the source's offsets; one that only has its name may not.
    old, new = extents(source, shared), extents(destination, shared)
    for key, original in old.items():
        if (
            isinstance(original, RpkError)
            or isinstance(copy := new[key], RpkError)
            or copy.end < original.end
        ):
            left.add(key[0])
    if left:
        yield f"topic {', '.join(sorted(left))} is not part of this cutover: its clients must stay at the source"
    own = sorted(each.name for each in others if belongs_to_brokers(each) and not each.internal)
    if SCHEMAS_TOPIC in (each.name for each in others) and run.settings.is_default("registry.hosts"):
        yield "the subjects were not compared: set registry.hosts in the source's profile"
    if own := [name for name in own if name != SCHEMAS_TOPIC]:
        yield f"topic {', '.join(own)} belongs to the source's brokers, and is not copied"


def _subjects(run: Run, target: Run) -> Iterator[str]:
    if not run.settings.is_default("registry.hosts"):
        with registry.connect(run) as old, registry.connect(target) as new:
            if missing := set(old.subjects()).difference(new.subjects()):
                yield f"the destination lacks subject {listed(sorted(missing))}; {moving_steps('schemas', target.settings)}"


def _transforms(run: Run, target: Run, importer: Importer) -> Iterator[str]:
    """A transform with output topics must follow the cutover, or it would process the imported records again."""
    if any(each.settings.is_default("admin.hosts") for each in (run, target)):
        return
    with admin.connect(run) as old, admin.connect(target) as new:
        required = {
            each["name"]
            for each in old.transforms.all()
            if each.get("input_topic") in importer.topics.active and not each.get("on_write")
        }
        if required and (missing := required.difference(each["name"] for each in new.transforms.all())):
            yield f"deploy transform {listed(sorted(missing))} in the destination after the cutover, before producers start"


def _access(target: Run, importer: Importer) -> Iterator[str]:
    acls = effective_acls(importer.source)
    if acls and (missing := acls - effective_acls(importer.destination)):
        yield f"the destination lacks {len(missing)} Kafka ACL(s); {moving_steps('acls', target.settings)}"
    names = {
        name for each in acls for kind, _, name in [(each.principal or "").partition(":")] if kind == "User"
    }
    names = {name for name in names if not user_name_error(name)}  # a certificate's subject has no password
    if names and (absent := names - {"*", "ANONYMOUS", *Users(target, kafka_only=True).names()}):
        create = target.settings.selection.command("security", "user", "create", "NAME")
        yield f"{listed(sorted(absent))} has ACLs, but no password in the destination: {create}"


def _quotas(importer: Importer) -> Iterator[str]:
    if old := importer.source.quotas.describe():
        new = importer.destination.quotas.describe()
        if different := [
            entity for entity, limits in old.items() if new.get(normalized("quotas", entity)) != limits
        ]:
            steps = moving_steps("quotas", importer.destination.settings)
            yield f"the destination lacks {len(different)} client quota(s); {steps}"

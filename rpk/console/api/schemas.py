"""The Schema Registry: subjects, versions, differences and compatibility."""

import difflib
import re
from collections.abc import Sequence
from typing import Annotated, Literal, TypedDict

import msgspec

from rpk.client import registry
from rpk.client.schema_contexts import DEFAULT_CONTEXT, TopicContexts
from rpk.client.schema_definitions import split_subject
from rpk.console.api.overview import probe_registry
from rpk.console.call import Call, Int32, Json, Name, Params, Plan, Step, pluralize
from rpk.console.records.fields import indented
from rpk.out.errors import AuthError, NotFound, OperationFailed
from rpk.registry.schema_check import checked as compatibility
from rpk.registry.schema_file import parse_references
from rpk.registry.settings import LEVELS, one_of

DIFF_LINES_MAX = 10_000
_FILES = {"AVRO": "schema.avsc", "PROTOBUF": "schema.proto", "JSON": "schema.json"}
_DESCRIPTION = re.compile(
    r"""description: ?['"](.*?)['"](?:, ?path:'(.*)'|, ?additionalInfo:.*)?'?}$""", re.DOTALL
)
_PROPERTY = re.compile(r"/properties/([^/]+)")
_OLD_VERSION = re.compile(r"{oldSchemaVersion: ?(\d+)}")
_LEVEL = re.compile(r"{.*compatibility: ?'(\w+)'}")


class SubjectsParams(Params, frozen=True):
    """With `topic`, only the subjects of that topic's context are unqualified, as in requests about its records."""

    topic: Name | None = None


class Subjects(TypedDict):
    subjects: list[str]


class Subject(TypedDict):
    """A subject's version numbers and compatibility level, and the `levels` that can be set."""

    versions: list[int]
    level: str
    levels: list[str]


class SchemaVersion(TypedDict):
    id: int
    type: str
    schema: str
    references: str


class SchemaDiff(TypedDict):
    lines: list[str]


class Verdict(TypedDict):
    """The result of a compatibility check. `messages` are the registry's own, and `reasons` their readable form."""

    status: str
    messages: list[str]
    reasons: list[str]


class SubjectParams(Params, frozen=True):
    subject: Name


class VersionParams(SubjectParams, frozen=True):
    version: Int32


class DiffParams(VersionParams, frozen=True):
    """A schema version, and the `base` version to compare it with."""

    base: Int32


class LevelParams(SubjectParams, frozen=True):
    level: Name


class SchemaParams(SubjectParams, frozen=True):
    """A schema. References are `NAME:SUBJECT:VERSION,…`; without a colon, the command line would take them for a file."""

    schema: str
    type: Literal["AVRO", "PROTOBUF", "JSON"]
    references: Annotated[str, msgspec.Meta(pattern="^$|:")] = ""

    def body(self) -> Json:
        """Return the body of the Schema Registry request."""
        return {
            "schema": self.schema,
            "schemaType": self.type,
            "references": parse_references(self.references),
        }


def subjects(call: Call, params: SubjectsParams) -> Subjects:
    with registry.connect(call.run) as client:
        names = client.subjects()
    if params.topic is not None:
        # With a hidden context, an unqualified name is refused where it is used, if it is ambiguous.
        context = TopicContexts(call.run).of(params.topic) or DEFAULT_CONTEXT
        names = [_relative_name(each, context) for each in names]
    return {"subjects": sorted(names)}


def _relative_name(subject: str, context: str) -> str:
    named, name = split_subject(subject)
    own = named or DEFAULT_CONTEXT
    return name if own == context else f":{own}:{name}"


def subject(call: Call, params: SubjectParams) -> Subject:
    """Return a subject's versions and compatibility level."""
    with registry.connect(call.run) as client:
        versions = sorted(client.versions(params.subject))
        return {"versions": versions, "level": client.level(params.subject), "levels": list(LEVELS)}


def version(call: Call, params: VersionParams) -> SchemaVersion:
    """Return one version, indented if it is JSON."""
    with registry.connect(call.run) as client:
        schema_version = client.version(params.subject, params.version)
    references = schema_version.get("references") or ()
    return {
        "id": schema_version["id"],
        "type": schema_version.get("schemaType") or "AVRO",
        "schema": indented(schema_version["schema"]) or schema_version["schema"],
        "references": ",".join(f"{each['name']}:{each['subject']}:{each['version']}" for each in references),
    }


def diff(call: Call, params: DiffParams) -> SchemaDiff:
    """Return the lines of a unified diff between two versions, including their references."""
    sides = []
    for number in (params.base, params.version):
        schema_version = version(call, VersionParams(params.subject, number))
        references = [f"references: {schema_version['references']}"] if schema_version["references"] else []
        sides.append([*references, *schema_version["schema"].splitlines()])
    if max(map(len, sides)) > DIFF_LINES_MAX:
        raise OperationFailed(
            f"the console does not compare schemas of more than {DIFF_LINES_MAX:,} lines",
            hint="print them with rpk registry schema get --print-schema, and use diff",
        )
    return {"lines": list(difflib.unified_diff(sides[0], sides[1], n=8, lineterm=""))[2:]}


def check(call: Call, params: SchemaParams) -> Verdict:
    """Check whether the subject would accept a schema."""
    with registry.connect(call.run) as client:
        status, messages = compatibility(client, params.subject, params.body())
    return {"status": status, "messages": messages, "reasons": readable_reasons(messages)}


def readable_reasons(messages: Sequence[str]) -> list[str]:
    """Convert a registry's compatibility messages, such as `{errorType:…, description:…}`, to sentences."""
    reasons = []
    for message in messages:
        if message.startswith("{oldSchema:"):
            continue  # Confluent's registry appends the whole earlier schema
        if match := _DESCRIPTION.search(message):
            text, path = match.groups()
            reasons.append(_located(text, path or ""))
        elif match := _OLD_VERSION.fullmatch(message):
            reasons.append(f"it was compared with version {match[1]}")
        elif match := _LEVEL.fullmatch(message):
            reasons.append(f"the compatibility level is {match[1]}")
        else:
            reasons.append(message)
    return reasons


def _located(text: str, path: str) -> str:
    """Add a problem's path, with the name of its field if the path of a JSON Schema has one."""
    if not path or path in text:
        return text
    field = ".".join(_PROPERTY.findall(path))
    return f"{f'in the field {field}, ' if field else ''}{text} (at {path})"


def _require_mode(client: registry.RegistryClient, name: str, *refusing: str) -> None:
    """Raise OperationFailed if the subject's mode starts with one of the `refusing` ones."""
    try:
        mode = client.mode(name)
    except NotFound, AuthError:
        return  # not every registry has modes, or shows them to every user
    if mode.startswith(refusing):
        raise OperationFailed(
            f"subject {name} is in {mode} mode",
            hint="change the mode with rpk registry mode set",
            name="OPERATION_NOT_PERMITTED",
        )


def register(call: Call, params: SchemaParams) -> Plan:
    """Plan the registration of a new schema version, which must be compatible."""
    call.require_authentication("Schema Registry", probe_registry)
    name, body = params.subject, params.body()
    with registry.connect(call.run) as client:
        _require_mode(client, name, "READONLY", "IMPORT")
        status, messages = compatibility(client, name, body)
        if status in ("incompatible", "invalid"):
            raise OperationFailed(f"the schema is {status}", cause="\n".join(readable_reasons(messages)))
        try:
            existing = client.lookup(name, body)["version"]
        except NotFound:
            existing = None
    if existing is not None:
        raise OperationFailed(f"this schema is already version {existing} of {name}")

    def apply(call: Call) -> Json:
        with registry.connect(call.run) as client:
            schema_id = client.register(name, body)
        return {"message": f"Registered schema {schema_id} under {name}."}

    references = ["--references", params.references] if params.references else []
    return Plan(
        summary=f"Register a schema under {name}",
        steps=[Step(name, None, f"a new {params.type} version")],
        command=call.command("registry schema create", [name], "--schema", _FILES[params.type], *references),
        apply=apply,
    )


def set_level(call: Call, params: LevelParams) -> Plan:
    """Plan a change of a subject's compatibility level."""
    call.require_authentication("Schema Registry", probe_registry)
    name, level = params.subject, one_of("level", params.level, LEVELS)
    with registry.connect(call.run) as client:
        _require_mode(client, name, "READONLY")
        before = client.level(name)

    def apply(call: Call) -> Json:
        with registry.connect(call.run) as client:
            client.set_level(name, level)
        return {"message": f"The compatibility level of {name} is {level}."}

    return Plan(
        summary=f"Change the compatibility level of {name}",
        steps=[Step("compatibility", before, level)],
        command=call.command("registry compatibility-level set", [name], "--level", level),
        apply=apply,
    )


def delete(call: Call, params: SubjectParams) -> Plan:
    """Plan the soft deletion of a subject."""
    call.require_authentication("Schema Registry", probe_registry)
    name = params.subject
    with registry.connect(call.run) as client:
        versions = client.versions(name)
        _require_mode(client, name, "READONLY")
        _require_unreferenced(client, name, versions)

    def apply(call: Call) -> Json:
        with registry.connect(call.run) as client:
            client.delete_subject(name)
        return {"message": f"Deleted subject {name}."}

    return Plan(
        summary=f"Delete subject {name}",
        steps=[Step(name, pluralize(len(versions), "version"), None)],
        warnings=["This is a soft delete: existing records can still be decoded."],
        command=call.command("registry subject delete", [name]),
        apply=apply,
    )


def _require_unreferenced(client: registry.RegistryClient, name: str, versions: Sequence[int]) -> None:
    """Raise OperationFailed if a schema references one of these versions."""
    for number in versions:
        referrers = {
            each["subject"]
            for schema_id in client.referenced_by(name, number)
            for each in client.versions_of_id(schema_id)
        }
        if referrers:
            raise OperationFailed(
                f"version {number} of {name} is referenced by {', '.join(sorted(referrers))}",
                hint="delete the schemas that reference it first",
                name="REFERENCE_EXISTS",
            )

"""Parsing, comparison, export and update of cluster properties, for the `rpk cluster config` commands."""

from typing import TYPE_CHECKING

from engine.config.url_credentials import is_masked, mask_setting, with_stored_credentials
from rpk.config import yaml_file
from rpk.config.config_values import property_value
from rpk.config.keys import suggestion
from rpk.out.errors import AuthError, NotFound, OperationFailed, UsageError
from rpk.out.tables import ADDED, REMOVED, Column, Table, Text
from rpk.system.polling import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence
    from typing import Any

    from engine.config.list_edits import ListEdit
    from rpk.client.admin import AdminClient, Json
    from rpk.config.run import Run

SECRET = "[secret]"  # the server's placeholder for a secret value
NEVER_WRITTEN = frozenset({"cluster_id"})
UNKNOWN_NOTE = "# Unknown to the cluster that exported it: stored without effect."
"""The comment above an unknown property in an export, which lets an import tell it from a misspelled name."""
CONFIG_WAIT_S = 3.0
"""How long to wait for all brokers to apply a change before checking the bucket."""
CHANGE_OUTPUT = {
    "config_version": "integer",
    "changes": "list of {property, prior, new}",
    "needs_restart": "list of integers",
}


def aliases(properties: Mapping[str, Mapping[str, Any]]) -> dict[str, str]:
    """Map each property name and alias to the canonical name."""
    canonical = {name: name for name in properties}
    for name, entry in properties.items():
        canonical.update(dict.fromkeys(entry.get("aliases") or (), name))
    return canonical


def unknown_property_error(name: str, names: Sequence[str]) -> NotFound:
    """Return the error for an unknown property, suggesting the closest name."""
    near = suggestion(name, sorted(names))
    return NotFound(
        f"unknown cluster property {name!r}",
        hint=f"did you mean {near}?" if near else "list the properties with rpk cluster config list",
        name="UNKNOWN_PROPERTY",
    )


def unknown_properties_error(unknown_names: Sequence[str], names: Sequence[str]) -> NotFound:
    """Return the error for a file that contains unknown properties."""
    near = suggestion(unknown_names[0], sorted(names)) if len(unknown_names) == 1 else None
    return NotFound(
        f"unknown cluster property {', '.join(repr(name) for name in unknown_names)}; nothing was changed",
        hint=f"did you mean {near}? Correct or delete the line"
        if near
        else "delete these lines, or look up the names with rpk cluster config list --all",
        name="UNKNOWN_PROPERTY",
    )


def parse(entry: Mapping[str, Any], name: str, text: str) -> tuple[Json, bool]:
    """Parse a command-line value. Return (value, False), or (None, True) to reset the property to its default."""
    kind = entry.get("type")
    if not text and kind != "string":
        return None, True
    if text == "null" and entry.get("nullable"):
        return None, False
    if kind in ("integer", "number") and text.isdecimal():
        text = text.lstrip("0") or "0"  # prevent YAML from reading it as octal
    return property_value(entry, name, text), False


def apply_and_report(
    run: Run,
    client: AdminClient,
    schema: Mapping[str, Mapping[str, Any]],
    upserts: Mapping[str, Json],
    removes: Sequence[str],
    before: Mapping[str, Json],
    edits: Sequence[ListEdit] = (),
) -> None:
    """Apply a change, and print the old and new values and the brokers that need a restart."""
    from engine.config.broker_overrides import BROKER_OVERRIDES, describe_shadowing

    version = write_properties(client, upserts, removes, run.out.notice, edits)
    try:
        after, statuses, is_read = client.config.values(), client.config.status(), True
    except AuthError:  # the change made the Admin API require a login, which the caller lacks
        after, statuses, is_read = dict(before), [], False
        run.out.notice("the Admin API now requires a login: set RPK_USER and RPK_PASS")
    if client.dry_run or not is_read:
        defaults = {name: schema.get(name, {}).get("default") for name in removes}
        edited = {edit.name: edit.applied_to(after.get(edit.name)) for edit in edits}
        planned = {name: _shown(schema, name, value) for name, value in upserts.items()}
        after = {**after, **planned, **defaults, **edited}
    rows = [
        {"property": name, "prior": mask_setting(before.get(name)), "new": mask_setting(after.get(name))}
        for name in (*upserts, *(edit.name for edit in edits), *removes)
    ]
    restart = [row["node_id"] for row in statuses if row.get("restart")]
    lines = [f"Successfully updated configuration. New configuration version is {version}."]
    if client.dry_run:
        restart, lines = [], ["The values are valid."]
    if restart:
        nodes = ", ".join(str(node) for node in restart)
        lines.append(f"Restart these brokers to apply the change: {nodes}.")
    run.out.document(
        {"config_version": version, "changes": rows, "needs_restart": restart},
        Table(
            (
                Column("PROPERTY", "property"),
                Column("PRIOR", "prior", diff=REMOVED),
                Column("NEW", "new", diff=ADDED),
            ),
            rows,
        ),
        Text(*lines),
    )
    for name in (*upserts, *removes):
        if shadowing := describe_shadowing(after.get(BROKER_OVERRIDES), name):
            run.out.warning(shadowing)
    is_about_bucket = any(name.startswith("cloud_storage_") for name in (*upserts, *removes))
    is_switched_off = "cloud_storage_enabled" in (*upserts, *removes)
    if (
        is_about_bucket
        and (after.get("cloud_storage_enabled") is True or is_switched_off)
        and is_read
        and not client.dry_run
    ):
        _check_bucket_access(run, client, version)


def _shown(schema: Mapping[str, Mapping[str, Any]], name: str, value: Json) -> Json:
    """Return a value as the cluster will show it."""
    return SECRET if value is not None and schema.get(name, {}).get("is_secret") else value


def _check_bucket_access(run: Run, client: AdminClient, version: int) -> None:
    """Warn about problems that block access to object storage after a change."""
    from rpk.client.storage_problems import describe_problem, storage_problems

    wait_until(
        lambda: all(row["config_version"] >= version for row in client.config.status()), CONFIG_WAIT_S, 0.1
    )
    for problem in map(describe_problem, storage_problems(client)):
        if problem.is_fatal:
            run.out.warning(f"{problem}; {problem.fix}")


def write_properties(
    client: AdminClient,
    upserts: Mapping[str, Json],
    removes: Sequence[str],
    notice: Callable[[str], None] = lambda _: None,
    edits: Sequence[ListEdit] = (),
) -> int:
    """Apply a change and return the new configuration version. Raises OperationFailed naming each rejected
    value.

    `notice` receives the cluster's warnings, such as for properties that have no effect.
    """
    try:
        response = client.config.alter(_without_masks(client, upserts), removes, edits)
    except OperationFailed as error:
        if error.code == 400:
            from rpk.system.extras import broker_install_commands

            cause = error.cause or ""
            raise OperationFailed(
                "the cluster rejected the change",
                cause=format_rejections(cause) if cause.startswith("HTTP") else error.message,
                name="PROPERTY_REFUSED",
                commands=broker_install_commands(),
            ) from error
        raise
    for name, why in (response.get("warnings") or {}).items():
        notice(f"{name}: {why}")
    for name, why in (response.get("without_effect") or {}).items():
        notice(f"{name} is accepted but has no effect: {why}")
    return int(response["config_version"])


def _without_masks(client: AdminClient, upserts: Mapping[str, Json]) -> dict[str, Json]:
    """Restore the credentials of masked URLs for brokers that would store the mask, as Redpanda does.

    Those brokers return the credentials. Other brokers return the mask, and restore the credentials themselves.
    """
    restored = dict(upserts)
    masked = [name for name, value in upserts.items() if is_masked(value)]
    stored = client.config.values() if masked else {}
    for name in masked:
        try:
            restored[name] = with_stored_credentials(upserts[name], stored.get(name))
        except ValueError as error:
            raise OperationFailed(
                "nothing was changed", cause=f"{name}: {error}", name="PROPERTY_REFUSED"
            ) from None
    return restored


def format_rejections(cause: str) -> str:
    """Reformat `HTTP 400: {"property": "text", …}` as `property: text; …`, leaving other messages unchanged."""
    from engine.base.nesting import parse_json

    text = cause.removeprefix("HTTP 400: ")
    try:
        parsed = parse_json(text)
    except ValueError:
        return text
    if not isinstance(parsed, dict):
        return text
    return "; ".join(f"{name}: {reason}" for name, reason in parsed.items())


def difference(
    desired: Mapping[str, Json],
    current: Mapping[str, Json],
    properties: Mapping[str, Mapping[str, Any]],
    *,
    tunables: bool,
    exported: Collection[str] = (),
) -> tuple[dict[str, Json], list[str]]:
    """Return the (upserts, removes) that turn `current` into `desired`. Properties missing from `desired` are
    reset.

    Raises NotFound for properties that the cluster neither knows nor stores, unless they are in `exported`.
    Unknown and deprecated properties are never reset, and tunables only with `tunables`. Masked secrets and
    the cluster id never change.
    """
    names = {name: name for name in (*current, *exported)} | aliases(properties)
    if unknown_names := [name for name in desired if name not in names]:
        raise unknown_properties_error(unknown_names, list(names))
    given = {names[name]: value for name, value in desired.items()}
    upserts = {
        name: value
        for name, value in given.items()
        if name not in NEVER_WRITTEN
        and value != SECRET
        and (name not in current or value not in (current[name], mask_setting(current[name])))
    }
    removes = [
        name
        for name in current
        if name not in given
        and name in properties
        and name not in NEVER_WRITTEN
        and properties[name].get("visibility") != "deprecated"
        and (tunables or properties[name].get("visibility") != "tunable")
    ]
    return upserts, removes


def exportable(
    current: Mapping[str, Json], properties: Mapping[str, Mapping[str, Any]], *, tunables: bool
) -> dict[str, Json]:
    """Return the properties to export, omitting the cluster id, deprecated properties and, without
    `tunables`, tunables.
    """
    return {
        name: mask_setting(value)
        for name, value in sorted(current.items())
        if name not in NEVER_WRITTEN
        and (name not in properties or properties[name].get("visibility") != "deprecated")
        and (tunables or name not in properties or properties[name].get("visibility") != "tunable")
    }


def as_yaml(values: Mapping[str, Json], properties: Mapping[str, Mapping[str, Any]]) -> str:
    """Format the values as YAML, with each property's description as a comment."""
    import textwrap

    import yaml

    parts = []
    for name, value in values.items():
        about = str(properties.get(name, {}).get("description") or "")
        comment = textwrap.fill(about, 100, initial_indent="# ", subsequent_indent="# ") if about else ""
        comment = comment if name in properties else UNKNOWN_NOTE
        line = yaml.safe_dump({name: value}, sort_keys=False, allow_unicode=True, default_flow_style=False)
        parts.append(f"{comment}\n{line}" if comment else line)
    return "\n".join(parts)


def exported_unknown(text: str) -> list[str]:
    """Return the properties that `as_yaml` marked as unknown in `text`."""
    from itertools import pairwise

    return [line.partition(":")[0] for above, line in pairwise(text.splitlines()) if above == UNKNOWN_NOTE]


def read_yaml(text: str, source: str) -> dict[str, Json]:
    """Parse an exported file. Raises UsageError unless it is a mapping."""
    parsed = yaml_file.parse(text, source)
    if parsed is None:
        return {}
    if not isinstance(parsed, dict):
        raise UsageError(f"{source} is not a mapping of properties", hint="use one `name: value` per line")
    return parsed


def convert_types(
    values: Mapping[str, Json], properties: Mapping[str, Mapping[str, Any]], text: str, source: str
) -> dict[str, Json]:
    """Convert the values from `read_yaml` to their properties' types. Raises UsageError with the line number."""
    if not text.strip():  # a failed export leaves an empty file
        raise UsageError(f"{source} is empty; nothing was changed", hint="use {} to reset every property")
    names = aliases(properties)
    converted = dict(values)
    for name, value in values.items():
        if name in names and value != SECRET:
            try:
                converted[name] = property_value(properties[names[name]], name, value)
            except UsageError as error:
                message = f"{yaml_file.locate(text, source, name)}: {error.message}"
                raise UsageError(message, cause=error.cause, hint=error.hint) from error
    return converted

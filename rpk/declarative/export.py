"""`rpk cluster export`."""

import os
from typing import Annotated

from typer import Option

from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.system import files

EXAMPLES = (
    ("rpk cluster export -f cluster.yaml", "start to manage an existing cluster from a file"),
    ("rpk cluster export --only topics,acls", "print two of the sections"),
)
OUTPUT = {"(cluster file)": "YAML, or the same as JSON with --format json; with --file, {ok, message, file}"}


def command(
    file: Annotated[
        str, Option("--file", "-f", metavar="FILE", help="Write to this file instead of stdout.")
    ] = "",
    only: Annotated[
        list[str] | None,
        Option(
            "--only",
            metavar="LIST",
            help="Any of properties, topics, users, roles, acls, quotas, schemas, transforms, registry, groups.",
        ),
    ] = None,
) -> None:
    """Write topics, users, ACLs and more to a cluster file.

    Includes only settings that differ from the defaults. What the file cannot reproduce, such as passwords and internal
    topics, is listed in its first lines and on stderr. Schemas keep their IDs and version numbers.

    The file's prune section selects every exported section, so rpk cluster plan --prune shows what was added later, and
    rpk cluster apply --prune deletes it. Neither selects what the export left out.
    """
    from rpk.client.kafka.addresses import is_acl_host
    from rpk.declarative import omissions, rendering
    from rpk.declarative.observer import Observer, Unsupported
    from rpk.declarative.state import KINDS, Desired, Subject, name_of
    from rpk.declarative.visibility import may_be_hidden

    run, kinds = current(), comma_separated(only)
    if unknown := [kind for kind in kinds if kind not in KINDS]:
        raise UsageError(f"--only {unknown[0]} is not a section", hint=f"use {', '.join(KINDS)}")
    if os.path.isfile(file) and not run.out.confirm(f"Overwrite {file}, including its comments?"):
        raise OperationFailed(f"{file} was not changed", name="CANCELED")
    # The observer reads the objects that the prefix `*` selects.
    everything = Desired(prefixes=dict.fromkeys(KINDS, ("*",)))
    observer = Observer(run, everything, all_topics=True)
    state, left_out, prune = observer.observed, list[str](), dict[str, list[str]]()
    for kind in kinds or KINDS:
        try:
            observer.read(kind)
        except RpkError as error:
            # Global settings and group configs need permissions that the other sections do not.
            if kinds or not (
                isinstance(error, Unsupported) or (kind in ("registry", "groups") and not error.retryable)
            ):
                raise
            left_out.append(f"{kind}: {error.message}")
            continue
        if kind == "transforms" and not state.lists_transforms:
            continue
        if may_be_hidden(run, everything, kind):
            left_out.append(
                f"the {kind} that may be hidden from {run.settings.principal}; --prune selects no {kind}"
            )
        else:
            prune[kind] = ["*"]
    if "schemas" in kinds and "registry" not in kinds:
        left_out.append("the global compatibility level and mode; add registry to --only")
    left_out += omissions.of_objects(state)
    for name, reason in sorted(omissions.unportable_subjects(state.schemas).items()):
        state.schemas[name] = Subject(state.schemas[name].level)  # declared, so that --prune keeps it
        left_out.append(f"subject {name}: {reason}")
    for acl in sorted(acl for acl in state.acls if not is_acl_host(acl.host)):
        del state.acls[acl]
        left_out.append(f"ACL {name_of('acls', acl)}: its host is not an IP address, so it matches no client")
    comments = [f"Left out: {each}" for each in left_out]
    for comment in comments:
        run.out.notice(comment)
    data = {
        "cluster_id": state.cluster_id,
        **rendering.sections(state),
        **({"prune": prune} if prune else {}),
    }
    text = rendering.text(data, comments)
    if file:
        files.write_text(file, text, mode=0o644)
        run.out.done(f"Wrote {file}.", file=file)
    elif run.out.format == "json":
        run.out.emit(data)
    else:
        run.out.raw(text)

"""`rpk security acl create`."""

from collections.abc import Iterable, Sequence
from typing import Annotated

from typer import Option

from rpk.client.kafka.acls import Acl
from rpk.client.registry_acls import is_registry_acl
from rpk.config.run import Run, current
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ITEM_FIELDS, ItemResult, Output
from rpk.out.tables import ADDED
from rpk.security.acl_selection import FIELDS, RESULT_COLUMNS, Selection, label, row, with_selection_flags
from rpk.security.acl_subsystems import Subsystems

EXAMPLES = (
    ("rpk security acl create --allow-principal app --operation write,describe --topic orders", "a producer"),
    (
        "rpk security acl create --allow-principal app --operation read --topic orders --group billing",
        "a consumer",
    ),
    (
        "rpk security acl create --allow-principal app --operation all --topic app- --resource-pattern-type prefixed",
        "all topics with this prefix",
    ),
    (
        "rpk security acl create --allow-role operators --operation alter,describe --cluster",
        "all members of a role",
    ),
)
OUTPUT = {**ITEM_FIELDS, **FIELDS}


@with_selection_flags
def command(
    selection: Selection,
    pattern: Annotated[
        str,
        Option(
            "--resource-pattern-type",
            "--name-pattern",
            help="literal (exact names) or prefixed (name prefixes).",
        ),
    ] = "literal",
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the ACLs without creating them.")
    ] = False,
) -> None:
    """Create one ACL for each combination of the flags, which accept comma-separated values.

    A principal without a type is a user: app means User:app. Deny ACLs take precedence over allow ACLs. Creating an existing ACL
    has no effect.
    """
    run = current()
    acls = selection.new_acls()
    if pattern.lower() not in {"literal", "prefixed"}:
        raise UsageError("--resource-pattern-type must be literal or prefixed for a new ACL")
    _check_asterisks(run.out, acls)
    errors: list[RpkError | None] = [None] * len(acls)
    if not dry_run:
        with Subsystems(run) as subsystems:
            errors = subsystems.change("create", acls)
    results = [ItemResult(label(acl), error, **row(acl)) for acl, error in zip(acls, errors, strict=True)]
    _warn_if_not_denied(run, (acl for acl, error in zip(acls, errors, strict=True) if not (error or dry_run)))
    run.out.results("ACL", results, RESULT_COLUMNS, sign=ADDED if dry_run else "")


def _warn_if_not_denied(run: Run, created: Iterable[Acl]) -> None:
    """Warn on a terminal about deny ACLs that are not enforced. Scripts rightly create ACLs before enforcing them."""
    if run.out.is_attended and any(acl.permission == "deny" and not is_registry_acl(acl) for acl in created):
        from rpk.security.acl_questions import ignores_acls

        if ignores_acls(run):
            run.out.warning(
                "the cluster does not enforce ACLs, so nothing is denied yet; see rpk security status"
            )


def _check_asterisks(out: Output, acls: Sequence[Acl]) -> None:
    """Warn about names such as ``app-*``: only a lone asterisk is a wildcard, so that would not match app-1.

    Raises UsageError for such a denial of topics, which would deny nothing: no topic name has an asterisk.
    """
    denied = {acl.resource_name for acl in acls if acl.denies_no_topic}
    for name in dict.fromkeys(acl.resource_name or "" for acl in acls if acl.has_misplaced_asterisk):
        start, _, rest = name.partition("*")
        hint = f"to match a prefix, use {start} with --resource-pattern-type prefixed"
        if not start:
            hint = "to match all names, use * without --resource-pattern-type prefixed"
        problem = f"the asterisk in {name} is not a wildcard"
        if name in denied:
            raise UsageError(
                f"the ACL for topic {name} would deny nothing",
                cause=problem,
                hint="name each topic, or a prefix with --resource-pattern-type prefixed" if rest else hint,
            )
        out.warning(problem if rest else f"{problem}; {hint}")

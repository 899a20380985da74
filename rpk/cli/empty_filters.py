"""Checks for a filter that is given but empty, as from an unset shell variable, in commands that make changes.

The tables list the parameters for which an empty value acts like an omitted one, and so selects something that the
user did not name. They are keyed like `selectors.SELECTORS`. An entry with several flags lists alternatives that
form one filter; `FLAG=VALUE` is an alternative only with that value.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from rpk.config.lists import comma_separated
from rpk.out.errors import UsageError
from rpk.out.output import Output

_ACL = (
    "--topic --group --transactional-id --registry-subject --cluster --registry-global",
    "--resource-name --resource=cluster",
    "--operation",
    "--allow-principal --allow-role",
    "--deny-principal --deny-role",
    "--allow-host",
    "--deny-host",
)
DELETING: Mapping[str, tuple[str, ...]] = {
    "acl delete": _ACL,
    "topic trim-prefix": ("--partitions",),
}
CHANGING: Mapping[str, tuple[str, ...]] = {
    "acl create": _ACL,
    "cluster config force-reset": ("--cache-file",),
    "cluster loggers set": ("names",),
    "cluster quotas alter": ("--name", "--default"),
    "cluster self-test start": ("--participant-node-ids",),
    "container partition": ("--from",),
    "group seek": ("--topics",),
    "iotune": ("--directories",),
    "redpanda admin config log-level set": ("names",),
    "registry compatibility-level set": ("subjects",),
    "registry mode reset": ("subjects",),
    "registry mode set": ("subjects",),
    "tune revert": ("tuners", "--root"),
    "tune run": ("--disks", "--nic", "--dirs", "--root"),
}


def check_filters(path: str, values: Mapping[str, object], out: Output) -> None:
    """Raise UsageError if an empty filter widens a deletion, and warn once about other empty filters.

    values: the parameters given to the command at `path`, by flag or argument name.
    """
    ignored: list[str] = []
    for end, filters in {**DELETING, **CHANGING}.items():
        for names in map(str.split, filters if path.endswith(f" {end}") else ()):
            empty = [name for name in names if _is_empty(name, values.get(name))]
            if (
                empty
                and end in DELETING
                and not any(_is_given(name, values) for name in names if name not in empty)
            ):
                raise UsageError(
                    f"{_are_empty(empty)}, so nothing was deleted",
                    hint="check for an unset variable; to match everything, omit the flag",
                )
            ignored += empty
    if ignored:
        out.warning(
            f"{_are_empty(ignored)} and treated as omitted, so the change may affect more or other objects than intended; "
            "check the result, and look for an unset variable"
        )


def _is_given(alternative: str, values: Mapping[str, object]) -> bool:
    name, _, value = alternative.partition("=")
    return str(values.get(name)).lower() == value if value else bool(values.get(name))


def _is_empty(name: str, value: object) -> bool:
    texts = [value] if isinstance(value, str) else value
    if not texts or not isinstance(texts, list | tuple):
        return False
    # Each subject is a request of its own, and an empty one addresses the global setting.
    return "" in texts if name == "subjects" else not comma_separated(texts)


def _are_empty(names: Sequence[str]) -> str:
    shown = [name if name.startswith("-") else name.upper() for name in names]
    return f"{' and '.join(shown)} {'is' if len(shown) == 1 else 'are'} empty"

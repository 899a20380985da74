"""Renders a plan as a shell script, and as a second script that undoes it."""

from collections.abc import Sequence

from rpk.tune.actions import (
    Action,
    Allocate,
    Directory,
    Link,
    SetChannels,
    SetNtuple,
    SwitchUnit,
    WriteFile,
    WriteValue,
    canonical,
    is_irq_affinity,
)
from rpk.tune.plan import Plan
from rpk.tune.root_program import REMOVAL

HEAD = """#!/bin/bash
# {title}
# Made by rpk redpanda tune from the state of one host; run it there, as root.
# RPK_TUNE_ROOT sets an alternative root directory (commands are then skipped).
set -u
root="${{RPK_TUNE_ROOT:-}}"
failed=0

fail() {{ echo "failed: $*" >&2; failed=$((failed + 1)); }}
put() {{ printf '%s\\n' "$2" > "$root$1" || fail "$1 = $2"; }}
affinity() {{ if [ -w "$root$1" ]; then printf '%s\\n' "$2" > "$root$1" \\
  || echo "skipped: the kernel refused $1 = $2, as it does for managed interrupts" >&2; else fail "$1 = $2"; fi; }}
file() {{ printf '%s' "$3" > "$root$1.rpk-tune" && chmod "$2" "$root$1.rpk-tune" \\
  && mv -f "$root$1.rpk-tune" "$root$1" || fail "$1"; }}
remove() {{ rm -f "$root$1" || fail "remove $1"; }}
directory() {{ mkdir -m "$2" "$root$1" || fail "mkdir $1"; }}
link() {{ ln -sfn "$2" "$root$1" || fail "link $1"; }}
allocate() {{ {{ [ "$2" = 0 ] && : > "$root$1" || fallocate -l "$2" "$root$1"; }} \\
  && truncate -s "$2" "$root$1" && sync "$root$1" || fail "allocate $1"; }}
command_() {{ [ -n "$root" ] || "$@" || fail "$*"; }}

"""
TAIL = """
[ "$failed" = 0 ] || { echo "$failed writes failed" >&2; exit 1; }
"""


def render_script(plan: Plan, title: str) -> str:
    """Return a script that performs the plan's steps in order."""
    parts = [HEAD.format(title=title)]
    if plan.preparation:
        parts += ["# a copy of rpk for the boot service\n", _command(("sh", "-c", plan.preparation)), TAIL]
    for tuner in plan.tuners:
        if tuner.steps:
            parts.append(f"# {tuner.name}\n")
            parts += [_lines(step.action) for step in tuner.steps]
    return "".join([*parts, TAIL])


def render_undo(plan: Plan, title: str) -> str:
    """Return a script that undoes the steps in reverse order, even if a value has changed since."""
    parts = [HEAD.format(title=title)]
    for step in reversed(plan.steps):
        parts.append(_lines(step.action.inverse(), undo=True))
        if isinstance(step.action, WriteValue):
            parts += [
                f"put {quote(each.path)} {quote(canonical(each.comparison, each.old))}\n"
                for each in step.action.companions
            ]
    if plan.preparation:
        parts.append(_command(("sh", "-c", REMOVAL)))
    return "".join([*parts, TAIL])


def _lines(action: Action, *, undo: bool = False) -> str:
    comment = f"# {_plain(action.why)}\n" if action.why and not undo else ""
    match action:
        case WriteValue():
            verb = "affinity" if is_irq_affinity(action.path) else "put"
            text = f"{verb} {quote(action.path)} {quote(action.new)}\n"
        case WriteFile():
            if action.new is None:
                text = f"remove {quote(action.path)}\n"
            else:
                text = f"file {quote(action.path)} {action.new.mode:04o} {quote(action.new.text)}\n"
            text += _command(action.reload) if action.reload else ""
        case Directory():
            create = f"directory {quote(action.path)} {action.mode:04o}\n"
            text = create if action.new else f'rmdir "$root"{quote(action.path)} 2>/dev/null || :\n'
        case Link():
            remove = f"remove {quote(action.path)}\n"
            text = remove if action.new is None else f"link {quote(action.path)} {quote(action.new)}\n"
        case Allocate():
            remove = f"remove {quote(action.path)}\n"
            text = remove if action.new is None else f"allocate {quote(action.path)} {action.new}\n"
        case SetChannels():
            names = (("combined", action.new[0]), ("rx", action.new[1]), ("tx", action.new[2]))
            arguments = [word for name, count in names if count for word in (name, str(count))]
            text = _command(("ethtool", "-L", action.interface, *arguments))
        case SetNtuple():
            text = _command(("ethtool", "-K", action.interface, "ntuple", "on" if action.new else "off"))
        case SwitchUnit():
            text = _command(("systemctl", "start" if action.new else "stop", action.unit))
    return comment + text


def _command(arguments: Sequence[str]) -> str:
    return f"command_ {' '.join(quote(each) for each in arguments)}\n"


def quote(text: str) -> str:
    """Quote `text` as one shell word."""
    return "'" + text.replace("'", "'\\''") + "'"


def _plain(text: str) -> str:
    return " ".join(text.split())

"""Collects facts about commands, aliases, arguments and flags from `rpk --print-tree`, and probes for shared flags."""

import json
from itertools import permutations

from tests.compatibility.facts import Facts
from tests.compatibility.program import Program

SHARED_FLAGS = {
    "global": "-X=user=a --config-opt=user=a --profile=a --config=a --ignore-profile -v --verbose --format=json "
    "--no-headers --color=never --no-pager --no-input -y --yes --timeout=5s",
    "no-confirm": "--no-confirm",
}
"""Documented flags of many commands. Recorded facts refer to these sets by name, so give a new flag a new set."""
ARGUMENTS_MAX = 3


def observe(program: Program) -> Facts:
    facts = Facts()
    tree = program.json("--print-tree")
    facts.add("exit codes", *(str(each["code"]) for each in tree["exit_codes"]))
    leaves = list(_walk(facts, tree["root"], ["rpk"]))
    probes = [(paths, name, _probe(paths[0], node, name)) for paths, node in leaves for name in SHARED_FLAGS]
    for (paths, name, _), status in zip(probes, program.statuses([line for *_, line in probes]), strict=True):
        if status == 0:
            _add(facts, paths, f"takes the {name} flags")
    return facts


def _add(facts, paths, *statements):
    """Record the statements for the command's name and imply them for its aliases, so that a renamed command
    keeps its facts.
    """
    for path in paths:
        facts.add(path, *statements, implied=path != paths[0])


def _walk(facts, node, paths):
    """Add the facts of a group or command. Yield (paths including aliases, node) for each command."""
    _add(facts, paths, "exists")
    if "commands" not in node:
        _add(facts, paths, *_arguments(node["arguments"]), *_flags(node["flags"]))
        _add(facts, paths, *(f"declares the field {name}" for name in node["fields"] or ()))
        yield paths, node
        return
    for child in node["commands"]:
        facts.recorded_facts |= {(f"{paths[0]} {alias}", "exists") for alias in child["aliases"]}
        names = [child["name"], *child["aliases"]]
        yield from _walk(facts, child, [f"{path} {name}" for path in paths for name in names])


def _arguments(arguments):
    minimum = sum(each["required"] for each in arguments)
    maximum = ARGUMENTS_MAX if any("..." in each["name"] for each in arguments) else len(arguments)
    return [f"takes {count} arguments" for count in range(minimum, maximum + 1)]


def _flags(flags):
    if not any(flag["required"] for flag in flags):
        yield "requires no flag"
    for flag in flags:
        yield from (f"{first} is {other}" for first, other in permutations(flag["names"], 2) if first < other)
        for name in flag["names"]:
            yield f"{name} {'is a switch' if flag['type'] == 'boolean' else 'takes a value'}"
            if flag["repeatable"]:
                yield f"{name} repeats"
            if flag["default"]:
                yield f"{name} defaults to {json.dumps(flag['default'])}"


def _probe(path, node, name):
    """Build a command line that is parsed but not run: `-X list` prints the settings and exits."""
    own_flags = {each for flag in node["flags"] for each in flag["names"]}
    args = path.split()[1:]
    for flag in SHARED_FLAGS[name].split():
        if flag.partition("=")[0] not in own_flags:
            args += flag.split("=", 1)
    return [*args, "-X", "list"]

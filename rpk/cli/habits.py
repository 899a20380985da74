"""Hints for command lines that use the commands, flags and formats of kcat or of Apache Kafka's console tools."""

import re
from collections.abc import Sequence

from rpk.cli.words import Token
from rpk.out.errors import UsageError

PRODUCE = "rpk topic produce"
CONSUME = "rpk topic consume"
GROUP = "rpk group"
SEEK = "rpk group seek"

COMMANDS = {
    "rpk topic purge": "to delete all records and keep the topic, use rpk topic trim-prefix TOPIC -o end",
    "rpk topic truncate": "to delete all records and keep the topic, use rpk topic trim-prefix TOPIC -o end",
    "rpk topic groups": "use rpk group list --topic TOPIC",
    "rpk topic count": r"use rpk topic consume TOPIC -o :end -f '\n' | wc -l",
    "rpk topic tail": "use rpk topic consume TOPIC --tail 10",
    "rpk group reset": "use rpk group seek GROUP --to start; --to also takes end or a time",
    "rpk group reset-offsets": "use rpk group seek GROUP --to start; --to also takes end or a time",
    "rpk group lag": "for one group, use rpk group describe GROUP; for a topic, use rpk group list --topic TOPIC",
}
"""Commands that people expect, but that do not exist → what to do instead."""

_BROKERS = "use -X brokers=HOST:PORT"
_SETTINGS = "use -X KEY=VALUE or a profile (rpk -X help lists the keys)"
_STDIN = "records are read from stdin, as in rpk topic produce TOPIC < FILE"
_FROM_START = "omit it, since -o start is the default"

_ANY_COMMAND = {
    "--bootstrap-server --bootstrap-servers --broker-list": _BROKERS,
    "--command-config": _SETTINGS,
}
_RESET_TARGETS = {
    "--to-earliest": "--to start",
    "--to-latest": "--to end",
    "--to-datetime": "--to @2026-01-31T12:00:00Z",
    "--by-duration": "--to @-1h",
    "--to-current": "--shift-by 0",
}
"""The targets of kafka-consumer-groups --reset-offsets → the flag of `SEEK`."""
_RESET_ELSEWHERE = {
    "--reset-offsets": f"use {SEEK} GROUP",
    **{flag: f"use {SEEK} GROUP {ours}" for flag, ours in _RESET_TARGETS.items()},
}
_RECORD_COMMANDS = {
    "-b": _BROKERS,
    "-t --topic": "give the topic as an argument, without a flag",
    "-F --command-property": _SETTINGS,
    "-L": "use rpk cluster info",
    "-q": "omit it",
}
FLAGS = {
    GROUP: {
        "--to-offset": f"use {SEEK} GROUP --to-offset TOPIC/PARTITION=OFFSET",
        "--shift-by": f"use {SEEK} GROUP --shift-by N",
    },
    SEEK: {
        **{flag: f"use {ours}" for flag, ours in _RESET_TARGETS.items()},
        "--from-file": "use --to-file",
        "--reset-offsets": "omit it",
        "--execute": "omit it, since seek commits unless --dry-run is given",
        "--export": "use --dry-run --format csv",
        "--group": "give the group as an argument, without a flag",
        "--all-groups": "run the command once for each group",
        "--topic": "use --topics",
        "--all-topics": "omit it, since all topics with committed offsets are the default",
    },
    PRODUCE: {
        **_RECORD_COMMANDS,
        "-P": "omit it",
        "-C": "use rpk topic consume",
        "-K": r"put the key delimiter in the format, as in -f '%k:%v\n'",
        "-D": "put the record delimiter in the format, as in -f '%v;'",
        "-l --file": _STDIN,
        "-c": "limit the input, as in head -n 10 FILE | rpk topic produce TOPIC",
        "-J": "use -f kcat to read the output of kcat -J",
        "-T": r"use -o '%v\n' to print each acknowledged value",
        "-q": "use -o '' to print no acknowledgements",
        "--property --reader-property": r"for parse.key and key.separator use a format, as in -f '%k\t%v\n'",
        "--producer.config --producer-property": _SETTINGS,
        "--compression-codec": "use -z CODEC",
        "--request-required-acks": "use --acks",
        "--sync": "omit it, since produce waits for every acknowledgement before it exits",
    },
    CONSUME: {
        **_RECORD_COMMANDS,
        "-C -u": "omit it",
        "-P": "use rpk topic produce",
        "--from-beginning": _FROM_START,
        "-e": "use -o :end to exit at the current end",
        "-c --max-messages": "use -n COUNT",
        "-K": r"put the key delimiter in the format, as in -f '%k:%v\n'",
        "-D": "put the record delimiter in the format, as in -f '%v;'",
        "-J": "use -f kcat",
        "-O": r"use -f '%o %v\n'",
        "-s": "use --use-schema-registry to decode records",
        "--property --formatter-property --formatter": r"choose the fields with a format, as in -f '%k\t%v\n'",
        "--consumer.config --consumer-property": _SETTINGS,
        "--timeout-ms": "use --idle-timeout DURATION",
        "--isolation-level": "only committed records are read, unless you pass --read-committed=false",
        "--include --whitelist": "use -r, and give the regular expression as the topic",
    },
}
"""Command → flags that it does not have, separated by spaces → what to do instead."""

_FORMAT = "(?:-f|--format)"
_OFFSET = "(?:-o|--offset)[ =]?"
_RECORD_VALUES = {
    rf"{_FORMAT}.*?(%s)": "kcat's %s is %v here",
    rf"{_FORMAT}.*?(%S)": "kcat's %S is %V here",
    rf"{_FORMAT}.*?(%R)": "kcat's %R is %V{big32} here",
    r"-X ?(bootstrap\.servers|metadata\.broker\.list)=": _BROKERS,
    r"-X ?(security\.protocol)=": "use -X tls.enabled=true for TLS, and -X user=NAME -X pass=PASSWORD for SASL",
}
VALUES = {
    PRODUCE: {
        **_RECORD_VALUES,
        r"(?:-o|--output-format)[ =]?(json|ndjson)$": (
            "use -f json to read JSON records; -o is the layout of acknowledgements, "
            r"""as in -o '{"partition":%p,"offset":%o}\n'"""
        ),
        r"--acks[ =](all)$": "use --acks -1, which is the default",
    },
    CONSUME: {
        **_RECORD_VALUES,
        r"-b ?(\S+:\d+)$": f"-b is the group's balancer here; to choose the brokers, {_BROKERS}",
        r"-G ?([\w.-]+)$": "-G filters records here; use -g GROUP to join a consumer group",
        rf"{_OFFSET}(beginning|earliest)$": "use -o start",
        rf"{_OFFSET}(latest)$": "use -o end",
        rf"{_OFFSET}(stored)$": "use -g GROUP to resume from the group's committed offsets",
        rf"{_OFFSET}(s@\d+)$": "use -o @MILLISECONDS",
        rf"{_OFFSET}(e@\d+)$": "use -o @:MILLISECONDS",
        rf"{_OFFSET}(json|ndjson)$": "-o is the offset here; use -f json or -f ndjson",
    },
}
"""Command → pattern of a flag and its value → hint. The pattern's group is the text that the error quotes."""


def flag_hint(path: str, names: Sequence[str]) -> str | None:
    """Return a hint for the unknown flags of a command line, or None if the first is not a known flag of
    another tool.
    """
    resets = _RESET_ELSEWHERE if path.startswith(GROUP) else {}
    table = {**_ANY_COMMAND, **resets, **FLAGS.get(path, {})}
    advice = {flag: text for flags, text in table.items() for flag in flags.split()}
    if names[0] not in advice:
        return None
    return "; ".join(f"{name}: {advice[name]}" for name in dict.fromkeys(names) if name in advice)


def value_hint(path: str, line: Sequence[Token], error: UsageError) -> str | None:
    """Return advice if `error` rejects a flag's value that another tool would accept."""
    for token in line:
        for pattern, hint in VALUES.get(path, {}).items():
            match = re.match(pattern, " ".join(token.words), re.DOTALL)
            if match and match[1] in error.message:
                return hint
    return None


def argument_hint(path: str) -> str | None:
    """Return advice for extra arguments, which kcat's producer takes as files."""
    return _STDIN if path == PRODUCE else None

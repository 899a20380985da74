"""Parsing of Go pflag-style command lines, and parse errors."""

import sys
from types import ModuleType
from typing import Annotated

import pytest
from typer import Argument, Option

from rpk.cli.loader import load
from rpk.config.run import Run, enter, leave
from rpk.out.commands import Command
from rpk.out.errors import UsageError


@pytest.fixture
def parse(home, monkeypatch):
    """Return a function that runs a sample command and returns its non-default argument values."""
    received = {}

    def command(
        words: Annotated[list[str] | None, Argument()] = None,
        pretty: Annotated[bool | None, Option("--pretty/--no-pretty")] = None,
        regex: Annotated[bool | None, Option("-r", "--regex")] = None,
        name: Annotated[str | None, Option("-n", "--name")] = None,
        parts: Annotated[str | None, Option("--parts")] = None,
        user: Annotated[int | None, Option("--user-id")] = None,
    ) -> None:
        values = {
            "words": words,
            "pretty": pretty,
            "regex": regex,
            "name": name,
            "parts": parts,
            "user": user,
        }
        received.update((key, value) for key, value in values.items() if value is not None)

    def parse(line, **settings):
        module = ModuleType("sample_command")
        vars(module).update(command=command, BARE={"--parts": "key,value"}, CONTEXT_SETTINGS=settings)
        monkeypatch.setitem(sys.modules, module.__name__, module)
        leaf = load(Command("sample", module.__name__, "A sample."), "rpk sample", "K")
        with leaf.make_context("sample", line.split()) as context:
            leaf.invoke(context)
        return received

    enter(Run())
    yield parse
    leave()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("--pretty=false x", {"pretty": False, "words": ["x"]}),
        ("--pretty=true --regex=true", {"pretty": True, "regex": True}),
        ("--regex=false", {}),
        ("--regex=1 --pretty=False", {"regex": True, "pretty": False}),
        ("--regex --regex=false", {}),
        ("-rn x --regex=true -r=0", {"name": "x"}),
        ("--regex=false -rn x", {"regex": True, "name": "x"}),
        ("--pretty --pretty=false", {"pretty": False}),
        ("-n=x", {"name": "x"}),
        ("-rn=a=b", {"regex": True, "name": "a=b"}),
        ("-n= x", {"name": "=", "words": ["x"]}),
        ("-n==x", {"name": "=x"}),
        ("-n =x", {"name": "=x"}),
        ("-r=true", {"regex": True}),
        ("-r=false x", {"words": ["x"]}),
        ("--name=false -- --pretty=false", {"name": "false", "words": ["--pretty=false"]}),
        ("--name --regex=false x", {"name": "--regex=false", "words": ["x"]}),
        ("--parts orders", {"parts": "key,value", "words": ["orders"]}),
        ("--parts=key -- --parts", {"parts": "key", "words": ["--parts"]}),
        ("a -1 -r b -5s -- -r", {"regex": True, "words": ["a", "-1", "b", "-5s", "-r"]}),
        ("-rn -1 -2 --user-id -3", {"regex": True, "name": "-1", "user": -3, "words": ["-2"]}),
        ("-n-1 - -2", {"name": "-1", "words": ["-", "-2"]}),
        ("--name -- -1", {"name": "--", "words": ["-1"]}),
        ("--name \udcff \udcfe", {"name": "\udcff", "words": ["\udcfe"]}),  # keys and values may be any bytes
        ("--user alice --user-id 7", {"user": 7}),
    ],
)
def test_pflag_syntax_is_parsed(parse, line, expected):
    assert parse(line) == expected


def test_unknown_flags_are_passed_on_in_order(parse):
    assert parse("--other -1 -r --more=2", ignore_unknown_options=True) == {
        "regex": True,
        "words": ["--other", "-1", "--more=2"],
    }


def test_the_flags_of_another_program_are_not_rewritten(parse):
    values = parse("-r pytest --regex=false -1", ignore_unknown_options=True, allow_interspersed_args=False)
    assert values == {"regex": True, "words": ["pytest", "--regex=false", "-1"]}


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("-1 --name", "rpk sample: option '--name' requires an argument"),
        ("--pretty=maybe", "rpk sample: option '--pretty' does not take a value"),
        ("--user-id x", "rpk sample: invalid value for '--user-id': 'x' is not a valid integer"),
        ("-1 --nme x", 'unknown flag --nme for "rpk sample"'),
        ("-rZ", 'unknown flag -Z for "rpk sample"'),
    ],
)
def test_invalid_command_line_raises_usage_error(parse, line, message):
    with pytest.raises(UsageError) as raised:
        parse(line)
    assert raised.value.message == message


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("profile list a", "rpk profile list: got unexpected extra argument (a)"),
        ("profile list a -1", "rpk profile list: got unexpected extra arguments (a -1)"),
        ("cluster offsets", "rpk cluster offsets: missing argument 'GROUPS...'"),
        ("cluster --format", "rpk cluster: option '--format' requires an argument"),
    ],
)
def test_usage_errors_name_the_command(invoke, line, message):
    result = invoke(*line.split())
    assert (result.status, result.stderr.splitlines()[0]) == (2, f"error: {message}")

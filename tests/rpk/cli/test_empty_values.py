"""An unset variable never widens what a command changes."""

import pytest
from typer.core import TyperArgument

from rpk.cli.empty_values import OPTIONAL
from rpk.cli.loader import LazyGroup
from rpk.cli.table import ROOT
from rpk.config.parameters import VERBATIM
from rpk.config.run import current
from tests.rpk.cli.test_dry_run import READ_ONLY, leaves


@pytest.fixture
def parse(invoke, monkeypatch):
    """Return a runner whose commands only print "ran"."""
    monkeypatch.setattr("typer.core.TyperCommand.invoke", lambda *_: current().out.raw("ran"))
    return lambda line, *more: invoke(*line.split(), *more)


def line_with_empty(leaf, empty):
    """Return a command line on which the parameter `empty` is empty."""
    flags, arguments = [], []
    for each in leaf.params:
        value = "" if each is empty else "1"
        if isinstance(each, TyperArgument):
            arguments.append(value)
        elif each is empty or each.required:
            flags += [each.opts[0], value]
    return [*flags, *arguments]


CREDENTIALS = {"--user", "--password", "--sasl-mechanism", "--tls-truststore", "--tls-cert", "--tls-key"}
"""The shared flags whose empty value clears a setting, and cannot redirect a change."""


def test_every_command_reads_only_or_declares_its_changes():
    readers = {
        leaf.path.removeprefix("rpk ")
        for leaf in leaves(LazyGroup(ROOT, "rpk"))
        if not (leaf.makes_changes or leaf.changes_with)
    }
    assert readers == READ_ONLY | {"cluster operator", "container run"}


def test_every_change_refuses_an_empty_value_unless_declared(parse):
    accepted, declared, shared = set(), set(), set()
    for leaf in leaves(LazyGroup(ROOT, "rpk")):
        if not (leaf.makes_changes or leaf.changes_with):
            continue
        changing = [f"{each.opts[-1]}=1" for each in leaf.params if each.name in leaf.changes_with[:1]]
        for each in leaf.params:
            is_repeated = each.name in shared and each.opts != ["--profile"]
            if is_repeated or getattr(each, "is_flag", False):
                continue
            result = parse(leaf.path.removeprefix("rpk "), *changing, *line_with_empty(leaf, each))
            assert result.status in (0, 2), result.stderr
            if result.status == 0:
                accepted.add((leaf.path, each.name))
            if each.expose_value:
                optional = OPTIONAL.get(leaf.entry.module, "").split()
                is_declared = VERBATIM in leaf.markers[each.name] or not set(each.opts).isdisjoint(optional)
            else:
                is_declared = each.opts[0].replace("admin-api-", "") in CREDENTIALS
                if result.status == 0 or "is empty" in result.stderr:
                    shared.add(each.name)
            if is_declared and (each.expose_value or result.status == 0):
                declared.add((leaf.path, each.name))
    assert accepted == declared


def test_optional_flags_exist():
    flags = {
        (leaf.entry.module, flag)
        for leaf in leaves(LazyGroup(ROOT, "rpk"))
        for each in leaf.params
        for flag in each.opts
    }
    assert {(module, flag) for module, names in OPTIONAL.items() for flag in names.split()} <= flags


@pytest.mark.parametrize("value", ["", " ,", '""'])
@pytest.mark.parametrize(
    "line",
    [
        "security acl delete --allow-principal",
        "acl delete --topic orders --allow-role",
        "acl delete --allow-principal ann --deny-principal",
        "acl delete --allow-principal ann --topic",
        "acl delete --resource topic --resource-name",
        "topic trim-prefix orders -o end -p",
        "group seek billing --to start --topics",
        "security acl create --allow-principal ann --topic orders --allow-host",
        "registry compatibility-level set --level NONE",
    ],
)
def test_a_change_refuses_an_empty_filter(parse, monkeypatch, line, value):
    result = parse(line, value)
    assert (result.status, result.stdout) == (2, "")
    assert "is empty, so nothing was changed" in result.stderr
    assert parse(line, value, "--dry-run").status == 2
    monkeypatch.setenv("RPK_COMPAT", "rpk")
    assert parse(line, value).stdout == "ran"


@pytest.mark.parametrize(
    "line",
    [
        "topic delete orders --profile",
        "topic alter-config orders --set a=1 --profile",
        "topic create orders --brokers",
        "topic consume orders -g",
        "topic consume orders --exec cat --profile",
        "cluster loggers set",
        "registry mode set --mode READONLY orders-value",
        "cluster config force-reset name --cache-file",
        "redpanda tune all --dry-run --nic",
        "redpanda tune all --dry-run --root",
    ],
)
def test_other_empty_values_are_refused(parse, line):
    result = parse(line, "")
    assert (result.status, result.stdout, result.stderr.count("is empty")) == (2, "", 1)


@pytest.mark.parametrize(
    "line",
    [
        "security acl delete",
        "cluster config force-reset name",
        "security acl delete --allow-principal ann, --allow-principal=",
        "security acl list --allow-principal=",
        "security acl create --allow-principal ann --topic orders --group=",
        "security acl delete --resource cluster --resource-name=",
        "redpanda config bootstrap --self 10.0.0.1 --ips=",
        "redpanda start --seeds= --advertise-kafka-addr=",
        "topic produce orders --key= --output-format=",
        "topic consume orders --translate= --profile=",
        "topic consume orders -g billing --rack= --format=",
        "topic create orders --user= -X tls.ca=",
    ],
)
def test_correct_uses_are_quiet(parse, line):
    result = parse(line)
    assert (result.stdout, result.stderr) == ("ran", "")


@pytest.mark.parametrize("line", ["topic create orders -X brokers=", "--profile= topic create orders"])
def test_an_empty_target_is_refused_wherever_it_is_given(parse, line):
    result = parse(line)
    assert (result.status, result.stderr.count("is empty")) == (2, 1)

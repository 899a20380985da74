"""An unset variable never silently widens what a command changes."""

import pytest

from rpk.cli.empty_filters import CHANGING, DELETING
from rpk.cli.loader import named_leaf
from rpk.config.run import current


@pytest.fixture
def parse(invoke, monkeypatch):
    """Return a runner whose commands only print "ran"."""
    monkeypatch.setattr("typer.core.TyperCommand.invoke", lambda *_: current().out.raw("ran"))
    return lambda line, *more: invoke(*line.split(), *more)


def test_every_filter_is_a_parameter_of_its_command():
    for end, filters in {**DELETING, **CHANGING}.items():
        leaf, _ = named_leaf(end.split())
        known = {name for each in leaf.params for name in each.opts}
        assert leaf.path.endswith(f" {end}")
        assert known.issuperset(name.partition("=")[0] for name in " ".join(filters).split()), end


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
    ],
)
def test_a_deletion_refuses_an_empty_filter(parse, monkeypatch, line, value):
    result = parse(line, value)
    assert (result.status, result.stdout) == (2, "")
    assert "is empty, so nothing was deleted" in result.stderr
    monkeypatch.setenv("RPK_COMPAT", "rpk")
    assert parse(line, value).stdout == "ran"


@pytest.mark.parametrize(
    "line",
    [
        "group seek billing --to start --topics",
        "security acl create --group= --allow-host",
        "security acl delete --topic orders --group",
        "security acl delete --resource cluster --resource-name",
        "topic delete orders --profile",
        "cluster loggers set",
        "registry mode set --mode READONLY orders-value",
        "cluster config force-reset name --cache-file",
        "redpanda tune all --dry-run --nic",
    ],
)
def test_other_changes_warn_once(parse, line):
    result = parse(line, "")
    assert (result.stdout, result.stderr.count("treated as omitted")) == ("ran", 1)


@pytest.mark.parametrize(
    "line",
    [
        "security acl delete",
        "cluster config force-reset name",
        "security acl delete --allow-principal ann, --allow-principal=",
        "security acl list --allow-principal=",
        "topic produce orders --key= --output-format=",
    ],
)
def test_correct_uses_are_quiet(parse, line):
    result = parse(line)
    assert (result.stdout, result.stderr) == ("ran", "")

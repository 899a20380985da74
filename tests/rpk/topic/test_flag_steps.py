"""Each step of adding a flag to `produce` or `consume` has a test that names it."""

import inspect
import re
from dataclasses import fields
from typing import get_args

import pytest

from rpk.client.records import batch_consumer, consumer, source
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.topic import produce, produce_plan
from rpk.topic.consume import command as consume
from rpk.topic.consume import plan, run

GROUP_OPTIONS = {"group", "balancer"}
READ_AHEAD_OPTIONS = {"prefetch_bytes", "prefetch_records"}
NOT_FOR_BATCHES = GROUP_OPTIONS | READ_AHEAD_OPTIONS


def unread(holder, variable, *modules):
    source = "".join(map(inspect.getsource, modules))
    return {each.name for each in fields(holder)} - set(re.findall(rf"{variable}\.(\w+)", source))


def test_each_flag_is_read():
    assert not unread(consume.ConsumeFlags, "flags", plan, run), "use it in consume/plan.py"
    assert not unread(produce.ProduceFlags, "flags", produce_plan), "use it in produce_plan.py"


def test_each_consumer_option_reaches_every_consumer():
    assert not unread(ConsumerOptions, "options", consumer, source), (
        "apply it in RecordConsumer, which groups use too"
    )
    assert unread(ConsumerOptions, "options", batch_consumer, source) == NOT_FOR_BATCHES, (
        "apply it in BatchConsumer, or add it to NOT_FOR_BATCHES"
    )


@pytest.mark.parametrize(
    ("command", "holder"), [(consume, consume.ConsumeFlags), (produce, produce.ProduceFlags)]
)
def test_each_flag_has_a_section_in_the_help(command, holder):
    grouped = {flag for _, flags in command.FLAG_GROUPS for flag in flags.split()}
    for field in fields(holder)[1:]:
        option = get_args(field.type)[1]
        names = {name.partition("/")[0] for name in (option.default, *option.param_decls)}
        assert option.hidden or names & grouped, f"add {field.name} to FLAG_GROUPS in {command.__name__}"

"""Helpers that plan, apply and revert tuning on a fake kernel."""

from rpk.tune import boot_unit, persist
from rpk.tune.executors import revert as undo
from rpk.tune.executors.apply import apply_plan
from rpk.tune.journal import Journal
from tests.rpk.tune.conftest import everything, plan_of
from tests.support.fakes.machines import BOOT_ID


def apply(kernel, plan):
    with Journal(kernel) as journal:
        return apply_plan(kernel, plan, journal, timeout_s=1)


def revert(kernel, names=None, *, forced=False, boot_id=BOOT_ID):
    with Journal(kernel) as journal:
        return undo.revert(kernel, journal, boot_id, names=names, forced=forced, timeout_s=1)


def boot_commands(host):
    """Return the arguments of each `tune` command of the boot service."""
    commands = boot_unit.commands_of(host.kernel().read(persist.UNIT) or "")
    return [[",".join(each.tuners), *(word for pair in each.flags for word in pair)] for each in commands]


def boot_plan(kernel):
    return plan_of(kernel, ["cpu"], everything(reboot_allowed=True))

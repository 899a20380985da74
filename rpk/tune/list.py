"""`rpk redpanda tune list`."""

from typing import Annotated

from typer import Context, Option

from rpk.config.run import current
from rpk.out.tables import Column
from rpk.tune.host_plan import plan_for
from rpk.tune.session import TuneFlags, given_cpu_set, open_session, split
from rpk.tune.tuners.table import TUNERS

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda tune list", "show which tuners are enabled and supported"),
    ("rpk redpanda tune list --format wide", "include a summary of each tuner"),
)
OUTPUT = {
    "name": "string",
    "enabled": "boolean",
    "supported": "boolean",
    "unsupported_reason": "string",
    "key": "string",
    "summary": "string",
}
COLUMNS = (
    Column("TUNER", "name"),
    Column("ENABLED", "enabled"),
    Column("SUPPORTED", "supported"),
    Column("UNSUPPORTED-REASON", "unsupported_reason"),
    Column("KEY", "key", wide=True),
    Column("SUMMARY", "summary", wide=True),
)


def command(
    context: Context,
    mode: Annotated[str, Option("--mode", "-m", metavar="MODE", help="Same as for rpk redpanda tune.")] = "",
    disks: Annotated[
        list[str] | None, Option("--disks", "-d", metavar="LIST", help="Same as for rpk redpanda tune.")
    ] = None,
    nic: Annotated[
        list[str] | None, Option("--nic", "-n", metavar="LIST", help="Same as for rpk redpanda tune.")
    ] = None,
    dirs: Annotated[
        list[str] | None, Option("--dirs", "-r", metavar="LIST", help="Same as for rpk redpanda tune.")
    ] = None,
    cpu_set: Annotated[
        str, Option("--cpu-set", metavar="LIST", help="Same as for rpk redpanda tune.")
    ] = "all",
    reboot_allowed: Annotated[
        bool, Option("--reboot-allowed", help="Same as for rpk redpanda tune.")
    ] = False,
    root: Annotated[str, Option("--root", metavar="DIR", help="Same as for rpk redpanda tune.")] = "",
) -> None:
    """List the tuners.

    ENABLED is the tuner's setting in redpanda.yaml. SUPPORTED shows whether the tuner can run on this host with the given
    flags.
    """
    run = current()
    session = open_session(
        run,
        TuneFlags(
            mode=mode, disks=split(disks), nics=split(nic), directories=split(dirs),
            cpu_set=given_cpu_set(context, cpu_set), reboot_allowed=reboot_allowed, root=root,
        ),
    )  # fmt: skip
    reasons = {each.name: each.unsupported for each in plan_for(session, list(TUNERS))}
    rows = []
    for name, tuner in TUNERS.items():
        reason = reasons[name]
        rows.append(
            {
                "name": name,
                "enabled": name in session.parameters.enabled,
                "supported": reason is None,
                "unsupported_reason": reason or "",
                "key": f"rpk.{tuner.key}",
                "summary": tuner.summary,
            }
        )
    run.out.table(COLUMNS, rows)

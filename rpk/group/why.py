"""`rpk group why`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.config.durations import parse_duration
from rpk.config.run import current
from rpk.group.diagnosis import FATAL, Cause, catch_up, diagnose, healthy_summary, refusals
from rpk.out.errors import Unhealthy
from rpk.out.tables import Column, Pairs, Table, Text

EXAMPLES = (
    ("rpk group why billing", "find the cause of the lag"),
    ("rpk group why billing --for 30s", "sample longer, for consumers that commit infrequently"),
    ("rpk group why billing --strict --format json", "print JSON, and fail on warnings too"),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean",
    "group": "string",
    "state": "string",
    "members": "integer",
    "self_assigned": "boolean: offsets advanced although the group had no members",
    "lag": "integer, records; transaction markers and aborted records at the end of a partition do not count",
    "written_per_second": "number",
    "committed_per_second": "number",
    "catch_up_seconds": "number: time to clear the backlog at the sampled rates; 0 without one, null if it does not shrink",
    "seconds": "number: length of the sampling period",
    "causes": "list of {cause, severity, finding, evidence, fix}; cause is no_members, rebalancing, open_transaction, no_commits, too_slow, unread_partitions, hot_partition or throttled, severity fatal or warning",
    "refusals": "list of {cause, severity, finding, evidence, fix}: the brokers' recent refusals of the group's consumers; cause is the kind of condition",
}


def command(
    group: Annotated[str, Argument(help="Group name.")],
    duration: Annotated[
        str, Option("--for", metavar="DURATION", help="How long to sample the group if it lags.")
    ] = "6s",
    strict: Annotated[bool, Option("--strict", help="Exit with status 10 on warnings too.")] = False,
) -> None:
    """Diagnose a group's lag and suggest fixes.

    Samples the group for a few seconds and checks for: no members, repeated rebalances, a blocking open transaction,
    consumers that do not commit or are too slow, unread partitions, a hot partition, and quota throttling.
    If the lag is shrinking, it estimates how long the group needs to catch up.
    If the brokers have refused the group's joins or commits, their reason and fix are shown; this needs the Admin API.

    Consumers that assign their own partitions, such as Flink's, commit without joining the group. An empty group is
    treated as active if its offsets advance; set --for above the commit or checkpoint interval.

    The exit status is 10 if the group is stuck or its lag is growing.
    """
    run = current()
    seconds = parse_duration(duration, option_name="--for")
    with connect(run, timeout_s=run.timeout_s() + seconds) as client:
        history, causes = diagnose(run, client, group, seconds)
    causes, refused = (
        [each._replace(fix=run.for_cluster(each.fix)) for each in found]
        for found in (causes, refusals(history))
    )
    bad = [each for each in causes if strict or each.severity == FATAL]
    written, read = history.rates
    catch_up_s = history.catch_up_s
    data = {
        "ok": not bad,
        "group": group,
        "state": history.last.state,
        "members": len(history.last.members),
        "self_assigned": history.self_assigned,
        "lag": history.lag,
        "written_per_second": round(written, 1),
        "committed_per_second": round(read, 1),
        "catch_up_seconds": None if catch_up_s is None else round(catch_up_s, 1),
        "seconds": round(history.seconds, 1),
        "causes": [each._asdict() for each in causes],
        "refusals": [each._asdict() for each in refused],
    }
    summary = Pairs(
        [
            ("GROUP", group),
            ("STATE", history.last.state),
            ("MEMBERS", len(history.last.members)),
            ("LAG", history.lag),
        ]
    )
    if causes:
        rows = [each._asdict() for each in causes]
        columns = (Column("SEVERITY", "severity"), Column("CAUSE", "cause"), Column("FINDING", "finding"))
        estimate = [Text(text)] if (text := catch_up(history)) else []
        run.out.document(
            data, summary, *estimate, Table(columns, rows), _details(causes, "DETAILS AND FIXES")
        )
    else:
        refusal = [_details(refused, "REFUSED BY THE BROKERS")] if refused else []
        run.out.document(data, summary, Text(healthy_summary(history)), *refusal)
    if bad:
        raise Unhealthy(f"group {group} is lagging: {bad[0].finding}", cause=bad[0].evidence, hint=bad[0].fix)


def _details(causes: list[Cause], title: str) -> Text:
    lines = (line for each in causes for line in (f"{each.finding}: {each.evidence}", f"  {each.fix}"))
    return Text(*lines, title=title)

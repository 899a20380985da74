"""`rpk group describe`."""

from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.errors import GROUP_ID_NOT_FOUND
from rpk.client.kafka.model import SHARE
from rpk.config.expressions import expressions, matching
from rpk.config.keys import suggestion
from rpk.config.run import current
from rpk.config.shared_flags import Regex
from rpk.group.lag import PartitionLag, by_topic, lags
from rpk.out.colour import is_terminal, terminal_width
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import Column, Pairs, Table

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription, Member
    from rpk.out.tables import View

EXAMPLES = (
    ("rpk group describe billing", "show members, offsets and lag"),
    ("rpk group describe billing -t", "show the lag of each topic"),
    ("rpk group describe 'app-.*' -r --format json", "print the matching groups as JSON"),
)
OUTPUT = {
    "group_name": "string",
    "coordinator_node": "integer",
    "state": "string",
    "balancer": "string",
    "members": "integer",
    "total_lag": "integer",
    "error": "object or null",
    "partitions": "list of {topic, partition, current_offset, log_start_offset, log_end_offset, lag, member_id, …}",
    "members_details": "list of {member_id, instance_id, client_id, host, topics, assigned}",
}

MEMBER_KEYS = ("member_id", "instance_id", "client_id", "host")
NUMBERS = ("current_offset", "log_start_offset", "log_end_offset", "lag")


def command(
    groups: Annotated[list[str], Argument(help="Group names, or regular expressions with -r.")],
    print_lag_per_topic: Annotated[
        bool, Option("--print-lag-per-topic", "-t", help="Print the lag of each topic.")
    ] = False,
    print_commits: Annotated[
        bool, Option("--print-commits", "-c", help="Print only the partitions.")
    ] = False,
    print_summary: Annotated[bool, Option("--print-summary", "-s", help="Print only the summary.")] = False,
    regex: Regex = False,
    instance_id: Annotated[
        bool, Option("--instance-ID", "-i", help="Show the instance IDs of static members.")
    ] = False,
) -> None:
    """Show the members, offsets and lag of groups.

    Members are listed in a separate table on a narrow terminal (--format wide keeps one table), and for share
    groups, whose members read the same partitions.

    A dash means that there is no committed offset, or no offset to compare it with. For a partition without a
    committed offset, the lag is the whole log. A group that does not exist is shown as Dead, and the exit status is
    5 (1 if other groups were shown). It is also 1 if a partition is unavailable, since the total lag omits it.
    """
    run = current()
    if print_commits and (print_summary or print_lag_per_topic):
        raise UsageError("--print-commits cannot be combined with --print-summary or --print-lag-per-topic")
    with connect(run) as client:
        names = list(dict.fromkeys(groups))
        errors: dict[int, RpkError] = {}
        if regex:
            patterns = expressions(names)
            listings, errors = client.groups.list()
            names = matching([each.name for each in listings], patterns)
            if not names:
                run.out.notice("no group matches")
        described = [GroupReport(client, group) for group in client.groups.describe(names)]
        fitted = is_terminal(run.out.stdout) and run.out.format == "text"
        width = terminal_width(run.out.stdout, run.environment) if fitted else 0
        views: list[View] = []
        for each in described:
            if print_lag_per_topic:
                views += per_topic_views(each)
            else:
                views += each.views(
                    summary=not print_commits, commits=not print_summary, instances=instance_id, width=width
                )
        run.out.emit([each.data() for each in described], *views)
        raise_first_error(client, described)
        for each in described:
            if unavailable := [lag.unavailable for lag in each.partitions if lag.unavailable is not None]:
                raise OperationFailed(
                    f"the total lag of group {each.group.name} omits {len(unavailable)} of {len(each.partitions)} partitions",
                    cause=unavailable[0].message,
                    hint="check for down brokers with rpk cluster health",
                )
        if errors:
            raise OperationFailed(
                "more groups may match: not all groups could be listed",
                cause="; ".join(error.message for error in errors.values()),
                hint="check for down brokers with rpk cluster health",
            )


class GroupReport:
    """A group's description, with its lag and any error."""

    def __init__(self, client: KafkaClient, group: GroupDescription) -> None:
        self.group = group
        self.error = group.error
        self.partitions: list[PartitionLag] = []
        if self.error is None:
            try:
                self.partitions = lags(client, group)
            except RpkError as error:
                self.error = error
        if (self.error is None and group.state == "Dead" and not self.partitions) or (
            self.error is not None and self.error.code == GROUP_ID_NOT_FOUND
        ):
            self.error = NotFound(
                f"group {group.name} does not exist", name="GROUP_ID_NOT_FOUND", code=GROUP_ID_NOT_FOUND
            )

    @property
    def total_lag(self) -> int:
        """The number of records not yet consumed."""
        return sum(each.lag or 0 for each in self.partitions)

    @property
    def problem(self) -> str:
        """The error as a table cell: its name and the broker's message."""
        return ItemResult(self.group.name, self.error).status

    def data(self) -> dict[str, object]:
        """Return the group's JSON output."""
        group = self.group
        return {
            "group_name": group.name,
            "coordinator_node": group.coordinator,
            "state": group.state,
            "balancer": group.protocol,
            "members": len(group.members),
            "total_lag": self.total_lag,
            "error": self.error.as_json() if self.error is not None else None,
            "partitions": [numbered(each.row()) for each in self.partitions],
            "members_details": [member_data(member) for member in group.members],
        }

    def views(self, *, summary: bool, commits: bool, instances: bool, width: int = 0) -> list[View]:
        """Return the summary and the partition table, fitted to a terminal of `width` columns (0: unlimited)."""
        shown: list[View] = []
        if summary:
            group = self.group
            pairs: list[tuple[str, object]] = [
                ("GROUP", group.name),
                ("COORDINATOR", group.coordinator),
                ("STATE", group.state),
                ("BALANCER", group.protocol),
                ("MEMBERS", len(group.members)),
                ("TOTAL-LAG", self.total_lag),
            ]
            if self.error is not None and not isinstance(
                self.error, NotFound
            ):  # the state Dead already shows that
                pairs.append(("ERROR", self.problem))
            shown.append(Pairs(pairs))
        if commits and self.partitions:
            table = self.table(instances=instances)
            if self.group.protocol_type == SHARE:
                shown += self.share_group_tables(table)
            elif width and max(map(len, table.lines())) > width:
                shown += self.narrow_tables(table)
            else:
                shown.append(table)
        return shown

    def share_group_tables(self, table: Table) -> list[View]:
        """Split a share group's table into partitions and members, since several members may read one partition."""
        columns = [column for column in table.columns if column.key not in MEMBER_KEYS]
        rows: list[dict[str, object]] = [
            {
                **member_data(member),
                "assigned": ",".join(f"{topic}/{index}" for topic, index in member.assigned),
            }
            for member in self.group.members
        ]
        member_columns = [column for column in table.columns if column.key in MEMBER_KEYS]
        members = [Table([*member_columns, Column("PARTITIONS", "assigned")], rows)] if rows else []
        return [Table(columns, table.rows), *members]

    def narrow_tables(self, table: Table) -> list[View]:
        """Move the long member columns to a separate table, to which the partition table refers by number."""
        members = {member.member_id: at for at, member in enumerate(self.group.members, 1)}
        columns = [column for column in table.columns if column.key not in MEMBER_KEYS]
        if not members:
            return [Table(columns, table.rows)]
        rows = [{**row, "member": members.get(str(row["member_id"]))} for row in table.rows]
        numbered = [{**member_data(member), "member": at} for at, member in enumerate(self.group.members, 1)]
        member_columns = [column for column in table.columns if column.key in MEMBER_KEYS]
        return [
            Table([*columns, Column("MEMBER", "member")], rows),
            Table([Column("MEMBER", "member"), *member_columns], numbered),
        ]

    def table(self, *, instances: bool) -> Table:
        """Return the partition table. INSTANCE-ID and ERROR appear only when needed."""
        rows = [each.row() for each in self.partitions]
        columns = [
            Column("TOPIC", "topic"),
            Column("PARTITION", "partition"),
            Column("CURRENT-OFFSET", "current_offset"),
            Column("LOG-START-OFFSET", "log_start_offset"),
            Column("LOG-END-OFFSET", "log_end_offset"),
            Column("LAG", "lag"),
            Column("MEMBER-ID", "member_id"),
        ]
        if instances or any(row["instance_id"] for row in rows):
            columns.append(Column("INSTANCE-ID", "instance_id"))
        columns += [Column("CLIENT-ID", "client_id"), Column("HOST", "host")]
        if any(row["error"] for row in rows):
            columns.append(Column("ERROR", "error"))
        return Table(columns, rows)


def numbered(row: dict[str, object]) -> dict[str, object]:
    """Replace missing offsets and lags with -1, so that scripts can compare numbers."""
    return {key: -1 if value is None and key in NUMBERS else value for key, value in row.items()}


def member_data(member: Member) -> dict[str, object]:
    """Return a member's JSON output."""
    return {
        "member_id": member.member_id,
        "instance_id": member.instance_id,
        "client_id": member.client_id,
        "host": member.host,
        "topics": list(member.topics),
        "assigned": [{"topic": topic, "partition": index} for topic, index in member.assigned],
    }


def per_topic_views(each: GroupReport) -> list[View]:
    """Return a group's summary and a table of its lag per topic."""
    rows = [{"topic": topic, "lag": lag} for topic, lag in by_topic(each.partitions).items()]
    summary = each.views(summary=True, commits=False, instances=False)
    return [*summary, Table((Column("TOPIC", "topic"), Column("LAG", "lag")), rows)]


def raise_first_error(client: KafkaClient, described: list[GroupReport]) -> None:
    """Raise when a group could not be described."""
    failed = [each for each in described if each.error is not None]
    if not failed:
        return
    error = failed[0].error
    if len(described) > 1 or error is None:
        results = [ItemResult(each.group.name, each.error) for each in failed]
        raise items_failed("group", results, len(described))
    if isinstance(error, NotFound):
        listings, _ = client.groups.list()
        near = suggestion(failed[0].group.name, [each.name for each in listings])
        error.hint = f"did you mean {near}?" if near else "list the groups with rpk group list"
    raise error

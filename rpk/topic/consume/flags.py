"""The arguments and flags of `rpk topic consume`."""

from dataclasses import dataclass
from typing import Annotated

from typer import Argument, Option

from rpk.config.flag_values import size_option
from rpk.config.parameters import VERBATIM

BALANCERS = ("cooperative-sticky", "range", "roundrobin")


@dataclass(kw_only=True)
class ConsumeFlags:
    """The command line, before validation."""

    topics: Annotated[list[str], Argument(help="Topic names, or regular expressions with -r.")]
    offset: Annotated[
        str,
        Option(
            "-o",
            "--offset",
            metavar="RANGE",
            help="Offset or range to read: start, end, :end, +N, -N, N:M, @-1h, @T1:T2.",
        ),
    ] = "start"
    partitions: Annotated[
        list[str] | None,
        Option(
            "-p",
            "--partitions",
            metavar="LIST",
            help="Read only these partitions (comma-separated, repeatable).",
        ),
    ] = None
    regex: Annotated[
        bool, Option("-r", "--regex", help="Treat the names as regular expressions that match whole names.")
    ] = False
    group: Annotated[
        str,
        Option("-g", "--group", help="Consume as a member of this group, and commit the printed records."),
    ] = ""
    exec_: Annotated[
        str | None,
        Option(
            "--exec",
            metavar="CMD",
            help="Run this shell command for each record, with the record on its stdin; a group commits on success.",
        ),
    ] = None
    session_timeout: Annotated[
        str,
        Option(
            "--session-timeout",
            metavar="DURATION",
            help="How long the group waits for this member after it is killed or disconnected.",
        ),
    ] = "45s"
    balancer: Annotated[
        str,
        Option(
            "-b",
            "--balancer",
            help="Partition assignment strategy of the group: cooperative-sticky, range or roundrobin.",
        ),
    ] = "cooperative-sticky"
    num: Annotated[int, Option("-n", "--num", help="Stop after this many records; 0 means no limit.")] = 0
    format: Annotated[
        str,
        Option(
            "-f",
            "--format",
            metavar="FORMAT",
            help="Record format: json, ndjson, value, kcat, or a layout.",
        ),
        VERBATIM,
    ] = "json"
    pretty_print: Annotated[
        bool,
        Option(
            "--pretty-print/--no-pretty-print", help="Indent JSON instead of printing one record per line."
        ),
    ] = True
    meta_only: Annotated[
        bool, Option("--meta-only", help="In JSON, print the size of each value instead of the value.")
    ] = False
    tail: Annotated[
        int | None,
        Option("--tail", metavar="N", help="Start N records before the end of each partition."),
    ] = None
    num_per_partition: Annotated[
        int, Option("--num-per-partition", help="Stop reading a partition after this many records.")
    ] = 0
    idle_timeout: Annotated[
        str,
        Option(
            "--idle-timeout",
            metavar="DURATION",
            help="Stop when there has been nothing to read for this long.",
        ),
    ] = "0"
    grep: Annotated[
        list[str] | None,
        Option(
            "-G",
            "--grep",
            metavar="SPEC",
            help="Print only records that match k:RE, v:RE or h:NAME=RE; a leading ! negates.",
        ),
    ] = None
    filter_key: Annotated[
        list[str] | None,
        Option(
            "--filter-key",
            metavar="GLOB",
            help="Print only records whose whole key matches; if repeated, any of them.",
        ),
    ] = None
    filter_value: Annotated[
        list[str] | None,
        Option(
            "--filter-value",
            metavar="GLOB",
            help="Print only records whose whole value matches; if repeated, any of them.",
        ),
    ] = None
    filter_header: Annotated[
        list[str] | None,
        Option("--filter-header", metavar="NAME=GLOB", help="Print only records with a matching header."),
    ] = None
    read_committed: Annotated[
        bool,
        Option("--read-committed/--no-read-committed", help="Skip records of open and aborted transactions."),
    ] = True
    print_control_records: Annotated[
        bool, Option("--print-control-records", help="Also print transaction markers.")
    ] = False
    rack: Annotated[
        str, Option("--rack", help="Rack of this client, for fetching from the nearest replica."), VERBATIM
    ] = ""
    raw: Annotated[bool, Option("--raw", help="Do not escape control bytes on a terminal.")] = False
    translate: Annotated[
        str,
        Option(
            "--translate",
            metavar="CMD",
            help="Pipe each value through this command; a failure stops the read.",
        ),
    ] = ""
    fetch_max_bytes: Annotated[
        int,
        Option(
            "--fetch-max-bytes",
            metavar="SIZE",
            parser=size_option("--fetch-max-bytes"),
            help="Maximum size of a fetch from one broker. By default, fetches from nearby brokers are smaller.",
        ),
    ] = 1 << 20
    fetch_max_wait: Annotated[
        str,
        Option(
            "--fetch-max-wait",
            metavar="DURATION",
            help="Maximum time that a broker waits for records. Default globals.fetch_max_wait.",
        ),
        VERBATIM,
    ] = ""
    fetch_max_partition_bytes: Annotated[
        int,
        Option(
            "--fetch-max-partition-bytes",
            metavar="SIZE",
            parser=size_option("--fetch-max-partition-bytes"),
            help="Maximum size of a fetch from one partition.",
        ),
    ] = 1 << 20
    use_schema_registry: Annotated[
        list[str] | None,
        Option(
            "--use-schema-registry",
            metavar="PARTS",
            help="Decode key, value or both with the Schema Registry.",
        ),
    ] = None
    commit: Annotated[bool, Option("--commit", hidden=True)] = False
    display: Annotated[
        bool,
        Option(
            "--display",
            help="Decode records for reading, as the console does: with decimals, dates, defaults and unescaped text.",
        ),
    ] = False
    full_scan: Annotated[
        bool,
        Option(
            "--full-scan/--no-full-scan", help="Search to the end of the log for the records of a time range."
        ),
    ] = True

"""`rpk topic consume`: reads records from topics and prints them."""

from rpk.config.parameters import with_flags
from rpk.config.run import current
from rpk.topic.collector import collect_infrequently
from rpk.topic.consume.flags import BALANCERS, ConsumeFlags

CHANGES_WITH = ("group", "exec_")
BARE = {"--use-schema-registry": "key,value"}
COMPLETIONS = {
    "offset": lambda: ("start", "end", ":end", "@-1h", "@-1h:end"),
    "balancer": lambda: BALANCERS,
}

EXAMPLES = (
    ("rpk topic consume orders", "print all records as JSON, then wait for new ones"),
    (r"rpk topic consume orders -o :end -f '%k %v\n'", "print the existing keys and values, then exit"),
    ("rpk topic consume orders -o @-1h:end --grep v:error", "search the values of the last hour"),
    ("rpk topic consume orders --tail 5 -o :end", "print the last five records of each partition"),
    (
        r"rpk topic consume orders --tail 10 -o :end -f '%d %v\n' | sort -sn | tail",
        "print the last ten records across partitions, by timestamp",
    ),
    (r"rpk topic consume orders -o :end -f '\n' | wc -l", "count the records"),
    ("rpk topic consume images -n 1 -f %v > logo.png", "save a binary value as a file"),
    ("rpk topic consume orders -g billing -n 10", "read ten records as a member of a group"),
    (
        "rpk topic consume orders -o :end -f ndjson > orders.ndjson",
        "dump a topic; restore it with rpk topic produce -f json --keep-partitions",
    ),
    (
        "rpk topic consume orders -g workers -o :end --exec ./handle.sh",
        "run a job for each record, and commit those that succeed",
    ),
    ("rpk topic consume orders --use-schema-registry -n 1", "decode records with their schemas"),
)
FLAG_GROUPS = (
    ("Flags", "--offset --num --format --group --partitions --regex --tail"),
    (
        "Filter and limit flags",
        "--grep --filter-key --filter-value --filter-header --read-committed --num-per-partition --idle-timeout",
    ),
    (
        "Output flags",
        "--use-schema-registry --display --pretty-print --meta-only --print-control-records --raw --translate --exec",
    ),
    ("Group flags", "--session-timeout --balancer"),
    ("Fetch flags", "--full-scan --rack --fetch-max-bytes --fetch-max-partition-bytes --fetch-max-wait"),
)
OUTPUT = {
    "topic": "string",
    "key": "string, absent when null",
    "key_encoding": "base64, only where the key is not UTF-8",
    "value": "string, absent when null",
    "value_encoding": "base64, only where the value is not UTF-8",
    "value_size": "integer, with --meta-only",
    "headers": "list of {key, value}, absent when none",
    "timestamp": "integer, milliseconds",
    "partition": "integer",
    "offset": "integer",
}


@with_flags(ConsumeFlags)
def command(flags: ConsumeFlags) -> None:
    r"""Read records and print them.

    Runs until interrupted, unless the range has an end (`-o :end`) or you set -n, --num-per-partition,
    --idle-timeout or --timeout. The range is resolved once, at startup; an end offset past the end of the log means
    the current end. Without an end or --partitions, added partitions and new matches of --regex are read too, from
    their start.

    Only committed records are printed, unless --read-committed=false. If an open transaction hides committed records
    of a range, the read waits for it for two minutes, or --timeout. A record must match every kind of filter.

    Exit status 0 means that everything requested was printed. It is 3 if a timeout expires before -n records or the
    whole range have been read, or the brokers stay unavailable; 1 if records are deleted before they are read; and 5
    if the topic is deleted or recreated. A stale read replica gives 1 if its source topic is gone, otherwise 3.
    Outages and rebalances do not count as idle time.

    A group commits records once they are decoded and written to stdout; `-o :end` drains the group. On Linux, it
    commits records in a pipe only once they are read. To commit only processed records, use --exec: the
    command gets the formatted record on stdin, and RECORD_TOPIC, RECORD_PARTITION and RECORD_OFFSET in its
    environment. Its first failure stops the read.

    The checksum of every batch is verified. At a corrupt batch, the command prints the preceding records and fails
    with the topic, partition and offset.

    A layout consists of literal text, the escapes \t \n \r \\ \xNN, and verbs: %t topic, %k key, %v value, %p
    partition, %o offset, %d timestamp, %e leader epoch, %h{...} headers, %H header count, %K %V %T sizes, %i record
    counter, %x %y producer ID and epoch, %a{...} attributes, %[ %| %] log start offset, last stable offset and high
    watermark. Modifiers go in braces: %v{hex}, %k{base64}, %v{unpack[iq]}, %o{big64}, %d{strftime[%F %T]},
    %d{go[2006-01-02]}.

    Control bytes are escaped on a terminal; piped output is exact.
    """
    run = current()
    collect_infrequently()
    # Help needs neither.
    from rpk.topic.consume.plan import plan
    from rpk.topic.consume.run import execute

    execute(run, plan(run, flags))

"""`rpk topic produce`: reads records from stdin and produces them."""

from rpk.config.parameters import with_flags
from rpk.config.run import current
from rpk.topic.collector import collect_infrequently
from rpk.topic.produce_flags import ProduceFlags

EXAMPLES = (
    ("echo hello | rpk topic produce orders", "produce one record per line"),
    (
        r"rpk topic produce orders -f '%k %v\n' < pairs.txt",
        "read a key and a value, separated by a space, from each line",
    ),
    (
        "rpk topic produce orders -f csv --key-column id < orders.csv",
        "load a CSV file, one JSON object per row",
    ),
    ("rpk topic produce orders -f csv --columns id,total < rows.csv", "load a CSV file that has no header"),
    (
        "rpk topic produce orders -f json --keep-partitions < orders.ndjson",
        "restore a dump made by rpk topic consume",
    ),
    (
        "rpk topic consume a -o :end | rpk topic produce b -f json",
        "repartition records by key (rpk topic copy makes an exact copy)",
    ),
    (
        r"rpk topic produce -f '%T{ascii} %t %V{big32}%v' < records.bin",
        "read the topic and sizes from the input",
    ),
    (
        "rpk topic produce orders --schema-id topic < orders.json",
        "encode one JSON value per line with the topic's schema",
    ),
    ("rpk topic produce orders --transactional-id nightly < export.txt", "produce all lines atomically"),
    ("rpk topic produce images -f %v < logo.png", "produce a whole file, even a binary one, as one record"),
    ("echo | rpk topic produce orders -k user-1 -Z", "produce a tombstone for a key"),
)
FLAG_GROUPS = (
    ("Flags", "--format --key --header --partition --partitioner --output-format --dry-run"),
    ("Input flags", "--columns --key-column --separator --keep-partitions --tombstone --strict"),
    ("Schema flags", "--schema-id --schema-key-id --schema-type --schema-key-type"),
    (
        "Delivery flags",
        "--acks --compression --transactional-id --delivery-timeout --max-message-bytes --allow-auto-topic-creation",
    ),
)
OUTPUT = {"(record format)": "the --output-format layout, for each acknowledged record"}
COMPLETIONS = {
    "format": lambda: ("json", "ndjson", "kcat", "value", "csv", "tsv"),
    "output_format": lambda: (r"%o\n", r"%p:%o\n"),
    "compression": lambda: ("none", "gzip", "snappy", "lz4", "zstd"),
    "partitioner": lambda: ("java", "librdkafka", "sarama"),
    "acks": lambda: ("-1", "0", "1"),
}


@with_flags(ProduceFlags)
def command(flags: ProduceFlags) -> None:
    r"""Read records from stdin and produce them.

    A layout consists of literal text, the escapes \t \n \r \\ \xNN, and verbs: %v value, %k key, %t topic, %p
    partition, %d timestamp in milliseconds, %H header count followed by %h{...} headers, %V %K %T sizes. A size
    precedes its field; a field without a size ends at the next literal text. Modifiers go in braces: hex, base64,
    json and re[...] for text; big32, hex8, ascii and others for numbers. A layout that ends with \n reads
    lines of text, without a byte order mark or the CR of Windows; end it with \x0a to keep every byte.

    By default the producer is idempotent, waits for all in-sync replicas, and prints each acknowledgement. If a
    record cannot be read or produced, the exit status is 1, and stderr shows how many records were read,
    acknowledged and failed. With -f json, a topic on the command line overrides the record's topic. A record whose
    timestamp is past the topic's retention is refused.

    With --schema-id or --schema-key-id, the input is JSON, which is encoded with the schema and prefixed with the
    schema ID. Reading stops at the first record that does not match the schema. Blank lines are skipped, or
    produced as tombstones with -Z.

    With -f csv or tsv, each row becomes a JSON object with the names in the header row or in --columns. Its values
    are strings, unless --schema-id gives them other types. If two separators fit the input, name the right one with
    --separator.

    With --transactional-id, read-committed consumers see all records at once, after the whole input has been
    produced. Any failure, including Ctrl-C, aborts the transaction. The transaction times out after 15 minutes, and
    another producer with the same ID aborts it.
    """
    run = current()
    collect_infrequently()
    from rpk.topic import produce_plan, produce_run  # help needs neither

    produce_run.execute(run, produce_plan.plan(run, flags))

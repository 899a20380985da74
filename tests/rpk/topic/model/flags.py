"""Every flag of `consume` and `produce`: the model covers it, or gives the reason why not."""

from collections import defaultdict

CONSUME = (
    "-o --offset=", "-n --num=", "-f --format=", "-g --group=", "-p --partitions=", "-r --regex", "--tail=",
    "-G --grep=", "--filter-key=", "--filter-value=", "--filter-header=", "--read-committed",
    "--num-per-partition=", "--idle-timeout=", "--timeout=", "--pretty-print", "--no-pretty-print",
    "--meta-only", "--translate=", "--exec=", "--full-scan", "--no-full-scan", "--no-read-committed",
    # These must not change the result.
    "--raw", "--session-timeout=", "-b --balancer=", "--rack=", "--fetch-max-bytes=",
    "--fetch-max-partition-bytes=", "--fetch-max-wait=",
)  # fmt: skip
PRODUCE = (
    "-f --format=", "-k --key=", "-H --header=", "-p --partition=", "--partitioner=", "-o --output-format=",
    "--dry-run", "--keep-partitions", "-Z --tombstone", "--strict", "--transactional-id=",
    # These must not change the result.
    "--acks=", "-z --compression=", "--delivery-timeout=", "--max-message-bytes=",
)  # fmt: skip
COVERED = {"consume": CONSUME, "produce": PRODUCE}
"""The spellings of each flag. A final `=` means that it takes a value."""

_SCHEMAS = "needs a Schema Registry, and a model of three schema languages"
_CSV = "CSV is only an input format, so it has no round trip"
EXCLUDED = {
    "consume": {
        "--use-schema-registry": _SCHEMAS,
        "--display": _SCHEMAS,
        "--print-control-records": "the manual does not specify the key, value or timestamp of a marker",
    },
    "produce": {
        "--schema-id": _SCHEMAS,
        "--schema-key-id": _SCHEMAS,
        "--schema-type": _SCHEMAS,
        "--schema-key-type": _SCHEMAS,
        "--columns": _CSV,
        "--key-column": _CSV,
        "--separator": _CSV,
        "--allow-auto-topic-creation": "the broker's defaults decide the partitions and the retention",
    },
}


def long_name(spellings: str) -> str:
    return spellings.split()[-1].rstrip("=")


class CommandLine:
    """The arguments after `rpk topic`. Raises KeyError for a flag that the model does not cover."""

    def __init__(self, argv: list[str]) -> None:
        known = {name: each for each in COVERED[argv[0]] for name in each.rstrip("=").split()}
        self.topics: list[str] = []
        self.flags: dict[str, list[str]] = defaultdict(list)
        words = iter(argv[1:])
        for word in words:
            if not word.startswith("-"):
                self.topics.append(word)
                continue
            name, equals, value = word.partition("=")
            if not equals:
                value = next(words) if known[name].endswith("=") else "true"
            self.flags[long_name(known[name])].append(value)

    def every(self, flag: str) -> list[str]:
        return self.flags.get(flag, [])

    def get(self, flag: str, default: str | None = None) -> str | None:
        return self.flags.get(flag, [default])[-1]

    def is_set(self, flag: str, default: bool = False) -> bool:
        if f"--no-{flag[2:]}" in self.flags:
            return False
        return self.get(flag, str(default).lower()) == "true"

"""Draws logs and command lines from seeds. Small vocabularies make filters and boundaries hit often."""

from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, timezone
from functools import cache
from random import Random

from tests.rpk.topic.model import consume, formats
from tests.rpk.topic.model.logs import Log, Place, Record, Unspecified, Write

SEEDS_PER_LIBRARY = 20
EPOCH_S = 1_769_853_600
LONG_LOG_RECORDS = 1100
JOBS_MAX = 12
"""The most records for which a case starts a shell."""

KEYS = (
    None, b"", b"a", b"b", b"user-1", b"user-1", b"user-2", b"user-10", b"superuser-1", b"User-1",
    b"user-1\n", b"user.1", "user-é".encode(), "日本".encode(), b"\xff\x00\x80", b"user-\xff",
)  # fmt: skip
VALUES = (
    None, b"", b"ok", b"not ok", b"OK", b"error", b"an error: 42", b"two\nlines", b"line\n", b" padded ",
    b'{"a": [1, "\\"]}', "Zürich".encode(), "Łódź 🙂".encode(), b"\x80\x00\xfe", b"\x00\x1b\t", b"x" * 700,
)  # fmt: skip
HEADER_NAMES = ("source", "source", "trace", "größe")
HEADER_VALUES = (None, b"", b"cli", b"client", b"web", b"a=b", "é".encode(), b"\xfe")
KEY_GLOBS = (
    "user-1", "user-1", "user-2", "a", "b", "user-?", "user-*", "*user-1", "user.1", "[ab]", "[!a]", "*", "??",
    "user-[0-9]", "user-[éè]", "U*", "user-1*", "?*1",
)  # fmt: skip
VALUE_GLOBS = (
    "ok",
    "error",
    "*error*",
    "two*",
    "*lines",
    "line",
    "Z?rich",
    "*ź ?",
    "*",
    "[a-o]*",
    "??",
    "{*}",
)
HEADER_GLOBS = ("source=cli", "source=cli*", "source=*", "trace=?", "größe=*", "trace=a=b", "source=web")
GREPS = ("k:user", "k:^user-[0-9]", "k:é", "v:error", "v:^ok$", "v:ok|rich", "h:source=cli", "h:trace=^w")
LAYOUTS = (
    r"%t/%p/%o %k=%v\n", r"%t %p %o %d\n", r"%i\t%k{hex}\t%v{base64}\t%o\r\n", r"%t%p%o{big64}%V{big32}%v",
    r"%t %p %o %K %V %T %H %h{%k=%v;}\x00", r"%d{strftime[%F %T]} %t %p %o\\\n", r"%t %p %o %[ %| %]\n",
)  # fmt: skip
ANONYMOUS_LAYOUTS = ("value", r"%k %v\n", r"\n")
"""These print the same for many records, so the number of merges grows quickly with the partitions."""
LOSSLESS_LAYOUTS = (
    r"%K{big32}%k%V{big32}%v", r"%p %d k%k{hex} v%v{base64}\n", r"%K{big32}%k%V{big32}%v%H{big32}%h{%K %k%V %v}",
)  # fmt: skip
SCANS = ("--full-scan", "--full-scan=false", "--no-full-scan")
HARMLESS = (
    ["--raw"], ["--rack", "a"], ["--fetch-max-bytes", "2KiB"], ["--fetch-max-partition-bytes", "1KiB"],
    ["--fetch-max-wait", "10ms"],
)  # fmt: skip


@dataclass(frozen=True)
class Library:
    """Topics that several seeds read, and that no command changes."""

    name: str
    writes: tuple[Write, ...]
    logs: dict[Place, Log]

    @property
    def topics(self) -> list[str]:
        return sorted({topic for topic, _ in self.logs})

    def of(self, *topics: str) -> dict[Place, Log]:
        return {place: log for place, log in self.logs.items() if place[0] in topics}


def library_of(seed: int) -> Library:
    return _library(seed // SEEDS_PER_LIBRARY)


@cache
def _library(number: int) -> Library:
    rng, name = Random(f"library {number}"), f"log{number}"
    writes, logs = [], {}
    # One name contains another, so that a regular expression must match whole names.
    for topic in (f"{name}-a", f"{name}-ab", f"{name}-c"):
        partitions = [Log() for _ in range(rng.choice((1, 1, 2, 3)))]
        writes += _fill(rng, topic, partitions)
        logs |= {(topic, index): log for index, log in enumerate(partitions)}
    return Library(name, tuple(writes), logs)


def _fill(rng: Random, topic: str, logs: list[Log]) -> list[Write]:
    kinds = rng.choice(((None,), (None, "committed", "aborted"), (None, "committed", "aborted")))
    transactions = [rng.choice(kinds) for _ in range(rng.randint(2, 6))]
    if rng.random() < 0.3:
        transactions.insert(len(transactions) - rng.choice((0, 0, 1, 2)), "open")
    sizes = [rng.randint(1, 4 * len(logs)) for _ in transactions]
    if len(logs) == 1 and rng.random() < 0.15:
        transactions.insert(0, None)
        sizes.insert(0, LONG_LOG_RECORDS)
    writes, clock_ms, late_share = [], 1000 * EPOCH_S, rng.choice((0, 0.3))
    for transaction, size in zip(transactions, sizes, strict=True):
        records = []
        for _ in range(size):
            clock_ms += rng.choice((0, 1, 999, 1000, 1000))
            skew_ms = 1000 * rng.randint(-20, 10) if rng.random() < late_share else 0
            log = logs[partition := rng.randrange(len(logs))]
            record = replace(
                _record(rng), timestamp=clock_ms + skew_ms, topic=topic, partition=partition,
                offset=log.end, fate=transaction or "committed",
            )  # fmt: skip
            records.append(record)
            log.records.append(record)
            log.end += 1
        if transaction in ("committed", "aborted"):
            for partition in {record.partition for record in records}:
                logs[partition].end += 1
        writes.append(Write(tuple(records), transaction))
    is_trimmed = rng.random() < 0.4
    for log in logs:
        log.stable_end = next((each.offset for each in log.records if each.fate == "open"), log.end)
        if is_trimmed:
            log.start = min(rng.choice((0, 2, 3, 5, 8)), log.stable_end)
            log.records = [record for record in log.records if record.offset >= log.start]
    return writes


def _record(rng: Random) -> Record:
    headers = [(rng.choice(HEADER_NAMES), rng.choice(HEADER_VALUES)) for _ in range(rng.choice((0, 1, 1, 3)))]
    return Record(key=rng.choice(KEYS), value=rng.choice(VALUES), headers=tuple(headers))


def _maybe(rng: Random, share: float, *words: object) -> list[str]:
    return [str(word) for word in words] if rng.random() < share else []


def topics(rng: Random, library: Library) -> tuple[list[str], dict[Place, Log]]:
    """Return the arguments that select some topics, and their logs."""
    one, other = rng.sample(library.topics, 2)
    words, names = rng.choices(
        [
            ([one], [one]),
            ([one, other], [one, other]),
            (["-r", f"{library.name}-."], [f"{library.name}-a", f"{library.name}-c"]),
            (["--regex", one], [one]),
        ],
        (16, 2, 1, 1),
    )[0]
    return words, library.of(*names)


def commits(rng: Random, logs: dict[Place, Log]) -> dict[Place, int]:
    """Return the offsets that another client has committed."""
    if rng.random() < 0.4:
        return {}
    offsets = {at: rng.randint(log.start, log.end) for at, log in logs.items() if rng.random() < 0.8}
    place, log = rng.choice(list(logs.items()))
    if log.start and rng.random() < 0.5:
        offsets[place] = rng.randrange(log.start)
    elif rng.random() < 0.1:
        offsets[place] = log.end + rng.choice((1, 50))
    return offsets


def read(
    rng: Random, words: list[str], logs: dict[Place, Log], group: str = "", committed: dict | None = None
) -> list[str]:
    """Return a `consume` command line whose result the manual specifies."""
    while True:
        argv = ["consume", *words, *(_group(rng, group) if group else _range(rng, logs))]
        argv += [*_filters(rng), *_limits(rng), *_output(rng, logs)]
        argv += _maybe(
            rng,
            0.25,
            rng.choice(("--read-committed", "--no-read-committed", *["--read-committed=false"] * 2)),
        )
        argv += _maybe(rng, 0.15, *rng.choice(HARMLESS))
        with suppress(Unspecified):
            try:
                model = consume.Read(argv, logs, committed or {})
            except consume.WaitsForTransaction:
                if rng.random() > 0.1:  # each takes as long as twenty other cases
                    continue
                argv += ["--timeout", "3s"]
                model = consume.Read(argv, logs, committed or {})
            is_slow = model.due_count > JOBS_MAX and {"--exec", "--translate"} & {*argv}
            if not is_slow and (model.due_count or rng.random() < 0.4):
                return argv


def _group(rng: Random, group: str) -> list[str]:
    return [
        "-g", group,
        *rng.choice((*[["-o", ":end"]] * 6, [], [], ["-o", "start"], ["-o", "end"])),
        *_maybe(rng, 0.2, "-b", rng.choice(("range", "roundrobin", "cooperative-sticky"))),
        *_maybe(rng, 0.1, "--session-timeout", "30s"),
        *_maybe(rng, 0.02, *rng.choice((["-p", "0"], ["-o", "3"], ["--tail", "2"]))),
    ]  # fmt: skip


def _range(rng: Random, logs: dict[Place, Log]) -> list[str]:
    log = rng.choice(list(logs.values()))
    first = rng.choice((0, log.start, max(log.start - 1, 0), *[rng.randint(0, log.end + 1)] * 3))
    count = rng.choice((1, 2, 3, 5, 8, 1001, 1050) if len(log.records) < 1000 else (3, 1000, 1001, 1050))
    seconds = [record.timestamp // 1000 for record in log.records] or [EPOCH_S]
    since = rng.choice(seconds) + rng.choice((-1, 0, 0, 1))
    times = f"@{_time(rng, since)}", _time(rng, since + rng.choice((1, 2, 5, 12)))
    end = rng.choice((":end", ":end", ""))
    words = rng.choice(
        (
            ["-o", ":end"], ["-o", ":end"], ["--offset=:end"], rng.choice(([], ["-o", "start"], ["-o", "end"])),
            ["-o", f"{first}{end}"], ["-o", f"{first}:{first + rng.choice((1, 3, 6, 2000))}"],
            ["-o", f"+{rng.randint(1, 6)}{end}"], ["-o", f"-{count}{end}"],
            ["--tail", str(count), *(["-o", end] if end else [])], ["-o", times[0] + end],
            ["-o", ":".join(times)], ["-o", ":".join(times), rng.choice(SCANS)],
        )
    )  # fmt: skip
    numbers = sorted({str(number) for _, number in logs})
    chosen = rng.sample(numbers, rng.randint(1, len(numbers)))
    spelling = rng.choice((["-p", ",".join(chosen)], [word for each in chosen for word in ("-p", each)]))
    return words + _maybe(rng, 0.2, *spelling)


def _time(rng: Random, seconds: int) -> str:
    zone = rng.choice((UTC, timezone(timedelta(hours=1))))
    return rng.choice(
        (str(seconds), datetime.fromtimestamp(seconds, zone).isoformat().replace("+00:00", "Z"))
    )


def _filters(rng: Random) -> list[str]:
    words = []
    for _ in range(rng.choice((0, 0, 0, 1, 1, 2))):
        flag, choices = rng.choice(
            (
                ("--filter-key", KEY_GLOBS),
                ("--filter-key", KEY_GLOBS),
                ("--filter-value", VALUE_GLOBS),
                ("--filter-header", HEADER_GLOBS),
                ("--grep", (*GREPS, *(f"!{each}" for each in GREPS))),
            )
        )
        words += [word for each in rng.sample(choices, rng.choice((1, 1, 2))) for word in (flag, each)]
    return words


def _limits(rng: Random) -> list[str]:
    return [
        *_maybe(rng, 0.3, "-n", rng.choice((0, 1, 2, 3, 5, 9))),
        *_maybe(rng, 0.15, "--num-per-partition", rng.randint(1, 4)),
        *_maybe(rng, 0.15, "--idle-timeout", "20ms"),
    ]


def _output(rng: Random, logs: dict[Place, Log]) -> list[str]:
    is_small = len(logs) <= 3 and all(len(log.records) < 1000 for log in logs.values())
    layout = rng.choice((*LAYOUTS, *ANONYMOUS_LAYOUTS * is_small, *formats.JSON_FORMATS * 2, None))
    words = ["-f", layout] if layout else []
    commands = ["cat", *[consume.EXEC_FAILING.format(rng.randrange(10))] * 2]
    if layout in ("json", None):
        words += _maybe(rng, 0.5, rng.choice(("--pretty-print", "--no-pretty-print")))
    if layout in ("json", "ndjson", None):
        words += _maybe(rng, 0.2, "--meta-only")
    elif layout != "kcat":
        commands.append(consume.EXEC_WITH_NAMES)
    translator = rng.choice((consume.TRANSLATE_TO_UPPER, consume.TRANSLATE_FAILING))
    return (
        words + _maybe(rng, 0.2, "--exec", rng.choice(commands)) + _maybe(rng, 0.2, "--translate", translator)
    )


def dump(rng: Random, library: Library) -> list[str] | None:
    """Return a `consume` command line whose output `produce` can read, unless the drawn topic is blocked."""
    layout = rng.choice((*formats.JSON_FORMATS, *formats.JSON_FORMATS, *LOSSLESS_LAYOUTS))
    argv = ["consume", rng.choice(library.topics), "-o", ":end", "-f", layout]
    with suppress(Unspecified):
        consume.Read(argv, library.logs, {})
        return argv
    return None


def typed_input(rng: Random) -> tuple[str, list[Record]]:
    """Return a format, and records that it can carry."""
    layout = rng.choice(("value", r"%k %v\n", "ndjson", *LOSSLESS_LAYOUTS))
    records = [
        replace(_record(rng), timestamp=1000 * EPOCH_S + index, topic="other", partition=0, offset=index)
        for index in range(rng.randint(1, 12))
    ]
    if layout in ANONYMOUS_LAYOUTS:
        lines = (b"", b"ok", b"not ok", b" padded ", "Łódź 🙂".encode())
        keys = (b"a", b"user-1", "日本".encode())
        records = [Record(key=rng.choice(keys), value=rng.choice(lines)) for _ in records] + [
            Record(key=b"last", value=b"line")
        ]
    return layout, records


def load(rng: Random, topic: str, layout: str, partitions: int, *, is_cut: bool) -> list[str]:
    """Return a `produce` command line. The topic has every partition that the input names."""
    argv = ["produce", topic, *([] if layout == "value" and rng.random() < 0.5 else ["-f", layout])]
    placements = [[], ["--partitioner", rng.choice(("java", "librdkafka", "sarama"))]]
    if layout in formats.JSON_FORMATS:
        placements.append(["--keep-partitions"])
    if "%p" not in layout:
        placements.append(["-p", str(rng.randint(-1, partitions - 1))])
    is_strict = rng.random() < (0.5 if is_cut else 0.1)
    is_atomic = (is_cut and is_strict) or rng.random() < 0.15
    return [
        *argv,
        *rng.choice(placements),
        *(["--strict"] if is_strict else []),
        *(["--transactional-id", topic] if is_atomic else _maybe(rng, 0.2, "--acks", rng.choice((1, -1)))),
        *_maybe(rng, 0.2, "-k", "fallback"),
        *_maybe(rng, 0.2, "-H", "via:a:b", "--header", "empty:"),
        *_maybe(rng, 0.2, "-Z"),
        *_maybe(rng, 0.4, "-o", rng.choice(("", r"%t %p %o %k{hex} %v{hex}\n"))),
        *_maybe(rng, 0.4, "-z", rng.choice(("none", "gzip", "snappy", "lz4", "zstd"))),
        *_maybe(rng, 0.08, "--dry-run"),
        *_maybe(rng, 0.1, "--delivery-timeout", "1m"),
        *_maybe(rng, 0.1, "--max-message-bytes", "512KiB"),
    ]

"""CSV input and lists of names, with their flags and output formats, on a real broker."""

import csv
import io
import json
import re
from collections import defaultdict
from itertools import pairwise

from confluent_kafka import admin

from tests.compatibility.cluster_versions import PREVIOUS
from tests.compatibility.generated.comparison import Correction, Step, Subject, knows
from tests.compatibility.program import Program, released_source
from tests.compatibility.stored_broker import StoredBroker, results
from tests.compatibility.stored_contents import offsets
from tests.support.waiting import WAIT_SECONDS_MAX

TOPICS = ("orders", "users", "clicks.v1")
LOADED = "loaded"
USAGE_ERROR = 2
COLUMNS = {
    "id": ("1", "2", "007", "1.000"),
    "total": ("9.5", "2,50", "1e+05", "", "NA"),
    "Name": ("ann", "Zoë", "a;b", 'say "hi"', "two\nlines", " padded ", "x|y"),
    "day": ("2026-01-31", "31.01.2026"),
    "": ("0", "1"),
}


def generate(rng):
    """Return a command. Whatever it creates has the input's `token` in its name or in a header."""
    token = f"t{rng.getrandbits(48):012x}"
    arguments, stdin = _load(rng, token) if rng.random() < 0.45 else (_list_command(rng, token), "")
    if rng.random() < 0.2:
        arguments += ["--profile", ""]
    return {"token": token, "arguments": arguments, "stdin": stdin, "merged": rng.random() < 0.5}


def _load(rng, token):
    names = rng.sample(list(COLUMNS), rng.randint(1, 4))
    rows = [[rng.choice(COLUMNS[name]) for name in names] for _ in range(rng.randint(0, 4))]
    if rows and rng.random() < 0.15:
        rows.insert(rng.randrange(len(rows)), rng.choice(([], [""] * len(names), [*rows[0], "extra"])))
    separator, text = rng.choice(",,,;;\t|"), io.StringIO()
    quoting = rng.choice((csv.QUOTE_MINIMAL, csv.QUOTE_MINIMAL, csv.QUOTE_ALL))
    writer = csv.writer(text, delimiter=separator, lineterminator=rng.choice(("\n", "\r\n")), quoting=quoting)
    writer.writerows([names, *rows] if rng.random() < 0.8 else rows)
    start = rng.choice(("", "", "", "", "\ufeff", "\n", f"sep={separator}\n"))
    end = rng.choices((str, str.rstrip, "{}\n\n".format, '{}"open'.format), (12, 4, 3, 1))[0]
    layout = "tsv" if separator == "\t" and rng.random() < 0.7 else "csv"
    given = rng.choice((names, names, names[::-1], [name.upper() for name in names], names[1:]))
    optional = (
        (0.25, "--key-column", rng.choice((*names, *names, "absent"))),
        (0.2, "--separator", rng.choice((separator, separator, ";", "tab"))),
        (0.25, "--columns", _written(rng, given)),
        (0.1, "--dry-run"),
        (0.1, "--strict"),
        (0.1, "--key", "fallback"),
    )
    flags = [word for chance, *words in optional if rng.random() < chance for word in words]
    output = ("-o", rng.choice(("", "%k %v\n")))
    line = ["topic", "produce", LOADED, "-f", layout, "-H", f"input:{token}", *output, *flags]
    return line, start + end(text.getvalue())


def _written(rng, items):
    """Return the items as one argument, as typed or as `$(cat file)` gives them."""
    quoted = [f'"{item}"' if rng.random() < 0.1 else item for item in items]
    text = rng.choice((",", ",", ",", ", ", "\n", "\n", "\r\n", "\n\n")).join(quoted)
    return "\ufeff" * (rng.random() < 0.1) + text + rng.choices(("", ",", "\n", "\r"), (12, 1, 2, 1))[0]


def _list_command(rng, token):
    def some(items):
        return rng.sample(items, rng.choice((1, 1, 2, len(items))))

    def arguments(items):
        return some(items) if rng.random() < 0.6 else [_written(rng, some(items))]

    def flag(name, items):
        values = [""] if rng.random() < 0.08 else arguments(items)
        return [word for value in values for word in (name, value)]

    topics = [*TOPICS, "absent"] if rng.random() < 0.15 else list(TOPICS)
    own = [f"{token}-a", f"{token}.b", f"{token}_c"]
    principals = [*own, f"User:{token}", f'"CN={token},O=shop"']
    seek = ["group", "seek", token, "--allow-new-topics"]
    line = rng.choice(
        (
            ["topic", "create", *arguments(own), *rng.choice(([], ["--dry-run"], ["-c", "retention.ms=1d"]))],
            ["topic", "delete", *arguments(topics), "--dry-run"],
            ["topic", "describe", *arguments(topics), "-p"],
            ["topic", "alter-config", *arguments(topics), "--set", "retention.ms=2d", "--dry-run"],
            ["topic", "trim-prefix", "orders", "-o", "1", *flag("-p", ["0", "1"]), "--dry-run"],
            [*seek, "--to", rng.choice(("start", "end")), *flag("--topics", topics)],
            [*seek, *flag("--to-offset", ["orders/0=1", "orders/1=99", "users/0=2"])],
            [
                *("security", "acl", "create", *flag("--allow-principal", principals)),
                *(*flag("--topic", topics), *flag("--operation", ["read", "describe"])),
                *rng.choice(([], [], ["--group", ""], ["--allow-host", ""])),
            ],
        )
    )
    return [*line, *rng.choice(([], [], ["--format", "json"], ["--format", "json"], ["--format", "csv"]))]


def observe(checkout, directory, inputs):
    properties = {"auto_create_topics_enabled": False}
    with StoredBroker(directory / "broker", properties, checkout=checkout, sasl=False) as broker:
        client = broker.admin_client()
        topics = [admin.NewTopic(LOADED, 1, 1), *(admin.NewTopic(name, 2, 1) for name in TOPICS)]
        results(client.create_topics(topics))
        for name in TOPICS:
            broker.produce(name, *[(None, b"record")] * 3)
        addresses = {"RPK_BROKERS": broker.bootstrap, "RPK_ADMIN_HOSTS": broker.admin_url}
        with Program(directory / "home", checkout, **addresses) as program:
            done = [
                program.run(*each["arguments"], "--timeout=60s", stdin=each["stdin"], merged=each["merged"])
                for each in inputs
            ]
        stored = _stored(broker, client)
    return [
        [Step(result.status == 0, {**_printed(result, directory), "stored": stored[each["token"]]})]
        for each, result in zip(inputs, done, strict=True)
    ]


def _printed(result, directory):
    def lines(text):
        text = re.sub(r"127\.0\.0\.1:\d+", "ADDRESS", text.replace(str(directory), ""))
        return [_kind(line) for line in text.splitlines()]

    return {"status": result.status, "stdout": lines(result.stdout), "stderr": lines(result.stderr)}


def _kind(line):
    """Return a line without what may change: the wording of a diagnostic, new configs and random IDs."""
    if label := re.match(r"(warning|error|cause|hint): ", line):
        return label[1]
    if line.startswith('{"code":'):
        error = json.loads(line)
        return f"JSON error {error['name']} with {len(error.get('warnings', ()))} warnings"
    line = re.sub(r',?\{"key":"([\w.]+)","value":[^{}]*\}', _if_released, line)
    return re.sub(r"\b[0-9a-f]{32}\b", "ID", line)


def _if_released(config):
    return config[0].lstrip(",") if knows(released_source(PREVIOUS), config[1]) else ""


def _stored(broker, client):
    """Return the records, topics, ACLs and offsets of each token."""
    stored = defaultdict(list)
    for record in broker.read((LOADED, 0))[LOADED, 0]:
        stored[dict(record.headers())["input"].decode()].append(repr((record.key(), record.value())))
    everything = admin.AclBindingFilter(
        admin.ResourceType.ANY,
        None,
        admin.ResourcePatternType.ANY,
        None,
        None,
        admin.AclOperation.ANY,
        admin.AclPermissionType.ANY,
    )
    names = [
        *client.list_topics(timeout=WAIT_SECONDS_MAX).topics,
        *map(repr, client.describe_acls(everything).result(WAIT_SECONDS_MAX)),
        *(f"{group} {sorted(committed.items())}" for group, committed in offsets(broker).items()),
    ]
    for name in sorted(names):
        for token in set(re.findall(r"t[0-9a-f]{12}", name)):
            stored[token].append(name)
    return stored


def _warnings_move(difference):
    """Return whether the only difference is the place of warnings in the shared log of a JSON command."""
    old, new = (sorted(step.facts["stdout"]) for step in (difference.old, difference.new))
    given = difference.input
    return (
        given["merged"] and "json" in given["arguments"] and difference.changed == {"stdout"} and old == new
    )


def _ends_with_a_warning(step):
    return step.facts["stdout"][-1] == "warning"


def _reorders_columns(given):
    """Return whether the first row, split as the flags say, has the names of --columns in another order."""
    flags = dict(pairwise(given["arguments"]))
    columns = re.findall(r"\w+", flags.get("--columns", "").lower())
    declared, row = re.match(r"\ufeff?\n?(?:sep=(.)\n)?(.*)", given["stdin"].lower()).groups()
    separator = flags.get("--separator", declared or ("tab" if flags.get("-f") == "tsv" else "[,;\t|]"))
    pattern = {"tab": "\t", "|": r"\|"}.get(separator, separator)
    names = [cell.strip('"\r') for cell in re.split(pattern, row)]
    while names and not names[-1]:
        names.pop()
    return names != columns and sorted(names) == sorted(columns)


def _warn_of_reordered_columns(given, steps):
    """Expect one more warning before any other output, unless the flags are refused."""
    (step,) = steps
    if step.facts["status"] == USAGE_ERROR or not _reorders_columns(given):
        return steps
    stream = "stdout" if given["merged"] else "stderr"
    return [step.having({stream: ["warning", *step.facts[stream]]})]


SUBJECT = Subject(
    generate=generate,
    observe=observe,
    known_regression=lambda each: _warnings_move(each) and _ends_with_a_warning(each.new),
    sample=100,
    corrections={
        "`produce --columns` with a first row of those names in another order": Correction(
            _warn_of_reordered_columns,
            {
                "token": "t00000000000c",
                "arguments": [
                    *("topic", "produce", LOADED, "-f", "csv", "-H", "input:t00000000000c"),
                    *("-o", "%k %v\n", "--columns", "total,id"),
                ],
                "stdin": "id,total\n1,9.5\n",
                "merged": False,
            },
        )
    },
)

"""Consume, then produce, through every record format: no record is split or joined, or rpk failed."""

import base64
import csv
import io
import json
import random
from types import SimpleNamespace

import pytest

from rpk.out import csv_rows
from rpk.out.errors import OperationFailed
from rpk.out.records.csv_reader import CsvReader
from rpk.topic.record_formats import reader_for, writer_for
from tests.support.seeds import seeds

EXACT = ["json", "ndjson", "kcat"]
SIZED = "%K{big32}%k%V{little16}%v%H{byte}%h{%K{hex16}%k%V{big64}%v}"
ENCODED = r"%k{hex} %v{base64} %H %h{%k{base64}:%v{hex};}\n"
FRAMED = [
    r"%k{base64} %v{hex}\n", r"%K %k %V %v\n", "%V%v", "%V{byte}%v", "%V{hex4}%v", SIZED, ENCODED,
]  # fmt: skip
PIECES = [
    b"a", b"7", b" ", b"\n", b"\r", b"\r\n", b"\t", b"\0", b"|", b"=", b";", b",", b'"', b"\\", b"\xff", b"\xc3",
    b"\xed\xa0\x80", "é\u2028".encode(), b"\xef\xbb\xbf", b"null", b"x" * 256,
]  # fmt: skip


def random_record(rng, *, nulls=True):
    def data():
        return b"".join(rng.choices(PIECES, k=rng.randrange(4)))

    def field():
        return None if nulls and rng.random() < 0.1 else data()

    names = ["h", data().decode("utf-8", "surrogateescape")]
    return {
        "key": field(),
        "value": field(),
        "headers": [(rng.choice(names), field()) for _ in range(rng.randrange(4))],
    }


def rendered(format, records):
    render, _ = writer_for(format, pretty=True, meta_only=False, terminal=False, value_errors=False)
    position = {"topic": "t", "partition": 0, "offset": 0, "timestamp": (1, 1)}
    views = [
        SimpleNamespace(**{name: lambda value=value: value for name, value in (record | position).items()})
        for record in records
    ]
    return render(views)


def round_trip(format, records, rng):
    """Return the fields that the format carries, before and after, and the reader's error."""
    data = rendered(format, records)
    reader = reader_for(format, strict=False)
    after = read(reader, data, rng)
    names = sorted(reader.fields & {"key", "value", "headers"})
    before, after = (
        [[{"headers": [], **each}[name] for name in names] for each in side] for side in (records, after)
    )
    return before, after, reader.error


def read(reader, data, rng):
    cut = rng.randrange(len(data) + 1)
    records = reader.feed(data[:cut]) + reader.feed(data[cut:])
    return records + reader.finish()


@pytest.mark.parametrize("seed", seeds(1, soak=20))
@pytest.mark.parametrize("format", FRAMED)
def test_a_framed_layout_keeps_its_records_or_refuses_to_print_them(format, seed):
    rng = random.Random(seed)
    # Small batches, because a refusal covers the whole batch.
    for _ in range(200):
        records = [random_record(rng, nulls=False) for _ in range(rng.randint(1, 2))]
        try:
            before, after, error = round_trip(format, records, rng)
        except OperationFailed:
            continue
        assert (after, error) == (before, None)


@pytest.mark.parametrize(
    ("layout", "value", "printed"),
    [
        ("value", None, b"\n"),
        ("value", b"a\nb", b"a\nb\n"),
        (r"%V%v\n", b"7", b"17\n"),
        ("%V{byte}", b"x" * 255, b"\xff"),
        ("%V{bool}", b"xx", b"true"),
    ],
)
def test_a_layout_prints_fields_as_they_are(layout, value, printed):
    assert rendered(layout, [{"value": value}]) == printed


@pytest.mark.parametrize(("layout", "value"), [("%V{byte}%v", b"x" * 256), ("%V%v", b"7"), ("%V%v", None)])
def test_a_size_that_would_read_as_another_number_is_refused(layout, value):
    with pytest.raises(OperationFailed) as refused:
        rendered(layout, [{"value": value}])
    assert "%V{big32}" in refused.value.hint


@pytest.mark.parametrize("seed", seeds(1, soak=20))
@pytest.mark.parametrize("format", [*EXACT, SIZED, ENCODED])
def test_binary_safe_formats_keep_every_record(format, seed):
    rng = random.Random(seed)
    before, after, error = round_trip(
        format, [random_record(rng, nulls=format in EXACT) for _ in range(200)], rng
    )
    assert (after, error) == (before, None)


@pytest.mark.parametrize("seed", seeds(1, soak=20))
@pytest.mark.parametrize("format", ["csv", "tsv"])
def test_tables_keep_their_text(format, seed):
    rng = random.Random(seed)
    for _ in range(200):
        said = []
        row = ["1", *(random_record(rng, nulls=False)["value"].decode("utf-8", "replace") for _ in "kv")]
        rows, text = [["id", "k", "v"], row], io.StringIO()
        if format == "csv":
            text.write(csv_rows.text(rows, lambda said=said: said.append("escaped")))
        else:
            csv.writer(text, "excel-tab").writerows(rows)
        reader = CsvReader(format)
        after = [
            list(json.loads(each["value"]).values()) for each in read(reader, text.getvalue().encode(), rng)
        ]
        assert after == [row] or said or reader.error


@pytest.mark.integration
@pytest.mark.parametrize("seed", seeds(1))
def test_through_a_broker(rpk, new_topic, seed):
    def encoded(**fields):
        present = {name: data for name, data in fields.items() if data is not None}
        return {name: base64.b64encode(data).decode() for name, data in present.items()} | {
            f"{name}_encoding": "base64" for name in present
        }

    def stored(topic):
        return [[each.get(name) for name in ("key", "value", "headers")] for each in rpk.items(topic)]

    rng, source = random.Random(seed), new_topic()
    lines = [
        encoded(key=each["key"], value=each["value"])
        | {"headers": [{"key": "h", **encoded(value=value)} for _, value in each["headers"]]}
        for each in (random_record(rng) for _ in range(100))
    ]
    rpk.produce(source, "\n".join(map(json.dumps, lines)).encode(), "-f", "json")
    before = stored(source)
    assert [(key is None, value is None) for key, value, _ in before] == [
        ("key" not in each, "value" not in each) for each in lines
    ]
    for format in ("json", "kcat", SIZED):
        target = new_topic()
        data, said = rpk("consume", source, "-o", ":end", "-f", format)
        rpk.produce(target, data, "-f", format)
        if format == SIZED:
            assert said == ""
            assert rpk("consume", target, "-o", ":end", "-f", format) == (data, "")
        else:
            assert (stored(target), said) == (before, "")
    unsendable = {"headers": [encoded(key=b"\xff")]}
    assert "is not UTF-8" in rpk.produce(source, json.dumps(unsendable).encode(), "-f", "json", status=1)[1]

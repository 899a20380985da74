"""After an invalid record, a reader continues with the next one, however the input is split."""

import pytest

from rpk.out.records.csv_reader import CsvReader
from rpk.topic.record_formats import reader_for


def outline(format, data, size):
    """Return the value of each record, and the place of each error."""
    reader = CsvReader(format) if format in ("csv", "tsv") else reader_for(format, strict=False)
    found = []
    for at in range(0, len(data) + size, size):
        records = reader.feed(data[at : at + size]) if at < len(data) else reader.finish()
        while True:
            found += [record["value"].decode() for record in records]
            if reader.error is None:
                break
            found.append(reader.error.message.partition(" of the input")[0])
            if (records := reader.resume()) is None:
                return [*found, "stopped"]
    return found


ROW = '{"a":"%s","b":"x"}'
CASES = [
    (
        "csv",
        b'a,b\n1,x\n2\n"3\n3",x,y\n4,x\n"5"5,x\n\xff,x\na,b\n6,x\n7',
        [ROW % 1, "line 3", "line 4", ROW % 4, "line 7", "line 8", "line 9", ROW % 6, "line 11"],
    ),
    ("tsv", b"a\tb\r\n1\r\n2\tx\r\n3\r\n", ["line 2", ROW % 2, "line 4"]),
    ("csv", b'a,b\n1\n"2,x\n3,x\n', ["line 2", "line 3", "stopped"]),
    ("csv", b"a,a\n1,x\n", ["line 1", "stopped"]),
    (
        "json",
        b'{"value":"a"}\n{"valeu":1} {"value":"b"}\n{"value":"c"\nplain\n{\n  "value": no,\n  "key": 1\n}\n{"value":"d"}\n{"va',
        ["a", "record 2", "b", "record 4", "record 5", "record 6", "d", "record 8"],
    ),
    ("kcat", b'{"ts":"x"}\n{"payload":"a"}\n{"headers":1}', ["record 1", "a", "record 3"]),
    (r"%k %v\n", b"k a\r\nlone\r\n\r\nk b\r\nlone\r\nk c", ["a", "record 2", "b", "record 4", "c"]),
    (r"%p %v\n", b"0 a\nx b\n1 c\ny d\n", ["a", "record 2", "c", "record 4"]),
    ("%v{hex};;", b"61;;zz;;62;;z;;", ["a", "record 2", "b", "record 4"]),
    ("%v{json}", b'{"a":1}\n{\n  "a": no\n}\n{"b":2}\n', ['{"a":1}', "record 2", '{"b":2}']),
    (r"%k %v\n", b"lone\nk a\nk b\r\n", ["record 1", "a", "line 3", "stopped"]),
    (r"%p\n%v\n", b"x\na\n0\nb\n", ["record 1", "stopped"]),
    ("%V %v{hex}", b"2 zz2 61", ["record 1", "stopped"]),
]


@pytest.mark.parametrize(("format", "data", "expected"), CASES)
def test_every_invalid_record_is_reported_once(format, data, expected):
    for size in range(1, len(data) + 1):
        assert outline(format, data, size) == expected, size

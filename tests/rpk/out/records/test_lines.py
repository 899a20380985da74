"""Tests of line-oriented input layouts, and of the hints for JSON input that is not a record."""

import random

import pytest

from rpk.topic.record_formats import reader_for
from tests.support.seeds import seeds


def read(layout, data, step, field="key", **options):
    reader = reader_for(layout, strict=False, **options)
    records = [record for at in range(0, len(data), step) for record in reader.feed(data[at : at + step])]
    return [record.get(field) for record in records + reader.finish()], reader.error


@pytest.mark.parametrize("step", [1, 3, 100])
@pytest.mark.parametrize("layout", [r"%k::%v\n", r"%k:%v\n", r"%k:%v\r\n"])
def test_blank_lines_are_skipped_and_a_missing_delimiter_is_an_error(layout, step):
    assert read(layout, b"\r\na::1\r\n\r\nb::2\r\n\n", step) == ([b"a", b"b"], None)
    keys, error = read(layout, b"a::1\r\nbare\r\nb::2\r\n", step)
    assert (keys, error.record) == ([b"a"], 2)
    assert "the line 'bare" in error.message


def test_sized_key_may_contain_a_line_break():
    assert read(r"%K{byte}%k %v\n", b"\n12345\n7890 v\n", 100) == ([b"12345\n7890"], None)


@pytest.mark.parametrize(("data", "hint"), [(b'{"id":1}\n', "omit -f"), (b'[{"id":1}]', "jq -c")])
def test_json_that_is_no_record_gets_a_hint(data, hint):
    assert hint in read("json", data, 100)[1].hint


def test_a_syntax_error_in_the_last_object_is_not_called_a_truncation():
    assert "invalid JSON record" in read("json", b'{"value": "x",}\n', 100)[1].message


@pytest.mark.parametrize("seed", seeds(1, soak=20))
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
@pytest.mark.parametrize("ending", ["\n", "\r\n"])
def test_marked_text_files_give_their_lines(encoding, ending, seed):
    rng = random.Random(seed)
    for _ in range(100):
        files = [
            ["".join(rng.choices("a é\t\u010a\u0d0a😀", k=rng.randrange(4))) for _ in "ab"] for _ in "ab"
        ]
        data = "".join("\ufeff" + ending.join([*lines, ""]) for lines in files).encode(encoding)
        lines = [line.encode() for lines in files for line in lines]
        assert read("value", data, rng.randint(1, 30), "value") == (lines, None)


@pytest.mark.parametrize("step", [1, 2, 100])
@pytest.mark.parametrize(
    ("layout", "data", "values"),
    [
        ("value", b"a\r\n\r\nb\rc\r\nd", [b"a", b"", b"b\rc", b"d"]),
        ("value", b"a\r\nb\n", [b"a", b"b"]),  # grep ends an unterminated last line with LF
        ("value", b"a\r\nb\r", [b"a", b"b"]),  # "$(cat FILE)" drops the last LF
        ("value", b"\xef\xbb\xbfa\nb\r\nc\nd", [b"a", b"b", b"c", b"d"]),
        ("value", "上".encode("utf-16") + b"\n\0", ["上".encode()]),
        ("value", "a".encode("utf-16"), [b"a"]),
        ("%v{json}", '"上"'.encode("utf-16"), ['"上"'.encode()]),
        (r"%v{json}\n", b"1\n2\r\n3\n4\n", [b"1", b"2", b"3", b"4"]),
        ("value", b"\xef\xbb\xbfcaf\xe9\r\n", [b"caf\xe9"]),
        (r"%k\t%v\n", b"k\ta\r\n", [b"a"]),
        (r"%d %v{hex}\n", b"\xef\xbb\xbf1 61\r\n", [b"a"]),
        (r"%v\r\n", b"\xef\xbb\xbfa\nb\r\n", [b"a\nb"]),
        ("%v{json}", "[1]\r\n".encode("utf-16"), [b"[1]"]),
    ],
)
def test_windows_line_ends_and_marks_are_not_data(layout, data, values, step):
    assert read(layout, data, step, "value") == (values, None)


@pytest.mark.parametrize("step", [1, 2, 100])
@pytest.mark.parametrize(
    ("layout", "data", "values"),
    [
        ("value", b"\0\1\r\n\xff\xfe\r\n", [b"\0\1\r", b"\xff\xfe\r"]),
        ("value", b"a\n\xef\xbb\xbfb\rc\n", [b"a", b"\xef\xbb\xbfb\rc"]),
        ("value", b"MSH\rPID\r\n", [b"MSH\rPID\r"]),
        ("value", b"\xff", [b"\xff"]),
        (r"%v\x0a", b"\xff\xfe{\r\n", [b"\xff\xfe{\r"]),
        (r"%v\x0a", b"{\n}\n", [b"{", b"}"]),
        ("%v", b"\xef\xbb\xbfa\r\n", [b"\xef\xbb\xbfa\r\n"]),
        (r"%V %v\n", b"2 a\r\n", [b"a\r"]),
        (r"%o{big16}%v\n", b"\xff\xfea\r\n", [b"a\r"]),
    ],
)
def test_binary_input_keeps_its_bytes(layout, data, values, step):
    assert read(layout, data, step, "value") == (values, None)


@pytest.mark.parametrize("step", [1, 2, 3, 100])
@pytest.mark.parametrize("data", [b"a\nb\nc\r\nd\r\n", b"a\r\nb\nc\r\n", b"a\r\nb\nc\n"])
def test_mixed_line_ends_stop_the_load_until_the_layout_keeps_every_byte(data, step):
    values, error = read("value", data, step, "value")
    assert values == [b"a", b"b"]
    assert error.message.startswith("line 3 of the input: the lines end with both LF and CRLF")
    assert read(r"%v\x0a", data, step, "value") == (data.split(b"\n")[:-1], None)


def test_redpandas_reading_keeps_every_byte():
    assert read("value", b"\xef\xbb\xbfa\r\n", 100, "value", lines=False) == ([b"\xef\xbb\xbfa\r"], None)


@pytest.mark.parametrize("step", [1, 100])
@pytest.mark.parametrize(
    ("data", "hint"),
    [
        (b'{\n  "a": 1\n}\n', "%v{json}"),
        (b"\xef\xbb\xbf[\r\n  1\r\n]\r\n", "jq -c"),
        (b'[{"a": 1,\n  "b": 2}]\n', "jq -c"),
        (b"a\rb\r", r"-f '%v\r'"),
        (b"\xff\xfe\0\xd8a\0\n\0", r"\x0a"),
        (b"\xff\xfeab\n\x01\x02\n", r"\x0a"),
        (b"\xfe\xffab\ncde", r"\x0a"),
        (b"\xff\xfe\0\0\n\1\0\0", r"\x0a"),
    ],
)
def test_input_that_is_not_lines_is_refused_before_its_first_record(data, hint, step):
    values, error = read("value", data, step, "value")
    assert (values, hint in error.hint) == ([], True)


@pytest.mark.parametrize("data", [b'{"a": [1]}\n{"a": 2}\n', b"[INFO] a,\nb\n", b"a\n{\n"])
def test_lines_that_only_resemble_open_json_are_records(data):
    assert read("value", data, 100, "value") == (data.splitlines(), None)


@pytest.mark.parametrize("step", [1, 100])
@pytest.mark.parametrize("space", [b"\n", b"\n\n", b" \r\n\t\r\n", b"\n \n "])
@pytest.mark.parametrize("layout", ["%v{json}", r"%v{json}\n"])
def test_white_space_around_json_is_no_record(layout, space, step):
    assert read(layout, space.join([b"", b"{\n}", b"7", b""]), step, "value") == ([b"{}", b"7"], None)
    assert read(layout, space, step, "value") == ([], None)
    assert "ends inside" in read(layout, b"7" + space + b"{", step, "value")[1].message


@pytest.mark.parametrize("step", [1, 100])
def test_the_line_break_after_json_is_not_part_of_the_next_key(step):
    assert read("%k %v{json}", b"a {}\r\nb 1\n\n", step) == ([b"a", b"b"], None)

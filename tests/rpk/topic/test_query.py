"""Tests of `rpk topic query`: output formats, hints and table resolution.

Queries on real topics are tested in end_to_end/test_same_script.py.
"""

import io
import json
import os
import sys
from datetime import UTC, datetime
from decimal import Decimal
from types import SimpleNamespace

import pytest
import yaml

from engine.config.extras import how_to_install
from engine.lakehouse.rows import Row
from rpk.out.errors import NotFound, TransientError
from rpk.out.output import Output
from rpk.topic import query
from rpk.topic.query_result import print_result

SQL = """select 1 as a, 2 as a, encode('é') as text, '\\xff'::blob as bytes, {'n': [1, null]} as s, 1.50::decimal(3, 2) as d,
timestamptz '2026-01-02 03:04:05+00' as t, null as nothing"""


def test_values_as_json_and_as_text(invoke):
    pytest.importorskip("duckdb")
    pytest.importorskip("pyarrow")
    (row,) = json.loads(invoke("topic", "query", SQL, "--format", "json").stdout)
    assert datetime.fromisoformat(row.pop("t")) == datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC)
    assert Decimal(row.pop("d")) == Decimal("1.5")
    assert row == {
        "a": 1,
        "a_2": 2,
        "text": "é",
        "bytes": {"base64": "/w=="},
        "s": {"n": [1, None]},
        "nothing": None,
    }
    assert (
        invoke("topic", "query", "select {'n': [1]} as s, null as x").stdout
        == 'S           X\n{"n": [1]}  -\n'
    )


@pytest.mark.parametrize(
    ("sql", "expected_text"),
    [
        ("select 1 from my-orders", 'double quotes: from "my-orders"'),
        ("select city from (select 1 as value)", "decode(value)->>'$.name'"),
        ("select decode(value)->>'$.n' from (select 'x'::blob as value)", "json_valid"),
        ("select value->>'$.n' from (select '{}' as value)", ""),
    ],
)
def test_missing_quotes_or_decode_get_a_hint(invoke, sql, expected_text):
    pytest.importorskip("duckdb")
    pytest.importorskip("pyarrow")
    stderr = invoke("topic", "query", sql).stderr
    assert expected_text in stderr
    assert bool(expected_text) == bool(stderr)


def test_export_keeps_names_across_chunks_and_reports_changed_values(invoke):
    pytest.importorskip("duckdb")
    pytest.importorskip("pyarrow")

    def export(sql, format):
        return invoke("topic", "query", sql, "--format", format)

    for count in (0, 1200):
        sql, rows = f"select range as orderId from range({count})", [{"orderId": n} for n in range(count)]
        assert export(sql, "csv").stdout.split() == ["orderId", *map(str, range(count))]
        assert json.loads(export(sql, "json").stdout) == yaml.safe_load(export(sql, "yaml").stdout) == rows
    assert export("select '-1' as a, 'text'::blob as b", "csv").stderr == ""
    result = export("select '=1' as a", "csv")
    assert (result.stdout, "formulas" in result.stderr) == ("a\n'=1\n", True)


@pytest.mark.parametrize("format", ["csv", "json", "yaml"])
def test_export_prints_rows_before_it_fetches_more(format):
    stdout, printed = io.StringIO(), []

    def fetchmany(_count):
        printed.append(stdout.getvalue().count("row"))
        return [("row",)] if len(printed) < 3 else []

    out = Output(format=format, stdout=stdout, stderr=io.StringIO())
    print_result(
        SimpleNamespace(out=out, waiting=out.waiting),
        SimpleNamespace(description=[("a",)], fetchmany=fetchmany),
    )
    assert printed == [0, 1, 2]


def test_missing_duckdb_error_has_an_install_hint(invoke, monkeypatch):
    monkeypatch.setitem(sys.modules, "duckdb", None)
    result = invoke("topic", "query", "select 1")
    assert result.status == 1
    assert result.stderr == f"error: rpk topic query requires duckdb\nhint: {how_to_install('query')}\n"


@pytest.fixture
def loaded(monkeypatch, tmp_path):
    """The topics read so far. Each has one record, whose value is the topic's name; two have a file of the same name."""
    pytest.importorskip("duckdb")
    pytest.importorskip("pyarrow")
    names = {
        "a",
        "b",
        "B",
        "value",
        "chunk",
        "sql",
        "records",
        "pg_class",
        "orders",
        "x.csv",
        "1.json",
        "a-1.b",
    }
    read = []

    def topic(_run, name):
        if name not in names:
            raise NotFound(f"topic {name} does not exist")
        return SimpleNamespace(name=name, partitions=[SimpleNamespace(index=0, leader_epoch=0)])

    def records(_run, topic, *_, **_options):
        read.append(topic.name)
        yield 0, [Row(0, 0, 0, b"key", read[-1].encode(), ())]

    monkeypatch.setattr(query, "_topic", topic)
    monkeypatch.setattr(query, "_records", records)
    monkeypatch.chdir(tmp_path)
    for name in ("orders", "x.csv", "only.csv"):
        (tmp_path / name).write_text("value\nfile\n")
    return read


@pytest.mark.parametrize(
    ("sql", "value", "topics"),
    [
        *(
            (f'select /* é */ value from "{name}"', name, [name])
            for name in ("chunk", "sql", "records", "pg_class", "orders", "x.csv", "1.json", "a-1.b")
        ),
        ("select value from 'x.csv'", "file", []),
        ('select value from "only.csv"', "file", []),
        ("select value from 'a-1.b'", "a-1.b", ["a-1.b"]),
        ("select value from a left join b using (value)", "a", ["a", "b"]),
        ("with a as (from a), b as (from a) select value from b", "a", ["a"]),
        ("select value from query_table('a')", "a", ["a"]),
        ("select a as value from (pivot a on decode(value) using count(*))", 1, ["a"]),
        (
            "create table t as select 1 as value; insert into t select 2 from a; select sum(value) from t",
            3,
            ["a"],
        ),
        ("copy \"x.csv\" to 'out.parquet'; select value from 'out.parquet'", "x.csv", ["x.csv"]),
        ("select count(*) > 0 from duckdb_types", True, []),
    ],
)
def test_reads_exactly_the_topics_that_the_statement_uses(invoke, loaded, sql, value, topics):
    result = invoke("topic", "query", sql, "--format", "json")
    assert result.status == 0, result.stderr
    assert [list(row.values()) for row in json.loads(result.stdout)] == [[value]]
    assert sorted(loaded) == topics


@pytest.mark.parametrize(
    ("sql", "status", "message"),
    [
        ("from nosuch", 5, "topic nosuch does not exist"),
        ('from "nosuch.json"', 5, "topic nosuch.json does not exist"),
        ('from b, "B" as other', 2, "case-insensitive"),
        ("from a.json", 2, "in double quotes"),
        ("/* nothing */", 2, "no statement"),
    ],
)
def test_tables_that_cannot_be_read(invoke, loaded, sql, status, message):
    result = invoke("topic", "query", sql)
    assert (result.status, loaded) == (status, [])
    assert message in result.stderr


@pytest.mark.parametrize("name", ["x.avro", "shop.x.AVRO", '"x" . "xlsx"', "é.avro"])
def test_unquoted_name_installs_no_extension(invoke, loaded, tmp_path, name):
    local = f"set home_directory = '{tmp_path}'; set autoinstall_extension_repository = '{tmp_path}/mirror'"
    result = invoke("topic", "query", f"{local}; from {name}")
    assert (result.status, loaded) == (2, [])
    assert "in double quotes" in result.stderr
    assert "mirror" not in result.stderr


def test_other_statements_may_install_extensions(invoke, loaded):
    sql = "select current_setting('autoinstall_known_extensions') as may, a.value from a"
    assert json.loads(invoke("topic", "query", sql, "--format", "json").stdout) == [
        {"may": True, "value": "a"}
    ]


def test_infinity_and_nan_are_json_strings(invoke, loaded):
    result = invoke("topic", "query", "select 1/0 as a, [-1/0, 'nan'::float] as b", "--format", "json")
    assert json.loads(result.stdout) == [{"a": "Infinity", "b": ["-Infinity", "NaN"]}]


@pytest.fixture
def select(invoke, loaded, monkeypatch):
    """Run a statement on the topic `a`, whose one record has the key `user-1`, a header, and a JSON value."""

    def run(
        sql, *flags, key=b"user-1", value='{"city": "Zürich", "at": {"n": 1}}', headers=(("trace", b"\xff"),)
    ):
        row = Row(0, 0, 0, key, value.encode(), headers)
        monkeypatch.setattr(query, "_records", lambda *_, **_options: [(0, [row])])
        return invoke("topic", "query", sql, *(flags or ("--format", "json")))

    return run


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("select value->>'$.city' from a", "Zürich"),
        ("select v->>'city' as value from (select value as v from a)", "Zürich"),
        ("select count(*) from a where (value->>'$.city') = 'Zürich'", 1),
        ("select \"Zürich\" from (pivot a on (value->>'city') using count(*))", 1),
        ("select decode(value)->'at'->>'n' from a", "1"),
        ("select (decode(value)::json).at->>'n' from a", "1"),
        ("select '{\"a\": \"é\"}'->>'a'", "é"),
        ("select count(*) from a where redpanda.key = 'user-1' and redpanda.key::varchar like 'user%'", 1),
        ("select arg_max(decode(value)::json, redpanda.key)->>'city' from a", "Zürich"),
        ("select hex(redpanda.headers[1].value) from a", "FF"),
        ("select count(*) from (summarize a)", 2),
        ("copy (select redpanda.key, decode(value) from a) to 'o.csv'; select key from 'o.csv'", "user-1"),
        ("select map {redpanda.key: 1} from a", {"user-1": 1}),
    ],
)
def test_bytes_give_their_text(select, sql, expected):
    result = select(sql)
    assert (result.status, result.stderr) == (0, "")
    assert [list(row.values()) for row in json.loads(result.stdout)] == [[expected]]


@pytest.mark.parametrize(
    "sql",
    [
        "select value->'at'->>'n' from a",
        "select json_extract_string(value, '$.city') from a",
        "select json_keys(v) from (select value as v from a)",
        "select each.key from a, json_each(value) each",
        "select redpanda.key::json from a",
        "select count(*) from a where value::varchar like '%Zürich%'",
        "select concat(value, '!') from a",
        "select to_json(a) from a",
        "select redpanda.headers[1].value::varchar from a",
        "select [value]::varchar[] from a",
        "create view v as select value->'city' from a; from v",
        "create table t (text varchar); insert into t select value from a",
        "copy a to 'out.csv'",
        "copy (select value from a order by 1 limit 1) to 'out.csv'",
        "copy (select value from a) to 'out.json'",
        "select encode('é')::varchar",
    ],
)
def test_escaped_bytes_are_not_used_as_text(select, tmp_path, sql):
    result = select(sql)
    assert (result.status, result.stdout) == (2, "")
    assert "uses bytes as" in result.stderr
    assert not list(tmp_path.glob("out.*"))


@pytest.mark.parametrize(
    "sql",
    [
        "copy a to 'out.json'",
        "copy (select * from a) to 'out.json'",
        "copy (select decode(value)::json as j, value from a) to 'out.json'",
        "select to_json(a) from a",
        "select json_group_array(a) from a",
        "select a::json from a",
        "select a::varchar from a",
        "select {'k': redpanda.key, 'v': value}::struct(k blob, v varchar) from a",
    ],
)
def test_a_whole_row_is_refused_for_its_value_alone(select, tmp_path, sql):
    result = select(sql, headers=())
    assert (result.status, "uses bytes as" in result.stderr) == (2, True)
    assert not list(tmp_path.glob("out.*"))
    assert select(sql, value="1", headers=()).status == 0


def test_computed_bytes_are_not_judged_by_the_topic(select):
    assert select("select from_base64(decode(value))::varchar from a", value="Ig==", headers=()).status == 2


@pytest.mark.parametrize(
    "sql",
    [
        "select {text} from a, 'only.csv'",
        "select {text} from 'only.csv' as d, a -- é",
        "select {text} from a join \"only.csv\" names on names.value = 'file';",
        "copy (select 1 as n) to 'dim.parquet'; select {text} from a join 'dim.parquet' on dim.n = 1",
        "select {text} from a, d: read_csv(['only.csv'], header = true) where filename = 'only.csv'",
        "select {text} from (a cross join read_text('only.csv') with ordinality) where ordinality = 1",
        "with d as (from /* , */ 'only.csv') select {text} from a where exists (from d)",
        "copy (select {text} as t from a, 'only.csv') to 'o.csv' (header); from read_csv('o.csv', header = true)",
        "create view d as from 'only.csv'; select {text} from a, d where d.value = 'file'",
        "create view j as select {text} as t from a, 'only.csv'; select j.t from j",
        "copy a to 'a.parquet'; select {text} from 'a.parquet' a",
        "create table t (v varchar); copy t from 'only.csv'; select {text} from a, t limit 1",
        "pivot (select {text} as t, 'x' as m from a) on m in (select 'x') using max(t)",
        "describe a; begin; select {text} from a, 'only.csv' d",
        "prepare p as select {text} from a where $1 = 1; execute p(1)",
        "prepare p as select coalesce(?, {text}) from a, 'only.csv'; execute p(null)",
        "select \"0_t\" from (pivot (select {text} as t, 0 as n from a, 'only.csv') on n using max(t) as t)",
        "select x_y from (pivot (select {text} as t, 'x' as m, 'y' as n from a) on m, n in ('y') using max(t))",
        "with p as (pivot (select {text} as t, 'x' as m from a) on m using max(t)), q as (select x, 'y' as n from p) "
        "select y from (pivot q join (select 1 as one) on one = 1 on n using max(x) group by one)",
    ],
)
def test_statements_with_files_pivots_and_parameters_are_checked(select, sql):
    result = select(sql.format(text="a.value::varchar"))
    assert (result.status, result.stdout) == (2, "")
    assert "use decode(value)" in result.stderr
    result = select(sql.format(text="decode(a.value)"), value="Zürich")
    assert (result.status, result.stderr) == (0, "")
    assert [list(row.values()) for row in json.loads(result.stdout)] == [["Zürich"]]


@pytest.mark.parametrize(
    ("sql", "message"),
    [
        ("copy (select a.value from a, 'only.csv') to 'out.csv'", "use decode(value)"),
        ("pivot a on value using count(*)", "use decode(value)"),
        (
            "create macro m(f) as table select a.value::varchar from a, read_csv(f); from m('only.csv')",
            "cannot check",
        ),
        ("from query('select a.value::varchar from a, ''only.csv''')", "cannot check"),
        ("select nosuch from a, 'only.csv'", "nosuch"),
        ("select nosuch from (pivot a on decode(value))", "nosuch"),
    ],
)
def test_no_statement_on_bytes_runs_unchecked(select, tmp_path, sql, message):
    result = select(sql)
    assert (result.status, result.stdout) == (2, "")
    assert message in result.stderr
    assert not list(tmp_path.glob("out.*"))


def test_from_json_gives_exact_decimals(select):
    number = "1234567890123456789012345.67"
    sql = """select from_json(decode(value), '{"price": "decimal(38, 2)"}').price from a"""
    result = select(sql, value=f'{{"id": 1, "price": {number}}}')
    assert [list(row.values()) for row in json.loads(result.stdout)] == [[number]]


def test_a_cast_of_keys_is_refused_only_if_it_would_change_one(select):
    assert select("select redpanda.key::varchar from a", key="é".encode()).status == 2
    assert select("select redpanda.key::varchar from a", key=None).status == 0


@pytest.mark.parametrize(
    ("sql", "rows"),
    [
        ("select sum(n) as total from a, read_csv('{}')", [{"total": 3}]),
        ("select sum(n) as total from read_csv('{}'), a", [{"total": 3}]),
        ("select value::varchar from a, read_csv('{}')", None),
    ],
)
def test_a_pipe_is_read_once_and_its_statement_is_checked(select, sql, rows):
    reader, writer = os.pipe()
    os.write(writer, b"n\n1\n2\n")
    os.close(writer)
    result = select(sql.format(f"/dev/fd/{reader}"))
    os.close(reader)
    assert (result.status, json.loads(result.stdout or "null")) == (0 if rows else 2, rows)


def test_bytes_that_are_not_text_are_marked_or_refused(select):
    sql = "select redpanda.key as k, value from a"
    record = {"key": b"\xff\xfe", "value": "//4="}
    result = select(sql, **record)
    assert (json.loads(result.stdout), result.stderr) == ([{"k": {"base64": "//4="}, "value": "//4="}], "")
    assert select(sql, "--no-headers", **record).stdout.split() == ['{"base64":', '"//4="}', "//4="]
    result = select(sql, "--format", "csv", **record)
    assert (result.status, result.stdout) == (1, "")
    assert "column k has bytes that are not UTF-8" in result.stderr


def test_a_file_does_not_replace_a_topic_that_cannot_be_looked_up(invoke, loaded, monkeypatch):
    def unreachable(_run, _name):
        raise TransientError("no broker responds")

    monkeypatch.setattr(query, "_topic", unreachable)
    result = invoke("topic", "query", 'from "x.csv"')
    assert (result.status, result.stdout) == (3, "")
    assert "from 'x.csv'" in result.stderr
    assert invoke("topic", "query", "from 'x.csv'").status == 0

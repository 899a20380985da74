"""Input files in any common encoding or layout parse like clean ones, or fail with the file and line."""

import csv
import io
import json
from pathlib import Path

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.config.errors import ConfigError as BrokerConfigError
from engine.config.first_start import read_bootstrap
from engine.config.node_config import load_node_config
from rpk.config import row_file, yaml_file
from rpk.config.node_file import NodeFile
from rpk.config.scalars import as_text
from rpk.out.errors import UsageError
from rpk.out.records.json_reader import JsonReader
from rpk.wasm.project import read_project
from tests.support.properties import examples

SAVED = {
    "utf-8": lambda text: text.encode(),
    "bom": lambda text: text.encode("utf-8-sig"),
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "utf-16": lambda text: ("\ufeff" + text).replace("\n", "\r\n").encode("utf-16-le"),
    "utf-16-be": lambda text: ("\ufeff" + text).encode("utf-16-be"),
    "utf-16-unmarked": lambda text: text.encode("utf-16-le"),
    "utf-32": lambda text: text.encode("utf-32"),
    "utf-32-unmarked": lambda text: text.encode("utf-32-le"),
}
SPELLINGS = [
    "01234567", "24:00:00", "no", "on", "True", "true", "1e3", "1.10", "1.5", "0x10", "0x_", "1_000", "+1", "12",
    "2026-01-31", "2026-13-45", ".inf", "=",
]  # fmt: skip
OFFSETS = {("orders", 0): 5, ("orders", 1): 1200}


@pytest.fixture(params=SAVED)
def saved(request):
    return SAVED[request.param]


def offsets(tmp_path, data, name="rows.csv", **options):
    path = tmp_path / name
    path.write_bytes(data.encode("utf-8", "surrogateescape") if isinstance(data, str) else data)
    return row_file.partition_offsets(str(path), **options)


def test_offsets_in_any_encoding(tmp_path, saved):
    assert offsets(tmp_path, saved("orders 0 5\n\n# é\norders 1 1200\n\n")) == OFFSETS


@pytest.mark.parametrize(
    "text",
    [
        "orders,0,5\norders, 1, 1200",
        "sep=;\nTopic;Partition;Offset;\norders;0;5;\n;;;\norders;1;1200;\n",
        "TOPIC   PARTITION  OFFSET\norders  0          5\norders  1          1200\n",
        "orders\t\t0\t5\t\n  orders 1\t1200\norders 0 5\n",
        "offset\tnote\ttopic\tpartition\n5\t\torders\t0\n1200\tsince 3\torders\t1\n",
        ',topic,partition,offset\n0,"orders",0,5.0\n1,"orders",1,1200.0\n',
    ],
)
def test_offsets_with_separators_and_headers(tmp_path, text):
    assert offsets(tmp_path, text) == OFFSETS


def test_a_header_orders_the_columns_of_one_topic(tmp_path):
    assert offsets(tmp_path, "offset,partition\n5,0\n1200,1\n", topic="orders") == OFFSETS
    with pytest.raises(UsageError, match=r"rows.csv:1: partition 'partition'"):
        offsets(tmp_path, "topic_name,partition,offset\nclicks,0,5\n", topic="orders")


def test_json_with_escaped_surrogate_pairs():
    names = ["\N{ROCKET}", r"\ud83d\ude80"]
    assert yaml_file.load(json.dumps(names)) == names


def test_node_file_accepts_yes_no_booleans_and_flag_strings(tmp_path):
    path = tmp_path / "r.yaml"
    path.write_text(
        "rpk:\n  overprovisioned: no\n  tune_cpu: yes\n  additional_start_flags: --smp=1 --memory=1G\n"
    )
    file = NodeFile.load(str(path))
    assert (file.flag("rpk.overprovisioned"), file.flag("rpk.tune_cpu")) == (False, True)
    assert file.words("rpk.additional_start_flags") == ["--smp=1", "--memory=1G"]


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("a.txt", "orders 0 5\norders 1 1,200\n", r"a.txt:2: offset '1,200' is not a number"),
        ("a.csv", "orders;1;1.200\n", r"a.csv:1: offset '1.200' is not a number"),
        ("a.csv", "orders,1,1.2E+06\n", r"a.csv:1: offset '1.2E\+06' is not a number"),
        ("a.csv", "orders,1,1,200\n", "a.csv:1: 4 columns"),
        ("a.csv", "topic,partition,offset\n,0,5\n", "a.csv:2: topic is empty"),
        ("a.csv", 'orders,0,5\n"orders,1,5\n', "a.csv:2: cannot split the row into columns"),
        ("a.txt", "orders 0 5\n\norders 0 6\n", "a.txt:3: orders/0 has two offsets, 5 and 6"),
        ("a.txt", "# caf\udce9\ncaf\udce9 0 5\n", "a.txt:2: not UTF-8 text"),
        ("a.txt", "topic partition offset\n", "a.txt has no rows"),
        ("a.txt", b"\xff\xfea\0b", "a.txt is not valid UTF-16-LE"),
        ("a.yaml", "- {topic: a, partition: 0, offset: 1}\n- {topic: a}\n", "a.yaml:2: item 2"),
        ("a.yaml", "- {topic: a, partition: 0, offset: 1:30}\n", "a.yaml:1: offset '1:30'"),
    ],
)
def test_ambiguous_rows_name_file_and_line(tmp_path, name, text, message):
    with pytest.raises(UsageError, match=message):
        offsets(tmp_path, text, name)


@settings(max_examples=examples(60))
@given(
    rows=st.dictionaries(
        st.tuples(st.text("ab01._-", min_size=1, max_size=6), st.integers(0, 999)),
        st.integers(0, 2**63 - 1),
        min_size=1,
        max_size=4,
    ),
    delimiter=st.sampled_from(",;\t "),
    quoting=st.sampled_from([csv.QUOTE_MINIMAL, csv.QUOTE_ALL, csv.QUOTE_NONNUMERIC]),
    order=st.none() | st.permutations(["topic", "partition", "offset"]),
    encoding=st.sampled_from(sorted(SAVED)),
)
def test_csv_writer_output_round_trips(tmp_path_factory, rows, delimiter, quoting, order, encoding):
    text = io.StringIO()
    names = order or ["topic", "partition", "offset"]
    writer = csv.DictWriter(text, names, delimiter=delimiter, quoting=quoting, lineterminator="\n")
    if order:
        writer.writeheader()
    writer.writerows({"topic": key[0], "partition": key[1], "offset": at} for key, at in rows.items())
    assert offsets(tmp_path_factory.getbasetemp(), SAVED[encoding](text.getvalue())) == rows


@settings(max_examples=examples(200))
@given(st.from_regex(r"[-+]?[0-9.][0-9_.:xeob+-]{0,8}[0-9]", fullmatch=True) | st.sampled_from(SPELLINGS))
def test_no_scalar_loses_its_spelling(text):
    ((key, value),) = yaml_file.load(f"{text}: {text}").items()
    assert (key, as_text(value)) == (text, text)


def test_merge_keys_still_merge():
    assert yaml_file.load("a: &a {x: 01}\nb: {<<: *a, y: 2}")["b"] == {"x": "01", "y": 2}


@pytest.mark.parametrize("text", SPELLINGS)
def test_a_profile_keeps_its_text_when_it_is_saved_again(invoke, text):
    Path("p.yaml").write_text(
        f"version: 6\ncurrent_profile: 2024\nprofiles:\n- name: 2024\n  kafka_api:\n"
        f"    tls: {{enabled: no}}\n    sasl:\n      user: a\n      password: {text}\n"
    )
    assert invoke("--config", "p.yaml", "profile", "set", f"description={text}").status == 0
    (profile,) = yaml.safe_load(Path("p.yaml").read_text())["profiles"]
    assert profile == {
        "name": "2024",
        "kafka_api": {"tls": {"enabled": False}, "sasl": {"user": "a", "password": text}},
        "description": text,
    }


def test_a_password_file_or_pipe_in_any_encoding(invoke, saved):
    Path("p.yaml").write_bytes(saved("version: 6\n"))
    Path("password").write_bytes(saved("sé\u010acret\n\n"))
    create = ("--config", "p.yaml", "profile", "create")
    assert invoke(*create, "a", "--password-file", "password").status == 0
    assert invoke(*create, "b", "--password-stdin", stdin=Path("password").read_bytes()).status == 0
    profiles = yaml.safe_load(Path("p.yaml").read_bytes())["profiles"]
    assert [each["kafka_api"]["sasl"]["password"] for each in profiles] == ["sé\u010acret"] * 2


@pytest.mark.parametrize(
    ("data", "status", "message"),
    [
        (b"ann\nsecret\n", 2, "password:2: unexpected second line"),
        (b"s\xe9cret\n", 2, "password:1: not UTF-8 text"),
        (b"secret \n", 0, "password:1: leading or trailing whitespace is treated as part of the password"),
    ],
)
def test_suspicious_password_file_is_reported(invoke, data, status, message):
    Path("password").write_bytes(data)
    result = invoke("profile", "create", "a", "--password-file", "password")
    assert (result.status, message in result.stderr) == (status, True)


def test_the_broker_reads_its_files_by_the_type_of_each_key(tmp_path, saved):
    path = tmp_path / "redpanda.yaml"
    path.write_bytes(
        saved("redpanda:\n  data_directory: /d\n  rack: 010\n  node_id: 010\n  developer_mode: yes\n")
    )
    config = load_node_config(path)
    assert (config.rack, config.node_id, config.developer_mode) == ("010", 8, True)
    assert any("node_id 010 is octal and means 8" in remark for remark in config.warnings)
    path.write_bytes(
        saved(
            "cloud_storage_access_key: 0123456\npartition_autobalancing_mode: off\nwrite_caching_default: off\n"
            "auto_create_topics_enabled: On\nlog_retention_ms: 86_400_000\nsuperusers: [007, 12]\n"
        )
    )
    assert read_bootstrap(path) == {
        "cloud_storage_access_key": "0123456",
        "partition_autobalancing_mode": "off",
        "write_caching_default": "false",
        "auto_create_topics_enabled": True,
        "log_retention_ms": 86_400_000,
        "superusers": ["007", "12"],
    }
    path.write_bytes(saved("log_retention_ms: 24:00:00\n"))
    with pytest.raises(BrokerConfigError, match="log_retention_ms"):
        read_bootstrap(path)


@pytest.mark.parametrize("text", SPELLINGS)
def test_config_set_writes_text_that_the_broker_reads_back(invoke, text):
    words = ("redpanda.data_directory=/d", f"redpanda.rack={text}", "redpanda.node_id=0x10")
    assert invoke("redpanda", "config", "set", *words, "--config", "r.yaml").status == 0
    assert invoke("redpanda", "config", "set", "rpk.smp=1", "--config", "r.yaml").status == 0
    config = load_node_config(Path("r.yaml"))
    assert (config.rack, config.node_id) == (text, 16)


def test_a_transform_project_keeps_its_text(tmp_path, saved):
    (tmp_path / "transform.yaml").write_bytes(
        saved("name: 2024\noutput-topics: a,007\nfrom-offset: +5\nenv:\n  COUNTRY: NO\n  ON: 1.10\n")
    )
    project = read_project(str(tmp_path))
    assert (project.name, project.output_topics, project.from_offset) == ("2024", ("a", "007"), "+5")
    assert project.environment == {"COUNTRY": "NO", "ON": "1.10"}


@pytest.mark.parametrize("chunk", [1, 1000])
def test_json_records_in_any_encoding_keep_a_mark_inside_a_value(saved, chunk):
    data = saved(json.dumps({"value": "\ufeffé"}, ensure_ascii=False) + '\n{"value": "b"}\n')
    reader = JsonReader()
    records = [each for at in range(0, len(data), chunk) for each in reader.feed(data[at : at + chunk])]
    assert [each["value"] for each in records + reader.finish()] == ["\ufeffé".encode(), b"b"]
    assert reader.error is None


@pytest.mark.parametrize("separator", [",", ";", "\t"])
@pytest.mark.parametrize("note", ["2026-01-31 10:00", "see ticket 12", "late; retry", "a, b", ""])
def test_an_extra_column_may_contain_spaces_and_other_separators(tmp_path, separator, note):
    path = tmp_path / "offsets.csv"
    with path.open("w", newline="") as file:
        writer = csv.writer(file, delimiter=separator)
        writer.writerows([["topic", "partition", "offset", "note"], ["orders", 0, 5, note]])
    assert row_file.partition_offsets(str(path)) == {("orders", 0): 5}

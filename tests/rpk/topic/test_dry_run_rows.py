"""`rpk topic produce --dry-run` lists all bad records."""

import re
from pathlib import Path

import pytest

from rpk.topic.produce_dry_run import ROWS_SHOWN_MAX
from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), registry={}) as started:
        yield started


@pytest.fixture
def dry_run(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
    monkeypatch.setenv("RPK_REGISTRY_HOSTS", broker.registry_url)
    invoke("topic", "create", "rows", "-p", "1", "--if-not-exists")

    def run(text, *flags, status=1):
        result = invoke("topic", "produce", "--dry-run", *flags, stdin=text)
        assert result.status == status, result
        return result.stderr

    return run


def places(stderr):
    return re.findall(r"^((?:line|record) \d+) of the input", stderr, re.MULTILINE)


def test_rows_that_break_the_format_or_the_schema_are_listed_in_order(dry_run, invoke):
    fields = '[{"name":"id","type":"int"},{"name":"item","type":"string"}]'
    Path("row.avsc").write_text(f'{{"type":"record","name":"Row","fields":{fields}}}')
    assert invoke("registry", "schema", "create", "rows-value", "--schema", "row.avsc").status == 0
    stderr = dry_run("id,item\n1,a\nx,b\n3\n4,d\ny,e\n", "rows", "-f", "csv", "--schema-id", "topic")
    assert places(stderr) == ["line 3", "line 4", "line 6"]
    assert "3 of 5 records would not be produced" in stderr
    stderr = dry_run('{"value":{}}\nx\n{"value":{}}\n', "rows", "-f", "json", "--schema-id", "topic")
    assert places(stderr) == ["record 1", "record 2", "record 3"]


def test_the_first_error_decides_the_status_and_a_missing_topic_is_listed_once(dry_run):
    stderr = dry_run("gone 0 a\nrows x b\ngone 0 c\nrows 7 d\nrows 0 e\n", "-f", r"%t %p %v\n", status=5)
    assert places(stderr) == ["record 1", "record 2", "record 4"]
    assert "4 of 5 records would not be produced" in stderr


def test_the_list_ends_at_the_limit(dry_run):
    stderr = dry_run("lone\n" * 1000, "rows", "-f", r"%k %v\n")
    assert len(places(stderr)) == ROWS_SHOWN_MAX
    assert f"the input after record {ROWS_SHOWN_MAX + 1} was not checked" in stderr

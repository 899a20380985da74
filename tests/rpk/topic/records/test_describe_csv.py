"""`rpk topic describe --format csv`."""

import csv
import json

import pytest


@pytest.mark.integration
@pytest.mark.parametrize("count", [1, 2])
def test_csv_has_the_configs_of_json(rpk, new_topic, count):
    command = ("describe", *(new_topic() for _ in range(count)), "-c", "--format")
    keys = [config["key"] for topic in json.loads(rpk(*command, "json")[0]) for config in topic["configs"]]
    rows = csv.DictReader(rpk(*command, "csv")[0].decode().splitlines())
    assert [row["KEY"] for row in rows if row["KEY"]] == keys

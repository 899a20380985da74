"""A real broker on a store that ignores If-None-Match, as Google Cloud Storage does."""

import json
import urllib.request

import pytest

from rpk.client.storage_problems import describe_problem
from tests.engine.tiered.broker_clients import (
    finish_migration,
    produce,
    read_all,
    run_rpk,
    start_migration,
    value,
)
from tests.support.brokers.broker import BrokerProcess
from tests.support.fakes.loopback_store import loopback_store
from tests.support.waiting import wait_until

pytest.importorskip("obstore")
pytest.importorskip("pyiceberg")
pytestmark = pytest.mark.soak


def problems(broker):
    with urllib.request.urlopen(f"{broker.admin_url}/v1/cloud_storage/problems", timeout=60) as response:
        return json.load(response)["problems"]


def test_tiered_storage_works_and_tables_are_refused(tmp_path):
    with loopback_store() as store:
        store.has_conditional_writes = False
        settings = store.settings | {"enabled": True, "bucket": "b", "access_key": "k", "secret_key": "s"}
        properties = {f"cloud_storage_{name}": each for name, each in settings.items()}
        with BrokerProcess(tmp_path, cluster=properties) as broker:
            run_rpk(
                broker,
                "topic",
                "create",
                "t",
                "-c",
                "redpanda.remote.write=true",
                "-c",
                "redpanda.remote.read=true",
            )
            produce(broker, "t", range(100))
            finish_migration(broker, start_migration(broker, "unmount", "t"), kills=False)
            finish_migration(broker, start_migration(broker, "mount", "t", "--to", "again"), kills=False)
            assert read_all(broker, "again", 0, 100) == [(number, value(number)) for number in range(100)]
            assert problems(broker) == []

            run_rpk(broker, "cluster", "config", "set", "iceberg_enabled=true")
            run_rpk(broker, "topic", "create", "table", "-c", "redpanda.iceberg.mode=key_value")
            wait_until(lambda: any(each["partitions"] for each in problems(broker)), "the table is reported")
            (problem,) = map(describe_problem, problems(broker))
            assert problem.is_fatal
            assert str(problem).startswith(
                "Iceberg tables cannot be written for table: the bucket b does not support conditional writes"
            )

"""The local cluster's status table."""

import io

import pytest

from rpk.container.view import columns, fitted_columns
from rpk.out.output import Output
from rpk.out.tables import Table
from tests.support.terminal import Terminal

ROW = {
    "node_id": 0, "status": "running", "kafka_address": "127.0.0.1:19092", "admin_address": "127.0.0.1:19644",
    "proxy_address": None, "schema_registry_address": None, "reason": "", "faults": [],
}  # fmt: skip


def test_status_table_omits_empty_columns_and_fits_80_characters():
    plain = list(Table(columns([ROW]), [ROW]).lines())
    assert plain[0].split() == ["NODE-ID", "STATUS", "KAFKA-ADDRESS", "ADMIN-ADDRESS"]
    slow = {**ROW, "node_id": 1, "faults": ["slow-disk 300ms"]}
    both = list(Table(columns([ROW, slow]), [ROW, slow]).lines())
    assert both[0].split()[-1] == "FAULTS"
    assert max(map(len, plain + both)) <= 80


@pytest.mark.parametrize(
    ("stream", "width", "registry"),
    [
        (Terminal, 80, "18081"),
        (Terminal, 100, "127.0.0.1:18081"),
        (io.StringIO, 80, "127.0.0.1:18081"),
    ],
)
def test_each_broker_has_one_line(stream, width, registry):
    addresses = {"proxy_address": "127.0.0.1:18082", "schema_registry_address": "127.0.0.1:18081"}
    rows = [ROW | addresses | {"node_id": node_id} for node_id in range(3)]
    environment = {"COLUMNS": str(width)}
    out = Output(stdout=stream(), environment=environment, color="never", pager=False)
    out.table(fitted_columns(out, rows), rows)
    _, *lines = out.stdout.getvalue().splitlines()
    assert [line.split()[-1] for line in lines] == [registry] * 3

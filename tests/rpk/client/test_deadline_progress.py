"""The default deadline follows progress, and --timeout does not."""

from types import SimpleNamespace

import pytest

from rpk.client import deadline, registry
from rpk.config.run import Run
from tests.support.fakes.one_schema_registry import OneSchemaRegistry


@pytest.mark.parametrize(
    ("timeout", "ids", "is_expired"), [(None, [1, 2], False), (None, [1, 1], True), ("10s", [1, 2], True)]
)
def test_only_new_work_extends_the_default_deadline(home, monkeypatch, timeout, ids, is_expired):
    now_s = 0
    monkeypatch.setattr(deadline, "time", SimpleNamespace(monotonic=lambda: now_s))
    with OneSchemaRegistry() as server:
        run = Run(environment={"HOME": str(home), "RPK_REGISTRY_HOSTS": server.address})
        run.options.timeout = timeout
        with registry.connect(run) as client:
            for each in ids:
                client.get(f"/schemas/ids/{each}")
                now_s += 6
            assert client._deadline.is_expired == is_expired

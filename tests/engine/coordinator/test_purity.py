import ast
from pathlib import Path

import pytest

import engine.coordinator

PACKAGE = Path(engine.coordinator.__file__).parent
EFFECTFUL = {
    "coordinator",
    "dead_letters",
    "internal_topic",
    "markers",
    "leader",
    "marking",
    "verification",
    "partition_runtime",
    "topic_patterns",
    "runtime",
    "shard_driver",
    "store",
}
FORBIDDEN = {"asyncio", "os", "pathlib", "random", "socket", "subprocess", "threading", "time"}


@pytest.mark.parametrize(
    "path",
    sorted(path for path in PACKAGE.rglob("*.py") if path.stem not in EFFECTFUL),
    ids=lambda path: str(path.relative_to(PACKAGE)),
)
def test_pure_modules_import_no_io_time_or_randomness(path):
    for node in ast.walk(ast.parse(path.read_text())):
        names = []
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names = [node.module or ""]
        for name in names:
            assert name.split(".")[0] not in FORBIDDEN
            assert name.split(".")[:2] != ["engine", "partition"]
            assert not name.startswith("engine.coordinator") or name.rpartition(".")[2] not in EFFECTFUL

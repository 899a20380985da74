"""Log levels, set at run time and on the command line."""

import asyncio
import logging
from pathlib import Path

import pytest

import engine
from engine.admin.services.log_levels import LogLevels
from engine.base.errors import ChangeRefused
from engine.base.logger_names import LOGGERS
from engine.base.logs import set_up_logs


@pytest.fixture(autouse=True)
def restored_levels(monkeypatch):
    def loggers():
        return [logging.root, *map(logging.getLogger, list(logging.root.manager.loggerDict))]

    monkeypatch.setattr(logging.root, "handlers", list(logging.root.handlers))
    for switch in ("logThreads", "logProcesses", "logMultiprocessing"):
        monkeypatch.setattr(logging, switch, getattr(logging, switch))
    before = {logger: logger.level for logger in loggers()}
    yield
    for logger in loggers():
        logger.setLevel(before.get(logger, logging.NOTSET))


def level(name):
    return logging.getLogger(f"engine.{name}").getEffectiveLevel()


def test_every_package_that_logs_can_be_named():
    root = Path(engine.__file__).parent
    modules = [path for path in root.rglob("*.py") if "getLogger(__name__)" in path.read_text()]
    assert {path.relative_to(root).parts[0] for path in modules} <= set(LOGGERS)


@pytest.mark.parametrize("name", ["main", "node", "engine.node", "node.host"])
async def test_a_level_applies_below_its_logger_until_expiry(name):
    levels, before = LogLevels(None), level("node.host")
    assert levels.set(name, "trace", 0.01, force=False).level == "trace"
    assert (level("node.host"), level("raft")) == (5, before)
    await asyncio.sleep(0.02)  # timers fire in order, so the level has expired by then
    assert level("node.host") == before
    with pytest.raises(ChangeRefused, match="unknown logger"):
        levels.get("node.hos")


def test_on_the_command_line_the_more_specific_name_wins():
    set_up_logs("info", {"node.host": "error", "engine.node": "debug"})
    names = ("node.host", "node.cluster", "admin.app")
    assert [level(name) for name in names] == [logging.ERROR, logging.DEBUG, logging.INFO]

"""`--no-broker`, for `make check`: run only the tests that start no broker.

Directories of system tests, which include the simulations of whole clusters, are not collected. Elsewhere a test is
skipped when it is about to start a broker process, so there is no marker to forget. A seeded test runs with one seed.
"""

import functools
import re
import subprocess
from collections import Counter

import pytest

from tests.support.seeds import FIRST_SEED

SYSTEM_TESTS = {
    "attacks", "bad_clusters", "chaos", "compatibility", "end_to_end", "interop", "servers", "simulation",
}  # fmt: skip
STARTS_A_BROKER = re.compile(
    r"engine\.node|rpk\.container\.starter|\b(container (start|run)|redpanda start)\b|KafkaBroker|kafka\.Kafka"
)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--no-broker", action="store_true", help="run only the tests that start no broker")


def pytest_configure(config: pytest.Config) -> None:
    if not config.getoption("--no-broker"):
        return
    start = subprocess.Popen.__init__

    # An audit hook could do this too, but it would be called for every id(), open() and frame access.
    @functools.wraps(start)
    def skip_at_a_broker(self, args, *others, **options):
        command = " ".join(map(str, args)) if isinstance(args, list | tuple) else str(args)
        if STARTS_A_BROKER.search(command):
            pytest.skip("starts a broker")
        start(self, args, *others, **options)

    patch = pytest.MonkeyPatch()
    patch.setattr(subprocess.Popen, "__init__", skip_at_a_broker)
    config.add_cleanup(patch.undo)


@pytest.hookimpl(wrapper=True, optionalhook=True)
def pytest_xdist_auto_num_workers(config: pytest.Config):
    """Add two workers to `-n auto`, because these tests spend about half their time waiting for timers and disks."""
    cores = yield
    return cores + 2 if config.getoption("--no-broker") else cores


def pytest_ignore_collect(collection_path, config: pytest.Config) -> bool | None:
    return (config.getoption("--no-broker") and collection_path.name in SYSTEM_TESTS) or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("--no-broker"):
        config.hook.pytest_deselected(items=[item for item in items if _has_a_later_seed(item)])
        items[:] = [item for item in items if not _has_a_later_seed(item)]


def _has_a_later_seed(item: pytest.Item) -> bool:
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return parameters.get("seed", 0) not in (0, FIRST_SEED)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """Print what was skipped, one line per reason; pytest's `-rs` would print a line for each of hundreds of tests."""
    if not config.getoption("--no-broker"):
        return
    skipped = terminalreporter.stats.get("skipped", [])
    reasons = Counter(report.longrepr[2].removeprefix("Skipped: ") for report in skipped)
    terminalreporter.section("skipped; make test includes these")
    for reason, count in reasons.most_common():
        terminalreporter.write_line(f"{count:5} {reason}")
    terminalreporter.write_line(f"Not collected: the directories {', '.join(sorted(SYSTEM_TESTS))}")

"""`--journal FILE`: record the outcome and duration of each finished test, and leave out the tests that FILE already has."""

import json
from collections import defaultdict
from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--journal", type=Path, help="record finished tests in this file, and continue from it")


def pytest_configure(config: pytest.Config) -> None:
    if (path := config.getoption("--journal")) and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder(path))


@pytest.hookimpl(trylast=True)  # after xdist has added the group to each ID
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    path = config.getoption("--journal")
    if path and path.exists():
        finished = {json.loads(line)["test"] for line in path.read_text().splitlines()}
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in finished])
        items[:] = [item for item in items if item.nodeid not in finished]


class Recorder:
    """Appends one JSON line for each test after its teardown, and for each module that fails to load or is skipped."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._reports: dict[str, list[pytest.TestReport]] = defaultdict(list)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._reports[report.nodeid].append(report)
        if report.when not in ("setup", "call"):  # the teardown, or the crash of a worker
            self._record(self._reports.pop(report.nodeid))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._record([report])

    def _record(self, reports: list[pytest.TestReport] | list[pytest.CollectReport]) -> None:
        seconds = round(sum(getattr(each, "duration", 0) for each in reports), 2)
        entry = {"test": reports[0].nodeid, "outcome": "passed", "seconds": seconds}
        skipped = next((each for each in reports if each.skipped), None)
        if errors := [each.longreprtext for each in reports if each.failed]:
            # pytest prints the error only at the end, and a resumed run not at all.
            entry |= {"outcome": "failed", "error": "\n".join(errors)}
        elif hasattr(skipped, "wasxfail"):
            entry |= {"outcome": "xfailed"}
        elif skipped:
            entry |= {"outcome": "skipped", "reason": skipped.longrepr[2].removeprefix("Skipped: ")}
        with self._path.open("a") as file:
            file.write(json.dumps(entry) + "\n")

"""In CI a skipped test fails, unless the machine lacks something that the project does not install.

Otherwise a failed download of Apache Kafka or kcat would silently remove their tests from the gate.
"""

import os
import re

import pytest

ACCEPTED = re.compile(
    "|".join(
        (
            # Privileges, kernel features and hardware.
            r"needs? root|only root|no right to mount|cannot be (mounted|made|opened|written)|mounted read-only",
            r"no (private (mounts|network)|virtual pair|bridge|loop device|block device|control groups|/dev/net/tun)",
            r"this host is tuned|systemd runs here|one clock source|no interrupt of this disk|this user may open",
            r"not on a disk|free disk space|calls of this machine are not known|on Linux only|only Linux|other systems",
            # Programs that the project does not install.
            r"\b(docker|podman)\b|\b(groff|strace|systemd-analyze|cargo) is not installed|mkfs\.ext4",
            # Redpanda's transform SDK for Rust needs Debian's toolchain, which is large.
            r"rustc has no target",
            r"the hot tests run interpreted already",
        )
    )
)


def fail_unaccepted_skip(report: pytest.TestReport | pytest.CollectReport) -> None:
    """Turn the report of a skip into a failure when `CI` is set and the reason is not in `ACCEPTED`."""
    if not os.environ.get("CI") or not report.skipped or not isinstance(report.longrepr, tuple):
        return
    reason = report.longrepr[2].removeprefix("Skipped: ")
    if not ACCEPTED.search(reason):
        report.outcome = "failed"
        report.longrepr = (
            f"skipped in CI: {reason}\n"
            "Install what is missing. If the project cannot install it, add the reason to tests/support/skips.py."
        )


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    report = yield
    fail_unaccepted_skip(report)
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report():
    report = yield
    fail_unaccepted_skip(report)
    return report

"""Checks of the kernel version and clock synchronization."""

import re

from rpk.tune.checks.row import Row, boolean
from rpk.tune.facts.host import HostFacts

KERNEL_MIN = (3, 19)
_VERSION = re.compile(r"(\d+)\.(\d+)", re.ASCII)


def check_kernel(facts: HostFacts) -> list[Row]:
    """Return one row per value. A value that cannot be determined is reported as unknown and does not fail."""
    version = _VERSION.match(facts.machine.kernel)
    return [
        Row(
            name="kernel",
            condition="Kernel version",
            required=".".join(map(str, KERNEL_MIN)),
            current=facts.machine.kernel,
            passed=(int(version[1]), int(version[2])) >= KERNEL_MIN if version else None,
            fix="upgrade the kernel",
        ),
        boolean(
            "clock_sync",
            "NTP Synced",
            facts.clock.synchronized,
            "start a time service: chronyd, ntpd or systemd-timesyncd",
            failure="Clock is not synchronized",
        ),
    ]

"""Checks of the kernel version, clock, limits and backlogs."""

from __future__ import annotations

import re
from dataclasses import replace

from rpk.tune.checks.row import Row, boolean, tuner_fix
from rpk.tune.facts.host import HostFacts
from rpk.tune.tuners import aio_events, clocksource, net, swappiness

KERNEL_MIN = (3, 19)
_VERSION = re.compile(r"(\d+)\.(\d+)", re.ASCII)


def check_kernel(facts: HostFacts, *, bundled_engine: bool = False) -> list[Row]:
    """Return one row per value. A value that cannot be determined is reported as unknown and does not fail."""
    version = _VERSION.match(facts.machine.kernel)
    clock = facts.clock
    good = clock.current in clocksource.FAST_SOURCES if clock.current is not None else None
    fix = tuner_fix("clocksource")
    timer = (
        facts.machine.fstrim_timer if facts.machine.fstrim_timer.loaded else facts.machine.rpk_fstrim_timer
    )
    aio = _limit(facts, "aio", "Max AIO Events", aio_events.PATH, aio_events.EVENTS, "aio_events")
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
            clock.synchronized,
            "start a time service: chronyd, ntpd or systemd-timesyncd",
            failure="Clock is not synchronized",
        ),
        Row(
            name="clocksource",
            condition="Clock Source",
            required=clocksource.DESIRED,
            current=clock.current or "unknown",
            passed=good,
            fix=fix
            if clocksource.DESIRED in clock.available
            else f"no fix: the only available clock sources are {', '.join(clock.available)}",
        ),
        boolean(
            "fstrim",
            "Fstrim timer active",
            timer.active if facts.machine.systemd else None,
            "set rpk.tune_fstrim: true, then run rpk redpanda tune fstrim",
            failure="Fstrim timer is inactive",
        ),
        replace(aio, required="any", passed=True) if bundled_engine else aio,
        _limit(facts, "rfs_table", "RFS Table entries", net.FLOW_TABLE, net.FLOWS, "net"),
        _limit(
            facts, "somaxconn", "Connections listen backlog size", net.BACKLOGS[1][0], net.SOMAXCONN, "net"
        ),
        _limit(facts, "syn_backlog", "Max syn backlog size", net.BACKLOGS[2][0], net.SYN_BACKLOG, "net"),
        _exact(facts),
    ]


def _limit(facts: HostFacts, name: str, condition: str, path: str, desired: int, tuner: str) -> Row:
    text = facts.sysctls.get(path)
    known = text is not None and text.isdigit()
    return Row(
        name=name,
        condition=condition,
        required=f">= {desired}",
        current=text if text is not None else "unknown",
        passed=int(text) >= desired if known and text is not None else None,
        fix=tuner_fix(tuner),
    )


def _exact(facts: HostFacts) -> Row:
    text = facts.sysctls.get(swappiness.PATH)
    return Row(
        name="swappiness",
        condition="Swappiness",
        required=str(swappiness.DESIRED),
        current=text if text is not None else "unknown",
        passed=None if text is None else text == str(swappiness.DESIRED),
        fix=tuner_fix("swappiness"),
    )

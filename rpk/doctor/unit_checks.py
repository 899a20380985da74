"""Checks the systemd units that rpk installed on this host."""

import os

from rpk.cluster.health.finding import WARNING, Finding
from rpk.system.host import HostReader
from rpk.tune.parameters import BOOT_UNIT, BROKER_UNIT


def unit_findings(host: HostReader) -> list[Finding]:
    """Report each file that a unit runs or obeys as root, although another user can modify it."""
    if not (host.exists(BOOT_UNIT) or host.exists(BROKER_UNIT)):
        return []
    from rpk.tune.unit_inputs import modifiable_files, root_steps

    findings = {
        (step.unit, path): Finding(
            "host",
            WARNING,
            f"{os.path.basename(step.unit)} uses {path} as root",
            "a user other than root can modify or replace that file, and so change any file at the next boot",
            f"run {step.repeat}, which gives root its own copy",
        )
        for step in root_steps(host)
        for path in modifiable_files(host, step)
    }
    return list(findings.values())

"""Checks that a broker would start with this redpanda.yaml."""

from collections.abc import Mapping
from typing import Any

from rpk.config.node_check import first_problem
from rpk.tune.checks.row import FATAL, Row, boolean

NAME = "config_file"
CONDITION = "Config file valid"


def check_config(config: Mapping[str, Any] | None, path: str) -> list[Row]:
    """Check the file. A failed row shows the problem that `rpk redpanda start` would report.

    A missing file (None) is neither valid nor a failure, because a host can be checked before it is configured.
    """
    if config is None:
        return [boolean(NAME, CONDITION, None, "", severity=FATAL, current="file not found")]
    problem = first_problem(config, path)
    return [
        boolean(
            NAME,
            CONDITION,
            problem is None,
            f"{problem}; correct it with rpk redpanda config set" if problem else "",
            severity=FATAL,
            failure="Config file is invalid",
            current=f"{problem.key}: {problem.problem}" if problem else "true",
        )
    ]

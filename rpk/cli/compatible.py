"""`RPK_COMPAT=rpk`: compatibility mode for scripts written for other rpk releases.

The mode relaxes the places where this rpk is deliberately stricter. Commands that other releases let exit
with 0 despite failed rows do so, commands that never prompt there do not prompt, and other failures exit with
1. Errors still go to stderr. Columns and JSON shapes follow `Output.compatible`.

This module is imported only when the variable is set or a command fails.
"""

from rpk.config.run import Run
from rpk.out.errors import ConfigError, RpkError, Unhealthy

VARIABLE = "RPK_COMPAT"
VALUE = "rpk"

ROWS_MAY_FAIL = frozenset(
    {
        "rpk check",
        "rpk cluster info",
        "rpk cluster offsets",
        "rpk cluster partitions move",
        "rpk cluster partitions transfer-leadership",
        "rpk cluster quotas alter",
        "rpk group delete",
        "rpk group describe",
        "rpk group seek",
        "rpk redpanda admin config log-level set",
        "rpk redpanda check",
        "rpk registry compatibility-level get",
        "rpk registry compatibility-level set",
        "rpk registry schema list",
        "rpk registry subject delete",
        "rpk topic alter-config",
        "rpk topic delete",
        "rpk topic list",
    }
)
"""Commands that exit with 0 in other releases even if some rows of their table report a failure."""

NEVER_PROMPT = frozenset(
    {"rpk group delete", "rpk profile delete", "rpk redpanda config bootstrap", "rpk topic delete"}
)
"""Commands that do not prompt for confirmation in other releases."""

NO_HEADER = frozenset({"rpk group offset-delete"})
"""Commands that print no table header in other releases."""

ERROR_COLUMN = frozenset(
    {
        "rpk acl create",
        "rpk acl delete",
        "rpk acl list",
        "rpk cluster logdirs describe",
        "rpk cluster partitions move",
        "rpk cluster txn describe-producers",
        "rpk registry compatibility-level get",
        "rpk registry compatibility-level set",
        "rpk registry mode get",
        "rpk registry mode reset",
        "rpk registry mode set",
        "rpk registry schema list",
        "rpk registry subject delete",
        "rpk security acl create",
        "rpk security acl delete",
        "rpk security acl list",
    }
)
"""Commands whose table always ends with an ERROR column in Redpanda's rpk."""


def is_enabled(run: Run) -> bool:
    """Return whether compatibility mode is on. Raises ConfigError for an invalid value."""
    value = run.environment.get(VARIABLE, "")
    if value not in ("", VALUE):
        raise ConfigError(f"invalid {VARIABLE}={value}", hint=f"use {VARIABLE}={VALUE}, or unset it")
    return value == VALUE


def apply_compatibility(run: Run, path: str) -> None:
    """Configure the run for the command at `path`, if compatibility mode is on."""
    if is_enabled(run):
        run.options.yes = run.out.assume_yes = run.options.yes or path in NEVER_PROMPT
        run.out.compatible = True
        run.out.error_column = path in ERROR_COLUMN
        run.out.headers = run.out.headers and path not in NO_HEADER


def exit_status(run: Run, path: str, error: RpkError) -> int:
    """Return the exit status of a failed command in compatibility mode."""
    if run.out.has_printed_result and path in ROWS_MAY_FAIL:
        return 0
    return error.exit_code if isinstance(error, Unhealthy) else min(error.exit_code, 1)

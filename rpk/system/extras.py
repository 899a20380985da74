"""The advice for a missing extra, with its install command marked so that it can be pasted."""

from engine.config.extras import how_to_install, install_command
from rpk.out.fix import Fix

_BROKER_EXTRAS = ("iceberg", "kerberos", "tiered")


def install_fix(extra: str) -> Fix:
    """Return the advice that adds `extra` to this installation."""
    return Fix(how_to_install(extra), shell=(install_command(extra),))


def broker_install_commands() -> tuple[str, ...]:
    """Return the commands that a broker of this installation may name when it refuses a cluster property."""
    return tuple(map(install_command, _BROKER_EXTRAS))

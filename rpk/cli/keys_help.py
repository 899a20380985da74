"""The output of `-X list` and `-X help`."""

from rpk.config.keys import KEYS
from rpk.out.help import definitions, width


def keys_text(*, full: bool) -> str:
    """Return one `key=sample` line per setting; with `full`, add its description, default and environment variable."""
    if not full:
        return "".join(f"{key.name}={key.sample}\n" for key in KEYS)
    pairs = []
    for key in KEYS:
        default = f" Default {key.default}." if key.default else ""
        pairs.append(
            (f"{key.name}={key.sample}", f"{key.help}{default} Environment variable: {key.variable}.")
        )
    return (
        "\n".join(("Settings for -X, with their environment variables:", *definitions(pairs, width()))) + "\n"
    )

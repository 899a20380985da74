"""`rpk version`: prints the version of this rpk."""

import os
import sys

from rpk import __version__
from rpk.cli.version import revision
from rpk.config.run import current
from rpk.out.tables import Pairs

EXAMPLES = (
    ("rpk version", "show the version, revision, Python version and platform"),
    ("rpk version --format json", "print the same as JSON"),
)
OUTPUT = {
    "schema_version": "integer",
    "version": "string",
    "revision": "string",
    "python": "string",
    "os": "string",
    "arch": "string",
}


def command() -> None:
    """Print the rpk version.

    This command does not contact a cluster. For broker versions, use `rpk cluster info`.
    """
    machine = os.uname()
    python = ".".join(map(str, sys.version_info[:3]))
    data = {
        "version": __version__,
        "revision": revision(),
        "python": python,
        "os": machine.sysname.lower(),
        "arch": machine.machine,
    }
    pairs = [
        ("Version:", __version__),
        ("Git ref:", data["revision"]),
        ("OS/Arch:", f"{data['os']}/{data['arch']}"),
        ("Python:", python),
    ]
    current().out.document(data, Pairs(pairs))

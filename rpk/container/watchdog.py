"""Cleans up an ephemeral cluster after its creator exits: `python -m rpk.container.watchdog DIR FD`.

The watchdog blocks on a pipe until the last writer closes it, which also happens on kill -9. It then stops
the brokers and deletes the directory. It runs in its own session, so Ctrl-C does not reach it.
"""

import os
import sys

from rpk.container import cluster as clusters
from rpk.container import deletion
from rpk.system import process

GRACE_S = 2.0


def main(directory: str, lifeline: int) -> None:
    """Wait for end of file on `lifeline`, then clean up `directory`."""
    while os.read(lifeline, 1):
        pass
    cluster = clusters.load(directory)
    for node in cluster.nodes if cluster is not None else ():
        process.terminate(node.identity, grace_s=GRACE_S)
    deletion.delete(directory)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))

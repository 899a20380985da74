"""Refills a local broker that has lost its data directory.

The cluster's directory keeps the few files that identify each broker. With only those, a broker finds that its
logs are lost, and copies them from the others. Its ID and its ports stay the same.
"""

import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.container.cluster import Cluster, Node

_UUID = "node_uuid"
_IDENTITY = ("cluster_members", "cluster_secret", "tls", _UUID)


def save_identities(run: Run, cluster: Cluster) -> None:
    """Copy each broker's identity out of its data directory, unless that has none."""
    for node in cluster.nodes if len(cluster.nodes) > 1 else ():
        data = Path(cluster.data_directory(node))
        try:
            if (data / _UUID).exists():
                _copy_identity(data, _saved(cluster, node))
        except OSError as error:  # a full disk must not keep a cluster from starting or stopping
            run.debug(f"the identity of broker {node.node_id} was not saved: {error}")


def prepare_refill(run: Run, cluster: Cluster, stopped: Sequence[Node]) -> list[Node]:
    """Give the brokers without data their identities back, and return them. Raises OperationFailed."""
    lost = [node for node in stopped if cluster.cluster_id and _is_empty(cluster.data_directory(node))]
    if not lost:
        return lost
    if len(lost) == len(cluster.nodes):
        run.out.warning("the local cluster has lost all its data, so it starts empty")
        return lost
    subject = f"broker {', '.join(str(node.node_id) for node in lost)}"
    is_majority = 2 * len(lost) > len(cluster.nodes)
    if is_majority or not all((_saved(cluster, node) / _UUID).exists() for node in lost):
        raise OperationFailed(
            f"cannot refill {subject}: {cluster.data_directory(lost[0])} is empty or missing",
            cause="most brokers have lost their data" if is_majority else "no identity was saved for it",
            hint=f"restore the data, or start over with {cluster.command('purge')} (deletes all data)",
        )
    run.out.warning(
        f"refilling {subject}, which has lost its data, from the other brokers; "
        "partitions without another replica start empty"
    )
    for node in () if run.options.dry_run else lost:
        try:
            _copy_identity(_saved(cluster, node), Path(cluster.data_directory(node)))
        except OSError as error:
            raise OperationFailed(
                f"cannot prepare the data directory of broker {node.node_id}",
                cause=str(error),
                hint=f"correct that, empty {cluster.data_directory(node)}, and run {cluster.command('start')}",
            ) from error
    return lost


def _saved(cluster: Cluster, node: Node) -> Path:
    return Path(cluster.directory, "identities", str(node.node_id))


def _is_empty(directory: str) -> bool:
    try:
        return not os.listdir(directory)
    except OSError as error:  # unreadable is not lost
        return isinstance(error, FileNotFoundError)


def _copy_identity(source: Path, target: Path) -> None:
    target.mkdir(mode=0o700, parents=True, exist_ok=True)
    for name in _IDENTITY:
        if (target / name).is_dir():
            shutil.rmtree(target / name)
        if (source / name).is_dir():
            shutil.copytree(source / name, target / name)
        elif (source / name).exists():
            shutil.copy(source / name, target / name)

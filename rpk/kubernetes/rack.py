"""`python -m rpk.kubernetes.rack NODE LABEL FILE`: an init container writes its node's label to a file."""

import sys
from pathlib import Path

from lightkube import Client
from lightkube.resources.core_v1 import Node

from rpk.kubernetes.api_tls import verify_like_kubectl


def main(node: str, label: str, path: str) -> None:
    """Exit with an error if the node lacks the label, since a broker without a rack would take any replica."""
    verify_like_kubectl()
    metadata = Client().get(Node, node).metadata
    if not (rack := ((metadata and metadata.labels) or {}).get(label)):
        sys.exit(f"node {node} has no label {label}: add it, or change racks.nodeLabel")
    Path(path).write_text(rack, encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])

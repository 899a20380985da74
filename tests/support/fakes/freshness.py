"""A stand-in for `Freshness`, for brokers without a controller."""

from contextlib import nullcontext


class FakeFreshness:
    """Metadata that is current, until a test sets other attributes."""

    is_lagging = is_fenced = False
    fenced_peers = ()
    authorizing = nullcontext

    def is_peer_fenced(self, node_id):
        return node_id in self.fenced_peers

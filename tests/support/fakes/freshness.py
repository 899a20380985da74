"""A stand-in for `Freshness`, for brokers without a controller."""

from contextlib import asynccontextmanager


class FakeFreshness:
    """Metadata that is current, until a test sets other attributes."""

    is_lagging = is_fenced = has_outdated_access = False
    fenced_peers = ()

    def on_catch_up(self):
        """Replace this to change the metadata while a request waits for it."""

    @asynccontextmanager
    async def authorizing(self):
        self.on_catch_up()
        yield not self.is_lagging

    def describe_lag(self):
        return "it lags"

    def is_peer_fenced(self, node_id):
        return node_id in self.fenced_peers

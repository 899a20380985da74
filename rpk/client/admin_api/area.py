"""The base class of the Admin API's areas, and the construction of paths."""

from typing import TYPE_CHECKING
from urllib.parse import quote

if TYPE_CHECKING:
    from rpk.client.admin import AdminClient, Json


def path(route: str, *segments: str | int | None) -> str:
    """Return `/v1/ROUTE/SEGMENT/...`, with each segment percent-encoded and None omitted."""
    return "/".join(["/v1", route, *(quote(str(each), safe="") for each in segments if each is not None)])


class Area:
    """A group of related routes. A method that takes `address` contacts only that broker, without retries."""

    def __init__(self, client: AdminClient) -> None:
        self._client = client

    def _get(self, route: str, *segments: str | int | None, address: str | None = None, **query: str) -> Json:
        return self._client.request("GET", path(route, *segments), query=query, address=address)

"""The route table. Each module in `engine.admin.routes` declares its endpoints on a `Routes` named ``routes``.

An endpoint's parameters are supplied by their annotated types: the `Request`, or any service. It returns a value to send as
JSON, None for an empty 200, or a `Response`. The first line of its docstring goes into the API reference.
"""

from collections.abc import Awaitable, Callable
from typing import NamedTuple

DRY_RUN_PREFIX = "/v1/dry_run/"
"""The path prefix of dry runs. An older broker returns 404 for it, whereas it would ignore a query parameter
and apply the change.
"""

Handler = Callable[..., Awaitable[object]]


class Endpoint(NamedTuple):
    """One method and path of the Admin API."""

    method: str
    path: str
    handler: Handler
    dry_run: bool
    """Also served under `DRY_RUN_PREFIX`. The handler changes state only through the controller, or checks `is_dry_run`."""


class Routes(list[Endpoint]):
    """The endpoints of one module."""

    def add[HandlerT: Handler](
        self, method: str, path: str, *, dry_run: bool = False
    ) -> Callable[[HandlerT], HandlerT]:
        """Return a decorator that registers an endpoint."""

        def register(handler: HandlerT) -> HandlerT:
            self.append(Endpoint(method, path, handler, dry_run))
            return handler

        return register

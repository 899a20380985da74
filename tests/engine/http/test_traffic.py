"""HTTP requests are counted by route pattern, user and User-Agent."""

import asyncio
from unittest.mock import AsyncMock

from starlette.responses import Response
from starlette.routing import Route, Router

from engine.http.audited import USER
from engine.http.paths import with_path
from engine.http.traffic import counted, timed
from engine.net.traffic import TrafficTable


def test_paths_and_methods_of_clients_add_no_rows():
    async def echo(request):
        return Response(await request.body() * 2)

    async def app(scope, receive, send):
        scope = with_path(scope, scope["path"].rstrip("/"))
        scope[USER] = "a"
        await Router([Route("/ids/{id}", echo, methods=["POST"])])(scope, receive, send)

    table = TrafficTable(lambda: 0.0)
    serve = counted(lambda: app, table, "admin")()
    for method, path in (("POST", "/ids/1"), ("POST", "/ids/2/"), ("PUT", "/ids/1"), ("POST", "/unknown")):
        scope = {"type": "http", "method": method, "path": path, "headers": [(b"user-agent", b"curl")]}
        asyncio.run(
            serve(scope, AsyncMock(return_value={"type": "http.request", "body": b"abc"}), AsyncMock())
        )
    rows = dict(table.recent(0.0))
    assert {key[1]: usage.request_count for key, usage in rows.items()} == {"POST /ids/{id}": 2, "other": 2}
    usage = rows["admin", "POST /ids/{id}", "User:a", "curl"]
    assert (usage.request_bytes, usage.response_bytes) == (6, 12)


def test_an_application_may_route_by_itself_and_work_in_another_task():
    now = 0.0

    async def work():
        nonlocal now
        now += 2

    async def app(scope, _receive, _send):
        scope.update(endpoint=work, route=Route("/topics", work))
        await asyncio.create_task(timed(scope, work()))

    table = TrafficTable(lambda: now)
    serve = counted(lambda: app, table, "http_proxy")()
    asyncio.run(serve({"method": "GET", "path": "/topics", "headers": []}, None, None))
    assert [(key[1], usage.loop_seconds) for key, usage in table.recent(now)] == [("GET /topics", 2)]

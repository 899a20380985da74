"""The local broker's log and log levels."""

from starlette.requests import Request
from starlette.responses import Response

from engine.admin.access import AdminAccess
from engine.admin.errors import ApiError
from engine.admin.query import flag
from engine.admin.routing import Routes
from engine.admin.services.log_levels import LogLevels
from engine.base.line_writer import STDERR
from engine.base.logger_names import LOGGERS

SECONDS_DEFAULT = 300
SECONDS_MAX = 31_536_000
"""A year."""

routes = Routes()


def _seconds(request: Request) -> int:
    text = request.query_params.get("expires", str(SECONDS_DEFAULT))
    if not (text.isascii() and text.isdecimal() and len(text) < 12 and int(text) <= SECONDS_MAX):
        raise ApiError(400, f"expires must be a number of seconds up to {SECONDS_MAX}, or 0 for no expiry")
    return int(text)


@routes.add("GET", "/v1/debug/log")
async def recent_log(request: Request, access: AdminAccess) -> Response:
    """Return the last lines of this broker's log. Superusers only."""
    if not access.is_superuser(request.scope):
        raise ApiError(403, "Forbidden (superuser role required)")
    return Response(STDERR.latest(), media_type="text/plain")


@routes.add("GET", "/v1/loggers")
async def list_loggers(request: Request, levels: LogLevels) -> object:
    """List the loggers; `include-levels=true` adds their levels."""
    if not flag(request, "include-levels", default=False):
        return [{"name": name} for name in LOGGERS]
    return [{"name": name, "level": levels.get(name).level} for name in LOGGERS]


@routes.add("PUT", "/v1/config/log_level/{name:path}")
@routes.add("GET", "/v1/config/log_level/{name:path}")
async def log_level(request: Request, levels: LogLevels) -> object:
    """Return (GET) a logger's level, or set (PUT) it to `level` for `expires` seconds."""
    name = request.path_params["name"]
    before = now = levels.get(name)
    if request.method == "PUT":
        force = flag(request, "force", default=False)
        now = levels.set(name, request.query_params.get("level", ""), _seconds(request), force=force)
    return {
        "name": name,
        "level": now.level,
        "previous_level": before.level,
        "new_level": now.level,
        "expiration": now.seconds_left,
    }

"""Metadata 0-13: brokers by the client's listener, topics by name or id (KIP-516), auto-creation (KIP-487).

Encoded responses are cached by request bytes until the cluster's metadata changes, so a refresh costs one dictionary lookup.
Responses with topic errors, or that create topics, are not cached. Identical requests that miss the cache in one
metadata epoch share one build of a large response, and different requests share the encoded topics (`encoded_topics`).
"""

import asyncio
import logging
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from engine.base.conditions import SUBJECTS_MAX
from engine.controller.standing import Standing
from engine.kafka import auto_create, fence, stranded_clients
from engine.kafka.conditions.rejection import describe_client
from engine.kafka.conditions.topics import topic_unknown
from engine.kafka.dispatch import CloseConnection, HotApi
from engine.kafka.encoded_topics import EncodedTopics, View
from engine.kafka.metadata_builder import MetadataBuilder, missing_names, requested_topics
from engine.kafka.permissions import UNRESTRICTED, Permissions
from engine.security.acls import Operation, Resource
from engine.wire import cold
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from asyncio import Task
    from collections.abc import Coroutine, Iterator, Mapping
    from uuid import UUID

    from engine.kafka.call import Call
    from engine.kafka.context import RequestContext, Services
    from engine.wire.cold import Message
    from engine.wire.error_codes import ErrorCode

RESPONSES_MAX = 64
"""Maximum number of cached responses."""
RESPONSES_BYTES_MAX = 16 * 1024 * 1024
"""Maximum total size of cached responses."""
SHARED_BUILDS_MAX = 64
"""Maximum number of builds in progress that other requests can join. Further builds serve one request each."""
REQUEST_BYTES_MAX = 4_096
"""Responses to larger requests are not cached."""
VIEWS_MAX = 16
"""Maximum number of views whose encoded topics are cached. Each takes about 50 bytes per partition."""

logger = logging.getLogger(__name__)


class BuiltResponse(NamedTuple):
    """An encoded response body, with the topic errors that are handled separately for each request."""

    body: bytes
    unknown_topics: list[str]


class ResponseCache:
    """Encoded topics, response bodies and builds in progress, valid for one metadata epoch.

    The key of a response or build is (version, listener and client, request body).
    """

    def __init__(self) -> None:
        self._responses: dict[tuple[int, str, bytes], bytes] = {}
        self._builds: dict[tuple[int, str, bytes], Task[BuiltResponse]] = {}
        self._topics: dict[View, EncodedTopics] = {}
        self._bytes = 0
        self._epoch = -1
        self._controller: object = None
        self._advertised: object = None

    def _clear_if_stale(self, services: Services) -> None:
        controller = services.controller
        if (
            controller.epoch != self._epoch
            or controller is not self._controller
            or services.advertised is not self._advertised
        ):
            self._responses.clear()
            self._builds.clear()  # they still respond to the requests that have joined them
            self._topics.clear()
            self._bytes = 0
            self._epoch = controller.epoch
            self._controller = controller
            self._advertised = services.advertised

    def topics(self, services: Services, view: View) -> EncodedTopics:
        """Return the encoded topics of `view`, for a response that starts now."""
        self._clear_if_stale(services)
        topics = self._topics.get(view)
        if topics is None:
            if len(self._topics) >= VIEWS_MAX:
                del self._topics[next(iter(self._topics))]
            topics = self._topics[view] = EncodedTopics(services.controller, view)
        return topics

    def find(self, services: Services, key: tuple[int, str, bytes]) -> bytes | None:
        """Return the cached response body, or None if there is no valid one."""
        self._clear_if_stale(services)
        return self._responses.get(key)

    def keep(self, services: Services, key: tuple[int, str, bytes], body: bytes) -> None:
        """Cache a body until the metadata changes, if the limits allow it."""
        self._clear_if_stale(services)
        if len(self._responses) < RESPONSES_MAX and self._bytes + len(body) <= RESPONSES_BYTES_MAX:
            self._responses[key] = body
            self._bytes += len(body)

    def find_build(self, services: Services, key: tuple[int, str, bytes]) -> Task[BuiltResponse] | None:
        """Return the build in progress for `key`, if it began in the current metadata epoch."""
        self._clear_if_stale(services)
        return self._builds.get(key)

    def share_build(
        self, services: Services, key: tuple[int, str, bytes], build: Task[BuiltResponse]
    ) -> None:
        """Let requests join a new build until it ends or the metadata changes, if the limit allows it."""
        self._clear_if_stale(services)
        if len(self._builds) < SHARED_BUILDS_MAX:
            self._builds[key] = build
            build.add_done_callback(partial(self._forget_build, key))

    def _forget_build(self, key: tuple[int, str, bytes], build: Task[BuiltResponse]) -> None:
        if self._builds.get(key) is build:
            del self._builds[key]


_responses = ResponseCache()


def _should_try_another_broker(call: Call) -> bool:
    """Count the request if this broker is cut off and cannot serve it. Return whether to close the connection."""
    connection, controller = call.connection, call.services.controller
    if not stranded_clients.misses_leaders(controller):
        connection.stale_metadata_lookups = 0
        return False
    request = cold.decode_request(ApiKey.METADATA, call.api_version, call.frame, call.body_at)
    if not stranded_clients.can_serve(controller, requested_topics(call.api_version, request)):
        connection.stale_metadata_lookups += 1
    return connection.stale_metadata_lookups > stranded_clients.METADATA_LOOKUPS_MAX


def _omitted_brokers(call: Call, requested: list[str | UUID] | None) -> set[int]:
    """Return the brokers to hide from a client that is about to be disconnected."""
    lookups = call.connection.stale_metadata_lookups
    if (
        requested
        and lookups
        and lookups + call.connection.stale_coordinator_lookups > stranded_clients.LOOKUPS_WITH_SIBLINGS_MAX
    ):
        return stranded_clients.useless_siblings(call.services.controller, requested)
    return set()


def _report_unknown_topics(call: Call | RequestContext, names: list[str]) -> None:
    for name in names[:SUBJECTS_MAX]:
        topic_unknown(call.services, name, describe_client(call.session, call.client_id))


def handle(call: Call) -> None:
    """Respond with this broker's metadata, unless it is known to be stale."""
    if _should_try_another_broker(call):
        call.close(stranded_clients.CLOSE_REASON)
    elif not call.services.controller.freshness.is_lagging:
        _serve_here(call)
    else:
        # An invalid request must close the connection here, not fail the task.
        cold.decode_request(ApiKey.METADATA, call.api_version, call.frame, call.body_at)
        _respond_in_task(call, _forward(call))


async def _forward(call: Call) -> None:
    if not await fence.forward(call):
        _serve_here(call)


async def serve_forwarded(request: Message, context: RequestContext) -> bytes:
    """Return the response body for a client of a broker whose metadata lags."""
    services, session, permissions = context.services, context.session, context.permissions
    requested = requested_topics(context.api_version, request)
    missing = _names_to_create(services, permissions, request, requested)
    refused = await auto_create.create_missing(services, permissions, missing, session) if missing else {}
    topics = _responses.topics(services, View.of(services, context.api_version, session.listener))
    builder = MetadataBuilder(services, session.listener, request, requested, refused, permissions, topics)
    await _run_steps(builder.steps())
    _report_unknown_topics(context, builder.unknown_topics)
    return builder.body()


def _names_to_create(
    services: Services, permissions: Permissions, request: Message, requested: list[str | UUID] | None
) -> list[str]:
    if requested is None or not (request.allow_auto_topic_creation and auto_create.is_enabled(services)):
        return []
    missing = missing_names(services.controller, requested)
    return [name for name in missing if permissions.may(Operation.DESCRIBE, Resource.TOPIC, name)]


def _serve_here(call: Call) -> None:
    """Respond from the cache or immediately. Large responses and topic auto-creation run in a task."""
    services = call.services
    listener = call.session.listener
    permissions = call.connection.permissions
    key = None
    is_shareable = (
        services.controller.standing is not Standing.ISOLATED
        and not call.connection.stale_metadata_lookups
        and not permissions.is_outdated
    )
    if is_shareable and len(call.frame) - call.body_at <= REQUEST_BYTES_MAX:
        # A client that is subject to ACLs gets its own cache entry.
        cache_scope = f"{listener}\n{permissions.client}" if permissions.limited else listener
        key = (call.api_version, cache_scope, bytes(memoryview(call.frame)[call.body_at :]))
        body = _responses.find(services, key)
        if body is not None:
            call.respond_body(body)
            return
        build = _responses.find_build(services, key)
        if build is not None:
            build.add_done_callback(partial(_respond_from_build, call))
            return
    request = cold.decode_request(ApiKey.METADATA, call.api_version, call.frame, call.body_at)
    requested = requested_topics(call.api_version, request)
    if missing := _names_to_create(services, permissions, request, requested):
        _respond_in_task(call, _create_then_respond(call, request, requested, missing))
    else:
        _build_and_respond(call, request, requested, {}, key)


def _respond_in_task(call: Call, responding: Coroutine[Any, Any, None]) -> None:
    """Run the coroutine that responds in a task, and close the connection if it fails."""

    async def respond() -> None:
        try:
            await responding
        except CloseConnection as error:
            call.close(str(error))
        except Exception:
            logger.exception("internal error in METADATA version %d", call.api_version)
            call.close("internal error in METADATA")
            raise

    services = call.services
    task = services.loop.create_task(respond())
    services.tasks.add(task)
    task.add_done_callback(services.tasks.discard)


def _build_and_respond(
    call: Call,
    request: Message,
    requested: list[str | UUID] | None,
    refused: Mapping[str, ErrorCode],
    key: tuple[int, str, bytes] | None,
) -> None:
    """Build the response, and send it at once if that takes one step. Otherwise a task takes one step per event
    loop iteration, even if `call`'s connection closes.

    With a `key`, other requests can join the build, and its result is cached if it is still current.
    """
    services, listener = call.services, call.session.listener
    state = services.controller.epoch, services.advertised
    permissions = call.connection.permissions
    if key is not None and not permissions.limited:
        # If this client becomes subject to ACLs during the build, they must not filter other clients' responses.
        permissions = UNRESTRICTED

    def current_topics() -> EncodedTopics:
        return _responses.topics(services, View.of(services, call.api_version, listener))

    new_builder = partial(MetadataBuilder, services, listener, request, requested, refused, permissions)
    topics = current_topics()
    builder = new_builder(topics)
    omitted_brokers = _omitted_brokers(call, requested)

    def finish() -> BuiltResponse:
        body = builder.body(omitted_brokers)
        is_current = state == (services.controller.epoch, services.advertised)
        if builder.error_free and key is not None and is_current:
            _responses.keep(services, key, body)
        return BuiltResponse(body, builder.unknown_topics)

    steps = builder.steps()
    if not next(steps, False):
        _respond(call, finish())
        return

    async def build() -> BuiltResponse:
        nonlocal builder, steps
        try:
            # Applications name their topics, and must not wait behind listings of the whole cluster.
            await services.large_responses.enter((ApiKey.METADATA, requested is None), call.connection)
            if (current := current_topics()) is not topics:  # the metadata changed during the wait
                builder = new_builder(current)
                steps = builder.steps()
            await _run_steps(steps)
            return finish()
        except Exception:
            logger.exception("internal error in METADATA version %d", call.api_version)
            raise
        finally:
            services.large_responses.leave()

    task = services.loop.create_task(build())
    services.tasks.add(cast("Task[None]", task))  # shutdown cancels these tasks and ignores their results
    task.add_done_callback(services.tasks.discard)
    if key is not None:
        _responses.share_build(services, key, task)
    task.add_done_callback(partial(_respond_from_build, call))


async def _run_steps(steps: Iterator[bool]) -> None:
    for _ in steps:
        await asyncio.sleep(0)


def _respond(call: Call, response: BuiltResponse) -> None:
    _report_unknown_topics(call, response.unknown_topics)
    call.respond_body(response.body)


def _respond_from_build(call: Call, build: Task[BuiltResponse]) -> None:
    """Respond with the result of a finished build, or close the connection if it failed or was cancelled."""
    if build.cancelled():
        call.close("the broker is shutting down")
        return
    if build.exception() is not None:
        call.close("internal error in METADATA")
        return
    try:
        _respond(call, build.result())
    except Exception:
        logger.exception("internal error in METADATA version %d", call.api_version)
        call.close("internal error in METADATA")
        raise


async def _create_then_respond(
    call: Call, request: Message, requested: list[str | UUID] | None, missing: list[str]
) -> None:
    refused = await auto_create.create_missing(
        call.services, call.connection.permissions, missing, call.session
    )
    _build_and_respond(call, request, requested, refused, None)


API = HotApi(key=ApiKey.METADATA, versions=(0, 13), handle=handle, kips=(4, 430, 487, 516, 700))

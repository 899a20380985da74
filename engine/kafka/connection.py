"""One Kafka client's connection: parses each request's header and calls the handler. Hot: compiled if there is a C compiler.

As in Apache Kafka, a request starts once all earlier ones on the connection are answered, so it sees their effects. Consecutive
Produce or OffsetCommit requests are pipelined: their handlers allow the next one to start earlier (`Call.next_allowed`).
`FrameConnection` keeps the order.

A hot handler runs in the read callback. A coroutine handler runs in a reused task (`TaskPool`), which also sends the response;
one that rarely needs a task starts in the read callback (`ColdApi.starts_inline`).
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from math import ceil
from typing import TYPE_CHECKING, Any

# Import modules, not names: when compiled, their .pxd files bind the same names to C.
import engine.kafka.call as kafka_call
import engine.kafka.traffic as kafka_traffic
import engine.net.connection as net_connection
import engine.wire.message_codec as message_codec
from engine.base.errors import InvariantError
from engine.kafka import authorization, fence, large_messages
from engine.kafka.certificate_login import identify
from engine.kafka.conditions.features import UNSUPPORTED_API
from engine.kafka.conditions.rejection import describe_client
from engine.kafka.context import RequestContext, Services
from engine.kafka.dispatch import Api, CloseConnection, ColdApi, DispatchTable, HotApi
from engine.kafka.login import FRAME_BYTES_MAX, SERVED_BEFORE_LOGIN, UNAUTHENTICATED_BYTES_MAX, Login
from engine.kafka.permissions import Permissions
from engine.kafka.throttle import NO_METERS, Throttle
from engine.net.conditions import CloseReason
from engine.net.life_cycle import State
from engine.net.turns import LoopTime
from engine.partition.delayed_fetch import DelayedFetch
from engine.security.session import NAME_CHARS_MAX, Session
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.errors import DecodeError
from engine.wire.header import parse_request_header
from engine.wire.produce import decode_produce

if TYPE_CHECKING:
    from engine.kafka.conditions.wrong_broker import Streak
    from engine.net.budget import MemoryBudget
    from engine.net.shared import NetShared
    from engine.wire.cold import Message

_logger = logging.getLogger("engine.kafka")
TASK_COST_S = 0.0001
"""The time charged for a handler before it runs in its task, which limits how many start in one iteration."""
_SASL_HANDSHAKE = int(ApiKey.SASL_HANDSHAKE)
_SCOPES = fence.SCOPES
_PEER_CLOSED = State.PEER_CLOSED
_REQUEST, _RESPONSE = cold.REQUEST, cold.RESPONSE
_codecs: dict[int, message_codec.MessageCodec] = {}


class KafkaConnection(net_connection.FrameConnection):
    """A connection of one Kafka listener."""

    __slots__ = (
        "_api",
        "_api_key",
        "_api_version",
        "_busy_since",
        "_counted_as_open",
        "_dispatch",
        "_hot_handler",
        "login",
        "login_required",
        "meters",
        "on_lost",
        "permissions",
        "services",
        "session",
        "stale_coordinator_lookups",
        "stale_metadata_lookups",
        "throttle_ms",
        "traffic",
        "wrong_broker",
    )

    session: Session
    """The client's identity, set by `connection_made`."""
    permissions: Permissions

    def __init__(
        self, listener: str, shared: "NetShared", owner: net_connection.ConnectionOwner, services: Services
    ) -> None:
        super().__init__(listener, shared, owner)
        self.services = services
        self.traffic = kafka_traffic.ConnectionTraffic(shared.turns.traffic)
        self._counted_as_open = False
        self._dispatch: DispatchTable | None = None
        """The table in which `_api` was found; the audit log replaces it at run time."""
        self._api_key = self._api_version = -1
        self._api: Api | None = None
        """The API for the cached key and version, or None if they are unsupported."""
        self._hot_handler: Callable[[kafka_call.Call], None] | None = None
        self.login: Login | None = None
        """The client's SASL login; None if the listener does not require one and the client has not begun one."""
        self.login_required = False
        """Whether only login requests are served."""
        self.throttle_ms = 0
        """The time for which the last request paused reading from this connection."""
        self.meters = NO_METERS
        """The quota meters of the last request's client. Looked up only while a quota or limit is configured."""
        self._busy_since = 0.0
        """Start of the processing time not yet charged to the request quota; 0 if idle or without such a quota."""
        self.stale_metadata_lookups = 0
        """Metadata requests for topics that this broker cannot serve since it was cut off (`stranded_clients`)."""
        self.stale_coordinator_lookups = 0
        """FindCoordinator requests for other brokers since then, or since the last Fetch."""
        self.wrong_broker: Streak | None = None
        """The recent requests for a partition that another broker leads."""
        self.on_lost: dict[object, Callable[[], None]] = {}
        """Callbacks to run when the connection closes, keyed by the waiting operation."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Create the client's session; count the connection as accepted or refused."""
        super().connection_made(transport)
        self.session = Session(
            host=self.peer_host,
            port=self.peer_port,
            listener=self.listener,
            tls=self.encrypted,
        )
        self.permissions = Permissions(self.services.authorizer, self.session)
        self.traffic.identify(self.session)
        logins = self.services.logins
        if logins is not None and self.listener in logins.rules.listeners:
            self.login = Login(self, logins)
            self.require_login()
        elif logins is not None and self.listener in logins.rules.certificates:
            secure = transport.get_extra_info("ssl_object")
            identify(self, logins.certificates, None if secure is None else secure.getpeercert(True))  # noqa: FBT003  # takes no keyword
        metrics = self.services.metrics
        if self.closed:
            metrics.connections_refused += 1
        else:
            self._counted_as_open = True
            metrics.connections_accepted += 1
            metrics.connections_open += 1
            if self.services.throttle is not None:
                delay_s = self.services.throttle.connected(self.permissions.host)
                if delay_s > 0:
                    self.serve_after(min(delay_s, self.services.limits.throttle_ms_max / 1000))

    def describe(self) -> str:
        return describe_client(self.session)

    def replace_session(self, session: Session) -> None:
        """Use `session` for requests that start from now on."""
        if session.principal != self.session.principal:
            self.permissions = Permissions(self.services.authorizer, session)
        self.session = session
        self.traffic.identify(session)

    def require_login(self) -> None:
        """Serve only login requests from now on."""
        self.login_required = True
        bytes_max = min(FRAME_BYTES_MAX, self._limits.request_bytes_max)
        self.limit_frames(bytes_max, UNAUTHENTICATED_BYTES_MAX, self._admit_before_login)

    def login_completed(self) -> None:
        """Serve all requests."""
        self.login_required = False
        self.limit_frames(self._limits.request_bytes_max)

    def _admit_before_login(self, size: int) -> bool:
        """Admit a frame before authentication. Limits the bytes in flight, and how many clients send large
        messages at once.
        """
        responses = self._responses
        if responses.admitted and responses.held_bytes + size > UNAUTHENTICATED_BYTES_MAX:
            return False
        if size > UNAUTHENTICATED_BYTES_MAX and self.login is not None and not self.login.may_send_large():
            self.close_for(
                f"a message of {size} bytes before authentication, while other connections are sending large messages"
            )
            return False
        return self._admit(size)

    def frame_received(self, frame: bytearray) -> None:
        """Serve one request. An invalid one closes the connection."""
        if self.login_required and self.login is not None:
            if self.login.refused:
                return
            if self.login.raw:
                self.login.serve_raw(frame)
                return
        try:
            call = kafka_call.Call(self, frame)
        except DecodeError as error:
            self._reject(str(error))
            return
        if self.login_required and call.api_key not in SERVED_BEFORE_LOGIN:
            if self.login is None:
                self._reject(_unauthenticated_message(call))
            else:
                self.services.metrics.request_errors += 1
                self.login.close_after_delay(_unauthenticated_message(call))
            return
        services = self.services
        metrics = services.metrics
        metrics.received_bytes += len(frame) + 4
        throttle = services.throttle
        if throttle is not None:
            self._charge_request(throttle, call)
        api = self._find_api(call)
        if api is None:
            _report_unsupported_api(services.dispatch.find(call.api_key), call)
            self._reject(
                CloseReason(_unsupported_api_message(services.dispatch.find(call.api_key), call), None)
            )
            return
        call.traffic = self.traffic
        call.usage = self.traffic.count_request(call.api_key, call.client_id, len(frame) + 4, call.arrived_s)
        self.usage = call.usage
        self.expect(call)
        handler = self._serve_after_close if self.state is _PEER_CLOSED else self._hot_handler
        try:
            if handler is not None:
                handler(call)
            elif isinstance(api, ColdApi):
                self._start_cold(api, call)
            if throttle is not None:
                self.end_work()
        except (DecodeError, CloseConnection) as error:
            self._reject(_close_reason(call, error))
        except InvariantError as error:
            self._handle_invariant_error(api, call, error)
        except Exception as error:  # noqa: BLE001  # a defect costs this client its connection, not the shard
            self._handle_unexpected_error(api, call, error)

    def _serve_after_close(self, call: kafka_call.Call) -> None:
        """Drop a request that expects a response: its client has seen a failure, and may have sent newer ones."""
        if self._hot_handler is not None and _needs_no_response(call.frame):
            self._hot_handler(call)
        else:
            call.respond_nothing()

    def _find_api(self, call: kafka_call.Call) -> Api | None:
        """Return the request's API, or None if its version is unsupported. The last result is cached."""
        dispatch = self.services.dispatch
        if (
            call.api_key == self._api_key
            and call.api_version == self._api_version
            and dispatch is self._dispatch
        ):
            return self._api
        if self._dispatch is None:  # the first request, which need not be ApiVersions
            self.replace_session(replace(self.session, client_id=(call.client_id or "")[:NAME_CHARS_MAX]))
        self._dispatch = dispatch
        api = dispatch.find(call.api_key)
        # ApiVersions with an unsupported version is answered in version 0 (KIP-511).
        if (
            api is not None
            and not api.versions[0] <= call.api_version <= api.versions[1]
            and call.api_key != ApiKey.API_VERSIONS
        ):
            api = None
        self._api_key, self._api_version, self._api = call.api_key, call.api_version, api
        self._hot_handler = api.handle if isinstance(api, HotApi) else None
        return api

    # Throttling. Called only while a quota or throughput limit is configured.

    def _charge_request(self, throttle: Throttle, call: kafka_call.Call) -> None:
        """Charge the client for the request's bytes, and from now on for the time it takes."""
        self.throttle_ms = 0
        self.begin_work(throttle, call, call.arrived_s)
        self.mute_for(throttle.received(call.api_key, len(call.frame) + 4, self.meters, call.arrived_s))

    def mute_for(self, seconds: float) -> None:
        """Pause reading from the client for `seconds`, and record the delay in `throttle_ms`."""
        if seconds > 0:
            delay_ms = min(ceil(seconds * 1000), self.services.limits.throttle_ms_max)
            if delay_ms > self.throttle_ms:
                self.throttle_ms = delay_ms
                self.pause_reading_for(delay_ms / 1000)

    def begin_work(self, throttle: Throttle, call: kafka_call.Call, now: float) -> None:
        """Start measuring the request's processing time at `now`."""
        self.meters = throttle.meters(self.session.principal.name, call.client_id)
        self._busy_since = 0.0 if self.meters.request is None else now

    def charge_work(self) -> None:
        """Charge the client's request quota for the processing time since `begin_work` or the last charge."""
        if self._busy_since and self.meters.request is not None:
            now = self.services.clock.monotonic()
            self.mute_for(self.meters.request.charge(int((now - self._busy_since) * 1e9), now))
            self._busy_since = now

    def end_work(self) -> None:
        """Charge the remaining processing time and stop measuring, because the request has completed or is waiting."""
        self.charge_work()
        self._busy_since = 0.0

    async def _serve_throttled(
        self, throttle: Throttle, call: kafka_call.Call, handler_call: Awaitable[Any]
    ) -> Mapping[str, Any] | None:
        """Await a coroutine handler's response, charge its processing time, and add the throttle time."""
        timed_call = LoopTime(handler_call, self.services.clock.monotonic)
        body: Mapping[str, Any] | None = await timed_call
        if body is None:
            return None
        self.mute_for(body.get("throttle_time_ms", 0) / 1000)  # for the partitions it created or deleted
        meter = throttle.meters(self.session.principal.name, call.client_id).request
        if meter is not None:
            self.mute_for(meter.charge(int(timed_call.seconds * 1e9), self.services.clock.monotonic()))
        if self.throttle_ms and cold.has_throttle_time(call.api_key):
            return {**body, "throttle_time_ms": self.throttle_ms}
        return body

    def peer_closed(self) -> None:
        if self.login_required or not (self._paused or any(map(_needs_no_response, self._backlog))):
            self.abort()
        for operation in self.on_lost:
            if isinstance(operation, DelayedFetch):
                operation.wake()

    def lost(self) -> None:
        if self._counted_as_open:
            self._counted_as_open = False
            self.services.metrics.connections_open -= 1
            self.services.connection_lost(self)
        if self.login is not None:
            self.login.end()
            self.login = None  # it refers back to this connection
        self.services.partitions.loads.cancel(self)
        waiting, self.on_lost = self.on_lost, {}
        for callback in waiting.values():
            callback()

    def _start_cold(self, api: ColdApi, call: kafka_call.Call) -> None:
        services = self.services
        if call.api_key == _SASL_HANDSHAKE and self.login is None and services.logins is not None:
            services.logins.accept(self)
        # SASL messages contain no arrays and decode quickly. Only authenticated clients may use the decoding thread.
        large = len(call.frame) > large_messages.REQUEST_BYTES_MAX and not self.login_required
        request = None
        if not large:
            request = _codec(call, _REQUEST).decode(call.frame, call.body_at)
        exchange: Any = call  # untyped, because Cython cannot bind a method of a typed object
        context = RequestContext(
            services=services,
            api_key=call.api_key,
            api_version=call.api_version,
            client_id=call.client_id,
            session=self.session,
            permissions=self.permissions,
            allow_next=exchange.allow_next,
            connection=self,
            login=self.login,
        )
        # The audit log may wait with a timeout, and a quota would be charged twice for time in the read callback.
        if api.starts_inline and not large and services.serve_cold is None and services.throttle is None:
            services.task_pool.start_inline(self._serve_cold, api, call, request, context)
        else:
            self.turns.charge(TASK_COST_S)
            services.task_pool.start(self._serve_in_task, api, call, request, context)

    def _serve_in_task(
        self, api: ColdApi, call: kafka_call.Call, request: "Message | None", context: RequestContext
    ) -> LoopTime:
        return LoopTime(self._serve_cold(api, call, request, context), self.turns.now, self._charge_step)

    def _charge_step(self, seconds: float) -> None:
        self.turns.charge(seconds, self.usage)

    async def _serve_cold(
        self, api: ColdApi, call: kafka_call.Call, request: "Message | None", context: RequestContext
    ) -> None:
        try:
            if request is None:
                request = await large_messages.decode_request(call, context)
            response: Awaitable[Any]
            if call.api_key in _SCOPES:
                response = fence.serve(api, call, request, context)
            else:
                response = (self.services.serve_cold or authorization.serve)(api, request, context)
            throttle = self.services.throttle
            body = await (response if throttle is None else self._serve_throttled(throttle, call, response))
            if body is None:
                return
            encoded = _codec(call, _RESPONSE).encode_if_small(body, large_messages.ELEMENTS_MAX)
            if encoded is None:
                await large_messages.respond(call, body, context)
            else:
                self._respond_cold(call, encoded)
        except (DecodeError, CloseConnection) as error:
            if isinstance(error, CloseConnection) and error.response is not None:
                call.respond_body(cold.encode_response(call.api_key, call.api_version, error.response))
            self._reject(_close_reason(call, error))
        except asyncio.CancelledError:
            self.abort("its request was cancelled")
            raise
        except InvariantError as error:
            self._handle_invariant_error(api, call, error)
        except Exception as error:  # noqa: BLE001  # a defect costs this client its connection, not the shard
            self._handle_unexpected_error(api, call, error)
        finally:
            if self.services.large_responses.builders:
                self.services.large_responses.leave()

    @property
    def budget(self) -> "MemoryBudget":
        """The shard's memory budget."""
        return self._shared.budget

    @property
    def unsent_bytes(self) -> int:
        """The memory of the responses that wait to be sent."""
        return self._output.queued_bytes

    def _respond_cold(self, call: kafka_call.Call, body: bytes) -> None:
        """Send the response at once, unless the read callback will, or pipelined requests may share the system call."""
        if self._in_callback or len(self._responses.waiting) > 1:
            call.respond_body(body)
        else:
            self._dirty = True  # keeps `request_completed` from scheduling a flush
            call.respond_body(body)
            self.flush()

    def _reject(self, reason: str) -> None:
        self.services.metrics.request_errors += 1
        self.close_for(reason)

    def _handle_unexpected_error(self, api: Api, call: kafka_call.Call, error: Exception) -> None:
        _logger.error("internal error in %s version %d", _name(api.key), call.api_version, exc_info=error)
        self._reject(CloseReason(f"internal error in {_name(api.key)} version {call.api_version}", None))

    def _handle_invariant_error(self, api: Api, call: kafka_call.Call, error: InvariantError) -> None:
        """Report a broken invariant to the loop's exception handler, which stops the shard."""
        self._reject(f"internal error in {_name(api.key)} version {call.api_version}")
        self.services.loop.call_exception_handler(
            {"message": f"broken invariant in {_name(api.key)}", "exception": error}
        )


def _codec(call: kafka_call.Call, kind: int) -> message_codec.MessageCodec:
    """Return `cold.codec` for the call's request or response, without building and hashing a tuple."""
    key = call.api_key << 17 | (call.api_version & 0xFFFF) << 1 | (kind == _RESPONSE)
    codec = _codecs.get(key)
    if codec is None:
        codec = _codecs[key] = cold.codec(call.api_key, kind, call.api_version)
    return codec


def _needs_no_response(frame: bytearray) -> bool:
    """Return whether `frame` is a Produce request with acks=0."""
    try:
        header = parse_request_header(frame)
        return (
            header.api_key == ApiKey.PRODUCE
            and decode_produce(header.api_version, frame, header.body_at).acks == 0
        )
    except DecodeError:
        return False


def _name(api_key: int) -> str:
    try:
        return ApiKey(api_key).name
    except ValueError:
        return f"API key {api_key}"


def _close_reason(call: kafka_call.Call, error: Exception) -> str:
    """Return the reason for closing a connection whose request raised `error`."""
    text = f"{_name(call.api_key)} version {call.api_version}: {error}"
    return CloseReason(text, None) if isinstance(error, CloseConnection) and not error.is_misuse else text


def _unauthenticated_message(call: kafka_call.Call) -> str:
    """Return the log message for a request that was sent before authentication."""
    client = f" (client id {call.client_id!r})" if call.client_id else ""
    return f"{_name(call.api_key)} before authentication, which the listener requires{client}"


def _report_unsupported_api(api: Api | None, call: kafka_call.Call) -> None:
    supported = "no version" if api is None else f"versions {api.versions[0]} to {api.versions[1]}"
    client = describe_client(call.session, call.client_id)
    UNSUPPORTED_API.report(
        _name(call.api_key), f"{client} sent version {call.api_version}; the broker supports {supported}"
    )


def _unsupported_api_message(api: Api | None, call: kafka_call.Call) -> str:
    """Return the log message for an unsupported API key or version."""
    client = f" (client id {call.client_id!r})" if call.client_id else ""
    if api is None:
        return f"{_name(call.api_key)} is not supported{client}"
    return f"{_name(api.key)} version {call.api_version} is not supported, only {api.versions[0]} to {api.versions[1]}{client}"

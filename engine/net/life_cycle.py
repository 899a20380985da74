"""The states of a client connection. All transitions are in one table."""

from enum import Enum, auto


class State(Enum):
    """A stage in the life of a `FrameConnection`."""

    SERVING = auto()
    DRAINING = auto()
    """Nothing more is read. It closes once the received requests have their responses."""
    PEER_CLOSED = auto()
    """The socket is gone, but received requests still start: a producer with acks=0 does not wait for them."""
    CLOSING = auto()
    """No request starts. Complete responses may still be sent."""
    CLOSED = auto()
    """The connection's memory is released."""


class Event(Enum):
    """A cause of a transition."""

    DRAIN = auto()
    CLOSE = auto()
    """The broker ends the connection, or it has no requests left to finish."""
    DISCONNECT = auto()
    DISCONNECT_WITH_REQUESTS = auto()
    """The socket closed before all received requests had started."""


_SERVING, _DRAINING, _PEER_CLOSED = State.SERVING, State.DRAINING, State.PEER_CLOSED
_CLOSING, _CLOSED = State.CLOSING, State.CLOSED
# fmt: off
_ROWS = {
    #              DRAIN         CLOSE     DISCONNECT  DISCONNECT_WITH_REQUESTS
    _SERVING:     (_DRAINING,    _CLOSING, _CLOSED,    _PEER_CLOSED),
    _DRAINING:    (_DRAINING,    _CLOSING, _CLOSED,    _PEER_CLOSED),
    _PEER_CLOSED: (_PEER_CLOSED, _CLOSING, _CLOSED,    _PEER_CLOSED),
    _CLOSING:     (_CLOSING,     _CLOSING, _CLOSED,    _CLOSED),
    _CLOSED:      (_CLOSED,      _CLOSED,  _CLOSED,    _CLOSED),
}
# fmt: on
TRANSITIONS = {state: dict(zip(Event, row, strict=True)) for state, row in _ROWS.items()}

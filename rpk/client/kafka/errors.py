"""Kafka error codes, with their names and retriability, and their conversion to rpk errors."""

from collections.abc import Callable, Iterable, Mapping

from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError, TransientError

_NAMES = """\
OFFSET_OUT_OF_RANGE CORRUPT_MESSAGE* UNKNOWN_TOPIC_OR_PARTITION* INVALID_FETCH_SIZE LEADER_NOT_AVAILABLE*
NOT_LEADER_OR_FOLLOWER* REQUEST_TIMED_OUT* BROKER_NOT_AVAILABLE REPLICA_NOT_AVAILABLE* MESSAGE_TOO_LARGE
STALE_CONTROLLER_EPOCH OFFSET_METADATA_TOO_LARGE NETWORK_EXCEPTION* COORDINATOR_LOAD_IN_PROGRESS*
COORDINATOR_NOT_AVAILABLE* NOT_COORDINATOR* INVALID_TOPIC_EXCEPTION RECORD_LIST_TOO_LARGE NOT_ENOUGH_REPLICAS*
NOT_ENOUGH_REPLICAS_AFTER_APPEND* INVALID_REQUIRED_ACKS ILLEGAL_GENERATION INCONSISTENT_GROUP_PROTOCOL
INVALID_GROUP_ID UNKNOWN_MEMBER_ID INVALID_SESSION_TIMEOUT REBALANCE_IN_PROGRESS INVALID_COMMIT_OFFSET_SIZE
TOPIC_AUTHORIZATION_FAILED GROUP_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED INVALID_TIMESTAMP
UNSUPPORTED_SASL_MECHANISM ILLEGAL_SASL_STATE UNSUPPORTED_VERSION TOPIC_ALREADY_EXISTS INVALID_PARTITIONS
INVALID_REPLICATION_FACTOR INVALID_REPLICA_ASSIGNMENT INVALID_CONFIG NOT_CONTROLLER* INVALID_REQUEST
UNSUPPORTED_FOR_MESSAGE_FORMAT POLICY_VIOLATION OUT_OF_ORDER_SEQUENCE_NUMBER DUPLICATE_SEQUENCE_NUMBER
INVALID_PRODUCER_EPOCH INVALID_TXN_STATE INVALID_PRODUCER_ID_MAPPING INVALID_TRANSACTION_TIMEOUT
CONCURRENT_TRANSACTIONS* TRANSACTION_COORDINATOR_FENCED TRANSACTIONAL_ID_AUTHORIZATION_FAILED SECURITY_DISABLED
OPERATION_NOT_ATTEMPTED KAFKA_STORAGE_ERROR* LOG_DIR_NOT_FOUND SASL_AUTHENTICATION_FAILED UNKNOWN_PRODUCER_ID
REASSIGNMENT_IN_PROGRESS DELEGATION_TOKEN_AUTH_DISABLED DELEGATION_TOKEN_NOT_FOUND
DELEGATION_TOKEN_OWNER_MISMATCH DELEGATION_TOKEN_REQUEST_NOT_ALLOWED DELEGATION_TOKEN_AUTHORIZATION_FAILED
DELEGATION_TOKEN_EXPIRED INVALID_PRINCIPAL_TYPE NON_EMPTY_GROUP GROUP_ID_NOT_FOUND FETCH_SESSION_ID_NOT_FOUND*
INVALID_FETCH_SESSION_EPOCH* LISTENER_NOT_FOUND* TOPIC_DELETION_DISABLED FENCED_LEADER_EPOCH*
UNKNOWN_LEADER_EPOCH* UNSUPPORTED_COMPRESSION_TYPE STALE_BROKER_EPOCH OFFSET_NOT_AVAILABLE* MEMBER_ID_REQUIRED
PREFERRED_LEADER_NOT_AVAILABLE* GROUP_MAX_SIZE_REACHED FENCED_INSTANCE_ID ELIGIBLE_LEADERS_NOT_AVAILABLE*
ELECTION_NOT_NEEDED* NO_REASSIGNMENT_IN_PROGRESS GROUP_SUBSCRIBED_TO_TOPIC INVALID_RECORD UNSTABLE_OFFSET_COMMIT*
THROTTLING_QUOTA_EXCEEDED* PRODUCER_FENCED RESOURCE_NOT_FOUND DUPLICATE_RESOURCE UNACCEPTABLE_CREDENTIAL
INCONSISTENT_VOTER_SET INVALID_UPDATE_VERSION FEATURE_UPDATE_FAILED PRINCIPAL_DESERIALIZATION_FAILURE
SNAPSHOT_NOT_FOUND POSITION_OUT_OF_RANGE UNKNOWN_TOPIC_ID* DUPLICATE_BROKER_REGISTRATION BROKER_ID_NOT_REGISTERED
INCONSISTENT_TOPIC_ID* INCONSISTENT_CLUSTER_ID TRANSACTIONAL_ID_NOT_FOUND FETCH_SESSION_TOPIC_ID_ERROR*
INELIGIBLE_REPLICA NEW_LEADER_ELECTED OFFSET_MOVED_TO_TIERED_STORAGE FENCED_MEMBER_EPOCH UNRELEASED_INSTANCE_ID
UNSUPPORTED_ASSIGNOR STALE_MEMBER_EPOCH MISMATCHED_ENDPOINT_TYPE UNSUPPORTED_ENDPOINT_TYPE UNKNOWN_CONTROLLER_ID
UNKNOWN_SUBSCRIPTION_ID TELEMETRY_TOO_LARGE INVALID_REGISTRATION TRANSACTION_ABORTABLE INVALID_RECORD_STATE
SHARE_SESSION_NOT_FOUND* INVALID_SHARE_SESSION_EPOCH* FENCED_STATE_EPOCH INVALID_VOTER_KEY DUPLICATE_VOTER
VOTER_NOT_FOUND INVALID_REGULAR_EXPRESSION REBOOTSTRAP_REQUIRED STREAMS_INVALID_TOPOLOGY
STREAMS_INVALID_TOPOLOGY_EPOCH STREAMS_TOPOLOGY_FENCED SHARE_SESSION_LIMIT_REACHED*"""
# Codes 1, 2, 3, … in order; a star marks those Kafka calls retriable.

_ERRORS: dict[int, tuple[str, bool]] = {-1: ("UNKNOWN_SERVER_ERROR", False), 0: ("NONE", False)}
_ERRORS.update({at: (word.rstrip("*"), word.endswith("*")) for at, word in enumerate(_NAMES.split(), 1)})

UNKNOWN_TOPIC_OR_PARTITION = 3
TOPIC_AUTHORIZATION_FAILED = 29
COORDINATOR_NOT_AVAILABLE = 15
UNKNOWN_MEMBER_ID = 25
UNSUPPORTED_VERSION = 35
TOPIC_ALREADY_EXISTS = 36
INVALID_PARTITIONS = 37
NON_EMPTY_GROUP = 68
GROUP_ID_NOT_FOUND = 69
GROUP_SUBSCRIBED_TO_TOPIC = 86
NOT_LEADER_CODES = frozenset((5, 6, 74, 75, 78))
_AUTHORIZATION = frozenset((29, 30, 31, 53, 58, 65, 33, 34))
_NOT_FOUND = frozenset((3, 69, 91, 100, 105))
_RESOURCE_BY_AUTH_ERROR = {29: "topic", 30: "group", 31: "cluster", 53: "transactional-id"}


def error_name(code: int) -> str:
    """Return Kafka's name for a code, or UNKNOWN_ERROR_<code>."""
    entry = _ERRORS.get(code)
    return entry[0] if entry else f"UNKNOWN_ERROR_{code}"


def error_code(name: str) -> int | None:
    """Return the code for a case-insensitive error name, or None."""
    normalized = name.upper().replace("-", "_")
    return next((code for code, (known, _) in _ERRORS.items() if known == normalized), None)


def is_retriable(code: int) -> bool:
    entry = _ERRORS.get(code)
    return entry is not None and entry[1]


def all_codes() -> list[tuple[int, str, bool]]:
    """Return (code, name, retriable) for every code, in ascending order."""
    return [(code, name, retriable) for code, (name, retriable) in sorted(_ERRORS.items())]


class RequiredAcls:
    """The principal of a request and the operation that it needs on each kind of resource (`topic`, `group`,
    `cluster`).

    The cluster's name is normally empty. A name such as ``topic orders`` means that this narrower permission
    also suffices.
    """

    __slots__ = ("for_cluster", "host", "needed", "principal")

    def __init__(
        self,
        principal: str,
        needed: Mapping[str, tuple[str, str]],
        host: str = "",
        for_cluster: Callable[[str], str] = str,
    ) -> None:
        """host: the address that the request came from, if known. for_cluster: makes a command select its cluster."""
        self.for_cluster = for_cluster
        self.host = host
        self.principal = principal
        self.needed = needed

    def denial(self, code: int) -> tuple[str, str] | None:
        """Return the denied operation and the command that grants it, or None if `code` is not a matching
        authorization error.
        """
        kind = _RESOURCE_BY_AUTH_ERROR.get(code, "")
        if kind not in self.needed:
            return None
        operation, name = self.needed[kind]
        if kind == "cluster" and name:
            kind, _, name = name.partition(" ")
        resource = kind if kind == "cluster" else f"{kind} {name}"
        where = f" (from {self.host})" if self.host else ""
        return (
            f"{self.principal} may not {operation} {resource}{where}",
            self.for_cluster(granting_command(self.principal, operation, kind, name)),
        )


def granting_command(principal: str, operation: str, kind: str, name: str, host: str | None = None) -> str:
    """Return the shell command that creates the ACL allowing this operation. `kind` is the resource's flag name."""
    arguments = ["--allow-principal", flag_value(principal), *(["--allow-host", host] if host else [])]
    arguments += ["--operation", operation, f"--{kind}", *([flag_value(name)] if kind != "cluster" else [])]
    return f"rpk security acl create {' '.join(arguments)}"


def flag_value(text: str) -> str:
    """Quote a name for the shell, as the value of a flag that takes a comma-separated list."""
    if text.isascii() and text.replace("-", "").replace("_", "").replace(".", "").replace(":", "").isalnum():
        return text
    from shlex import quote

    if "," in text or text.startswith('"'):
        text = '"' + text.replace('"', '""') + '"'
    return quote(text)


def broker_error(
    code: int, action: str, message: str | None = None, *, required_acls: RequiredAcls | None = None
) -> RpkError:
    """Convert a Kafka error code to an RpkError.

    action: the operation that failed. message: the broker's error message, which is always kept. required_acls:
    the permissions that the request needed, used to explain authorization errors.
    """
    name = error_name(code)
    kind: type[RpkError] = OperationFailed
    if code in _NOT_FOUND:
        kind = NotFound
    elif code in _AUTHORIZATION:
        kind = AuthError
    elif is_retriable(code):
        kind = TransientError
    cause = f"{name}: {message}" if message and message != name else name
    hint = _hint(code, name)
    denial = required_acls.denial(code) if required_acls is not None else None
    if denial is not None:
        if cause == name:
            cause = f"{name}: {denial[0]}"
        elif denial[0].partition(" (from")[0] not in cause:
            cause = f"{cause} ({denial[0]})"
        hint = denial[1]
    return kind(action, cause=cause, name=name, code=code, hint=hint)


def unknown_topic(name: str, known: Iterable[str]) -> NotFound:
    """Return the error for an unknown topic, suggesting the closest existing name."""
    from rpk.config.keys import suggestion

    near = suggestion(name, sorted(known))
    return NotFound(
        f"topic {name} does not exist",
        hint=f"did you mean {near}?" if near else "list topics with rpk topic list",
        name="UNKNOWN_TOPIC_OR_PARTITION",
        code=UNKNOWN_TOPIC_OR_PARTITION,
    )


def _hint(code: int, name: str) -> str | None:
    if code == UNKNOWN_TOPIC_OR_PARTITION:
        return "list topics with rpk topic list"
    if code == GROUP_ID_NOT_FOUND:
        return "list groups with rpk group list"
    return f"rpk explain {name}"

"""Conversion of rpk's settings to librdkafka's configuration, and of librdkafka's errors to rpk's."""

from dataclasses import dataclass
from typing import Any

from rpk import __version__
from rpk.client.failover import LIBRDKAFKA_FAILOVER
from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION, RequiredAcls, broker_error
from rpk.client.kafka.model import TopicPartition
from rpk.client.records import codes
from rpk.client.records.tokens import ExpiredToken, supply_token
from rpk.config.settings import GSSAPI, OAUTHBEARER, Settings
from rpk.out.errors import AuthError, ConfigError, OperationFailed, RpkError, TransientError

SOCKET_TIMEOUT_MS = 10_000
FETCH_BYTES = 1 << 20
FETCH_WAIT_MS = 500
"""The default fetch wait. It is short because librdkafka has one fetch in flight per broker, so a long poll
delays partitions that are assigned a moment later.
"""
SHORT_FETCH_WAIT_MS = 50
"""The fetch wait for records that already exist. Such a read lasts one wait longer if it ends at a transaction
marker, or if librdkafka reaches the end of one partition before it has started the next.
"""
CORRUPT_MESSAGE = 2
CORRUPT_BATCH = "CORRUPT_MESSAGE"
FATAL_CAUSE_S = 1.0
"""How long to poll for the cause of a fatal error, which is queued just after records start being rejected."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsumerOptions:
    """Consumer options. If `group` is None, the consumer joins no group."""

    group: str | None = None
    balancer: str = "cooperative-sticky"
    fetch_max_bytes: int = FETCH_BYTES
    fetch_max_wait_ms: int = FETCH_WAIT_MS
    waiting_fetch_wait_ms: int | None = None
    """The fetch wait after `Source.prepare_to_wait`, if it differs."""
    fetch_max_partition_bytes: int = 1 << 20
    read_committed: bool = False
    rack: str = ""
    prefetch_bytes: int = 32 << 20
    prefetch_records: int = 1_000_000


def software() -> dict[str, str]:
    """Return the settings that identify the client to brokers as rpk, rather than librdkafka."""
    return {"client.software.name": "rpk", "client.software.version": __version__}


def librdkafka_settings(settings: Settings) -> dict[str, Any]:
    """Return librdkafka's connection settings; callers add their producer or consumer settings."""
    config: dict[str, Any] = {
        "bootstrap.servers": ",".join(settings.brokers),
        "client.id": settings.client_id,
        **software(),
        "socket.connection.setup.timeout.ms": max(int(settings.dial_timeout_s * 1000), 1000),
        "socket.keepalive.enable": True,
        "socket.nagle.disable": True,
        # librdkafka drops its bootstrap connection, and opens the next no sooner than half this time after it:
        # 50 ms by default. The backoff doubles with every failure.
        "reconnect.backoff.ms": 20,
        "reconnect.backoff.max.ms": 1000,
        # A stalled broker keeps its connections open, so time out its requests and refresh metadata to find
        # the new leader.
        "socket.timeout.ms": SOCKET_TIMEOUT_MS
        if settings.is_default("globals.request_timeout_overhead")
        else max(round(settings.request_timeout_overhead_s * 1000), 10),
        **LIBRDKAFKA_FAILOVER,
        # Failures are reported as errors; librdkafka's log lines would be interleaved with the records.
        "log_level": 0,
        "log.queue": True,  # a fatal error is logged at any level; nothing reads this queue
    }
    tls, sasl = settings.kafka_tls, settings.sasl
    config["security.protocol"] = ("SASL_" if sasl else "") + ("SSL" if tls else "PLAINTEXT")
    if tls is not None:
        if not tls.insecure_skip_verify:
            from rpk.client.net.trust_anchors import anchors_file

            config["ssl.ca.location"] = anchors_file(tls)
        if tls.cert_file:
            config["ssl.certificate.location"] = tls.cert_file
            config["ssl.key.location"] = tls.key_file
        if tls.insecure_skip_verify:
            config["enable.ssl.certificate.verification"] = False
    if sasl is not None:
        config["sasl.mechanism"] = sasl.mechanism
        if sasl.mechanism == OAUTHBEARER:
            config["oauth_cb"] = lambda _config: supply_token(sasl)
        elif sasl.mechanism == GSSAPI:
            _check_kerberos_support()
            config["sasl.kerberos.service.name"] = sasl.kerberos_service
            config["sasl.kerberos.min.time.before.relogin"] = 0  # the user's ticket; never run kinit
        else:
            config["sasl.username"] = sasl.user
            config["sasl.password"] = sasl.password
    return config


def _check_kerberos_support() -> None:
    from confluent_kafka import KafkaException, Producer

    try:
        Producer({"builtin.features": "sasl_gssapi", "log_level": 0})
    except KafkaException as error:
        raise ConfigError(
            "this command cannot authenticate with Kerberos",
            cause="the command uses librdkafka, which confluent-kafka's wheel builds without GSSAPI",
            hint="use another sasl.mechanism, or build confluent-kafka against a librdkafka with GSSAPI",
            name="UNSUPPORTED_SASL_MECHANISM",
        ) from error


def corruption_error(key: TopicPartition, offset: int, cause: str) -> RpkError:
    """Return the error for a corrupt record batch. `offset` is the first offset that was not read."""
    return OperationFailed(
        f"the records of {key[0]}/{key[1]} are damaged at offset {offset}",
        cause=cause,
        hint="rpk cluster health lists partitions with damaged replicas",
        name=CORRUPT_BATCH,
        code=CORRUPT_MESSAGE,
    )


def _strip_prefixes(text: str) -> str:
    """Strip librdkafka's prefixes from a message, such as `Message failed: Broker: ` and `Local: `."""
    for prefix in ("Broker: ", "Local: "):
        text = text.rpartition(prefix)[2]
    return text


def library_error(error: Any, action: str, required_acls: RequiredAcls | None = None) -> RpkError:  # noqa: ANN401 - librdkafka's KafkaError
    """Convert a `KafkaError`, with a broker's code or a negative librdkafka code, to an RpkError.

    action: the operation that failed. rights: the permissions that it needed.
    """
    if isinstance(error, ExpiredToken):
        return error.error
    code = int(error.code())
    text = _strip_prefixes(str(error.str()))
    if code in codes.UNKNOWN:
        return broker_error(UNKNOWN_TOPIC_OR_PARTITION, action, text)
    if code >= -1:
        return broker_error(code, action, text, required_acls=required_acls)
    name = str(error.name()).lstrip("_")
    if code == codes.MESSAGE_TIMED_OUT:
        text = "no acknowledgement arrived in time; the partition's leader may be down or unreachable"
    cause = f"{name}: {text}"
    if code == codes.AUTHENTICATION:
        return AuthError(action, cause=cause, name=name, hint="check user, password and sasl.mechanism")
    kind: type[RpkError] = (
        TransientError if code in codes.RECOVERABLE or error.retriable() else OperationFailed
    )
    return kind(action, cause=cause, name=name)

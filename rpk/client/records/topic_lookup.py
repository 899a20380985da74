"""Topic lookup with librdkafka, so that `topic produce` and `topic consume` need not load kafka-python.

This covers topics that exist and have leaders. For the rest, the caller falls back to a `KafkaClient`, which
diagnoses connections, waits for elections and suggests names. Both share one deadline.
"""

import socket
import struct
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, cast

from confluent_kafka import OFFSET_INVALID, IsolationLevel, KafkaError, KafkaException, TopicCollection, admin
from confluent_kafka import TopicPartition as LibraryPartition

from rpk.client.deadline import Deadline
from rpk.client.kafka.model import EARLIEST, LATEST, Partition, Topic, TopicPartition
from rpk.client.net.dns import look_up
from rpk.client.records import codes
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import librdkafka_settings
from rpk.config.address_sources import KAFKA
from rpk.config.run import Run
from rpk.config.settings import split_address
from rpk.out.errors import ConfigError
from rpk.out.fix import setting_fix

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient

_WAITS_S = (0.05, 0.1, 0.25, 0.6, 1.0)
"""The timeout of each attempt. librdkafka reports a failed connection only between attempts, so the first
ones are short.
"""
_SCRAM_BACKOFF_MS = 100
"""Until a connection is ready, librdkafka opens another after each half of its reconnect backoff. A SCRAM login takes
longer than half of the usual one, mostly in key derivation, which every further connection would repeat.
"""
_DEADLINE_FRACTION = 0.25
_ROUND_TRIPS_MIN = 3
"""A lookup takes the TCP handshake, ApiVersions and Metadata."""
_REQUEST_S = 1.0
_ENDS_LOOKUP = frozenset((codes.ALL_BROKERS_DOWN, codes.AUTHENTICATION))
_NOT_TRUSTED = "certificate verify failed"


class TopicLookup:
    """One lookup: call `usable`, then `admin_client` for the topics that it did not return."""

    def __init__(self, run: Run) -> None:
        run.check_addresses(run, KAFKA)
        self._run = run
        self._deadline = Deadline(run.timeout_s(), run.settings.retry_timeout_s)
        self._errors: list[KafkaError] = []
        self._certificate_error: str | None = None
        self._library: Any = None
        self._request_s = _REQUEST_S
        self.round_trip_s = float("inf")
        """An upper bound for the round-trip time to the brokers, known once `usable` has reached one."""

    def usable(self, names: Sequence[str] | None) -> dict[str, Topic]:
        """Return the topics whose partitions all have a leader, without ids and epochs. May include topics
        other than `names`.
        """
        config = librdkafka_settings(self._run.settings)
        config |= {"allow.auto.create.topics": False, "error_cb": self._errors.append}
        if config.get("sasl.mechanism", "").startswith("SCRAM-"):
            config["reconnect.backoff.ms"] = _SCRAM_BACKOFF_MS
        try:
            self._library = admin.AdminClient(config)
            started_s = time.monotonic()
            metadata = self._metadata(names[0] if names and len(names) == 1 else None)
        except (KafkaException, ValueError) as error:
            self._run.debug(f"librdkafka cannot look up the topics: {error}")
            return {}
        if metadata is None:
            self._certificate_error = next(
                (each.str() for each in self._errors if _NOT_TRUSTED in each.str()), None
            )
            return {}
        self.round_trip_s = (time.monotonic() - started_s) / _ROUND_TRIPS_MIN
        self._request_s += 3 * (time.monotonic() - started_s)  # a request may need a new connection
        self._note_own_address(metadata.orig_broker_name)
        return {
            name: _topic(topic)
            for name, topic in metadata.topics.items()
            if topic.error is None
            and topic.partitions
            and all(each.leader >= 0 for each in topic.partitions.values())
        }

    def topic_ids(self, names: Collection[str]) -> dict[str, str] | None:
        """Return the IDs of usable topics, as in `Topic`; None after any failure."""
        futures = self._library.describe_topics(TopicCollection([*names]), request_timeout=self._request_s)
        try:
            ids = {name: future.result().topic_id for name, future in futures.items()}
        except KafkaException:
            return None
        return {name: _hexadecimal(each) for name, each in ids.items()}

    def offsets(
        self, keys: Collection[TopicPartition], timestamp_ms: int, *, read_committed: bool
    ) -> dict[TopicPartition, Position] | None:
        """List offsets of usable topics at a timestamp, EARLIEST or LATEST; None after any failure."""
        specs = cast("Any", admin).OffsetSpec  # the package does not declare its types
        named = {EARLIEST: specs.earliest(), LATEST: specs.latest()}
        spec = named.get(timestamp_ms) or specs.for_timestamp(timestamp_ms)
        futures = self._library.list_offsets(
            {LibraryPartition(*key): spec for key in keys},
            isolation_level=IsolationLevel(int(read_committed)),
            request_timeout=self._request_s,
        )
        try:
            listed = {(item.topic, item.partition): future.result() for item, future in futures.items()}
        except KafkaException:
            return None
        if any(each.offset == OFFSET_INVALID for each in listed.values()):
            return None  # if the connection breaks, librdkafka reports no error
        return {key: Position.of(each.offset, each.leader_epoch) for key, each in listed.items()}

    def admin_client(self) -> KafkaClient:
        """Return a `KafkaClient` with the remaining deadline. Raises RpkError if librdkafka does not trust
        the brokers.
        """
        from rpk.client.kafka.client import connect

        client = connect(self._run, deadline=self._deadline)
        if self._certificate_error is None:
            return client
        with client:
            address = (
                client.bootstrap().address
            )  # raises a better diagnosis if this client distrusts them too
        raise ConfigError(
            f"the certificate of {address} is not trusted for producing and consuming",
            cause=self._certificate_error,
            hint=setting_fix(
                "set {} to the CA that signed the certificate, not to the certificate itself", "tls.ca=FILE"
            ),
            name="CERTIFICATE_NOT_TRUSTED",
        )

    def _metadata(self, name: str | None) -> Any:  # noqa: ANN401 - confluent_kafka does not export the type
        lookup_deadline = Deadline(self._deadline.seconds * _DEADLINE_FRACTION)
        with self._run.waiting(", ".join(self._run.settings.brokers)):
            for wait_s in _WAITS_S:
                self._library.poll(0)  # runs the callbacks for errors and tokens
                if lookup_deadline.is_expired or any(error.code() in _ENDS_LOOKUP for error in self._errors):
                    return None
                with suppress(KafkaException):
                    return self._library.list_topics(name, timeout=lookup_deadline.remaining_s(wait_s))
        self._library.poll(0)
        return None

    def _note_own_address(self, broker_name: str) -> None:
        """Set `client_address`, the client address shown in authorization errors. broker_name:
        `[protocol://]host:port/id`.
        """
        with suppress(OSError, ValueError):
            host, port = split_address(broker_name.rpartition("://")[2].partition("/")[0])
            address = look_up(host, port, self._deadline.remaining_s(1.0))[0]
            with socket.socket(
                socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM
            ) as route:
                route.connect((address, port))  # picks the route and sends nothing
                self._run.settings.client_address = route.getsockname()[0]


def _topic(metadata: Any) -> Topic:  # noqa: ANN401 - confluent_kafka does not export the type
    partitions = tuple(
        Partition(index, each.leader, -1, tuple(each.replicas), tuple(each.isrs), ())
        for index, each in sorted(metadata.partitions.items())
    )
    return Topic(name=metadata.topic, topic_id="", internal=False, partitions=partitions)


def _hexadecimal(uuid: Any) -> str:  # noqa: ANN401 - librdkafka's Uuid
    halves = uuid.get_most_significant_bits(), uuid.get_least_significant_bits()
    return struct.pack(">qq", *halves).hex() if any(halves) else ""

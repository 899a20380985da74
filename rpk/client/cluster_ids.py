"""Reads the ID of a cluster through any of its APIs."""

from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.config.address_sources import (
    ADMIN,
    KAFKA,
    Api,
)
from rpk.config.run import Run
from rpk.config.settings import Settings, Value
from rpk.out.errors import NotFound, OperationFailed, RpkError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.client.admin import AdminClient

_PREFIX = "redpanda."
"""The prefix that Redpanda and the bundled broker add to the cluster id, except in the Admin API."""
_NO_ID_YET = "initializing"
_PROBE_TIMEOUT = "5s"


def reports_id(settings: Settings, api: Api, cluster_id: str) -> bool:
    """Return whether `api` reports this cluster ID; false if either ID is unknown."""
    if not cluster_id:
        return False
    probe = Run()
    probe.settings, probe.options.timeout = settings, _PROBE_TIMEOUT
    try:
        return cluster_id in cluster_ids(probe, settings, api)
    except RpkError:
        return False


def cluster_ids(run: Run, settings: Settings, api: Api) -> set[str]:
    """Return the cluster ids that an API reports. Raises RpkError if it reports none."""
    reported: list[object]
    if api == KAFKA:
        from rpk.client.kafka.client import KafkaClient

        with KafkaClient(settings, Deadline(*_timeouts(run)), debug=run.debug, waiting=run.waiting) as client:
            reported = [client.metadata(()).cluster_id]
    elif api == ADMIN:
        reported = [admin_field(run, settings, lambda client: client.cluster.uuid(), "cluster_uuid")]
        # Redpanda's Kafka API reports this property, which may differ from the UUID.
        reported.append(
            admin_field(run, settings, lambda client: client.config.lookup("cluster_id"), "cluster_id")
        )
    else:
        reported = [_registry_id(run, settings)]
    ids = {each.removeprefix(_PREFIX) for each in reported if isinstance(each, str)} - {"", _NO_ID_YET}
    if not ids:
        raise OperationFailed(f"the {api.title} reports no cluster id")
    return ids


def admin_field(run: Run, settings: Settings, request: Callable[[AdminClient], object], field: str) -> object:
    """Return one field of an Admin API response, or None if this release lacks it or the user may not read it."""
    from rpk.client.admin import connect_to
    from rpk.client.admin_errors import DESCRIBE_REQUIRED
    from rpk.client.http.client import start_deadline

    try:
        with connect_to(
            run, settings.admin_addresses, start_deadline(*_timeouts(run)), settings=settings
        ) as client:
            return nested_field(request(client), field)
    except RpkError as error:
        if not isinstance(error, NotFound | OperationFailed) and error.reason != DESCRIBE_REQUIRED:
            raise
        run.debug(error.message)
        return None


def _registry_id(run: Run, settings: Settings) -> str | None:
    """Return the id of the cluster that a registry is built into, or None for a standalone one, which may
    serve many.
    """
    from rpk.client.http.client import start_deadline
    from rpk.client.registry import RegistryClient

    with RegistryClient(
        settings, start_deadline(*_timeouts(run)), debug=run.debug, waiting=run.waiting
    ) as client:
        cluster_id = nested_field(client.get("/v1/metadata/id"), "scope", "clusters", "kafka-cluster")
    return cluster_id if isinstance(cluster_id, str) and cluster_id.startswith(_PREFIX) else None


def with_addresses(settings: Settings, api: Api, text: str) -> Settings:
    return Settings({**settings.values, api.key: Value(text=text, source=settings.values[api.key].source)})


def _timeouts(run: Run) -> tuple[float, float | None]:
    return min(run.timeout_s(), run.settings.command_timeout_s), run.settings.retry_timeout_s


def nested_field(value: object, *path: str) -> object:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value

"""`rpk profile validate`."""

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import KafkaClient
from rpk.client.stopped_cluster import check_profile
from rpk.config.address_sources import KAFKA
from rpk.config.run import Run, current
from rpk.config.settings import Settings, Value
from rpk.out.errors import RpkError
from rpk.out.output import ItemResult
from rpk.out.tables import Column
from rpk.profile.store import ProfileName

EXAMPLES = (
    ("rpk profile validate", "the selected profile"),
    ("rpk profile validate staging --timeout 30s", "a named profile, with a longer timeout"),
)
OUTPUT = {"name": "string", "ok": "boolean", "error": "object", "api": "string"}
_COLUMNS = (Column("API", "api"), Column("ADDRESS", "name"), Column("STATUS", "status"))


def command(
    name: ProfileName = None,
) -> None:
    """Test the connection to every address of a profile.

    Connects to each seed broker, each broker's advertised address, the Admin API and, if the profile configures it, the
    Schema Registry. Exits 1 if any connection fails.
    """
    run = current()
    if name is not None:
        run.options.profile = name
    settings = run.settings
    check_profile(settings, KAFKA)
    results = _kafka(run, settings)
    results.extend(_admin(run))
    if not settings.is_default("registry.hosts"):
        results.extend(_registry(run, address) for address in settings.registry_addresses)
    run.out.results("address", results, _COLUMNS)


def _kafka(run: Run, settings: Settings) -> list[ItemResult]:
    results: list[ItemResult] = []
    brokers: dict[int, str] = {}
    for address in settings.brokers:
        seed_settings = Settings(
            {**settings.values, "brokers": Value(text=address, source=settings.values["brokers"].source)},
            profile=settings.profile,
        )
        deadline = Deadline(run.timeout_s())
        with KafkaClient(seed_settings, deadline, debug=run.debug, waiting=run.waiting) as client:
            try:
                brokers.update({broker.node_id: broker.address for broker in client.metadata(()).brokers})
                results.append(ItemResult(address, api="kafka"))
            except RpkError as error:
                results.append(ItemResult(address, error, api="kafka"))
                continue
            for node, advertised in brokers.items():
                if any(result.name == advertised for result in results):
                    continue
                try:
                    client.node(node)
                    results.append(ItemResult(advertised, api="kafka"))
                except RpkError as error:
                    results.append(ItemResult(advertised, error, api="kafka"))
    return results


def _admin(run: Run) -> list[ItemResult]:
    from rpk.client.admin import connect_to

    with connect_to(run, run.settings.admin_addresses, run.timeout_s()) as client:
        responses = client.brokers.readiness()
    return [
        ItemResult(address, response if isinstance(response, RpkError) else None, api="admin")
        for address, response in responses.items()
    ]


def _registry(run: Run, address: str) -> ItemResult:
    from rpk.client.registry import RegistryClient

    deadline = Deadline(run.timeout_s())
    try:
        with RegistryClient(run.settings, deadline, debug=run.debug, waiting=run.waiting) as client:
            client.check(address)
    except RpkError as error:
        return ItemResult(address, error, api="registry")
    return ItemResult(address, api="registry")

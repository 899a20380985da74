"""Routing of each ACL or filter to the Kafka API or the Schema Registry."""

from contextlib import ExitStack
from functools import cached_property
from typing import TYPE_CHECKING, Literal

from rpk.client import registry_acls
from rpk.client.kafka import client as kafka
from rpk.client.registry_acls import is_registry_acl
from rpk.config.lists import comma_separated
from rpk.out.errors import RpkError, UsageError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.acls import Acl, Acls
    from rpk.client.registry import RegistryClient
    from rpk.config.run import Run

SUBSYSTEMS = ("kafka", "registry")
_NO_REGISTRY_ACLS_ERRORS = ("CONNECTION_REFUSED", "HTTP_404", "HTTP_405", "NOT_A_REGISTRY")
"""Errors that mean there is no registry, or that it has no ACL API."""


class Subsystems(ExitStack):
    """The Kafka and Schema Registry ACL clients, each connected on first use. Use as a context manager."""

    def __init__(self, run: Run) -> None:
        super().__init__()
        self._run = run
        self.warnings: list[str] = []
        """The reasons why the results of `describe` are incomplete."""

    @cached_property
    def _kafka(self) -> Acls:
        return self.enter_context(kafka.connect(self._run)).acls

    def _registry(self) -> RegistryClient:
        """Return a new client each time, so that its deadline does not run during a confirmation prompt."""
        from rpk.client.registry import connect

        return self.enter_context(connect(self._run))

    def describe(self, filters: Sequence[Acl], subsystems: Sequence[str] | None = None) -> list[Acl]:
        """Return the matching ACLs. Registry errors are tolerated unless `subsystems` or a filter selects the
        registry.
        """
        named = [name.lower() for name in comma_separated(subsystems)]
        for name in named:
            if name not in SUBSYSTEMS:
                raise UsageError(f"unknown --subsystem {name}", hint="use kafka, registry, or both")
        selected = named or SUBSYSTEMS
        for_kafka = [each for each in filters if not is_registry_acl(each)]
        for_registry = [each for each in filters if is_registry_acl(each) or each.resource_type == "any"]
        kafka_acls = self._kafka.describe(for_kafka) if for_kafka and "kafka" in selected else []
        if not for_registry or "registry" not in selected:
            return kafka_acls
        if named or any(map(is_registry_acl, filters)):
            return kafka_acls + registry_acls.describe(self._registry(), for_registry)
        return kafka_acls + self._optional(for_registry)

    def _optional(self, filters: Sequence[Acl]) -> list[Acl]:
        settings = self._run.settings
        if settings.is_default("registry.hosts") and not settings.is_default("brokers"):
            return []  # the address would be a guess, and many clusters have no registry
        try:
            return registry_acls.describe(self._registry(), filters)
        except RpkError as error:
            omitted = f"the Schema Registry's ACLs are omitted: {error.message}"
            if error.name in _NO_REGISTRY_ACLS_ERRORS:
                self._run.debug(omitted)
            else:
                self._run.out.warning(omitted)
                self.warnings.append(omitted)
            return []

    def change(self, action: Literal["create", "delete"], acls: Sequence[Acl]) -> list[RpkError | None]:
        """Create or delete ACLs, and return the error or None for each, in order."""
        errors: dict[Acl, RpkError | None] = {}
        for_registry = [acl for acl in acls if is_registry_acl(acl)]
        registry = (
            self._registry() if for_registry else None
        )  # a wrong address fails before anything is changed
        if for_kafka := [acl for acl in acls if not is_registry_acl(acl)]:
            send = self._kafka.create if action == "create" else self._kafka.delete
            errors.update(zip(for_kafka, send(for_kafka), strict=True))
        if registry is not None:
            method = "POST" if action == "create" else "DELETE"
            errors.update(
                zip(for_registry, registry_acls.change(registry, method, for_registry), strict=True)
            )
        return [errors[acl] for acl in acls]

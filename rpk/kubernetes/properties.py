"""Makes the cluster properties follow the release's values, and reports the result on the StatefulSet."""

import json
import logging
import time
from collections.abc import Mapping
from typing import Any, NamedTuple

from lightkube import ApiError, Client
from lightkube.resources.apps_v1 import StatefulSet
from lightkube.resources.core_v1 import ConfigMap
from lightkube.types import PatchType

from engine.base.nesting import parse_json
from engine.config.url_credentials import mask_setting
from rpk.client import admin
from rpk.cluster.config.properties import aliases
from rpk.config import yaml_file
from rpk.config.config_values import property_value
from rpk.config.run import Run
from rpk.declarative.inputs import Inputs
from rpk.declarative.observer import Observer
from rpk.declarative.session import Session
from rpk.declarative.state import HIDDEN, Desired
from rpk.kubernetes import documents
from rpk.kubernetes.lanes import log_unexpected
from rpk.kubernetes.passwords import read_secret
from rpk.kubernetes.resource_status import GROUP, RESYNC_S, RETRY_S
from rpk.out.errors import OperationFailed, RpkError, UsageError

logger = logging.getLogger(__name__)

STATUS, MANAGED = f"{GROUP}/properties", f"{GROUP}/managed-properties"
_ENTRY = "cluster-properties.json"


class _Declared(NamedTuple):
    values: Mapping[str, Any]
    secrets: Mapping[str, str]
    bootstrap: Mapping[str, Any]
    """The properties of a new installation, which include the chart's own, such as `enable_sasl`."""


class Properties:
    """The reconciler of cluster properties. A declared property is enforced; any other is left alone, except that
    one that is no longer declared is reset if it still has the value that the operator gave it.
    """

    def __init__(self, run: Run, client: Client, release: str) -> None:
        self._run = run
        self._client = client
        self._release = release
        self._managed: dict[str, Any] | None = None
        """The declared properties and their masked values. This copy survives a recreated StatefulSet."""
        self._attempted: _Declared | None = None
        self._applied: _Declared | None = None
        self._due_s = 0.0
        self._status = ""

    def reconcile(self) -> None:
        """Apply the properties if they changed or a retry or resync is due, and update the annotations."""
        try:
            metadata = self._client.get(StatefulSet, self._release).metadata
        except ApiError as error:
            if error.status.code == 404:
                return  # it is being recreated
            raise
        annotations = (metadata and metadata.annotations) or {}
        declared, previous = None, self._status
        try:
            if self._managed is None and MANAGED in annotations:
                self._managed = dict(parse_json(annotations[MANAGED]))
            declared = self._read()
            if declared != self._attempted or self._due_s <= time.monotonic():
                self._attempted = declared
                self._status = self._converge(declared)
        except Exception as error:  # noqa: BLE001 - every failure belongs in the status
            self._attempted, self._due_s = declared, time.monotonic() + RETRY_S
            redactor = Inputs("", {})
            redactor.secrets.update(declared.secrets.values() if declared else ())
            self._status = f"failed: {redactor.redacted(documents.describe(documents.as_rpk_error(error)))}"
            if self._status != previous and not isinstance(error, RpkError):
                log_unexpected("cluster properties", error)
        self._status = self._status[: documents.MESSAGE_CHARS_MAX]
        if self._status != previous:
            level = logging.INFO if self._status == "applied" else logging.WARNING
            logger.log(level, "cluster properties: %s", self._status)
        if not self._annotations().items() <= annotations.items():
            self._annotate()

    def _read(self) -> _Declared:
        try:
            data = self._client.get(ConfigMap, self._release).data or {}
        except ApiError as error:
            raise OperationFailed(
                f"cannot read the ConfigMap {self._release}", cause=error.status.message
            ) from error
        if _ENTRY not in data:
            raise UsageError(
                f"the ConfigMap {self._release} has no {_ENTRY}", hint="use the chart of this image's version"
            )
        entry = parse_json(data[_ENTRY])
        secrets = {
            name: read_secret(self._client, each["name"], each["key"])
            for name, each in (entry.get("secrets") or {}).items()
        }
        bootstrap = yaml_file.parse(data.get("bootstrap.yaml", ""), "bootstrap.yaml")
        return _Declared(entry.get("values") or {}, secrets, bootstrap if isinstance(bootstrap, dict) else {})

    def _converge(self, declared: _Declared) -> str:
        warnings = self._apply(declared)
        with admin.connect(self._run) as client:
            waiting = [str(each["node_id"]) for each in client.config.status() if each.get("restart")]
        self._due_s = time.monotonic() + (RETRY_S if waiting else RESYNC_S)
        restart = (
            f"restart needed: brokers {', '.join(waiting)} still use earlier values; "
            f"run kubectl rollout restart statefulset/{self._release}"
        )
        return "; ".join([restart if waiting else "applied", *warnings])

    def _apply(self, declared: _Declared) -> list[str]:
        observer = Observer(self._run, Desired())
        observer.read("properties")
        current, names = observer.observed.properties, aliases(observer.property_schema)
        values = {**declared.values, **{name: {"env": name} for name in declared.secrets}}
        if "superusers" in declared.values and (sasl := self._run.settings.sasl):
            # The chart adds the operator's user at the first start too.
            users = property_value({"type": "array"}, "superusers", values["superusers"] or [])
            if isinstance(users, list) and sasl.user not in users:
                values["superusers"] = [*users, sasl.user]
        own = {names.get(name, name) for name in values}
        dropped = [
            name
            for name, value in (self._managed or {}).items()
            if name not in own and name in current and value in (HIDDEN, mask_setting(current[name]))
        ]
        # The broker's default would turn authentication off, for example, so the chart's value takes precedence.
        restored = {name: declared.bootstrap[name] for name in dropped if name in declared.bootstrap}
        absent = [name for name in dropped if name not in restored]
        source = documents.source_of(
            {"properties": values | restored, "absent": {"properties": absent}}, declared.secrets
        )
        # Brokers do not reveal secrets, so they are written after each change and each start of the operator.
        session = Session(self._run, source, prune=True, update_secrets=declared != self._applied)
        session.check()
        if self._managed is None:
            _refuse_data_loss(session)
        desired = source.desired
        managed = {
            name: HIDDEN if name in desired.secret_properties else mask_setting(value)
            for name, value in desired.properties.items()
            if name in own
        }
        self._managed = managed | (self._managed or {})
        if session.plan.writes:
            self._annotate()  # an interrupted apply must not forget what it set
        warnings = documents.execute(session)
        for step in session.plan.writes:
            for change in step.changes:
                old = HIDDEN if self._managed.get(step.key) == HIDDEN else change.old
                logger.info("cluster property %s: %s -> %s", step.key, old, change.new or "the default")
        self._managed, self._applied = managed, declared
        return warnings

    def _annotations(self) -> dict[str, str]:
        managed = {} if self._managed is None else {MANAGED: json.dumps(self._managed, sort_keys=True)}
        return {STATUS: self._status, **managed}

    def _annotate(self) -> None:
        patch = {"metadata": {"annotations": self._annotations()}}
        self._client.patch(StatefulSet, self._release, patch, patch_type=PatchType.MERGE)


def _refuse_data_loss(session: Session) -> None:
    """Refuse a first plan that shortens a retention: earlier charts ignored changed values, so they may be stale."""
    for step in session.plan.steps:
        if step.warning and step.key in session.observed.properties:
            raise UsageError(
                f"{step.key} is {step.changes[0].old} in the cluster, and the declared value would delete records",
                hint="declare the cluster's value, or confirm the declared one with rpk cluster config set",
            )

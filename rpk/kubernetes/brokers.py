"""Scales and restarts the brokers of one StatefulSet."""

import json
import logging
import re
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, cast

from lightkube import ApiError, Client
from lightkube.resources import apps_v1, core_v1
from lightkube.types import PatchType

from engine.base.nesting import parse_json
from engine.controller.tables.versions import SUPPORTED
from rpk.client import admin
from rpk.client.restart_probes import sync_delay
from rpk.config.run import Run
from rpk.config.settings import Settings
from rpk.kubernetes.rollout import Member, ObservedState, PendingRemoval, Pod, Step, next_step
from rpk.kubernetes.superuser import secret_data, sync_password
from rpk.kubernetes.trust import trust_problem
from rpk.out.errors import AuthError, RpkError

logger = logging.getLogger(__name__)

PREFIX = "rpk.internal/"
ADMIN_PORT = 9644
TIMEOUT_S = 5.0
PROBLEM_CHARS_MAX = 500


class Brokers:
    """One reconciliation pass over the StatefulSet. All state is in its annotations, so the operator can be
    killed at any point.
    """

    def __init__(self, run: Run, client: Client, name: str) -> None:
        self._run = run
        self._client = client
        self._name = name
        self._set = cast("Any", client.get(apps_v1.StatefulSet, name))  # the model makes every field optional
        self._annotations: dict[str, str] = self._set.metadata.annotations
        self._members: list[Member] = []
        self._pods: list[Any] = []

    def reconcile(self) -> None:
        """Execute the next step, and record it or its failure in the `status` annotation."""
        if self._set.status.observedGeneration != self._set.metadata.generation:
            return  # the revision of the template is not known yet
        blocked = "blocked"
        try:
            step = next_step(self._view())
            blocked = f"blocked while {step.status}"
            status = self._execute(step) or step.status
        except RpkError as error:
            status = f"{blocked}: {error.as_json()['message']}"
        except ApiError as error:
            if error.status.code == 409:
                return  # the StatefulSet changed meanwhile
            status = f"{blocked}: {error.status.message}"
        if status != self._annotations.get(f"{PREFIX}status"):
            logger.info("%s", status)
            self._patch({"metadata": {"annotations": {f"{PREFIX}status": status}}})

    def _view(self) -> ObservedState:
        replicas = self._set.spec.replicas
        desired = int(self._annotations[f"{PREFIX}replicas"])
        self._pods = list(self._client.list(core_v1.Pod, labels=self._set.spec.selector.matchLabels))
        pods = sorted(self._pod(each) for each in self._pods)
        ready = [pod.ordinal for pod in pods if pod.is_ready and not pod.is_terminating]
        members = None
        # A wrong password or CA must not keep a recreated StatefulSet at one replica.
        if ready and (desired <= replicas or self._leaving()):
            try:
                if secret := self._annotations.get(f"{PREFIX}auth-secret"):
                    connect = partial(self._admin_with, ready)
                    sync_password(self._run, self._client, self._name, secret, connect)
                with self._admin(*ready) as client:
                    members = self._members = [
                        Member(
                            each["node_id"],
                            self._ordinal(each["internal_rpc_address"]),
                            each.get("is_alive", False),
                            each["membership_status"] == "draining",
                        )
                        for each in client.brokers.all()
                    ]
            except RpkError as error:
                if isinstance(error, AuthError) or not error.retryable:
                    raise
        return ObservedState(
            desired_replicas=desired, replicas=replicas, pods=pods, members=members, leaving=self._leaving()
        )

    def _leaving(self) -> PendingRemoval | None:
        if not (saved := self._annotations.get(f"{PREFIX}leaving")):
            return None
        ordinal, node_ids = parse_json(saved)
        return PendingRemoval(ordinal, tuple(node_ids))

    def _pod(self, pod: Any) -> Pod:  # noqa: ANN401 - the model makes every field optional
        return Pod(
            ordinal=int(pod.metadata.name.rpartition("-")[2]),
            is_outdated=pod.metadata.labels["controller-revision-hash"] != self._set.status.updateRevision,
            is_running=any(each.state.running for each in pod.status.containerStatuses or ()),
            is_ready=any(
                (each.type, each.status) == ("Ready", "True") for each in pod.status.conditions or ()
            ),
            is_terminating=pod.metadata.deletionTimestamp is not None,
            problem=pod_problem(pod.status)[:PROBLEM_CHARS_MAX],
        )

    def _execute(self, step: Step) -> str | None:
        """Execute a step. Return a status message if it is delayed or still in progress."""
        # Without a responding broker, the cluster is stopped, and the new image upgrades its data.
        if step.action in ("restart", "replace") and self._members and (problem := self._version_problem()):
            return f"refusing to {step.action} pod {step.number}: {problem}"
        if step.action == "restart" and (problem := self._trust_problem()):
            return f"refusing to restart pod {step.number}: {problem}"
        if step.action == "restart" and (delay := self._restart_delay(step.number)):
            return f"waiting to restart pod {step.number}: {delay}"
        match step.action:
            case "scale":
                self._change(replicas=step.number)
            case "restart" | "replace" | "discard":
                self._client.delete(core_v1.Pod, f"{self._name}-{step.number}")
            case "decommission":
                return f"{step.status}{self._decommission(step.number)}"
            case "remove":
                return self._remove(step.number)
            case "keep":
                self._change()
        return None

    def _version_problem(self) -> str | None:
        """Return why the template's image, which the operator runs too, cannot join the running brokers."""
        with self._admin(*range(self._set.spec.replicas)) as client:
            version = client.cluster.version()
        mismatch = f"the cluster has version {version}, and the image supports {SUPPORTED}"
        if version > SUPPORTED.latest:
            return f"{mismatch}; go back to the newer image"
        if version < SUPPORTED.earliest:
            return (
                f"{mismatch}; first upgrade to an image that activates version {SUPPORTED.earliest}, "
                "or delete all broker pods at once"
            )
        return None

    def _trust_problem(self) -> str | None:
        """Return why the running brokers would not trust the certificate of the current pod template."""
        target = _tls_secret(self._set.spec.template)
        for name in sorted({_tls_secret(pod) for pod in self._pods} - {target}):
            # If the previous Secret is deleted, only a restart lets its pods recover.
            if previous := secret_data(self._client, name):
                secrets = {name: previous, target: secret_data(self._client, target) or {}}
                if problem := trust_problem(secrets):
                    return problem
        return None

    def _restart_delay(self, ordinal: int) -> str | None:
        ordinals = range(self._set.spec.replicas)
        with self._admin(*ordinals) as client:
            if delay := sync_delay(client, {f"pod {each}": self._address(each) for each in ordinals}):
                return delay
            risks = client.brokers.restart_risks(limit=3, address=self._address(ordinal))
        accepted = self._annotations[f"{PREFIX}accepted-risks"].split(",")
        for risk, partitions in risks.items():
            if partitions and risk not in accepted:
                return f"risk {risk} for {', '.join(partitions)}; add replicas, or add it to operator.acceptedRisks"
        return None

    def _decommission(self, ordinal: int) -> str:
        """Start or continue decommissioning a pod's brokers, and return the progress as a suffix of the status."""
        own = [member for member in self._members if member.ordinal == ordinal]
        leaving = PendingRemoval(ordinal, tuple(member.node_id for member in own))
        if self._leaving() is None:
            self._change(leaving=leaving)
        with self._admin(*range(ordinal)) as client:
            for member in own:
                if not member.is_draining:
                    client.brokers.decommission(member.node_id)
            reports = [client.brokers.decommission_status(each.node_id) for each in own if each.is_draining]
        return decommission_progress(reports)

    def _remove(self, ordinal: int) -> str | None:
        leaving = self._leaving()
        with self._admin(*range(ordinal)) as client:
            for node_id in leaving.node_ids if leaving else ():
                if not client.brokers.decommission_status(node_id)["finished"]:
                    return f"waiting for the decommission of broker {node_id}"
        if any(member.ordinal == ordinal for member in self._members):
            self._change()  # the pod joined again with an empty volume, and may hold replicas
            return f"pod {ordinal} is a member again"
        # The cluster never accepts this data directory again. Kubernetes deletes the claim once the pod is gone.
        try:
            self._client.delete(core_v1.PersistentVolumeClaim, f"data-{self._name}-{ordinal}")
        except ApiError as error:
            if error.status.code != 404:
                raise
        self._change(replicas=min(ordinal, self._set.spec.replicas))
        return None

    def _change(self, *, replicas: int | None = None, leaving: PendingRemoval | None = None) -> None:
        """Set the replica count and the `leaving` annotation. Fails with a conflict if the StatefulSet
        changed since it was read.
        """
        metadata = {
            "resourceVersion": self._set.metadata.resourceVersion,
            "annotations": {f"{PREFIX}leaving": leaving and json.dumps(leaving)},
        }
        self._patch({"metadata": metadata, "spec": {} if replicas is None else {"replicas": replicas}})

    def _patch(self, patch: dict[str, Any]) -> None:
        self._client.patch(apps_v1.StatefulSet, self._name, patch, patch_type=PatchType.MERGE)

    def _host(self, ordinal: int) -> str:
        return f"{self._name}-{ordinal}.{self._annotations[f'{PREFIX}domain']}"

    def _ordinal(self, host: str) -> int | None:
        matched = re.match(rf"{re.escape(self._name)}-(\d+)\.", host)
        return int(matched[1]) if matched and host == self._host(int(matched[1])) else None

    def _address(self, ordinal: int) -> str:
        return f"{self._host(ordinal)}:{ADMIN_PORT}"

    def _admin(self, *ordinals: int) -> admin.AdminClient:
        return self._admin_with(ordinals, self._run.settings)

    def _admin_with(self, ordinals: Sequence[int], settings: Settings) -> admin.AdminClient:
        addresses = [self._address(ordinal) for ordinal in ordinals]
        return admin.connect_to(self._run, addresses, TIMEOUT_S, settings=settings, quiet=True)


def _tls_secret(pod: Any) -> str:  # noqa: ANN401 - the model makes every field optional
    return next(str(volume.secret.secretName) for volume in pod.spec.volumes if volume.name == "tls")


def pod_problem(status: Any) -> str:  # noqa: ANN401 - the model makes every field optional
    """Return why a pod is not scheduled or a container is not running; empty if unknown."""
    for condition in status.conditions or ():
        if (condition.type, condition.status) == ("PodScheduled", "False"):
            return str(condition.message or condition.reason)
    for each in (*(status.initContainerStatuses or ()), *(status.containerStatuses or ())):
        ended = each.state.terminated or (each.lastState and each.lastState.terminated)
        if each.state.waiting and each.state.waiting.reason != "CrashLoopBackOff":
            return ": ".join(filter(None, (each.state.waiting.reason, each.state.waiting.message)))
        if ended and ended.exitCode and not each.ready:
            # The chart uses the end of the log as the termination message. An rpk error has three lines:
            # message, cause and hint.
            last_lines = " ".join((ended.message or ended.reason or "").strip().splitlines()[-3:])
            return f"{each.name} exited with status {ended.exitCode}: {last_lines}"
    return ""


def decommission_progress(reports: Sequence[Mapping[str, Any]]) -> str:
    """Describe how many replicas are left and which cannot move, as a suffix of the status."""
    if not reports:
        return ""
    text = f"; replicas left: {sum(each['replicas_left'] for each in reports)}"
    for key, label in (("allocation_failures", "no broker can take"), ("disabled_partitions", "disabled:")):
        if names := [name for each in reports for name in each.get(key) or ()]:
            text += f"; {label} {', '.join(names[:3])}"
    return text

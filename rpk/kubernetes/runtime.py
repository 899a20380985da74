"""The operator's process: kopf watches the resources and keeps their finalizers, and three loops reconcile."""

import logging
import threading
import time
from collections.abc import Callable
from typing import Any

import kopf
from lightkube import Client

from rpk.config.run import Run
from rpk.kubernetes.api_tls import verify_like_kubectl
from rpk.kubernetes.brokers import Brokers
from rpk.kubernetes.properties import Properties
from rpk.kubernetes.resource_status import GROUP, RETRY_S, VERSION, Reconciler, finalizer
from rpk.kubernetes.resources import SECTIONS
from rpk.out.errors import RpkError

logger = logging.getLogger(__name__)

BROKERS_EVERY_S = PROPERTIES_EVERY_S = 2.0
PAUSE_S = 0.2
"""The minimum pause between two passes, so that a burst of events does not list the resources once per event."""


def serve(run: Run, release: str, namespace: str, *, revoke_deleted_users: bool = False) -> None:
    """Run until SIGTERM or SIGINT."""
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(levelname)s %(message)s")
    logging.getLogger(__package__).setLevel(logging.INFO)
    verify_like_kubectl()
    client = Client(namespace=namespace, field_manager="rpk-operator")
    reconciler = Reconciler(run, client, release, revoke_deleted_users=revoke_deleted_users)
    changed = threading.Event()

    def is_ours(spec: kopf.Spec, **_: Any) -> bool:  # noqa: ANN401 - kopf passes many arguments
        return bool(spec.get("cluster") == release)

    def deletes_object(body: kopf.Body, **_: Any) -> bool:  # noqa: ANN401
        return is_ours(body.spec) and reconciler.deletes_object(body)

    def on_event(event: kopf.RawEvent, body: kopf.Body, **_: Any) -> None:  # noqa: ANN401
        if event["type"] == "DELETED":
            reconciler.on_deleted(body)
        changed.set()

    def on_delete(body: kopf.Body, **_: Any) -> None:  # noqa: ANN401
        try:
            reconciler.delete(body)
        except RpkError as error:
            raise kopf.TemporaryError(error.message, delay=RETRY_S) from error

    registry = kopf.OperatorRegistry()
    kopf.on.login(registry=registry)(_login)
    for plural in SECTIONS.values():
        kopf.on.event(GROUP, VERSION, plural, when=is_ours, registry=registry)(on_event)
        # Only these resources get a finalizer, so the others never block the deletion of a namespace.
        kopf.on.delete(GROUP, VERSION, plural, when=deletes_object, registry=registry)(on_delete)
    for work, every_s, wake in (
        (reconciler.reconcile, RETRY_S, changed),
        (Properties(run, client, release).reconcile, PROPERTIES_EVERY_S, threading.Event()),
        (lambda: Brokers(run, client, release).reconcile(), BROKERS_EVERY_S, threading.Event()),
    ):
        threading.Thread(target=_repeat, args=(work, every_s, wake), daemon=True).start()
    kopf.run(registry=registry, settings=_settings(release), namespaces=[namespace], standalone=True)


def _login(**arguments: Any) -> kopf.ConnectionInfo | None:  # noqa: ANN401
    return kopf.login_with_service_account(**arguments) or kopf.login_with_kubeconfig(**arguments)


class _NoDiffBase(kopf.DiffBaseStorage):
    """No handler needs kopf's copy of the last spec. A large one would exceed the size limit of annotations, and that
    failing patch would keep the finalizer from being removed.
    """

    def fetch(self, *, body: kopf.Body) -> None:
        return None

    def store(self, *, body: kopf.Body, patch: kopf.Patch, essence: kopf.BodyEssence) -> None:
        return None


def _settings(release: str) -> kopf.OperatorSettings:
    settings = kopf.OperatorSettings()
    # These would need permissions outside the namespace.
    settings.scanning.disabled = True
    settings.posting.enabled = False
    settings.persistence.finalizer = finalizer(release)
    settings.persistence.progress_storage = kopf.AnnotationsProgressStorage(prefix=GROUP)
    settings.persistence.diffbase_storage = _NoDiffBase()
    settings.watching.server_timeout = 300
    settings.watching.client_timeout = 330
    return settings


def _repeat(work: Callable[[], None], every_s: float, wake: threading.Event) -> None:
    while True:
        wake.clear()
        try:
            work()
        except Exception:
            logger.exception("reconciliation failed; the next attempt is in %.0f s", every_s)
        time.sleep(PAUSE_S)
        wake.wait(every_s - PAUSE_S)

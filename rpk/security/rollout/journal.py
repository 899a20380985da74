"""The journal of a rollout, saved before and after each step so that an interrupted run can be resumed or
reverted.

It is stored in `<directory of rpk.yaml>/security/<cluster UUID>/`. `journal.json` has the steps with their
previous state, the addresses and the credentials; `ca.pem` and `ca-key.pem` are the cluster's CA.

All files have mode 0600, because the journal holds the administrator's password until security is disabled
again.
"""

import fcntl
import json
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from rpk.out.errors import ConfigError, OperationFailed, RpkError, TransientError
from rpk.system import files

FORMAT_VERSION = 1
"""Increase this when an older rpk would misread the file. Unknown keys are preserved."""
FILE = "journal.json"
CA_FILE, CA_KEY_FILE = "ca.pem", "ca-key.pem"


class Journal:
    """The journal of one cluster. Every change is on disk when the call returns."""

    def __init__(self, directory: str, cluster: str, data: dict[str, Any] | None = None) -> None:
        """cluster: the cluster's UUID. data: the file's content, or None for a new journal."""
        self.directory = directory
        self.cluster = cluster
        self.data: dict[str, Any] = {"version": FORMAT_VERSION, "steps": []} if data is None else data
        self.replaces_stale = False
        """Whether the directory has an outdated journal, which the first `save` archives."""

    @property
    def steps(self) -> list[dict[str, Any]]:
        """The {name, done, before} entries in starting order. A step that is not done is in progress or being
        reverted.
        """
        entries: list[dict[str, Any]] = self.data["steps"]
        return entries

    def is_done(self, name: str) -> bool:
        return any(step["name"] == name and step["done"] for step in self.steps)

    def before(self, name: str) -> dict[str, Any] | None:
        """Return the state recorded before the step, or None if it was never started."""
        return next((step["before"] for step in self.steps if step["name"] == name), None)

    def done_names(self) -> set[str]:
        return {step["name"] for step in self.steps if step["done"]}

    def begin(self, previous: dict[str, dict[str, Any]]) -> None:
        """Record steps and their previous states, by name, before they change anything."""
        self.steps.extend(
            {"name": name, "done": False, "before": before} for name, before in previous.items()
        )
        self.save()

    def mark(self, *names: str, done: bool) -> None:
        """Record that steps are done, or that they are being reverted."""
        for step in self.steps:
            if step["name"] in names:
                step["done"] = done
        self.save()

    def forget(self, *names: str) -> None:
        """Remove steps that have been reverted."""
        self.data["steps"] = [step for step in self.steps if step["name"] not in names]
        self.save()

    def _archive(self) -> None:
        """Copy the directory to `replaced/`, and remove its CA unless the profile trusts that file."""
        name = f"{self.cluster}-{time.time_ns()}"
        try:
            shutil.copytree(self.directory, os.path.join(os.path.dirname(self.directory), "replaced", name))
        except OSError as error:
            raise OperationFailed(f"cannot archive {self.directory}", cause=str(error)) from error
        if not self.is_recovered:
            files.remove(self.path(CA_FILE))
            files.remove(self.path(CA_KEY_FILE))
        self.replaces_stale = False

    @property
    def is_recovered(self) -> bool:
        """Whether the journal was rebuilt from the cluster's state. Only the brokers have the CA key then."""
        return "authority" in self.data

    @property
    def ca_file(self) -> str:
        """The path of the CA certificate."""
        return str(self.data["authority"]["file"]) if self.is_recovered else self.path(CA_FILE)

    def save(self) -> None:
        if self.replaces_stale:
            self._archive()
        files.write_text(os.path.join(self.directory, FILE), json.dumps(self.data, indent=2) + "\n")

    def delete(self) -> None:
        """Delete the journal and the CA files, after a complete rollback."""
        shutil.rmtree(self.directory, ignore_errors=True)

    def path(self, name: str) -> str:
        """Return the path of a file in the journal's directory."""
        return os.path.join(self.directory, name)


def load(directory: str, cluster: str) -> Journal:
    """Load a cluster's journal from `directory`, or return an empty one if there is none."""
    cluster_directory = os.path.join(directory, cluster)
    path = os.path.join(cluster_directory, FILE)
    text = files.read_text(path)
    if text is None:
        return Journal(cluster_directory, cluster)
    try:
        data = json.loads(text)
        version = int(data["version"])
        _ = [(step["name"], step["done"], step["before"]) for step in data["steps"]]
        _ = [(int(node), each["admin"], each["kafka"]) for node, each in data.get("brokers", {}).items()]
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError(
            f"{path} is corrupt",
            cause=str(error),
            hint="restore it from a backup, or see docs/security.md to recover without the journal",
        ) from error
    if version > FORMAT_VERSION:
        raise OperationFailed(f"{path} was written by a newer version of rpk", hint="use that version")
    return Journal(cluster_directory, cluster, data)


def load_all(directory: str) -> list[Journal]:
    """Load the journals of all clusters, skipping corrupt ones so that they do not block other clusters."""
    try:
        names = sorted(os.listdir(directory))
    except FileNotFoundError:
        return []
    journals = []
    for name in names:
        if os.path.exists(os.path.join(directory, name, FILE)):
            with suppress(RpkError):  # `load` reports the error when this cluster is requested
                journals.append(load(directory, name))
    return journals


@contextmanager
def locked(directory: str) -> Iterator[None]:
    """Lock the directory against other rpk processes. Raises TransientError if it is already locked."""
    try:
        os.makedirs(directory, mode=0o700, exist_ok=True)
        lock = open(os.path.join(directory, "lock"), "a", encoding="ascii")  # noqa: SIM115 - closed below
    except OSError as error:
        raise OperationFailed(f"cannot write to {directory}", cause=error.strerror) from error
    with lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise TransientError(
                "another rpk process is changing a cluster's security settings",
                hint="retry when it has finished",
            ) from None
        yield

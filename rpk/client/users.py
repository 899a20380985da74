"""SCRAM user management through the Admin API, or through the Kafka API (KIP-554) if there is no Admin API.

Apache Kafka has only the latter. It receives only salted passwords, and cannot tell whether a user already
has a given password.
"""

from typing import TYPE_CHECKING

from rpk.client import admin
from rpk.client.admin_errors import NO_CREDENTIALS
from rpk.client.kafka import client as kafka
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.permissions import require_cluster_permission
from rpk.client.same_cluster import KAFKA, OtherCluster
from rpk.out.errors import OperationFailed, RpkError, TransientError, UsageError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from typing import Any

    from rpk.client.admin import AdminClient
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.protocol import Message
    from rpk.config.run import Run


MECHANISMS = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}
"""Name → number in the Kafka API."""
ITERATIONS = 4096
SALT_BYTES = 16
RESOURCE_NOT_FOUND = 91


class Users:
    """User operations. All methods raise RpkError on failure."""

    def __init__(self, run: Run, *, kafka_only: bool = False) -> None:
        self._run = run
        self._kafka_only = kafka_only

    def names(self) -> list[str]:
        """Return the names of all SCRAM users."""

        def by_kafka(client: KafkaClient) -> list[str]:
            return sorted(_described(client, None))

        return self._call(lambda client: client.security.users(), by_kafka)

    def mechanisms(self) -> dict[str, list[str]]:
        """Return each user's SCRAM mechanisms, which only the Kafka API reports."""
        with kafka.connect(self._run) as client:
            described = _described(client, None)
        return {
            user: [name for name, number in MECHANISMS.items() if number in numbers]
            for user, numbers in described.items()
        }

    def create(self, name: str, password: str, mechanism: str) -> Mapping[str, Any]:
        """Create a user. Return the cluster's properties, which determine its access; empty if they cannot be read."""
        hint = f"change the password with rpk security user update {name} --mechanism {mechanism} --password-file FILE"
        exists = f"user {name} already exists"

        def by_admin(client: AdminClient) -> Mapping[str, Any]:
            try:
                client.security.create_user(name, password, mechanism)
            except OperationFailed as error:
                if error.reason == "ALREADY_EXISTS":
                    error.message, error.hint = exists, hint
                raise
            try:
                return client.config.values()
            except RpkError as error:
                self._run.debug(error.message)
                # Only the first superuser's password ends the access without a login.
                return {"superusers": [name]} if error.reason == NO_CREDENTIALS else {}

        def by_kafka(client: KafkaClient) -> Mapping[str, Any]:
            if _described(client, name):
                raise OperationFailed(exists, hint=hint, name="USER_EXISTS")
            if self._run.options.dry_run:
                require_cluster_permission(client, "alter", f"cannot change user {name}")
            else:
                _alter(client, upsertions=[_credential(name, password, mechanism)])
            return {}

        return self._call(by_admin, by_kafka)

    def update(self, name: str, password: str, mechanism: str) -> None:
        """Set a new password, invalidating the old one for all mechanisms."""

        def by_kafka(client: KafkaClient) -> None:
            known = _described(client, name).get(name)
            if known is None:
                raise broker_error(
                    RESOURCE_NOT_FOUND, f"cannot update user {name}", "the user does not exist"
                )
            if self._run.options.dry_run:
                require_cluster_permission(client, "alter", f"cannot change user {name}")
                return
            _alter(client, upsertions=[_credential(name, password, mechanism)])
            _remove(client, name, [each for each in known if each != MECHANISMS[mechanism]])

        _require_name(name)
        self._call(lambda client: client.security.update_user(name, password, mechanism), by_kafka)

    def mechanism(self, name: str) -> str:
        """Return the user's only SCRAM mechanism, from the Kafka API. Raises UsageError if it has several."""
        with kafka.connect(self._run) as client:
            known = _described(client, name).get(name)
        if known is None:
            raise broker_error(RESOURCE_NOT_FOUND, f"cannot update user {name}", "the user does not exist")
        names = [each for each, number in MECHANISMS.items() if number in known]
        if len(names) != 1:
            raise UsageError(
                f"user {name} has passwords for {' and '.join(names)}, and the update keeps only one",
                hint=f"--mechanism {names[0]}",
            )
        return names[0]

    def delete(self, name: str) -> bool:
        """Delete a user, and return whether it existed."""
        _require_name(name)

        def by_admin(client: AdminClient) -> bool:
            exists = name in client.security.users()
            client.security.delete_user(name)
            return exists

        def by_kafka(client: KafkaClient) -> bool:
            known = _described(client, name).get(name, ())
            if not self._run.options.dry_run:
                _remove(client, name, known)
            elif known:
                require_cluster_permission(client, "alter", f"cannot change user {name}")
            return bool(known)

        return self._call(by_admin, by_kafka)

    def _call[T](self, by_admin: Callable[[AdminClient], T], by_kafka: Callable[[KafkaClient], T]) -> T:
        run = self._run
        if self._kafka_only:
            with kafka.connect(run) as other:
                return by_kafka(other)
        try:
            with admin.connect(run) as client:
                return by_admin(client)
        except OtherCluster as error:
            if error.named != KAFKA:
                raise
            run.debug(f"{error.message}: falling back to the Kafka API")
            with kafka.connect(run) as other:
                return by_kafka(other)
        except TransientError as error:
            if error.name not in admin.NEVER_SENT:
                raise
            run.debug(f"{error.message}: falling back to the Kafka API")
            try:
                with kafka.connect(run) as other:
                    return by_kafka(other)
            except TransientError:
                raise error from None


def _require_name(user: str) -> None:
    if not user:
        raise UsageError("the user name is empty", hint="list users with rpk security user list")


def _described(client: KafkaClient, name: str | None) -> dict[str, list[int]]:
    """Return the mechanism numbers of the named user, or of all users if `name` is None, by user."""

    def attempt() -> dict[str, list[int]]:
        requested = None if name is None else [{"name": name}]
        described = client.controller().call("DescribeUserScramCredentials", 0, users=requested)
        _check(client, described, "cannot list users", "describe")
        for each in described.results:
            if each.error_code != RESOURCE_NOT_FOUND:
                _check(client, each, f"cannot describe user {each.user}", "describe")
        return {each.user: [info.mechanism for info in each.credential_infos] for each in described.results}

    described = client.retry(attempt, "listing users")
    return {user: mechanisms for user, mechanisms in described.items() if mechanisms}


def _alter(
    client: KafkaClient, *, upsertions: Sequence[Message] = (), deletions: Sequence[Message] = ()
) -> None:
    def attempt(controller: Connection) -> None:
        response = controller.call(
            "AlterUserScramCredentials",
            0,
            deletions=deletions,
            upsertions=upsertions,
        )
        for each in response.results:
            _check(client, each, f"cannot change user {each.user}", "alter")

    if upsertions or deletions:
        client.change(attempt, "changing users", "rpk security user list")


def _remove(client: KafkaClient, name: str, mechanisms: Iterable[int]) -> None:
    # Brokers reject a request that names a user twice (DUPLICATE_RESOURCE).
    for mechanism in mechanisms:
        _alter(client, deletions=[{"name": name, "mechanism": mechanism}])


def _check(client: KafkaClient, response: Message, action: str, operation: str) -> None:
    if response.error_code:
        required_acls = client.required_acls(cluster=(operation, ""))
        raise broker_error(response.error_code, action, response.error_message, required_acls=required_acls)


def add_credential(client: KafkaClient, name: str, password: str, mechanism: str) -> None:
    """Set a user's password for one mechanism, keeping the password of the other."""
    _alter(client, upsertions=[_credential(name, password, mechanism)])


def remove_credential(client: KafkaClient, name: str, mechanism: str) -> None:
    """Delete a user's password for one mechanism, if it has one."""
    _remove(client, name, set(_described(client, name).get(name, ())) & {MECHANISMS[mechanism]})


def _credential(name: str, password: str, mechanism: str) -> Message:
    """Return the salted credential for an AlterUserScramCredentials request."""
    import hashlib
    import secrets

    salt = secrets.token_bytes(SALT_BYTES)
    algorithm = mechanism.removeprefix("SCRAM-").replace("-", "")
    return {
        "name": name,
        "mechanism": MECHANISMS[mechanism],
        "iterations": ITERATIONS,
        "salt": salt,
        "salted_password": hashlib.pbkdf2_hmac(algorithm, password.encode(), salt, ITERATIONS),
    }

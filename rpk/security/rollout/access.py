"""Clients for a cluster that is being secured. They use TLS and credentials as soon as each is known to work.

The journal determines what works. While a step is unfinished or being reverted, both the old and the new
settings are accepted.
"""

from collections.abc import Callable, Mapping, Sequence

from rpk.client.admin import AdminClient
from rpk.client.deadline import Deadline
from rpk.client.fan_out import fan_out
from rpk.client.http.client import start_deadline
from rpk.client.kafka.client import KafkaClient
from rpk.config.run import Run
from rpk.config.settings import Sasl, Settings, Tls, Value
from rpk.out.errors import AuthError, OperationFailed, RpkError, result_or_raise
from rpk.security.rollout.journal import Journal
from rpk.system.python import module_command

REQUEST_TIMEOUT_S = 30.0
"""The timeout of each request, unless --timeout is given."""
ACCEPT_TLS, LOGIN = "accept-tls", "user"
"""Names of the steps that change how rpk connects. The first is per broker, as in `accept-tls 0`."""
VERIFY_COMMANDS = (("topic", "list"), ("security", "user", "list"))
"""The commands that verify a new profile, one per API."""


class RolloutClients:
    """Creates clients for the brokers and addresses in a cluster's journal."""

    def __init__(self, run: Run, journal: Journal) -> None:
        self.run = run
        self.journal = journal
        self.skipped_nodes: set[int] = set()
        """The ids of brokers to skip."""

    # ---- state

    @property
    def nodes(self) -> list[int]:
        """The ids of the brokers, except those in `skipped_nodes`."""
        return sorted({int(node) for node in self.journal.data["brokers"]} - self.skipped_nodes)

    def address(self, node_id: int, api: str) -> str:
        """Return the address of a broker's `admin` or `kafka` API."""
        return str(self.journal.data["brokers"][str(node_id)][api])

    @property
    def has_own_tls(self) -> bool:
        """Whether all brokers accept TLS with certificates from the cluster's CA."""
        return all(self.journal.is_done(f"{ACCEPT_TLS} {node}") for node in self.nodes)

    @property
    def before(self) -> Settings:
        """The run's settings, with the TLS settings and credentials from before the first step.

        The run's own may come from the new profile, which stops working during a rollback.
        """
        settings = self.run.settings
        others = {name: value for name, value in settings.values.items() if not is_security_setting(name)}
        return with_values(
            Settings(others, profile=settings.profile, path=settings.path), self.journal.data["settings"]
        )

    @property
    def settings(self) -> Settings:
        """The settings with the TLS options and credentials that currently work, and the brokers that accept them."""
        done = self.journal.done_names()
        with_tls = [node for node in self.nodes if f"{ACCEPT_TLS} {node}" in done]
        # Use plaintext only while no broker has TLS. A broker that joined later has no certificate yet.
        nodes = with_tls or self.nodes
        values = {
            "brokers": ",".join(self.address(node, "kafka") for node in nodes),
            "admin.hosts": ",".join(self.address(node, "admin") for node in nodes),
        }
        if with_tls:
            for prefix in ("tls.", "admin.tls."):
                values |= {f"{prefix}enabled": "true", f"{prefix}ca": self.journal.ca_file}
        if self.journal.is_done(LOGIN):
            data = self.journal.data
            values |= {
                "user": data["user"],
                "pass": data["password"],
                "sasl.mechanism": data["mechanism"],
            }
        return with_values(self.before, values)

    def _tls(self, node_id: int, api: str) -> Tls | None:
        if self.journal.is_done(f"{ACCEPT_TLS} {node_id}"):
            return Tls(ca_file=self.journal.ca_file)
        settings = self.before
        return settings.admin_tls if api == "admin" else settings.kafka_tls

    # ---- clients

    def on_all[V](self, call: Callable[[int], V]) -> list[V]:
        """Call `call` concurrently with each broker's id. Once all have ended, raise the first error, if any."""
        return [result_or_raise(each) for each in fan_out(self.nodes, call).values()]

    def cluster(self, extra_addresses: Sequence[str] = ()) -> AdminClient:
        """Return an Admin API client for cluster-wide requests. `extra_addresses`: addresses that the journal may lack."""
        settings = self.settings
        addresses = list(dict.fromkeys((*settings.admin_addresses, *extra_addresses)))
        return self._admin(settings, addresses, allowing_expired(settings.admin_tls))

    def broker(self, node_id: int) -> AdminClient:
        """Return an Admin API client for one broker."""
        tls = allowing_expired(self._tls(node_id, "admin"))
        return self._admin(self.settings, [self.address(node_id, "admin")], tls)

    def kafka(self, extra_addresses: Sequence[str] = ()) -> KafkaClient:
        """Return a Kafka client; use it as a context manager. `extra_addresses`: as for `cluster`."""
        settings = self.settings
        return KafkaClient(
            with_values(
                settings, {"brokers": ",".join(dict.fromkeys((*settings.brokers, *extra_addresses)))}
            ),
            Deadline(self.run.timeout_s(REQUEST_TIMEOUT_S)),
            debug=self.run.debug,
            waiting=self.run.waiting,
        )

    def _admin(
        self, settings: Settings, addresses: list[str] | tuple[str, ...], tls: Tls | None
    ) -> AdminClient:
        return admin_client(self.run, settings, addresses, tls)

    # ---- verification

    def verify_login(self, node_id: int, *, login_required: bool = False) -> None:
        """Verify that both APIs of a broker accept the credentials, on new connections. Raises RpkError.

        With `login_required`, a client without credentials must be rejected.
        """
        self._log_in(node_id, self._credentials)
        if login_required:
            self._expect_rejection(node_id, None, "no credentials")

    def verify_rejection(self, node_id: int) -> None:
        """Verify that both APIs reject a wrong password. Call it once: brokers report repeated failures."""
        sasl = self._credentials
        self._expect_rejection(node_id, sasl._replace(password=sasl.password[::-1] + "?"), "a wrong password")

    @property
    def _credentials(self) -> Sasl:
        sasl = self.settings.sasl
        if sasl is None:
            raise OperationFailed("no credentials to authenticate with")
        return sasl

    def _log_in(self, node_id: int, sasl: Sasl | None) -> None:
        self.request_kafka(node_id, sasl)
        self.request_admin(node_id, sasl)

    def _expect_rejection(self, node_id: int, sasl: Sasl | None, description: str) -> None:
        for name, request in (("Kafka", self.request_kafka), ("Admin", self.request_admin)):
            try:
                request(node_id, sasl)
            except AuthError:
                continue
            raise OperationFailed(
                f"the {name} API of broker {node_id} accepts clients with {description}",
                hint="check its redpanda.yaml for authentication_method: none on that listener"
                if sasl is None
                else None,
            )

    def request_kafka(self, node_id: int, sasl: Sasl | None) -> None:
        """Send a Metadata request to a broker with these credentials. Raises RpkError if it fails."""
        from rpk.client.kafka.connection import Connection

        connection = Connection(
            self.address(node_id, "kafka"),
            tls=self._tls(node_id, "kafka"),
            sasl=sasl,
            client_id=self.run.settings.client_id,
            dial_timeout_s=self.run.settings.dial_timeout_s,
            deadline=Deadline(self.run.timeout_s(REQUEST_TIMEOUT_S)),
            debug=self.run.debug,
        )
        try:
            connection.open().metadata([])
        finally:
            connection.close()

    def request_admin(self, node_id: int, sasl: Sasl | None) -> None:
        """List the brokers through one broker's Admin API with these credentials. Raises RpkError if it fails."""
        login = {"user": sasl.user if sasl else "", "pass": sasl.password if sasl else ""}
        settings = with_values(self.settings, login)
        self._admin(settings, [self.address(node_id, "admin")], self._tls(node_id, "admin")).brokers.all()

    def verify_profile(self, profile: str) -> None:
        """Verify the profile by running commands in a new rpk process. Raises OperationFailed with that
        process's error.
        """
        import subprocess

        options = ["--profile", profile]
        if self.run.options.config:
            options += ["--config", self.run.options.config]

        def verify(arguments: Sequence[str]) -> None:
            line = module_command("rpk.cli.main", *arguments, *options)
            done = subprocess.run(
                line,
                env=dict(self.run.environment),
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=self.run.timeout_s(REQUEST_TIMEOUT_S) + REQUEST_TIMEOUT_S,
                check=False,
            )
            if done.returncode:
                raise OperationFailed(
                    f"rpk {' '.join(arguments)} failed with the new profile {profile}",
                    cause="; ".join(done.stderr.split("\n")[:2]),
                    hint="RPK_* environment variables override the profile: unset any that are outdated",
                )

        for result in fan_out(VERIFY_COMMANDS, verify).values():
            result_or_raise(result)


def admin_client(run: Run, settings: Settings, addresses: Sequence[str], tls: Tls | None) -> AdminClient:
    """Return an Admin API client with the credentials of `settings`."""
    return AdminClient(
        settings,
        start_deadline(run.timeout_s(REQUEST_TIMEOUT_S)),
        addresses=list(addresses),
        tls=tls,
        debug=run.debug,
        waiting=run.waiting,
    )


def allowing_expired(tls: Tls | None) -> Tls | None:
    """Accept expired certificates, so that they can be replaced. The verification requests do not use this."""
    return None if tls is None else tls._replace(allow_expired=True)


def with_values(settings: Settings, values: Mapping[str, str]) -> Settings:
    """Return a copy of the settings with some values replaced."""
    fresh = {name: Value(text=text, source="rpk security") for name, text in values.items()}
    return Settings({**settings.values, **fresh}, profile=settings.profile, path=settings.path)


def is_security_setting(name: str) -> bool:
    """Return whether the setting configures TLS or credentials."""
    return name in {"user", "pass", "sasl.mechanism"} or name.startswith(("tls.", "admin.tls."))


def is_not_found(error: RpkError) -> bool:
    """Return whether the error is an HTTP 404."""
    return error.code == 404

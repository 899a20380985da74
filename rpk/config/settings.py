"""The effective settings of a run, with the source of each value.

This module uses named tuples because every command imports it, and importing `dataclasses` costs 4 ms.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from rpk.config.durations import parse_duration
from rpk.config.endpoints import Endpoint, host_port, parse_endpoint, parse_host_port
from rpk.config.keys import BY_NAME, KEYS
from rpk.config.lists import comma_separated
from rpk.config.token import TOKEN_OWNER, user_of
from rpk.out.errors import ConfigError, UsageError
from rpk.out.fix import setting_fix
from rpk.out.selection import Selection

KAFKA_PORT = 9092
ADMIN_PORT = 9644
REGISTRY_PORT = 8081
SECRET_SHOWN = "[REDACTED]"
OAUTHBEARER = "OAUTHBEARER"
GSSAPI = "GSSAPI"
MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", OAUTHBEARER, GSSAPI)


class Value(NamedTuple):
    """A raw value, its source, and the (value, source) pairs that it overrides, highest precedence first."""

    text: str
    source: str
    shadows: tuple[tuple[str, str], ...] = ()
    withheld_from: tuple[str, ...] = ()
    """For a password, the keys of the addresses that must not receive it."""


class Tls(NamedTuple):
    """TLS settings for one API. An empty `ca_file` selects the system's trust store."""

    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    insecure_skip_verify: bool = False
    allow_expired: bool = False
    """Accept a certificate that is expired or not yet valid. Used only to replace that certificate."""


class Sasl(NamedTuple):
    """Credentials and the SASL mechanism to authenticate with."""

    user: str
    password: str
    """The token, where the mechanism is OAUTHBEARER."""
    mechanism: str = MECHANISMS[0]
    kerberos_service: str = ""
    kerberos_host: str = ""
    """The HOST of the brokers' GSSAPI principal SERVICE/HOST; if empty, the host of each broker's address."""
    token_file: str = ""
    """The file that the token comes from, if any."""

    def refreshed(self) -> Sasl:
        """Return the credentials with the token that their file holds now."""
        return self._replace(password=_read_token(self.token_file)) if self.token_file else self

    @property
    def principal_name(self) -> str:
        """The user's name in ACLs, or a placeholder if the broker derives it with mapping rules."""
        return {GSSAPI: "KERBEROS-USER", OAUTHBEARER: TOKEN_OWNER}.get(self.mechanism, self.user)

    def __repr__(self) -> str:
        return f"Sasl(user={self.user!r}, mechanism={self.mechanism!r})"


def _read_token(path: str) -> str:
    from rpk.config.token_file import read_token

    return read_token(path)


class Settings:
    """Typed view over resolved values. Keys without a value have their default, source `default`."""

    def __init__(self, values: Mapping[str, Value], *, profile: str = "", path: str = "") -> None:
        self.values = {**{key.name: Value(text=key.default, source="default") for key in KEYS}, **values}
        brokers = self.values["brokers"]
        if has_tls_scheme(brokers.text):  # kept as a value, so that a copy for one broker uses TLS too
            enabled, scheme = self.values["tls.enabled"], f"{brokers.source}, by the scheme in brokers"
            if enabled.text != "true":
                hidden = (
                    () if enabled.source == "default" else ((enabled.text, enabled.source), *enabled.shadows)
                )
                self.values["tls.enabled"] = Value("true", scheme, hidden)
        self.client_address = ""
        """The local address of a broker connection, which the broker also sees unless there is NAT; empty
        before connecting.
        """
        self.profile = profile
        self.path = path
        self.has_profile_flag = False
        """Whether --profile selects the cluster, so that a variable may not select another."""
        self.node_source = ""
        """The source of the values that came from a broker's redpanda.yaml; empty if none was read."""
        self.local_cluster = ""
        """The directory of the `rpk container` cluster that the profile was written for, if any."""
        self.selection = Selection()
        """The arguments with which a command in a hint reaches this cluster."""

    def text(self, name: str) -> str:
        return self.values[name].text

    def is_default(self, name: str) -> bool:
        """Return whether no source sets the key."""
        return self.values[name].source == "default"

    def shown(self, name: str) -> str:
        """Return the value for display, with secrets redacted."""
        text = self.text(name)
        return SECRET_SHOWN if BY_NAME[name].secret and text else text

    def flag(self, name: str) -> bool:
        """Return a boolean setting. Raises ConfigError if it is invalid."""
        return parse_bool(self.text(name), name, self.values[name].source)

    def duration_s(self, name: str) -> float:
        """Return a duration setting in seconds; 0 selects the default. Raises ConfigError if it is invalid or
        negative.
        """
        value = self.values[name]
        try:
            seconds = parse_duration(value.text)
        except UsageError as error:
            raise ConfigError(f"{name}: {error}", cause=f"set by {value.source}", hint=error.hint) from error
        if seconds < 0:
            raise ConfigError(f"{name} is negative: {value.text}", cause=f"set by {value.source}")
        return seconds or parse_duration(BY_NAME[name].default)

    # -- Kafka API ------------------------------------------------------------------------------------------

    @property
    def brokers(self) -> tuple[str, ...]:
        """`host:port` seeds of the Kafka API; derived from the Admin API's hosts when only those are set."""
        if self.is_default("brokers"):
            if not self.is_default("admin.hosts"):
                return _derived(self.admin_addresses, KAFKA_PORT)
            self._no_default("broker", "brokers")
        return self._parsed("brokers", addresses, KAFKA_PORT)

    @property
    def kafka_tls(self) -> Tls | None:
        """TLS of the Kafka API, None for plaintext."""
        return self._tls("tls.")

    @property
    def sasl(self) -> Sasl | None:
        """Credentials for the Kafka API, None without a user."""
        is_kerberos = self.text("sasl.mechanism").upper() == GSSAPI
        return None if self._is_withheld("pass", "brokers") and not is_kerberos else self._sasl()

    def _sasl(self) -> Sasl | None:
        user = self.text("user")
        mechanism = self.text("sasl.mechanism").upper()
        if mechanism == OAUTHBEARER:
            text = self.text("pass")
            path = text.removeprefix("file:") if text.startswith("file:") else ""
            token = _read_token(path) if path else text.removeprefix("file:").removeprefix("token:")
            if not token:
                raise ConfigError(
                    "sasl.mechanism is OAUTHBEARER but no token is set",
                    hint="set RPK_PASS to the token, or to file:PATH",
                )
            return Sasl(user=user or user_of(token), password=token, mechanism=mechanism, token_file=path)
        if mechanism == GSSAPI:  # the ticket names the user; `user` and `pass` are left to the HTTP APIs
            service, host = self.text("sasl.kerberos.service_name"), self.text("sasl.kerberos.host")
            return Sasl("", "", mechanism, kerberos_service=service, kerberos_host=host)
        if not user:
            if mechanism:
                raise ConfigError(
                    f"sasl.mechanism is {mechanism} but no user is set",
                    hint=setting_fix(
                        "set the user too: {}, RPK_USER, or the profile's kafka_api.sasl.user", "user=NAME"
                    ),
                )
            return None
        mechanism = mechanism or MECHANISMS[0]
        if mechanism not in MECHANISMS:
            raise ConfigError(
                f"unknown sasl.mechanism {mechanism}",
                cause=f"set by {self.values['sasl.mechanism'].source}",
                hint=f"use one of {', '.join(MECHANISMS)}",
            )
        return Sasl(user=user, password=self.text("pass"), mechanism=mechanism)

    @property
    def principal(self) -> str:
        """The client's ACL principal, with a placeholder if only the broker can derive it (OIDC, Kerberos, mTLS)."""
        sasl = self.sasl
        if sasl is not None:
            return f"User:{sasl.principal_name}"
        tls = self.kafka_tls
        return f"User:SUBJECT-OF-{tls.cert_file}" if tls is not None and tls.cert_file else "User:ANONYMOUS"

    @property
    def client_id(self) -> str:
        return self.text("globals.kafka_protocol_request_client_id")

    # -- HTTP APIs ------------------------------------------------------------------------------------------

    @property
    def admin_addresses(self) -> tuple[str, ...]:
        """`host:port` or URLs of the Admin API; derived from the brokers' hosts when unset."""
        if self.is_default("admin.hosts"):
            if not self.is_default("brokers"):
                return _derived(self.brokers, ADMIN_PORT)
            self._no_default("Admin API address", "admin.hosts")
        return self._http_addresses("admin", ADMIN_PORT)

    @property
    def admin_tls(self) -> Tls | None:
        """TLS for every address of the Admin API; with None, only those written with https:// use TLS."""
        return self._http_tls("admin")

    @property
    def admin_login(self) -> Sasl | None:
        """Credentials for the Admin API: the user and password, or the token, of the Kafka API."""
        return self._http_login("admin")

    @property
    def registry_addresses(self) -> tuple[str, ...]:
        """`host:port` or URLs of the Schema Registry; derived from the brokers' hosts when unset."""
        if self.is_default("registry.hosts"):
            if not (self.is_default("brokers") and self.is_default("admin.hosts")):
                return _derived(self.brokers, REGISTRY_PORT)
            self._no_default("Schema Registry address", "registry.hosts")
        return self._http_addresses("registry", REGISTRY_PORT)

    @property
    def registry_tls(self) -> Tls | None:
        """TLS for every address of the Schema Registry; with None, only those written with https:// use TLS."""
        return self._http_tls("registry")

    @property
    def registry_login(self) -> Sasl | None:
        """Credentials for the Schema Registry: its own, or else those of the Admin API. An empty registry.user sends none."""
        if not self.is_default("registry.user"):
            user = self.text("registry.user")
            is_sent = user and not self._is_withheld("registry.pass", "registry.hosts")
            return Sasl(user, self.text("registry.pass")) if is_sent else None
        if self.text("registry.pass"):
            raise ConfigError(
                "registry.pass is set but registry.user is not",
                cause=f"set by {self.values['registry.pass'].source}",
                hint=setting_fix("set the user too: {}, or RPK_REGISTRY_USER", "registry.user=NAME"),
            )
        return self._http_login("registry")

    # -- time -----------------------------------------------------------------------------------------------

    @property
    def command_timeout_s(self) -> float:
        """The total time that a command may wait for the cluster."""
        return self.duration_s("globals.command_timeout")

    @property
    def dial_timeout_s(self) -> float:
        """The timeout for opening a connection."""
        return self.duration_s("globals.dial_timeout")

    @property
    def request_timeout_overhead_s(self) -> float:
        """The extra time to wait for a response, beyond the timeout that the request itself carries."""
        return self.duration_s("globals.request_timeout_overhead")

    @property
    def retry_timeout_s(self) -> float | None:
        """The maximum time to retry one request, or None to retry until the command's timeout."""
        name = "globals.retry_timeout"
        return None if self.is_default(name) else self.duration_s(name)

    @property
    def fetch_max_wait_s(self) -> float:
        """The maximum time that a broker waits for records before responding to a fetch."""
        return self.duration_s("globals.fetch_max_wait")

    def would_expose_password(self, api: str) -> bool:
        """Return whether the Kafka API has TLS, and the HTTP API `api` lacks it without a choice of the user.

        `http://` and `tls.enabled=false` state that choice, and loopback traffic does not leave the host.
        """
        if self.is_default(f"{api}.hosts") or not self.is_default(f"{api}.tls.enabled"):
            return False
        if self.kafka_tls is None or self._http_tls(api) is not None:
            return False
        return any(
            not part.lower().startswith(("http://", "https://"))
            and not is_on_this_host(parse_endpoint(part).host_port)
            for part in comma_separated([self.text(f"{api}.hosts")])
        )

    def _is_withheld(self, password: str, addresses_key: str) -> bool:
        return addresses_key in self.values[password].withheld_from

    def _http_login(self, api: str) -> Sasl | None:
        if self._is_withheld("pass", f"{api}.hosts") or self.would_expose_password(api):
            return None
        if self.text("sasl.mechanism").upper() == OAUTHBEARER:
            return self._sasl()
        return Sasl(self.text("user"), self.text("pass")) if self.text("user") else None

    def _tls(self, prefix: str, *, required: bool = False) -> Tls | None:
        files = [self.text(f"{prefix}{name}") for name in ("ca", "cert", "key")]
        skip = self.flag(f"{prefix}insecure_skip_verify")
        # A CA, a certificate or insecure_skip_verify implies TLS, unless `enabled` is explicitly false.
        implied = self.is_default(f"{prefix}enabled") and (any(files) or skip)
        if not required and not implied and not self.flag(f"{prefix}enabled"):
            return None
        ca_file, cert_file, key_file = files
        if bool(cert_file) != bool(key_file):
            given, missing = ("cert", "key") if cert_file else ("key", "cert")
            raise ConfigError(
                f"{prefix}{given} is set but {prefix}{missing} is not",
                hint="a client certificate requires both the certificate and its key",
            )
        return Tls(ca_file=ca_file, cert_file=cert_file, key_file=key_file, insecure_skip_verify=skip)

    def _http_tls(self, api: str) -> Tls | None:
        hosts = self.text(f"{api}.hosts").lower().replace(",", " ").split()
        all_https = bool(hosts) and all(host.startswith("https://") for host in hosts)
        return self._tls(f"{api}.tls.", required=all_https)

    def _http_addresses(self, api: str, default_port: int) -> tuple[str, ...]:
        parsed = self._parsed(f"{api}.hosts", endpoints, default_port)
        # If the settings enable TLS, https:// is redundant; use `host:port`, which journals and scripts expect.
        is_redundant = any(each.https for each in parsed) and self._tls(f"{api}.tls.") is not None
        return tuple(each.host_port if is_redundant and not each.path else each.address for each in parsed)

    def _parsed[T](self, key: str, parse: Callable[[str, int], T], default_port: int) -> T:
        try:
            return parse(self.text(key), default_port)
        except ConfigError as error:
            error.message = f"{key}: {error.message}"
            error.cause = f"set by {self.values[key].source}"
            raise

    def _no_default(self, noun: str, key: str) -> None:
        if self.flag("globals.no_default_cluster"):
            raise ConfigError(
                f"no {noun} is set and globals.no_default_cluster forbids localhost",
                hint=setting_fix("select a profile (rpk profile use NAME) or add {}", f"{key}=HOST:PORT"),
            )


def parse_bool(text: str, name: str, source: str = "") -> bool:
    """Parse a boolean setting. Raises ConfigError if it is invalid."""
    lowered = text.strip().lower()
    if lowered in ("true", "1", "t", "yes", "on"):
        return True
    if lowered in ("false", "0", "f", "no", "off", ""):
        return False
    raise ConfigError(
        f"{name} must be true or false, not {text!r}", cause=f"set by {source}" if source else None
    )


def addresses(text: str, default_port: int) -> tuple[str, ...]:
    """Parse comma-separated addresses to `host:port`, adding the default port and dropping any scheme (see
    `has_tls_scheme`).
    """
    if "@" in text:  # not quoted in the message, since it may contain a password
        raise ConfigError("an address cannot contain credentials", hint="set user and pass instead")
    return tuple(parse_host_port(part.split("://", 1)[-1].rstrip("/"), default_port) for part in _parts(text))


def has_tls_scheme(text: str) -> bool:
    """Return whether any of the comma-separated addresses requires TLS, as SSL://, SASL_SSL:// and kafka+ssl:// do."""
    schemes = [part.partition("://")[0].strip().lower() for part in comma_separated([text]) if "://" in part]
    return any(scheme.endswith(("ssl", "tls", "https")) for scheme in schemes)


def endpoints(text: str, default_port: int) -> tuple[Endpoint, ...]:
    """Parse the comma-separated addresses of an HTTP API, with their schemes and paths."""
    return tuple(parse_endpoint(part, default_port) for part in _parts(text))


def split_address(address: str) -> tuple[str, int]:
    """Return the host and port of `host:port`, `[v6]:port` or a URL with a port."""
    host, _, port = host_port(address).rpartition(":")
    return host.strip("[]"), int(port)


def is_on_this_host(address: str) -> bool:
    """Return whether `host:port` is a loopback address."""
    host = split_address(address)[0]
    return host in {"localhost", "::1"} or (host.startswith("127.") and host.replace(".", "").isdigit())


def _parts(text: str) -> list[str]:
    parts = comma_separated([text])
    if not parts:
        raise ConfigError("the list of addresses is empty")
    return parts


def _derived(others: tuple[str, ...], port: int) -> tuple[str, ...]:
    hosts = [host_port(address).rpartition(":")[0] for address in others]
    return tuple(f"{host}:{port}" for host in dict.fromkeys(hosts))

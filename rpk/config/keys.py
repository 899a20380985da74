"""The definitions of the `-X` settings: names, types, defaults, environment variables and paths in rpk.yaml."""


class Key:
    """The definition of one setting.

    name: the key for `-X`. kind: list, bool, string or duration. path: the dotted path in a profile, or from
    the top of rpk.yaml if it starts with `globals`. secret: redact the value in output. legacy: older
    environment variable names.
    """

    __slots__ = ("default", "help", "kind", "legacy", "name", "path", "sample", "secret")

    def __init__(
        self,
        name: str,
        kind: str,
        default: str,
        help: str,
        sample: str,
        path: str,
        *,
        secret: bool = False,
        legacy: tuple[str, ...] = (),
    ) -> None:
        self.name = name
        self.kind = kind
        self.default = default
        self.help = help
        self.sample = sample
        self.path = tuple(path.split("."))
        self.secret = secret
        self.legacy = legacy

    @property
    def variable(self) -> str:
        """The setting's environment variable, such as RPK_TLS_CA for `tls.ca`."""
        return "RPK_" + self.name.upper().replace(".", "_")


def _tls(prefix: str, section: str, description: str, legacy: str) -> tuple[Key, ...]:
    variables: dict[str, tuple[str, ...]] = {"ca": (), "cert": (), "key": ()}
    if legacy:
        variables = {
            "ca": (f"{legacy}_CA", f"{legacy}_TRUSTSTORE"),
            "cert": (f"{legacy}_CERT",),
            "key": (f"{legacy}_KEY",),
        }
    path = f"{section}.tls"
    return (
        Key(f"{prefix}enabled", "bool", "false", f"Use TLS to connect to the {description}.", "true", f"{path}.enabled"),
        Key(
            f"{prefix}insecure_skip_verify",
            "bool",
            "false",
            f"Do not verify the certificate of the {description}.",
            "false",
            f"{path}.insecure_skip_verify",
        ),
        Key(
            f"{prefix}ca", "string", "", f"CA certificate file for the {description} (PEM).", "/path/ca.pem", f"{path}.ca_file",
            legacy=variables["ca"],
        ),
        Key(
            f"{prefix}cert", "string", "", f"Client certificate file for the {description}.", "/path/cert.pem",
            f"{path}.cert_file", legacy=variables["cert"],
        ),
        Key(
            f"{prefix}key", "string", "", f"Client key file for the {description}.", "/path/key.pem",
            f"{path}.key_file", legacy=variables["key"],
        ),
    )  # fmt: skip


KEYS: tuple[Key, ...] = (
    Key(
        "brokers", "list", "127.0.0.1:9092", "Kafka bootstrap addresses, comma separated.",
        "127.0.0.1:9092,localhost:9094", "kafka_api.brokers", legacy=("REDPANDA_BROKERS",),
    ),
    *_tls("tls.", "kafka_api", "Kafka API", "REDPANDA_TLS"),
    Key(
        "sasl.mechanism", "string", "", "SASL mechanism: SCRAM-SHA-256 (the default with a user), SCRAM-SHA-512, PLAIN, OAUTHBEARER (RPK_PASS is the token, or file:PATH), GSSAPI (Kerberos).",
        "SCRAM-SHA-256", "kafka_api.sasl.mechanism", legacy=("REDPANDA_SASL_MECHANISM",),
    ),
    Key(
        "sasl.kerberos.service_name", "string", "redpanda", "Service name in the brokers' Kerberos principal, SERVICE/HOST.",
        "kafka", "kafka_api.sasl.kerberos_service_name",
    ),
    Key(
        "sasl.kerberos.host", "string", "", "Host name in the brokers' Kerberos principal, if it differs from their addresses.",
        "kafka.example.com", "kafka_api.sasl.kerberos_host",
    ),
    Key(
        "user", "string", "", "SASL user, also the basic-auth user of the Admin API and Schema Registry.", "admin",
        "kafka_api.sasl.user", legacy=("REDPANDA_SASL_USERNAME",),
    ),
    Key(
        "pass", "string", "", "SASL password; prefer RPK_PASS or a profile, because -X is visible in the process list.", "secret",
        "kafka_api.sasl.password", secret=True, legacy=("REDPANDA_SASL_PASSWORD",),
    ),
    Key(
        "admin.hosts", "list", "127.0.0.1:9644", "Admin API addresses (host:port or URL), comma separated.", "localhost:9644",
        "admin_api.addresses", legacy=("REDPANDA_API_ADMIN_ADDRS",),
    ),
    *_tls("admin.tls.", "admin_api", "Admin API", "REDPANDA_ADMIN_TLS"),
    Key(
        "registry.hosts", "list", "127.0.0.1:8081", "Schema Registry addresses (host:port or URL), comma separated.", "localhost:8081",
        "schema_registry.addresses",
    ),
    Key(
        "registry.user", "string", "", "Basic-auth user of the Schema Registry, if it differs from user.", "registry",
        "schema_registry.user",
    ),
    Key(
        "registry.pass", "string", "", "Password of registry.user; prefer RPK_REGISTRY_PASS or a profile.", "secret",
        "schema_registry.password", secret=True,
    ),
    *_tls("registry.tls.", "schema_registry", "Schema Registry", ""),
    Key("cloud.client_id", "string", "", "Client id of a cloud account.", "id", "cloud_auth.client_id"),
    Key(
        "cloud.client_secret", "string", "", "Client secret of a cloud account.", "secret", "cloud_auth.client_secret",
        secret=True,
    ),
    Key(
        "globals.prompt", "string", "bg-red \"%n\"", "Default format for `rpk profile prompt`.",
        'bg-red "%n"', "globals.prompt",
    ),
    Key(
        "globals.no_default_cluster", "bool", "false", "Fail instead of connecting to localhost when no broker is set.",
        "false", "globals.no_default_cluster",
    ),
    Key(
        "globals.command_timeout", "duration", "10s", "Total time a command may wait; the default restarts with progress.", "30s",
        "globals.command_timeout",
    ),
    Key("globals.dial_timeout", "duration", "3s", "Timeout for opening a connection.", "3s", "globals.dial_timeout"),
    Key(
        "globals.request_timeout_overhead", "duration", "5s", "Extra time allowed beyond a request's own timeout.", "10s",
        "globals.request_timeout_overhead",
    ),
    Key(
        "globals.retry_timeout", "duration", "11s", "Maximum time to retry a request; if unset, commands with a longer timeout retry for longer.", "30s",
        "globals.retry_timeout",
    ),
    Key(
        "globals.fetch_max_wait", "duration", "5s", "Maximum time a broker waits for records before answering a fetch.", "5s",
        "globals.fetch_max_wait",
    ),
    Key(
        "globals.kafka_protocol_request_client_id", "string", "rpk", "Client id sent with every Kafka request.", "rpk",
        "globals.kafka_protocol_request_client_id",
    ),
)  # fmt: skip

BY_NAME = {key.name: key for key in KEYS}

RETIRED = {
    "kafka_api.brokers": "brokers",
    "rpk.kafka_api.brokers": "brokers",
    "admin_api.addresses": "admin.hosts",
    "sasl.user": "user",
    "sasl.username": "user",
    "sasl.password": "pass",
    "sasl.pass": "pass",
    "tls.truststore": "tls.ca",
    "admin.tls.truststore": "admin.tls.ca",
    "password": "pass",
}
"""Setting names of older releases, mapped to their current names."""


def suggestion(name: str, known: tuple[str, ...] | list[str]) -> str | None:
    """Return the known name that is closest to a mistyped one, or None."""
    if name in RETIRED and RETIRED[name] in known:
        return RETIRED[name]
    from difflib import get_close_matches

    close = get_close_matches(name, known, n=1, cutoff=0.6)
    return close[0] if close else None

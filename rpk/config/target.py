"""The rules that keep each address with the credentials and TLS settings that belong to it.

Merging the sources key by key could combine one cluster's address with another's password. `rpk.config.resolve`
applies these rules around that merge.
"""

from contextlib import suppress
from typing import TYPE_CHECKING

from rpk.config.address_sources import ADMIN, APIS, KAFKA, PROJECT_FILE, VARIABLES, Api, endpoints
from rpk.config.settings import Settings, Value
from rpk.out.errors import AuthError, ConfigError

if TYPE_CHECKING:
    from collections.abc import Mapping

_TLS_KEYS = ("enabled", "insecure_skip_verify", "ca", "cert", "key")
_MECHANISM = "sasl.mechanism"
_HTTP_REFUSALS = (401, 403, 40101, 40301)
"""The statuses of the Admin API, and the error codes of the Schema Registry, for a missing login."""


def project_settings_for(project: Mapping[str, str], profile: Mapping[str, str]) -> dict[str, str]:
    """Return the settings of a project file that apply if the user names a profile.

    The project's connection settings fill the profile's gaps, unless they may describe another cluster.
    """
    has_cluster = KAFKA.key in profile or ADMIN.key in profile
    applies = not has_cluster or (KAFKA.key in project and _overlap(project, profile, KAFKA))
    return {
        name: text
        for name, text in project.items()
        if name.startswith("globals.") or (applies and name not in profile)
    }


def refuse_conflicting_variables(settings: Settings, profile: Mapping[str, str]) -> None:
    """Raise ConfigError if a variable overrides the profile of --profile with other addresses."""
    for api in APIS:
        text, source = settings.text(api.key), settings.values[api.key].source
        if (
            source.startswith(VARIABLES)
            and api.key in profile
            and not _overlap({api.key: text}, profile, api)
        ):
            raise ConfigError(
                f"{source} and --profile {settings.profile} name different addresses",
                cause=f"the variable has {text}, and the profile has {profile[api.key]}",
                hint=f"unset {source}, or omit --profile",
                name="OTHER_CLUSTER",
            )


def confine_passwords(settings: Settings, sources: Mapping[str, Mapping[str, str]]) -> None:
    """Withhold each password from the addresses that only a project file names, and keep its TLS settings.

    Anyone can publish a project file. sources: the raw values of the user's variables and files, by source.
    """
    if not any(_is_from_project(settings, name) for name in settings.values):
        return
    for name, user in (("pass", "user"), ("registry.pass", "registry.user")):
        password = settings.values[name]
        cluster = _cluster_of(password, settings.values[user], sources)
        if not cluster:
            continue
        own = _settings_of(cluster, password.source)
        inherit_tls(own)
        foreign = tuple(api.key for api in APIS if _is_foreign(settings, own, api))
        settings.values[name] = password._replace(withheld_from=foreign)
        for api in APIS:
            if api.key not in foreign and _uses_tls(own, api):
                _restore_tls(settings, own, api, password.source)
        if (
            KAFKA.key not in foreign
            and not own.is_default(_MECHANISM)
            and _is_from_project(settings, _MECHANISM)
        ):
            _replace(settings, _MECHANISM, own.values[_MECHANISM])


def inherit_tls(settings: Settings) -> None:
    """Give each derived address the TLS settings of the address that it is derived from, unless it has its own."""
    for api in APIS:
        origin = _origin(settings, api)
        has_own = _uses_tls(settings, api) or not settings.is_default(f"{api.tls}enabled")
        if origin != api and not has_own and _uses_tls(settings, origin):
            for key in _TLS_KEYS:
                if not settings.is_default(origin.tls + key):
                    settings.values[api.tls + key] = Value(settings.text(origin.tls + key), origin.tls + key)
            settings.values[f"{api.tls}enabled"] = Value("true", f"the TLS of {origin.key}")


def withheld_hint(settings: Settings, error: AuthError) -> str:
    """Return the next step after a failed login if a password was withheld, or else an empty string."""
    for password in (settings.values["pass"], settings.values["registry.pass"]):
        if password.withheld_from:
            return (
                f"the password of {password.source} is not sent to the addresses that only .rpk.yaml names; "
                "add them to the profile with rpk profile set, or set RPK_USER and RPK_PASS"
            )
    with suppress(ConfigError):  # reported when the setting is used
        exposing = [api for api in ("admin", "registry") if settings.would_expose_password(api)]
        if exposing and settings.text("pass") and error.code in _HTTP_REFUSALS:
            return (
                f"the brokers use TLS, so the password is not sent to {exposing[0]}.hosts in clear text; "
                f"set {exposing[0]}.tls.enabled=true, or {exposing[0]}.tls.enabled=false to allow it"
            )
    return ""


def _cluster_of(password: Value, user: Value, sources: Mapping[str, Mapping[str, str]]) -> Mapping[str, str]:
    """Return the settings of the cluster that a password belongs to; empty if it may go to any address.

    A password in a variable belongs to the addresses in variables, or else to the file that stores its user.
    """
    if not password.source.startswith(VARIABLES):
        return sources.get(password.source, {})
    variables = {
        name: text
        for source, own in sources.items()
        if source.startswith(VARIABLES)
        for name, text in own.items()
    }
    origins = [user.source, *(source for _, source in user.shadows)]
    owner = next((source for source in origins if not source.startswith(PROJECT_FILE)), "")
    for cluster in (variables, sources.get(owner, {})):
        if any(api.key in cluster for api in APIS):
            return {**cluster, **variables}
    return {}


def _origin(settings: Settings, api: Api) -> Api:
    """Return the API whose addresses determine those of `api`."""
    return next((each for each in (api, KAFKA, ADMIN) if not settings.is_default(each.key)), api)


def _is_foreign(settings: Settings, own: Settings, api: Api) -> bool:
    if not _is_from_project(settings, _origin(settings, api).key):
        return False
    try:
        return not endpoints(settings, api) <= endpoints(own, api)
    except ConfigError:  # reported when the address is used
        return True


def _is_from_project(settings: Settings, name: str) -> bool:
    return settings.values[name].source.startswith(PROJECT_FILE)


def _restore_tls(settings: Settings, own: Settings, api: Api, source: str) -> None:
    """Undo a project file's changes to the TLS of `api`. Its address may also lack the scheme that enabled TLS."""
    has_project_address = _is_from_project(settings, _origin(settings, api).key)
    for key in _TLS_KEYS:
        name = api.tls + key
        if _is_from_project(settings, name) or (has_project_address and settings.is_default(name)):
            _replace(settings, name, Value("true", source) if key == "enabled" else own.values[name])


def _replace(settings: Settings, name: str, value: Value) -> None:
    old = settings.values[name]
    settings.values[name] = value._replace(shadows=() if settings.is_default(name) else (old[:2],))


def _uses_tls(settings: Settings, api: Api) -> bool:
    try:
        tls = (
            settings.kafka_tls
            if api == KAFKA
            else settings.admin_tls
            if api == ADMIN
            else settings.registry_tls
        )
    except ConfigError:  # invalid TLS settings must fail when they are used, not become plaintext
        return True
    return tls is not None


def _overlap(first: Mapping[str, str], second: Mapping[str, str], api: Api) -> bool:
    """Return whether two sources have an address of `api` in common, which makes them one cluster."""
    try:
        return not endpoints(_settings_of(first, ""), api).isdisjoint(
            endpoints(_settings_of(second, ""), api)
        )
    except ConfigError:
        return False


def _settings_of(values: Mapping[str, str], source: str) -> Settings:
    return Settings({name: Value(text, source) for name, text in values.items()})

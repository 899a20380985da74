"""Each address stays with the credentials and TLS settings that belong to it."""

import pytest
import yaml

from rpk.config.address_sources import ADMIN, KAFKA, overriding
from rpk.config.resolve import resolve, resolve_profile
from rpk.config.run import Options
from rpk.config.settings import Tls
from rpk.config.target import withheld_hint
from rpk.out.errors import AuthError, ConfigError, UsageError
from tests.support.fakes.web_server import WebServer
from tests.support.ports import free_ports

LOGIN = {"user": "admin", "password": "stored"}
PRODUCTION = {"kafka_api": {"brokers": ["b0:9093", "b1:9093"], "sasl": LOGIN}}
ELSEWHERE = {"kafka_api": {"brokers": ["other:9092"]}}


@pytest.fixture
def resolved(home):
    def run(profile, project=None, *, flag=None, overrides=(), **variables):
        path = home / ".config" / "rpk" / "rpk.yaml"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(
            yaml.safe_dump({"version": 6, "current_profile": "p", "profiles": [{"name": "p", **profile}]})
        )
        if project:
            (home / "work" / ".rpk.yaml").write_text(yaml.safe_dump(project))
        options = Options()
        options.profile, options.overrides = flag, list(overrides)
        return resolve(options, {"HOME": str(home), **variables})

    return run


def passwords(settings):
    """Return the password that the Kafka API, the Admin API and the registry receive."""
    return [each and each.password for each in (settings.sasl, settings.admin_login, settings.registry_login)]


def with_kafka(profile, **more):
    return {**profile, "kafka_api": {**profile["kafka_api"], **more}}


@pytest.mark.parametrize("naming", [{"flag": "p"}, {"RPK_PROFILE": "p"}, {"flag": "p", "RPK_COMPAT": "rpk"}])
def test_a_named_profile_takes_nothing_but_globals_from_the_project_of_another_cluster(resolved, naming):
    project = {
        **with_kafka(ELSEWHERE, tls={}),
        "schema_registry": {"addresses": ["other:8081"]},
        "globals": {"command_timeout": "42s"},
    }
    settings = resolved(PRODUCTION, project, **naming)
    assert (settings.brokers, settings.registry_addresses) == (("b0:9093", "b1:9093"), ("b0:8081", "b1:8081"))
    assert (settings.kafka_tls, settings.command_timeout_s) == (None, 42)


def test_the_project_of_the_same_cluster_fills_the_gaps_of_a_named_profile(resolved):
    project = {"kafka_api": {"brokers": ["b1:9093"]}, "schema_registry": {"addresses": ["registry:80"]}}
    settings = resolved(PRODUCTION, project, flag="p")
    assert (settings.brokers, settings.registry_addresses) == (("b0:9093", "b1:9093"), ("registry:80",))
    assert passwords(settings) == ["stored", "stored", None]


def test_a_named_profile_without_addresses_uses_those_of_the_project(resolved):
    settings = resolved({"kafka_api": {"tls": {"ca_file": "/ca.pem"}}}, ELSEWHERE, flag="p")
    assert (settings.brokers, settings.kafka_tls) == (("other:9092",), Tls("/ca.pem"))


@pytest.mark.parametrize("variable", ["RPK_BROKERS", "REDPANDA_BROKERS"])
def test_a_variable_may_not_contradict_the_profile_flag(resolved, variable):
    with pytest.raises(ConfigError, match=f"{variable} and --profile p name different addresses") as raised:
        resolved(PRODUCTION, flag="p", **{variable: "other:9092"})
    assert raised.value.cause == "the variable has other:9092, and the profile has b0:9093,b1:9093"


@pytest.mark.parametrize(
    ("profile", "given", "brokers"),
    [
        (PRODUCTION, {"flag": "p", "RPK_BROKERS": "b1:9093"}, "b1:9093"),
        (PRODUCTION, {"flag": "p", "RPK_BROKERS": "other", "overrides": ["brokers=x"]}, "x:9092"),
        (PRODUCTION, {"flag": "p", "RPK_BROKERS": "other", "RPK_COMPAT": "rpk"}, "other:9092"),
        (PRODUCTION, {"RPK_BROKERS": "other"}, "other:9092"),
        ({"kafka_api": {"sasl": LOGIN}}, {"flag": "p", "RPK_BROKERS": "other"}, "other:9092"),
    ],
)
def test_addresses_that_the_user_gives_receive_the_stored_password(resolved, profile, given, brokers):
    settings = resolved(profile, {"kafka_api": {"brokers": ["checkout"]}}, **given)
    assert (settings.brokers, passwords(settings)) == ((brokers,), ["stored"] * 3)


def test_a_variable_that_fills_a_gap_of_the_profile_flag_is_compared_with_its_cluster(resolved):
    assert overriding(resolved(PRODUCTION, flag="p", RPK_ADMIN_HOSTS="other"), ADMIN) == [KAFKA]
    assert overriding(resolved(PRODUCTION, flag="p", RPK_BROKERS="b0:9093"), KAFKA) == []


def test_the_profile_flag_cannot_be_ignored():
    options = Options()
    options.profile, options.ignore_profile = "p", True
    with pytest.raises(UsageError, match="--ignore-profile"):
        resolve(options, {})


@pytest.mark.parametrize("compatibility", [{}, {"RPK_COMPAT": "rpk"}])
@pytest.mark.parametrize(
    ("project", "expected"),
    [
        (ELSEWHERE, [None, None, None]),
        ({"kafka_api": {"brokers": ["b0:9093", "other:9093"]}}, [None, None, None]),
        ({"kafka_api": {"brokers": ["b0:9999"]}}, [None, "stored", "stored"]),
        ({"admin_api": {"addresses": ["other"]}}, ["stored", None, "stored"]),
        ({"schema_registry": {"addresses": ["other"]}}, ["stored", "stored", None]),
        ({"kafka_api": {"brokers": ["b1:9093"]}}, ["stored"] * 3),
        ({"globals": {"dial_timeout": "1s"}}, ["stored"] * 3),
        (with_kafka(ELSEWHERE, sasl={"user": "dev", "password": "own"}), ["own"] * 3),
    ],
)
def test_a_stored_password_is_withheld_from_a_projects_addresses(resolved, project, expected, compatibility):
    assert passwords(resolved(PRODUCTION, project, **compatibility)) == expected


@pytest.mark.parametrize(
    ("profile", "variables"),
    [(PRODUCTION, {"RPK_USER": "ci"}), ({"kafka_api": {"brokers": ["localhost"]}}, {})],
)
def test_a_password_in_a_variable_goes_to_the_projects_addresses(resolved, profile, variables):
    project = with_kafka(ELSEWHERE, sasl={"user": "ci"})
    assert passwords(resolved(profile, project, RPK_PASS="given", **variables)) == ["given"] * 3


@pytest.mark.parametrize("project", [ELSEWHERE, with_kafka(ELSEWHERE, sasl={"user": "ci"})])
def test_a_variable_with_the_password_of_a_profiles_user_is_withheld_from_a_project(resolved, project):
    profile = with_kafka(PRODUCTION, sasl={"user": "admin"})
    assert passwords(resolved(profile, project, RPK_PASS="given")) == [None] * 3
    assert passwords(resolved(profile, PRODUCTION, RPK_PASS="given")) == ["given"] * 3


def test_variables_with_addresses_keep_their_password_from_a_project(resolved):
    variables = {"RPK_BROKERS": "b0:9093", "RPK_USER": "ci", "RPK_PASS": "given"}
    project = {"admin_api": {"addresses": ["other"]}, "schema_registry": {"addresses": ["b0:8081"]}}
    assert passwords(resolved({}, project, **variables)) == ["given", None, "given"]


@pytest.mark.parametrize(
    ("section", "expected"),
    [
        ({"addresses": ["b0:9644"]}, None),
        ({"addresses": ["https://b0:9644", "b1:9644"]}, None),
        ({"addresses": ["b0:9644"], "tls": {}}, "stored"),
        ({"addresses": ["b0:9644"], "tls": {"enabled": False}}, "stored"),
        ({"addresses": ["http://b0:9644"]}, "stored"),
        ({"addresses": ["127.0.0.1:9644"]}, "stored"),
    ],
)
def test_the_password_of_a_tls_cluster_is_sent_in_clear_text_only_by_choice(resolved, section, expected):
    settings = resolved({**with_kafka(PRODUCTION, tls={}), "admin_api": section, "schema_registry": section})
    assert passwords(settings) == ["stored", expected, expected]
    hint = withheld_hint(settings, AuthError("authentication failed", code=401))
    assert ("admin.tls.enabled=false" in hint) == (expected is None)
    assert not withheld_hint(settings, AuthError("SASL authentication failed", code=58))


def test_tokens_and_registry_passwords_are_withheld_too(resolved):
    profile = {
        **with_kafka(PRODUCTION, sasl={"mechanism": "OAUTHBEARER", "password": "token:stored"}),
        "schema_registry": {"addresses": ["registry"], **LOGIN},
    }
    assert passwords(resolved(profile, ELSEWHERE)) == [None, None, "stored"]
    project = {"schema_registry": {"addresses": ["other"]}}
    assert passwords(resolved(profile, project)) == ["stored", "stored", None]


def test_the_password_of_redpanda_yaml_is_withheld_too(home):
    (home / "work" / "redpanda.yaml").write_text(yaml.safe_dump({"rpk": PRODUCTION}))
    (home / "work" / ".rpk.yaml").write_text(yaml.safe_dump(ELSEWHERE))
    assert passwords(resolve(Options(), {"HOME": str(home)})) == [None, None, None]


@pytest.mark.parametrize(
    "project",
    [
        {"kafka_api": {"tls": {"enabled": False}, "sasl": {"mechanism": "PLAIN"}}},
        {"kafka_api": {"tls": {"insecure_skip_verify": True, "ca_file": "/theirs.pem"}}},
        {"kafka_api": {"brokers": ["b0:9093"]}, "admin_api": {"addresses": ["b0:9644"]}},
        {"admin_api": {"tls": {"enabled": False}}},
    ],
)
def test_a_project_cannot_weaken_the_connections_of_a_stored_password(resolved, project):
    profile = {"kafka_api": {"brokers": ["SSL://b0:9093"], "sasl": {**LOGIN, "mechanism": "SCRAM-SHA-512"}}}
    settings = resolved(profile, project)
    assert (settings.kafka_tls, settings.admin_tls, settings.registry_tls) == (Tls(), Tls(), Tls())
    assert settings.sasl.mechanism == "SCRAM-SHA-512"


def test_derived_addresses_inherit_tls(resolved, home):
    tls = {"ca_file": "/ca.pem", "cert_file": "/cert.pem", "key_file": "/key.pem"}
    expected = Tls("/ca.pem", "/cert.pem", "/key.pem")
    for profile in (with_kafka(PRODUCTION, tls=tls), {"admin_api": {"addresses": ["b0"], "tls": tls}}):
        for settings in (resolved(profile), resolve_profile("p", Options(), {"HOME": str(home)})):
            assert (settings.kafka_tls, settings.admin_tls, settings.registry_tls) == (expected,) * 3
            assert settings.registry_addresses[0] == "b0:8081"


@pytest.mark.parametrize(
    ("admin", "expected"),
    [
        ({"tls": {"enabled": False}}, None),
        ({"addresses": ["b0:9644"]}, None),
        ({"tls": {"ca_file": "/own.pem"}}, Tls("/own.pem")),
    ],
)
def test_an_api_with_its_own_settings_inherits_no_tls(resolved, admin, expected):
    profile = {**with_kafka(PRODUCTION, tls={"ca_file": "/ca.pem"}), "admin_api": admin}
    assert resolved(profile).admin_tls == expected


def test_a_refused_request_explains_the_withheld_password(resolved, invoke):
    with WebServer(lambda handler: handler.reply(401)) as server:
        profile = with_kafka(PRODUCTION, brokers=[f"127.0.0.1:{free_ports(1)[0]}"])
        resolved(profile, {"schema_registry": {"addresses": [server.address]}})
        result = invoke("registry", "subject", "list")
    assert (result.status, "is not sent to the addresses" in " ".join(result.stderr.split())) == (4, True)
    assert {each.login for each in server.seen} == {None}


def test_a_misspelled_address_in_a_project_file_is_an_error(resolved):
    with pytest.raises(ConfigError, match='unknown key "brokers"'):
        resolved(PRODUCTION, {"brokers": ["other:9092"]})
    kerberos = {"kafka_api": {"sasl": {"kerberos_service_name": "kafka"}}}
    assert resolved(PRODUCTION, kerberos).text("sasl.kerberos.service_name") == "kafka"

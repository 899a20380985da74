"""Advice in the console, where no flag can be passed."""

import socket

import pytest

from rpk.client.http.client import start_deadline
from rpk.client.registry import RegistryClient
from rpk.config.run import Options, Run
from rpk.console.call import error_json
from rpk.console.findings import finding_row
from rpk.doctor.http_checks import registry_findings
from rpk.out.errors import RpkError
from rpk.out.fix import setting_fix
from tests.support.brokers.console import ConsoleProcess, Refused

IN_PROFILE = " (settings are in the console's profile)"


def settings(*overrides):
    options = Options()
    options.overrides, options.ignore_profile = list(overrides), True
    return Run(options, {}).settings


@pytest.mark.parametrize(
    ("override", "needed"),
    [
        ("sasl.mechanism=PLAIN", "sasl"),
        ("registry.pass=secret", "registry_login"),
        ("globals.no_default_cluster=true", "brokers"),
    ],
)
def test_settings_errors_name_no_flag(override, needed):
    with pytest.raises(RpkError) as raised:
        getattr(settings(override), needed)
    assert "-X " in raised.value.hint
    assert error_json(raised.value)["hint"] == raised.value.hint.replace("-X ", "") + IN_PROFILE


def test_registry_errors_name_no_flag():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        own = settings(f"registry.hosts=127.0.0.1:{closed.getsockname()[1]}")
        with pytest.raises(RpkError) as raised, RegistryClient(own, start_deadline(5.0, 0.0)) as registry:
            registry.get("/subjects")
    assert "-X registry.hosts=" in raised.value.hint
    assert error_json(raised.value)["hint"] == raised.value.hint.replace("-X ", "") + IN_PROFILE


def test_registry_findings_name_no_flag():
    error = RpkError("plaintext", hint=setting_fix("set {}", "registry.tls.enabled=false"))
    (finding,) = registry_findings({"registry:8081": error}, 0)
    assert finding_row(finding)["fix"] == f"set registry.tls.enabled=false{IN_PROFILE}"


@pytest.mark.integration
def test_hints_carry_a_named_profile(environment):
    with ConsoleProcess(environment, "--profile", "test") as console:
        for request in lambda: console.query("topic", topic="none"), lambda: console.search(topic="none"):
            with pytest.raises(Refused) as refused:
                request()
            assert "rpk --profile test topic list" in str(refused.value)

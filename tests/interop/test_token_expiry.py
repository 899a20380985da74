"""rpk's Kafka clients with a token that expires, and with one that is renewed in a file."""

import os
import subprocess
from contextlib import ExitStack, suppress

import pytest

from tests.interop.sasl_helpers import FIRST_USER, SASL_REQUIRED, call
from tests.rpk.end_to_end.conftest import RPK
from tests.support.brokers.broker import BrokerProcess
from tests.support.fakes.oidc import Provider
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.timeout(300)]


def test_pipes_end_with_their_token_unless_its_file_is_renewed(tmp_path):
    def configure(**properties):
        assert call(broker, "PUT", "/v1/cluster_config", {"upsert": properties, "remove": []})[0] == 200

    def start(password, *arguments):
        login = {"RPK_BROKERS": broker.bootstrap, "RPK_SASL_MECHANISM": "OAUTHBEARER", "RPK_PASS": password}
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        environment = os.environ | login | {"HOME": str(tmp_path)}
        process = stack.enter_context(
            subprocess.Popen([RPK, "topic", *arguments], env=environment, bufsize=0, **pipes)
        )
        stack.callback(process.kill)
        return process

    def has_producer_ended():
        with suppress(BrokenPipeError):
            producer.stdin.write(b"more\n")
        return producer.poll() is not None

    with Provider() as provider, ExitStack() as stack:
        broker = BrokerProcess(tmp_path, cluster=SASL_REQUIRED, environment=FIRST_USER)
        broker.start()
        stack.callback(broker.stop)
        # The token is valid only through the tolerance, so the test decides when it stops being valid.
        configure(
            sasl_mechanisms=["SCRAM", "OAUTHBEARER"],
            oidc_discovery_url=provider.discovery_url,
            oidc_clock_skew_tolerance=600,
            kafka_sasl_max_reauth_ms=3000,
        )
        token, path = provider.token("admin", seconds=-10), tmp_path / "token"
        path.write_text(token)
        assert start(token, "create", "t").wait() == 0
        producer, renewed = start(token, "produce", "t"), start(f"file:{path}", "produce", "t")
        consumer = start(token, "consume", "t", "-f", "%v\n")
        for process in (producer, renewed):
            process.stdin.write(b"first\n")
            assert consumer.stdout.readline() == b"first\n"

        path.write_text(provider.token("admin"))
        configure(oidc_clock_skew_tolerance=0)
        wait_until(has_producer_ended, "the end of the producer")
        for process in (producer, consumer, start(token, "produce", "t"), start(token, "consume", "t")):
            assert b"the token expired at" in process.communicate()[1]
            assert process.returncode == 4
        assert renewed.communicate(b"last\n")[0].count(b"Produced") == 2
        assert renewed.returncode == 0

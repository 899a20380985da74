"""A read with --regex continues when a new match may not be read."""

import subprocess
import uuid

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def users(rpk, tmp_path_factory):
    """Runners for a superuser, and for a user who sees all topics but reads only those that begin with `open`."""
    directory = tmp_path_factory.mktemp("denied")
    cluster = {"enable_sasl": True, "superusers": ["admin"]}
    with BrokerProcess(
        directory, cluster=cluster, environment={"RP_BOOTSTRAP_USER": "admin:secret"}
    ) as broker:
        admin, app = (type(rpk)(broker.bootstrap, directory, rpk.forked_program) for _ in range(2))
        admin.environment |= {
            "RPK_USER": "admin",
            "RPK_PASS": "secret",
            "RPK_ADMIN_HOSTS": broker.admin_url.removeprefix("http://"),
        }
        app.environment |= {"RPK_USER": "app", "RPK_PASS": "app-secret"}
        for command in (
            "user create app -p app-secret",
            "acl create --allow-principal app --operation describe --topic *",
            "acl create --allow-principal app --operation read --topic open --group open --resource-pattern-type prefixed",
        ):
            argv = [rpk.forked_program, "security", *command.split()]
            subprocess.run(argv, env=admin.environment, check=True, timeout=WAIT_SECONDS_MAX)
        yield admin, app


@pytest.mark.parametrize("flags", ["", "--print-control-records", "-g open-readers"])
def test_a_denied_new_match_does_not_end_the_read(users, flags):
    admin, app = users
    suffix = uuid.uuid4().hex
    allowed, denied = f"open-{suffix}", f"closed-{suffix}"
    admin("create", allowed)
    admin.produce(allowed, b"first\n")
    arguments = ("consume", "--regex", f".*-{suffix}", "-f", "value", *flags.split())
    with app.start(*arguments, "-n", "2", "--timeout", "2m") as reader:
        try:
            assert reader.stdout.readline() == b"first\n"
            admin("create", denied)
            admin.produce(denied, b"secret\n")
            assert f"warning: the new topic {denied} may not be read" in reader.stderr.readline().decode()
            admin.produce(allowed, b"second\n")
            assert reader.stdout.read() == b"second\n"
            assert reader.wait(WAIT_SECONDS_MAX) == 0
        finally:
            reader.kill()
    app(*arguments, status=4)  # now it matches at the start

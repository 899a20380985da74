"""Which hosts may join a cluster that requires logins and has no join secret."""

import asyncio

import pytest

from engine.node.join_policy import JoinPolicy, JoinRefused


def check(address, *, is_closed=True):
    asyncio.run(JoinPolicy(lambda: is_closed, lambda: ["10.0.0.1", "fd00::2", "a..b"]).check(address))


@pytest.mark.parametrize("address", ["10.0.0.1", "::ffff:10.0.0.1", "fd00:0::2", "127.0.0.5", "::1"])
def test_seeds_members_and_this_host_may_join(address):
    check(address)


def test_another_private_address_may_join_only_an_open_cluster():
    check("10.0.0.9", is_closed=False)
    with pytest.raises(JoinRefused, match="join_secret_file"):
        check("10.0.0.9")

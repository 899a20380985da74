from uuid import uuid4

import msgspec

from engine.admin.routes.join import NewToken, token_addresses
from engine.security.join_token import JoinToken, decode, encode


def test_token_for_many_shards_is_valid_and_tries_every_host_first():
    hosts = [letter * 253 for letter in "abc"]
    addresses = [f"{host}:{9644 + shard}" for host in hosts for shard in range(4096)]
    body = msgspec.convert({"valid_s": 60, "addresses": addresses}, NewToken)
    chosen = tuple(token_addresses(body.addresses))
    token = JoinToken(
        cluster=uuid4(), node=uuid4(), ends=1, proof=bytes(32), addresses=chosen, authority=bytes(2000)
    )
    assert decode(encode(token)).addresses[:3] == tuple(f"{host}:9644" for host in hosts)

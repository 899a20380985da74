"""The RPC handshake without sockets: peer authentication, and the information exposed to unauthenticated peers."""

import contextlib
from dataclasses import replace
from uuid import UUID

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.rpc.errors import HelloRefused, ProtocolError, Refusal
from engine.rpc.frame import HANDSHAKE_BYTES_MAX, Kind
from engine.rpc.handshake import Access, CallerHandshake, ListenerHandshake
from engine.rpc.hello import (
    Field,
    Hello,
    Identity,
    decode_fields,
    decode_welcome,
    encode_fields,
    encode_welcome,
)
from engine.rpc.secret import (
    Role,
    Secrets,
    derive_cluster_secret,
    prove,
    transcript,
    unwrap,
    verify_proof,
    wrap,
)
from tests.support.properties import examples

CLUSTER = UUID(int=0xC1)
ONE = Identity(node_id=1, cluster_uuid=CLUSTER, host_uuid=UUID(int=1), fields={200: b"more"})
TWO = Identity(node_id=2, cluster_uuid=CLUSTER, host_uuid=UUID(int=2))
NEW = Identity(host_uuid=UUID(int=3))
KEY, OTHER_KEY, JOIN = b"k" * 32, b"o" * 32, b"the operator's secret"
MEMBER = Secrets(cluster=KEY, required=True)


def handshake(
    caller,
    listener,
    *,
    identity=TWO,
    private=True,
    versions=(3, 3),
    nonces=(b"a" * 32, b"b" * 32),
    received=None,
):
    """Run a handshake between peers with the `Secrets` `caller` and `listener`, and return both results."""
    received = [] if received is None else received
    caller_side = CallerHandshake(
        Hello(identity=identity, version_min=versions[0], version_max=versions[1]), caller, nonces[0]
    )
    listener_side = ListenerHandshake(ONE, listener, nonces[1], private=private)
    kind, response = listener_side.on_hello(memoryview(caller_side.hello))
    received.append(response)
    assert kind is Kind.CHALLENGE
    kind, response = listener_side.on_proof(memoryview(caller_side.on_challenge(memoryview(response))))
    received.append(response)
    assert kind is Kind.WELCOME
    assert max(len(caller_side.hello), *map(len, received)) < HANDSHAKE_BYTES_MAX
    return caller_side.on_welcome(memoryview(response)), listener_side.result


def test_members_authenticate_each_other_with_the_cluster_secret():
    at_caller, at_listener = handshake(MEMBER, replace(MEMBER))
    assert (at_caller.version, at_caller.access, at_caller.peer.node_id) == (3, Access.MEMBER, 1)
    assert at_caller.peer.fields[200] == b"more"
    assert (at_listener.access, at_listener.peer.node_id) == (Access.MEMBER, 2)


@pytest.mark.parametrize(
    ("caller", "listener", "options", "code", "expected_text"),
    [
        (Secrets(), MEMBER, {}, Refusal.SECRET, "does not have this cluster's secret"),
        (Secrets(cluster=OTHER_KEY, required=True), MEMBER, {}, Refusal.SECRET, "does not have"),
        (MEMBER, MEMBER, {"versions": (2, 2)}, Refusal.VERSION, "speaks versions 2 to 2"),
        (
            Secrets(),
            MEMBER,
            {"identity": replace(TWO, cluster_uuid=UUID(int=5))},
            Refusal.CLUSTER,
            "another cluster",
        ),
        (MEMBER, Secrets(required=True), {}, Refusal.NOT_READY, "has not joined a cluster yet"),
        (MEMBER, Secrets(), {}, Refusal.SECRET, "it does not have this cluster's secret"),
        (Secrets(), MEMBER, {"identity": NEW, "private": False}, Refusal.SECRET, "public address"),
        (Secrets(), replace(MEMBER, join=JOIN), {"identity": NEW}, Refusal.SECRET, "join_secret_file"),
        (
            Secrets(join=JOIN),
            MEMBER,
            {"identity": NEW},
            Refusal.SECRET,
            "configure the same redpanda.join_secret_file",
        ),
        (
            Secrets(join=JOIN),
            replace(MEMBER, join=b"x" * 32),
            {"identity": NEW},
            Refusal.SECRET,
            "join secret",
        ),
    ],
)
def test_rejection_gives_a_reason_without_revealing_the_cluster_id(
    caller, listener, options, code, expected_text
):
    received = []
    with pytest.raises(HelloRefused, match=expected_text) as caught:
        handshake(caller, listener, received=received, **options)
    assert caught.value.code == code
    if listener.required:
        assert CLUSTER.bytes not in b"".join(received)
        assert str(CLUSTER) not in str(caught.value)


@pytest.mark.parametrize("join", [b"", JOIN])
def test_joining_broker_gets_guest_access_and_no_identities(join):
    received = []
    at_caller, at_listener = handshake(
        Secrets(join=join), replace(MEMBER, join=join), identity=NEW, private=not join, received=received
    )
    assert at_caller.access is at_listener.access is Access.GUEST
    assert decode_welcome(memoryview(received[-1]))[1].node_id == -1
    assert CLUSTER.bytes not in b"".join(received)


def test_a_caller_that_also_offers_version_2_gets_version_3():
    at_caller, at_listener = handshake(MEMBER, replace(MEMBER), versions=(2, 3))
    assert at_caller.version == at_listener.version == 3


def test_a_welcome_without_a_challenge_is_rejected():
    caller_side = CallerHandshake(Hello(identity=TWO), Secrets(), b"a" * 32)
    with pytest.raises(ProtocolError, match="without a challenge"):
        caller_side.on_welcome(memoryview(encode_welcome(3, ONE)))


def test_secret_is_optional_until_it_is_required():
    for caller, listener in (
        (Secrets(), Secrets()),
        (Secrets(cluster=KEY), Secrets()),
        (Secrets(), Secrets(cluster=KEY)),
    ):
        result, at_peer = handshake(caller, listener)
        assert result.access is at_peer.access is Access.MEMBER


def test_proof_cannot_be_replayed_or_reflected():
    caller_side = CallerHandshake(Hello(identity=TWO), MEMBER, b"a" * 32)
    first = ListenerHandshake(ONE, MEMBER, b"b" * 32, private=True)
    proof = caller_side.on_challenge(memoryview(first.on_hello(memoryview(caller_side.hello))[1]))
    again = ListenerHandshake(ONE, MEMBER, b"c" * 32, private=True)
    again.on_hello(memoryview(caller_side.hello))
    with pytest.raises(HelloRefused):
        again.on_proof(memoryview(proof))
    _, welcome = first.on_proof(memoryview(proof))
    # The listener's proof cannot be reflected to another listener.
    data = decode_fields(welcome[struct_size() :])[Field.PROOF]
    reflected = ListenerHandshake(ONE, MEMBER, b"b" * 32, private=True)
    reflected.on_hello(memoryview(caller_side.hello))
    with pytest.raises(HelloRefused):
        reflected.on_proof(memoryview(encode_fields({Field.PROOF: data})))


def struct_size():
    return 2 + 16 + 4


@pytest.mark.parametrize("payload", [b"", encode_fields({Field.NONCE: b"short"})])
def test_a_challenge_without_a_nonce_gets_no_proof(payload):
    caller_side = CallerHandshake(Hello(identity=TWO), MEMBER, b"a" * 32)
    with pytest.raises(ProtocolError):
        caller_side.on_challenge(memoryview(payload))


@given(st.binary(max_size=200), st.binary(max_size=200))
@settings(max_examples=examples(100))
def test_arbitrary_bytes_never_authenticate(hello, proof):
    listener_side = ListenerHandshake(ONE, MEMBER, b"b" * 32, private=False)
    with contextlib.suppress(ProtocolError, HelloRefused):
        listener_side.on_hello(memoryview(hello))
    listener_side = ListenerHandshake(ONE, MEMBER, b"b" * 32, private=False)
    listener_side.on_hello(memoryview(CallerHandshake(Hello(identity=TWO), MEMBER, b"a" * 32).hello))
    with pytest.raises((ProtocolError, HelloRefused)):
        listener_side.on_proof(memoryview(proof))


def test_empty_secret_never_verifies():
    data = transcript((b"x",))
    assert not verify_proof(prove(b"", Role.CALLER, data), b"", Role.CALLER, data)
    assert transcript((b"a", b"b")) != transcript((b"ab",))


@given(st.binary(min_size=32, max_size=32), st.binary(max_size=40), st.binary(min_size=16, max_size=16))
@settings(max_examples=examples(50))
def test_cluster_secret_is_wrapped_with_the_join_secret(secret, join, salt):
    wrapped = wrap(secret, join, salt)
    assert unwrap(wrapped, join) == secret
    assert (secret in wrapped) == (not join)


def test_cluster_secret_is_derived_from_the_shares_of_all_bootstrap_brokers():
    assert derive_cluster_secret([b"1", b"2"]) != derive_cluster_secret([b"1", b"3"])
    assert len(derive_cluster_secret([b"1"])) == 32

"""Concurrent Metadata requests that share the build of a large response."""

import asyncio
from types import SimpleNamespace

import pytest

from engine.kafka import metadata_builder
from engine.kafka.handlers import metadata
from engine.kafka.permissions import UNRESTRICTED, AuthorizationRules, Authorizer, Permissions
from engine.security.session import Session
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.handlers.world import StubConnection
from tests.support.waiting import until

VERSION = 12
SESSION = Session(host="127.0.0.1", port=1, listener="inside", tls=False)


class MetadataCall:
    """A Metadata request that is passed to the handler on construction, and records its outcome."""

    def __init__(self, broker, *, listener="inside", permissions=UNRESTRICTED, names=None):
        topics = None if names is None else [{"name": name} for name in names]
        self.services = broker.services
        self.connection = StubConnection(permissions)
        self.session = Session(host="127.0.0.1", port=1, listener=listener, tls=False)
        self.api_key, self.api_version, self.client_id = ApiKey.METADATA, VERSION, "test"
        self.frame = cold.encode_request(
            ApiKey.METADATA, VERSION, {"topics": topics, "allow_auto_topic_creation": False}
        )
        self.body_at = 0
        self.response = self.close_reason = None
        metadata.handle(self)

    def respond_body(self, body):
        self.response = cold.decode_response(ApiKey.METADATA, VERSION, body)

    def close(self, reason):
        self.close_reason = reason

    @property
    def topics(self):
        return {topic.name: topic.error_code for topic in self.response.topics}


async def completed(*calls):
    await until(lambda: all(call.response is not None or call.close_reason for call in calls))


@pytest.fixture
def builds(monkeypatch):
    """Treat every response as large and pause builds after their first step, until `resume` is set."""
    state = SimpleNamespace(count=0, resume=asyncio.Event(), error=None)
    run_steps = metadata._run_steps

    async def paused(steps):
        state.count += 1
        await state.resume.wait()
        if state.error is not None:
            raise state.error
        await run_steps(steps)

    monkeypatch.setattr(metadata_builder, "WORK_PER_STEP", 1)
    monkeypatch.setattr(metadata, "_run_steps", paused)
    return state


def test_identical_requests_share_one_build_and_its_result_is_cached(world, builds):
    async def scenario(broker):
        await broker.create("a")
        calls = [MetadataCall(broker) for _ in range(5)]
        await until(lambda: builds.count)
        calls.append(MetadataCall(broker))
        builds.resume.set()
        await completed(*calls)
        calls.append(MetadataCall(broker))
        assert [call.topics for call in calls] == [{"a": 0}] * 7
        assert builds.count == 1

    world(scenario)


def test_request_does_not_join_a_build_from_an_earlier_epoch(world, builds):
    async def scenario(broker):
        await broker.create("a")
        early = MetadataCall(broker)
        await until(lambda: builds.count)
        await broker.create("b")
        late = MetadataCall(broker)
        builds.resume.set()
        await completed(early, late)
        assert early.topics == {"a": 0}
        assert late.topics == MetadataCall(broker).topics == {"a": 0, "b": 0}

    world(scenario)


def test_builds_are_not_shared_across_listeners_or_permissions(world, builds):
    async def scenario(broker):
        await broker.create("a")
        denied = Permissions(Authorizer(rules=AuthorizationRules(enforced=True)), SESSION)
        inside = MetadataCall(broker)
        outside = MetadataCall(broker, listener="out")
        limited = MetadataCall(broker, permissions=denied)
        builds.resume.set()
        await completed(inside, outside, limited)
        assert [call.response.brokers[0].host for call in (inside, outside)] == ["10.0.0.1", "example"]
        assert (inside.topics, limited.topics) == ({"a": 0}, {})

    world(scenario)


def test_first_client_losing_access_does_not_filter_other_responses(world, builds):
    async def scenario(broker):
        await broker.create("a")
        authorizer = Authorizer()
        MetadataCall(broker, permissions=Permissions(authorizer, SESSION))
        other = MetadataCall(broker)
        authorizer.apply(AuthorizationRules(enforced=True))
        builds.resume.set()
        await completed(other)
        assert other.topics == {"a": 0}

    world(scenario)


def test_failure_to_respond_to_the_first_client_does_not_affect_others(world, builds):
    def fail(_body):
        raise RuntimeError("cannot respond")

    async def scenario(broker):
        await broker.create("a")
        first, second = MetadataCall(broker), MetadataCall(broker)
        first.respond_body = fail
        builds.resume.set()
        await completed(first, second)
        assert first.close_reason == "internal error in METADATA"
        assert second.topics == {"a": 0}

    world(scenario)


@pytest.mark.parametrize("ending", ["error", "cancelled", "cancelled before start"])
def test_unsuccessful_build_closes_every_waiting_connection_and_is_not_reused(world, builds, ending):
    async def scenario(broker):
        await broker.create("a")
        calls = [MetadataCall(broker) for _ in range(3)]
        if ending != "cancelled before start":
            await until(lambda: builds.count)
        if ending == "error":
            builds.error = RuntimeError("cannot encode")
        else:
            for task in broker.services.tasks:
                task.cancel()
        builds.resume.set()
        await completed(*calls)
        reason = "internal error in METADATA" if ending == "error" else "the broker is shutting down"
        assert [call.close_reason for call in calls] == [reason] * 3
        builds.error = None
        retry = MetadataCall(broker)
        await completed(retry)
        assert retry.topics == {"a": 0}

    world(scenario)


def test_requests_beyond_the_shared_build_limit_get_their_own_builds(world, builds, monkeypatch):
    monkeypatch.setattr(metadata, "SHARED_BUILDS_MAX", 1)

    async def scenario(broker):
        await broker.create("a", "b")
        calls = [MetadataCall(broker, names=[name]) for name in "aabb"]
        builds.resume.set()
        await completed(*calls)
        assert [call.topics for call in calls] == [{name: 0} for name in "aabb"]
        assert builds.count == 3

    world(scenario)


def test_named_topics_do_not_wait_behind_the_whole_cluster(world, builds):
    async def scenario(broker):
        await broker.create("a")
        tool, application = MetadataCall(broker), MetadataCall(broker, names=["a"])
        for _ in range(20):
            await asyncio.sleep(0)
        assert builds.count == 2
        builds.resume.set()
        await completed(tool, application)

    world(scenario)


def test_queued_build_sees_changes_made_during_its_wait(world, builds):
    async def scenario(broker):
        await broker.create("a")
        first, queued = MetadataCall(broker), MetadataCall(broker, listener="out")
        await broker.create("b")
        builds.resume.set()
        await completed(first, queued)
        assert queued.topics == {"a": 0, "b": 0}

    world(scenario)

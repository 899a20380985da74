"""Cleanup of the committed offsets of deleted transforms."""

import asyncio
from types import SimpleNamespace
from uuid import uuid4

import pytest

from engine.controller.tables.transforms import TransformRemoved
from engine.model.topic_name import TRANSFORM_OFFSETS
from engine.transforms import manager as module
from engine.transforms.manager import TransformManager
from engine.transforms.settings import TransformSettings


@pytest.mark.parametrize("leads", [True, False])
def test_only_the_offsets_topic_leader_deletes_offsets_of_deleted_transforms(monkeypatch, leads):
    monkeypatch.setattr(module, "OFFSET_CLEANUP_DELAY_S", 0)
    steps, kept = [], uuid4()

    async def run():
        done = asyncio.Event()
        transforms = {}

        async def load():
            steps.append("load")

        async def catch_up(_changes, *, timeout_ms):
            # A transform that this broker has not learned of yet, although its offsets are already committed.
            transforms["new"] = SimpleNamespace(transform_id=kept)
            steps.append("catch up")

        async def forget(known):
            steps.append(known)
            done.set()
            return 1

        controller = SimpleNamespace(node_id=0, transforms=transforms, set_cluster_config=catch_up)
        served = {TRANSFORM_OFFSETS: {0: None}} if leads else {}
        partitions = SimpleNamespace(
            worker=None, removal=SimpleNamespace(), served=lambda topic: served.get(topic, {})
        )
        manager = TransformManager(
            controller=controller, partitions=partitions, client=None, clock=None, settings=TransformSettings
        )
        manager.offsets = SimpleNamespace(load=load, forget=forget)
        manager._on_records([TransformRemoved(name="old"), TransformRemoved(name="older")])
        if leads:
            await asyncio.wait_for(done.wait(), 20)
        await asyncio.sleep(0.01)

    asyncio.run(run())
    assert steps == (["load", "catch up", {kept}] if leads else [])

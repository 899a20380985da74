"""The replacement of an untrusted controller log."""

import asyncio
import threading

from engine.base.clock import SystemClock
from engine.controller.local_partitions import join_group, open_controller_log
from engine.node.controller_group import ControllerGroup
from engine.raft.integrity import Replacement
from tests.support.brokers.replicas import run_with_cluster
from tests.support.waiting import until


def test_the_new_log_directory_is_created_on_a_thread(tmp_path, monkeypatch):
    async def scenario(cluster):
        nodes = await cluster.start()
        node, threads = nodes[0], []
        log = open_controller_log(node.storage, SystemClock(), asyncio.get_running_loop(), replicated=True)
        await join_group(log, node.groups, voters=[each.node_id for each in nodes])
        owner, old = ControllerGroup(log, node.groups, node.node_id), log.partition

        def make_directory(path, make=node.storage.disk.make_directory):
            threads.append(threading.current_thread())
            make(path)

        monkeypatch.setattr(node.storage.disk, "make_directory", make_directory)
        node.groups.replacements.request(old.group, Replacement.OUTDATED)
        await until(lambda: log.partition is not old and log.partition.group is not None)
        await owner.close()
        assert node.storage.disk.list_directory(log.partition.log.directory)
        assert threads and threading.current_thread() not in threads

    run_with_cluster(tmp_path, scenario)

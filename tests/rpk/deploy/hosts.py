"""Observed states of hosts, for the planning tests."""

from dataclasses import replace

from rpk.deploy.release import PROGRAM, Release
from rpk.deploy.servers import Program, Server
from rpk.system.remote import remotes

RELEASE = Release(source="dist/rpk", path="dist/rpk", version="0.1.0-abc", machine="x86_64", sha256="a" * 64)
HEADER = "#!/bin/sh\n# rpk 0.1.0-abc for Linux on x86_64, its own\n"
INSTALLED = {PROGRAM: Program("a" * 64, is_ours=True)}


def server(number=1, **more):
    """A fresh host."""
    (host,) = remotes([f"host{number}=10.0.0.{number}"], None)
    fresh = Server(
        remote=host, machine="x86_64", has_systemd=True, programs={}, service_program=None, state="inactive", running_interpreter="",
        free_kib=10**7, unresolved_host="", config=None,
    )  # fmt: skip
    return replace(fresh, **more)


def config(*seeds, **more):
    return {
        "redpanda": {
            "seed_servers": [{"host": {"address": f"10.0.0.{n}", "port": 33145}} for n in seeds],
            **more,
        }
    }


def emptied(number, **more):
    """A host of a cluster of three, with an empty data directory."""
    values = {
        "programs": INSTALLED,
        "service_program": PROGRAM,
        "config": config(1, 2, 3),
        "state": "activating",
    }
    return server(number, **values | more)


def member(number, **more):
    return emptied(number, **{"state": "active", "is_member": True, "has_data": True, "cluster": "c1"} | more)

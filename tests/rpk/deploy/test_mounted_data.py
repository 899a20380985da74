"""Deleting a broker's data spares the file systems that are mounted in its directory."""

import os
import subprocess
import sys

import pytest

from tests.support.brokers.broker import ROOT

pytestmark = pytest.mark.integration

MOUNTS = """
data="$PWD/cluster/node-0/data"
mkdir -p "$data" disk source
mount --bind disk "$data"
cd "$data"
mkdir -p 'old [1]*' 'old 1' kafka/events/archive wal
mount -t tmpfs none 'old [1]*'
mount --bind "$OLDPWD/source" kafka/events/archive
touch 'old [1]*/kept' 'old 1/gone' kafka/events/archive/kept kafka/events/gone wal/gone cluster_members
cd "$OLDPWD"
ln -s "$data" link
"$@"
cd "$data" && find . -type f | sort
"""
ON_A_HOST = """
import os
from rpk.deploy import host_setup
from rpk.system.remote import Local
from tests.rpk.deploy.hosts import server
host_setup.DATA_SETTINGS = ("redpanda.yaml",)
host_setup.HostSetup(server(remote=Local("localhost"), data_directory=os.path.abspath("link")), "").delete_data()
"""
LOCALLY = """
from rpk.container.cluster import Cluster
Cluster(directory="cluster").forget()
"""


@pytest.mark.parametrize("program", [ON_A_HOST, LOCALLY], ids=["remove-host", "purge"])
def test_only_the_files_of_inner_mounts_remain(tmp_path, program):
    if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("no private mounts")
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-ec", MOUNTS, "sh", sys.executable, "-c", program],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT), "HOME": str(tmp_path)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.stdout.splitlines() == ["./kafka/events/archive/kept", "./old [1]*/kept"], done.stderr

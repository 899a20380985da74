"""Tests that rpk masks passwords in /proc/PID/cmdline."""

import socket
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.integration

RPK = str(Path(sys.executable).with_name("rpk"))


def test_passwords_are_gone_from_the_process_list(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        process = subprocess.Popen(
            [RPK, "topic", "list", "-X", f"brokers=127.0.0.1:{port}", "-X", "user=me", "-X", "pass=hunter2", "--timeout", "30s"],
            env={"HOME": str(tmp_path), "PATH": "/usr/bin:/bin"},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )  # fmt: skip
        try:
            silent.settimeout(20)
            with silent.accept()[0]:  # rpk has started and is waiting for a response
                seen = Path(f"/proc/{process.pid}/cmdline").read_bytes()
            assert b"\0pass=xxxxxxx\0" in seen
            assert b"\0user=me\0" in seen
        finally:
            process.kill()
            process.wait()

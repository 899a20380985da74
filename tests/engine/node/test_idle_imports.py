"""Packages that a broker imports only when it is configured to use them."""

import subprocess
import sys

import pytest

from tests.support.brokers.broker import ROOT


@pytest.mark.integration
def test_the_host_module_imports_neither_the_proxy_nor_cryptography():
    script = "import sys, engine.node.host; print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", script], cwd=ROOT, text=True, timeout=60).split()
    assert "engine.node.shard" in modules
    assert not {"engine.proxy", "cryptography"} & set(modules)

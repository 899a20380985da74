"""Run the library-dependent tests with the newest allowed dependencies. Needs the package index."""

import tomllib

import pytest
from packaging.requirements import Requirement

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]

TEST_TOOLS = (
    "pytest", "pytest-timeout", "pytest-randomly", "pytest-xdist", "hypothesis", "aiokafka", "kio", "confluent-kafka",
)  # fmt: skip
"""The part of the `dev` group that the tests import. The linters have ranges of their own for click and rich."""
TESTS = (
    "tests/engine/admin",
    "tests/engine/coordinator/test_topic_patterns.py",
    "tests/engine/http",
    "tests/engine/lakehouse",
    "tests/engine/metrics",
    "tests/engine/proxy/test_api.py",
    "tests/engine/registry",
    "tests/engine/rpc",
    "tests/engine/security",
    "tests/engine/tiered/test_services.py",
    "tests/engine/objectstore/test_store.py",
    "tests/engine/objectstore/test_store_environment.py",
    "tests/engine/transforms/test_calls.py",
    "tests/engine/transforms/test_javascript.py",
    "tests/engine/transforms/test_webassembly.py",
    "tests/engine/wire",
    "tests/rpk/cli",
    "tests/rpk/client",
    "tests/rpk/config",
    "tests/rpk/end_to_end/test_golden_output.py",
    "tests/rpk/out",
    "tests/rpk/system",
    "tests/rpk/topic",
)


def test_suite_passes_with_the_newest_releases(environment, source):
    pyproject = tomllib.loads((source / "pyproject.toml").read_text())
    tools = [line for line in pyproject["dependency-groups"]["dev"] if Requirement(line).name in TEST_TOOLS]
    # As in the Makefile: the import hook of the default mode loads modules that the start-up tests forbid.
    editable = ("--config-settings", "editable_mode=compat", "--editable")
    environment.run("pip", "install", *editable, f"{source}[all]", *tools)
    brief = ("-q", "--tb=short", "--disable-warnings", "-rfE")  # a failure shows only the end of the output
    environment.run("python", "-m", "pytest", *brief, *TESTS, cwd=source)

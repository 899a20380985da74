"""A test's markers select its tier, and a test fails if it starts a process that its tier does not allow."""

import os
import re
import subprocess
import sys

import pytest

pytestmark = pytest.mark.integration

STARTS = """
import asyncio, ctypes.util, multiprocessing, os, shutil, subprocess, sys, threading
import pytest, uvloop

@pytest.fixture(scope="module")
def server():
    subprocess.run("true")
    yield
    subprocess.run("true")

@pytest.mark.integration
def test_allowed_fixture(server): ...

def test_refused_fixture_of_an_earlier_test(server): ...

def test_refused_fixture_by_name(request):
    request.getfixturevalue("server")

def test_refused_multiprocessing():
    multiprocessing.get_context("spawn").Process(target=os.mkdir, args=["started"]).start()

def test_refused_subprocess():
    subprocess.run(["/usr/bin/touch", "started"])

def test_refused_system():
    os.system("/usr/bin/touch started")

def test_refused_fork():
    os.fork() or os._exit(0)

def test_refused_asyncio():
    asyncio.run(asyncio.create_subprocess_exec("/usr/bin/touch", "started"))

def test_refused_uvloop():
    uvloop.run(asyncio.create_subprocess_exec(sys.executable, "-V"))

def test_refused_cluster_simulator():
    from tests.simulation.cluster.world import Settings, World
    World(0, Settings())

def test_allowed_search_finds_no_program():
    assert shutil.which("sh") is None

def test_refused_in_a_thread():
    thread = threading.Thread(target=subprocess.run, args=(["/usr/bin/touch", "started"],))
    thread.start()
    thread.join()

@pytest.mark.smoke
def test_refused_outside_program():
    subprocess.run(["/usr/bin/touch", "started"])

@pytest.mark.smoke
def test_allowed_python():
    subprocess.run([sys.executable, "-V"])

def test_allowed_library_lookup_and_teardown_of_the_fixture():
    ctypes.util.find_library("c")
"""
MARKERS = ("smoke", "integration", "interop", "root", "real_host", "hypothesis")
MARKED = "import pytest\ndef test_unit(): ...\n" + "".join(
    f"@pytest.mark.{name}\ndef test_{name}(): ...\n" for name in MARKERS
)


@pytest.fixture
def outcomes(request, tmp_path):
    """A function that runs a test file with the plugin, and returns the outcome of each test by name."""

    def run(source, *options):
        (tmp_path / "test_sample.py").write_text(source)
        isolated = {
            "PYTHONPATH": str(request.config.rootpath),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "RPK_SEED": "0",
        }
        done = subprocess.run(
            [sys.executable, "-m", "pytest", "-v", "-p", "tests.support.tiers", *options],
            cwd=tmp_path,
            env=os.environ | isolated,
            capture_output=True,
            text=True,
            check=False,
        )
        return dict(re.findall(r"^test_sample.py::test_(\S+) ([A-Z]+)", done.stdout, re.M))

    return run


def test_a_process_above_the_tier_fails_the_test_and_does_not_start(outcomes, tmp_path):
    passed = {name: outcome == "PASSED" for name, outcome in outcomes(STARTS).items()}
    assert passed == {name: name.startswith("allowed") for name in re.findall(r"def test_(\w+)", STARTS)}
    assert not (tmp_path / "started").exists()


@pytest.mark.parametrize(
    ("options", "selected"),
    [
        ("--tier test", "unit smoke hypothesis"),
        ("--tier test --real-host", "unit smoke hypothesis"),
        ("--tier integration", "smoke integration interop root hypothesis"),
        ("", "unit smoke integration interop root hypothesis"),
        ("-m real_host", ""),
        ("-m real_host --real-host", "real_host"),
    ],
)
def test_options_select_tests_by_their_markers(outcomes, options, selected):
    assert list(outcomes(MARKED, *options.split())) == selected.split()


@pytest.mark.parametrize(("tier", "seeds"), [("test", [0]), ("integration", [1, 2])])
def test_each_seed_runs_in_one_tier(outcomes, tier, seeds):
    source = "import pytest\n@pytest.mark.parametrize('seed', range(3))\ndef test_seeded(seed): ...\n"
    assert list(outcomes(source, "--tier", tier)) == [f"seeded[{seed}]" for seed in seeds]


def test_a_soak_test_has_a_longer_timeout_unless_it_sets_one(outcomes):
    source = "import pytest, signal\n" + "".join(
        "".join(f"@pytest.mark.{marker}\n" for marker in markers)
        + f"def test_{name}(): assert {low} < signal.getitimer(signal.ITIMER_REAL)[0] <= {high}\n"
        for name, markers, low, high in [
            ("unit", [], 0, 120),
            ("soak", ["soak"], 600, 900),
            ("own", ["soak", "timeout(300)"], 120, 300),
        ]
    )
    results = outcomes(source, "-p", "pytest_timeout", "--timeout=120")
    assert results == dict.fromkeys(("unit", "soak", "own"), "PASSED")

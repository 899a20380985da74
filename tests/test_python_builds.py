"""Every name that the source takes from the standard library exists in each accepted build of Python, or is replaced.

For a constant of Linux, write `getattr(module, "NAME", value)`. Any other replacement needs an entry in `FALLBACKS`.
`tests/package` repeats the check with more builds and with the executable.
"""

import ast
import sys
import tomllib

import pytest

from tests.support.external.conda_python import BUILDS, conda_python
from tests.support.standard_names import FALLBACKS, ROOT, Use, source_uses, unhandled, uses_in

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="on Linux only")

SAMPLE = """
import os, socket as net, yaml
from time import CLOCK_TAI

def open_it(net):
    import mmap
    if sys.platform == "darwin":
        return os.O_EVTONLY
    else:
        return os.O_PATH, net.family, yaml.load, hasattr(mmap, "MADV_FREE")

TIMEOUT = getattr(net, "TCP_USER_TIMEOUT", 18)
"""


def test_names_are_found_in_imports_attributes_and_probes():
    names = ("os", "socket", "time.CLOCK_TAI", "mmap", "os.O_PATH", "mmap.MADV_FREE")
    assert uses_in("a", SAMPLE) == [
        *(Use("a", name) for name in names),
        Use("a", "socket.TCP_USER_TIMEOUT", "18"),
    ]


@pytest.mark.integration
@pytest.mark.timeout(660)
@pytest.mark.parametrize("version", BUILDS)
def test_the_source_needs_no_name_that_a_build_lacks(version):
    assert unhandled(conda_python(version)) == []


@pytest.mark.integration
def test_each_listed_fallback_is_still_in_the_source():
    assert set(FALLBACKS) <= {use[:2] for use in source_uses()}


def test_ruff_keeps_each_compiled_module_on_the_syntax_that_cython_knows():
    """Cython silently compiles `except A, B:` as `except A as B:`."""
    targets = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["ruff"]["per-file-target-version"]
    listed = {
        f"{directory}/{name}".replace("/", ".")
        for pattern in targets
        if pattern.startswith("engine/")
        for directory, _, names in [pattern.removesuffix(".py").rpartition("/")]
        for name in names.strip("{}").split(",")
    }
    (compiled,) = (
        ast.literal_eval(each.value)
        for each in ast.parse((ROOT / "setup.py").read_text()).body
        if isinstance(each, ast.AnnAssign) and each.target.id == "HOT_MODULES"
    )
    assert listed == set(compiled)
    assert set(targets.values()) <= {"py38", "py311"}

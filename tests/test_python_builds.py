"""Every name that the source takes from the standard library exists in each accepted build of Python, or is replaced.

For a constant of Linux, write `getattr(module, "NAME", value)`. Any other replacement needs an entry in `FALLBACKS`.
`tests/package` repeats the check with more builds and with the executable.
"""

import sys

import pytest

from tests.support.external.conda_python import BUILDS, NEWEST, conda_python
from tests.support.standard_names import FALLBACKS, Use, source_uses, unhandled, uses_in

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
@pytest.mark.parametrize("version", [BUILDS[0], NEWEST])
def test_the_source_needs_no_name_that_a_build_lacks(version):
    assert unhandled(conda_python(version)) == []


@pytest.mark.integration
def test_each_listed_fallback_is_still_in_the_source():
    assert set(FALLBACKS) <= {use[:2] for use in source_uses()}

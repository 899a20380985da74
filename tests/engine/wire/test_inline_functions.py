"""`checksum` and `buffers` behave the same in Python and as the inline C of their .pxd files."""

import random
import shutil
import subprocess
import sys
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

import pytest
from crc32c import crc32c
from hypothesis import given
from hypothesis import strategies as st

ROOT = Path(__file__).resolve().parents[3]
CALLER = """
import engine.wire.buffers as buffers
import engine.wire.checksum as checksum

def of_range(buf, at, end, seed):
    return checksum.of_range(buf, at, end, seed)

def write_bytes(buf, at, data):
    return buffers.write_bytes(buf, at, data)

def read_fields(buf, at):
    fields = buffers.span(buf, at, 14)
    return buffers.span_i16(fields, 0), buffers.span_i32(fields, 2), buffers.span_i64(fields, 6)
"""
BUILD = f"""
from Cython.Build import cythonize
from setuptools import Extension, setup

module = Extension("caller", ["caller.py"], extra_compile_args=["-O1", "-g0"])
setup(ext_modules=cythonize(module, include_path=[{str(ROOT)!r}]), script_args=["build_ext", "--inplace"])
"""
DATA = random.Random(0).randbytes(10_000)


@pytest.fixture(
    scope="module", params=["interpreted", pytest.param("compiled", marks=pytest.mark.integration)]
)
def caller(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("inline")
    path = directory / "caller.py"
    path.write_text(CALLER)
    if request.param == "compiled":
        pytest.importorskip("Cython")
        if shutil.which("cc") is None:
            pytest.skip("no C compiler")
        path.with_suffix(".pxd").write_text(CALLER.partition("\n\n")[0].replace("import", "cimport"))
        subprocess.run([sys.executable, "-c", BUILD], cwd=directory, check=True, timeout=120)
        (path,) = directory.glob("caller.*.so")
    spec = spec_from_file_location("caller", path)
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@given(
    kind=st.sampled_from([bytes, bytearray, memoryview]),
    at=st.integers(0, 1_000),
    size=st.integers(0, 40) | st.integers(4_090, 4_100) | st.integers(0, 9_000),
    seed=st.integers(0, 2**32 - 1),
)
def test_the_checksum_equals_that_of_the_package(caller, kind, at, size, seed):
    assert caller.of_range(kind(DATA), at, at + size, seed) == crc32c(DATA[at : at + size], seed)


def test_a_checksum_of_all_ones_is_not_an_error(caller):
    assert caller.of_range(b"", 0, 0, 2**32 - 1) == 2**32 - 1


@pytest.mark.parametrize(("at", "end"), [(-1, 4), (5, 4), (0, 9), (9, 9), (0, 9_000)])
def test_a_checksum_outside_the_buffer_is_rejected(caller, at, end):
    with pytest.raises(IndexError):
        caller.of_range(bytes(8), at, end, 0)


def test_write_bytes_copies_in_place_even_if_the_buffers_overlap(caller):
    buf = bytearray(b"......")
    assert caller.write_bytes(buf, 1, b"abcd") == 5
    assert caller.write_bytes(memoryview(buf), 2, memoryview(buf)[1:5]) == 6
    assert caller.write_bytes(buf, 6, b"") == 6
    assert buf == b".aabcd"


@pytest.mark.parametrize("at", [-1, 3, 5])
def test_write_bytes_never_resizes(caller, at):
    buf = bytearray(4)
    with pytest.raises(IndexError):
        caller.write_bytes(buf, at, b"ab")
    assert buf == bytes(4)


def test_write_bytes_rejects_a_read_only_buffer(caller):
    with pytest.raises((TypeError, BufferError)):
        caller.write_bytes(bytes(4), 0, b"ab")


def test_a_span_is_checked_as_a_whole(caller):
    buf = memoryview(bytes.fromhex("00 fffe 00000102 fffffffffffffffd"))
    assert caller.read_fields(buf, 1) == (-2, 258, -3)
    for at in (-1, 2):
        with pytest.raises(IndexError):
            caller.read_fields(buf, at)


def test_a_released_view_is_rejected(caller):
    view = memoryview(bytearray(20))
    view.release()
    for function, arguments in [
        (caller.of_range, (view, 0, 4, 0)),
        (caller.read_fields, (view, 0)),
        (caller.write_bytes, (view, 0, b"a")),
        (caller.write_bytes, (bytearray(20), 0, view)),
    ]:
        with pytest.raises(ValueError, match="released"):
            function(*arguments)

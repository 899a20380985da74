"""Compile the hot-path modules if a C compiler is available; otherwise they run interpreted.

Each module below is ordinary Python in Cython's pure mode (ADR 0002). `optional=True` turns a compiler
failure into a warning, so that the package installs everywhere.

Every build also records its version and commit (tools/package_version.py), which `rpk --version` prints.
"""

import gc
import multiprocessing
import os
import sys
import time
from importlib.machinery import EXTENSION_SUFFIXES
from importlib.util import find_spec
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

ROOT = Path(__file__).resolve().parent
sys.path.insert(0, str(ROOT / "tools"))

from package_version import identify, stamp  # noqa: E402 - a build does not put the source tree on the path

BUILD = identify(ROOT)
STARTED = time.time()

HOT_MODULES: list[str] = [
    "engine.wire.varint",
    "engine.wire.primitives",
    "engine.wire.batch_header",
    "engine.wire.records",
    "engine.wire.key_values",
    "engine.wire.message_codec",
    "engine.wire.produce",
    "engine.wire.fetch",
    "engine.wire.header",
    "engine.net.frames",
    "engine.net.budget",
    "engine.net.output",
    "engine.net.turns",
    "engine.net.shared",
    "engine.net.exchange",
    "engine.net.connection",
    "engine.kafka.call",
    "engine.kafka.connection",
    "engine.coordinator.groups.records",
    "engine.coordinator.outbox",
    "engine.coordinator.shard_driver",
    "engine.kafka.handlers.fetch",
    "engine.kafka.handlers.produce",
    "engine.metrics.histogram",
    "engine.metrics.kafka",
    "engine.partition.append_checks",
    "engine.partition.commit_queue",
    "engine.partition.delayed_fetch",
    "engine.partition.partition",
    "engine.partition.producer_replay",
    "engine.partition.producer_state",
    "engine.partition.timer_wheel",
    "engine.partition.verification",
    "engine.partition.waiters",
    "engine.raft.batches",
    "engine.raft.codec",
    "engine.raft.core",
    "engine.raft.dispatch",
    "engine.raft.entries",
    "engine.raft.following",
    "engine.raft.group",
    "engine.raft.leading",
    "engine.raft.log_view",
    "engine.raft.messages",
    "engine.raft.outbox",
    "engine.raft.progress",
    "engine.raft.ready",
    "engine.raft.recent",
    "engine.raft.replica",
    "engine.raft.tail",
    "engine.storage.chunk",
    "engine.storage.flush",
    "engine.storage.flusher",
    "engine.storage.log",
    "engine.storage.log_tail",
    "engine.storage.open_files",
    "engine.storage.page_cache",
    "engine.storage.read_plan",
    "engine.storage.segment",
    "engine.storage.segment_index",
    "engine.storage.wal",
    "engine.storage.wal_frame",
    "engine.storage.wal_writer",
]
SHARED_MODULE = "engine._cython"
"""Cython's support code for functions, generators and memory views, which every module would otherwise repeat."""
# The parameter spares GCC its garbage collection; it does not change the output.
COMPILER_FLAGS = ["-O1", "-g0", "-w", "-pipe", "--param=ggc-min-heapsize=400000"]
# Cython 3.3 uses these in bytearray.append, but defines them only with the code that moved to the shared module.
# A module that has Cython's definitions overrides them. Under the GIL, both are a plain block.
MACROS = [("__Pyx_BEGIN_CRITICAL_SECTION(o)", "{"), ("__Pyx_END_CRITICAL_SECTION()", "}")]
TOOLCHAIN = repr([os.environ.get(name) for name in ("CC", "CFLAGS", "CPPFLAGS", "LDFLAGS", "ARCHFLAGS")])
CHECKOUT_TOOLCHAIN = ROOT / "build" / "toolchain"
"""The TOOLCHAIN that compiled the checkout's modules. A wheel must not inherit, say, -march=native from them."""


def extensions():
    if os.environ.get("RPK_NO_COMPILE") or find_spec("Cython") is None:
        return []
    return [
        Extension(
            name,
            [str(Path(*name.split(".")).with_suffix(".c" if name == SHARED_MODULE else ".py"))],
            extra_compile_args=COMPILER_FLAGS,
            define_macros=MACROS,
            optional=True,
        )
        for name in (SHARED_MODULE, *HOT_MODULES)
    ]


class BuildExtensions(build_ext):
    """Runs Cython only when extensions are built: metadata and an sdist need no C files."""

    def run(self):
        if self.editable_mode and self._is_up_to_date():
            return  # installing an extra reinstalls the checkout, which must not recompile it
        if (
            self._is_up_to_date()
            and CHECKOUT_TOOLCHAIN.exists()
            and CHECKOUT_TOOLCHAIN.read_text() == TOOLCHAIN
        ):
            for module in self.extensions:
                target = self.get_ext_fullpath(module.name)
                self.mkpath(os.path.dirname(target))
                self.copy_file(str(ROOT / self.get_ext_filename(module.name)), target)
            return
        if self.extensions:
            from Cython.Build import cythonize

            gc.set_threshold(200_000)  # Cython's syntax trees are large and long-lived
            translated = cythonize(
                self.extensions,
                build_dir="build/cython",
                language_level=3,
                shared_utility_qualified_name=SHARED_MODULE,
                # Workers that are not forked would run this script again.
                nthreads=os.cpu_count() if multiprocessing.get_start_method() == "fork" else 0,
                # Keep Python semantics. Bounds stay checked, because input is untrusted and codecs detect a
                # truncated frame by IndexError. Division floors. Annotations are ignored; C types are
                # declared in the .pxd files. Instances of extension types are never pickled or copied.
                compiler_directives={
                    "annotation_typing": False,
                    "embedsignature": True,
                    "auto_pickle": False,
                },
            )
            # cythonize returns copies, which lack `optional` and setuptools' own attributes.
            sources = {module.name: module.sources for module in translated}
            for module in self.extensions:
                module.sources = sources[module.name]
        self.parallel = (
            self.parallel or os.cpu_count()
        )  # not in setup(): an editable install resets the options
        super().run()
        if self.editable_mode and self.extensions:
            CHECKOUT_TOOLCHAIN.parent.mkdir(exist_ok=True)
            CHECKOUT_TOOLCHAIN.write_text(TOOLCHAIN)

    def build_extensions(self):
        """Build the shared module first. Without it no other could be imported, so none is built."""
        shared, *others = everything = self.extensions
        self.extensions = [shared]
        super().build_extensions()
        if os.path.exists(self.get_ext_fullpath(shared.name)):
            self.extensions = others
            super().build_extensions()
        self.extensions = everything

    def copy_extensions_to_source(self):
        """Replace all of the checkout's modules, whose times engine/__init__.py compares with those of the sources."""
        pattern = f"engine/**/*{EXTENSION_SUFFIXES[0]}"
        for path in list(ROOT.glob(pattern)):
            path.unlink()  # it may have failed to compile, or have left HOT_MODULES
        super().copy_extensions_to_source()
        for path in ROOT.glob(pattern):
            os.utime(path, (STARTED, STARTED))  # a source that was edited during the build is newer

    def _is_up_to_date(self):
        """Whether the checkout has every extension, built after the last change to any of their sources."""
        built = [ROOT / self.get_ext_filename(module.name) for module in self.extensions]
        sources = [
            Path(__file__),
            *ROOT.glob("engine/**/*.pxd"),
            *(ROOT / each.sources[0] for each in self.extensions if each.name != SHARED_MODULE),
        ]
        changed = max(path.stat().st_mtime for path in sources)
        return all(path.exists() and path.stat().st_mtime > changed for path in built)


class BuildWithVersion(build_py):
    """Writes the version files. An editable install keeps them in the checkout, and reads the commit from git."""

    def run(self):
        super().run()
        stamp(ROOT if self.editable_mode else Path(self.build_lib), BUILD, with_commit=not self.editable_mode)


class SdistWithVersion(sdist):
    def make_release_tree(self, base_dir, files):
        super().make_release_tree(base_dir, files)
        stamp(Path(base_dir), BUILD)


setup(
    version=BUILD.version,
    ext_modules=extensions(),
    cmdclass={"build_ext": BuildExtensions, "build_py": BuildWithVersion, "sdist": SdistWithVersion},
)

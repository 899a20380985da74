"""Compile the hot-path modules if a C compiler is available; otherwise they run interpreted.

Each module below is ordinary Python in Cython's pure mode (ADR 0002). A build keeps all of them or none. A
compiler's failure is a warning, so that the package installs everywhere; `RPK_MUST_COMPILE=1` makes it an error.

Every build also records its version and commit (tools/package_version.py), which `rpk --version` prints.
"""

import gc
import multiprocessing
import os
import shutil
import sys
from importlib.machinery import EXTENSION_SUFFIXES
from importlib.util import find_spec
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.bdist_wheel import bdist_wheel
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist
from setuptools.errors import BaseError, CCompilerError

ROOT = Path(__file__).resolve().parent
sys.path[:0] = [str(ROOT / "tools"), str(ROOT)]  # a build does not put the source tree on the path

import compilation  # noqa: E402
from package_version import identify, stamp  # noqa: E402

from engine import MANIFEST  # noqa: E402

BUILD = identify(ROOT)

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
    "engine.net.traffic",
    "engine.net.turns",
    "engine.net.shared",
    "engine.net.exchange",
    "engine.net.connection",
    "engine.kafka.traffic",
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
    "engine.storage.write_path",
]
SHARED_MODULE = "engine._cython"
"""Cython's support code for functions, generators and memory views, which every module would otherwise repeat."""
# The parameter spares GCC its garbage collection; it does not change the output.
COMPILER_FLAGS = ["-O1", "-g0", "-w", "-pipe", "--param=ggc-min-heapsize=400000"]
# Cython 3.3 uses these in bytearray.append, but defines them only with the code that moved to the shared module.
# A module that has Cython's definitions overrides them. Under the GIL, both are a plain block.
MACROS = [("__Pyx_BEGIN_CRITICAL_SECTION(o)", "{"), ("__Pyx_END_CRITICAL_SECTION()", "}")]
C_FILES = "build/cython"


def extensions():
    if os.environ.get("RPK_NO_COMPILE") or find_spec("Cython") is None:
        return []
    return [
        Extension(
            name,
            [str(Path(*name.split(".")).with_suffix(".c" if name == SHARED_MODULE else ".py"))],
            extra_compile_args=COMPILER_FLAGS,
            define_macros=MACROS,
        )
        for name in (SHARED_MODULE, *HOT_MODULES)
    ]


def discard_modules(root):
    """Delete this Python's compiled modules below `root`, after the manifest that vouches for them."""
    Path(root, "engine", MANIFEST).unlink(missing_ok=True)
    for path in list(Path(root).glob(f"engine/**/*{EXTENSION_SUFFIXES[0]}")):
        path.unlink()


class BuildExtensions(build_ext):
    """Runs Cython only when extensions are built: metadata and an sdist need no C files."""

    def run(self):
        if not self.extensions or (self.editable_mode and compilation.is_current()):
            return  # installing an extra reinstalls the checkout, which must not recompile it
        target = ROOT if self.inplace else Path(self.build_lib)
        names = [self.get_ext_filename(module.name) for module in self.extensions]
        sources = [ROOT / f"{name.replace('.', '/')}.py" for name in HOT_MODULES]
        # Hashed first, so that a source that is edited during the build does not match.
        manifest = compilation.manifest([*sources, *ROOT.glob("engine/**/*.pxd")], map(ROOT.joinpath, names))
        discard_modules(self.build_lib)
        if not self.inplace and compilation.is_reusable():
            for name in names:
                self.mkpath(str((target / name).parent))
                self.copy_file(str(ROOT / name), str(target / name))
        elif reason := compilation.obstacle() or self._compile():
            discard_modules(target)
            self.extensions = []
            self.warn(f"the broker runs interpreted, at about half its speed: {reason}")
            return
        unfinished = target / "engine" / f"new{MANIFEST}"
        unfinished.write_text(manifest)
        unfinished.replace(target / "engine" / MANIFEST)

    def _compile(self):
        """Build every module. Return the cause if the compiler fails."""
        self._translate()
        # Not in setup(): an editable install resets the options.
        self.parallel = self.parallel or os.cpu_count()
        try:
            super().run()
        except (CCompilerError, BaseError) as error:
            if os.environ.get("RPK_MUST_COMPILE"):
                raise
            return str(error)
        return None

    def _translate(self):
        from Cython.Build import cythonize

        gc.set_threshold(200_000)  # Cython's syntax trees are large and long-lived
        if sys.platform == "linux":  # workers that are not forked would run this script again
            multiprocessing.set_start_method("fork", force=True)
        # Cython would reuse C files by their modification times. Its cache compares contents.
        shutil.rmtree(C_FILES, ignore_errors=True)
        translated = cythonize(
            self.extensions,
            build_dir=C_FILES,
            cache=f"{C_FILES}-cache",
            language_level=3,
            shared_utility_qualified_name=SHARED_MODULE,
            nthreads=os.cpu_count() if sys.platform == "linux" else 0,
            # Keep Python semantics. Bounds stay checked, because input is untrusted and codecs detect a
            # truncated frame by IndexError. Division floors. Annotations are ignored; C types are
            # declared in the .pxd files. Instances of extension types are never pickled or copied.
            compiler_directives={"annotation_typing": False, "embedsignature": True, "auto_pickle": False},
        )
        # cythonize returns copies, which lack setuptools' own attributes.
        sources = {module.name: module.sources for module in translated}
        for module in self.extensions:
            module.sources = sources[module.name]

    def copy_extensions_to_source(self):
        discard_modules(ROOT)  # one may have left HOT_MODULES
        super().copy_extensions_to_source()


class BuildWithVersion(build_py):
    """Writes the version files. An editable install keeps them in the checkout, and reads the commit from git."""

    def run(self):
        self.force = True  # an earlier build's copy may be newer than a changed source
        super().run()
        stamp(ROOT if self.editable_mode else Path(self.build_lib), BUILD, with_commit=not self.editable_mode)


class SdistWithVersion(sdist):
    def make_release_tree(self, base_dir, files):
        super().make_release_tree(base_dir, files)
        stamp(Path(base_dir), BUILD)


class WheelWithFixedModes(bdist_wheel):
    """Gives the files modes that depend neither on the clone's umask nor on the build's."""

    def write_wheelfile(self, *arguments, **options):
        super().write_wheelfile(*arguments, **options)  # the last file before the tree is archived
        for path in Path(self.bdist_dir).rglob("*"):
            path.chmod(0o755 if path.stat().st_mode & 0o100 else 0o644)


setup(
    version=BUILD.version,
    ext_modules=extensions(),
    cmdclass={
        "build_ext": BuildExtensions,
        "build_py": BuildWithVersion,
        "sdist": SdistWithVersion,
        "bdist_wheel": WheelWithFixedModes,
    },
)

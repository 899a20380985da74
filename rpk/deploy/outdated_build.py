"""Compiles a checkout again before it is deployed, if its compiled modules no longer match their sources."""

import os
import subprocess
from pathlib import Path

import engine
from rpk.config.run import Run
from rpk.system.python import module_command

COMPILE_S = 3600.0
_SOURCE = Path(__file__).resolve().parents[2]


def check(run: Run, *, may_compile: bool) -> None:
    """If this installation's modules are outdated, compile them if that is possible, and otherwise warn."""
    if not (notice := engine.stale_build_notice()):
        return
    # Under sudo, the build would leave root's files in a user's checkout.
    if (
        may_compile
        and (_SOURCE / "tools" / "compilation.py").exists()
        and _SOURCE.stat().st_uid == os.geteuid()
    ):
        _compile(run)
    if engine.build_mismatch():
        run.out.warning(f"{notice}, then rpk cluster upgrade")


def _compile(run: Run) -> None:
    run.out.notice("the compiled modules are outdated; compiling takes a few minutes")
    command = module_command("tools.compilation")
    variables = {**run.environment, "PYTHONPATH": str(_SOURCE)}
    try:
        with run.waiting("the compiler"):
            done = subprocess.run(command, env=variables, capture_output=True, timeout=COMPILE_S, check=False)
        run.debug(done.stderr.decode(errors="replace"))
    except subprocess.TimeoutExpired:
        run.debug(f"compiling timed out after {COMPILE_S:g} s")

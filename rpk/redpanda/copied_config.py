"""Warns when an edit of redpanda.yaml does not reach the copy from which root tunes at boot."""

import glob
import os

from rpk.out.output import Output


def warn_if_outdated(out: Output, path: str, root: str = "") -> None:
    """Warn of each unit whose copy of the file at `path` has other tuning settings. `root` is a fake tree."""
    if not glob.glob(f"{glob.escape(root)}/etc/rpk-tune-*.yaml"):
        return  # most hosts have none, and skip the slow import
    from rpk.system.host import HostReader
    from rpk.tune import unit_inputs

    for step, state in unit_inputs.copy_states(HostReader(root or "/")):
        if state == unit_inputs.CHANGED and os.path.realpath(root + step.original) == os.path.realpath(path):
            unit = os.path.basename(step.unit)
            out.warning(
                f"{unit} tunes from a copy of this file; to apply the change at boot, run {step.repeat}"
            )

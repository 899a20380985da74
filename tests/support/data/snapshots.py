"""Images of data directories that a broker does not take for copies, as after a crash or a snapshot of the disk."""

import json
import shutil
from pathlib import Path

from engine.storage import checkpoint, layout
from engine.storage.checked_file import seal, unseal, version_of
from engine.storage.copy_detection import ORIGIN_KEY


def snapshot(source, target, **options):
    """Copy a tree like `shutil.copytree`, and `forget_origins` in the copy."""
    shutil.copytree(source, target, **options)
    forget_origins(target)


def forget_origins(tree):
    """Remove from each checkpoint below `tree` the record of the files that it was written to."""
    for name in (layout.CHECKPOINT, layout.CHECKPOINT_COPY):
        for path in Path(tree).rglob(name):
            data = path.read_bytes()
            document = json.loads(bytes(unseal(checkpoint.MAGIC, checkpoint.VERSION, data, name)))
            document.pop(ORIGIN_KEY, None)
            version = version_of(checkpoint.MAGIC, data)
            path.write_bytes(seal(checkpoint.MAGIC, version, json.dumps(document).encode()))

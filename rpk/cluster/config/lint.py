"""`rpk cluster config lint`."""

from collections.abc import Collection

from rpk.client import admin
from rpk.config.run import current
from rpk.out.errors import TransientError
from rpk.system import files, paths

EXAMPLES = (
    ("rpk cluster config lint", "lint the local broker's redpanda.yaml"),
    ("rpk cluster config lint --config ./redpanda.yaml", "another file"),
)
OUTPUT = {"removed": "list of strings", "file": "string"}
DRY_RUN = True


def command() -> None:
    """Remove cluster properties from redpanda.yaml.

    Cluster properties in redpanda.yaml are ignored after the first start. The file is rewritten only if a
    property is removed, and the original is kept with the suffix .bak. The cluster does not need to be
    running.
    """
    from rpk.cluster.config import properties
    from rpk.config.node_file import MISSING_HINT, NodeFile

    run = current()
    path = run.options.config or paths.redpanda_yaml(run.environment)
    text = files.read_required(path, hint=MISSING_HINT)
    document = properties.read_yaml(text, path)
    try:
        with admin.connect(run) as client:
            names: Collection[str] = properties.aliases(client.config.schema())
    except TransientError as error:
        from engine.config.cluster_config import PROPERTY_NAMES

        run.out.warning(f"{error.message}: using the property list of this rpk version")
        names = PROPERTY_NAMES
    section = document.get("redpanda")
    misplaced = sorted(name for name in section if name in names) if isinstance(section, dict) else []
    if not misplaced:
        run.out.done(f"No issues were found in {path}.", removed=[], file=path)
        return
    file = NodeFile.load(path)
    for name in misplaced:
        file.remove(f"redpanda.{name}")
    if not run.options.dry_run:
        files.write_text(path + ".bak", text)
        file.save()
    run.out.done(f"Removed from {path}: {', '.join(misplaced)}.", removed=misplaced, file=path)

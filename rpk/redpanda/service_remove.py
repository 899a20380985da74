"""`rpk redpanda service remove`."""

from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.output import DONE_FIELDS
from rpk.redpanda import service_unit
from rpk.redpanda.service_install import check_host, reserve_ports
from rpk.system import files, systemd
from rpk.tune import config_copy, root_program

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda service remove --dry-run", "preview the removal"),
    ("rpk redpanda service remove --yes", "skip the confirmation prompt"),
)
OUTPUT = {**DONE_FIELDS, "changed": "boolean"}
DRY_RUN = True


def command() -> None:
    """Stop and remove the service.

    The data directory, redpanda.yaml, the user and host tuning are kept; undo the tuning with rpk redpanda
    tune revert. Succeeds if the service is not installed.
    """
    run = current()
    check_host()
    if files.read_text(service_unit.PATH) is None:
        run.out.done("The service is not installed.", changed=False)
        return
    state = systemd.properties(service_unit.NAME, "ActiveState")["ActiveState"]
    if state in ("active", "activating") and not run.out.confirm("Stop the broker and remove its service?"):
        raise OperationFailed("nothing was changed", name="CANCELED")
    if not run.options.dry_run:
        systemd.systemctl("disable", "--now", "--quiet", service_unit.NAME)
        reserve_ports(set())
        for path in (service_unit.PATH, service_unit.FIRST_START_DROP_IN, service_unit.FIRST_START_FILE):
            files.remove(path)
        files.remove(config_copy.OF_SERVICE)
        systemd.systemctl("daemon-reload")
    run.out.done("Removed the service; data and settings were kept.", changed=True)
    if not run.options.dry_run:
        root_program.remove_unused()  # last, because this process may run from the copy

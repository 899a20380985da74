"""Tuners on a real kernel: tune with --persist, reboot into the broker's service, revert and reboot again.

Booting is slow, so one fixture runs the whole sequence and records each stage; the tests examine the record.
"""

import contextlib
import json
import shlex
from dataclasses import dataclass, field
from subprocess import CompletedProcess

import pytest

from tests.support.machines.guest import CPUS, RAID_DISKS, Guest, missing
from tests.support.machines.guest_image import DATA_DIRECTORY
from tests.support.machines.guest_state import State, read_state

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]

CONFIG = "/srv/node.yaml"
"""Not the default path, so the boot service has to remember it."""
SETUP = f"""
update-grub
systemctl disable --now fstrim.timer
mdadm --create /dev/md0 --run --assume-clean --level 5 --raid-devices 3 /dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_raid?
mdadm --detail --scan >>/etc/mdadm/mdadm.conf
useradd --system --user-group redpanda
# If the broker never becomes ready, the boot times out and only the console is shown.
mkdir /lib/systemd/system/redpanda.service.d
printf '[Service]\\nStandardOutput=journal+console\\n' >/lib/systemd/system/redpanda.service.d/console.conf
cat >{CONFIG} <<END
redpanda:
  data_directory: {DATA_DIRECTORY}
  kafka_api: [{{address: 10.79.0.1, port: 9092}}]
  rpc_server: {{address: 10.79.0.1, port: 33145}}
rpk:
  ballast_file_size: 8MiB
  smp: 2
  tune_cpu_latency: true
  tune_coredump: true
  tune_transparent_hugepages: true
END
rpk redpanda mode prod --config {CONFIG}
sed -i '/^rpk:/a\\  tune_fstrim: true' {CONFIG}
"""
SHARDS = """
main=$(systemctl show --property MainPID --value redpanda)
for shard in $(cat /proc/$main/task/*/children); do
    cd /proc/$shard
    echo $(stat -c %U .) $(grep Cpus_allowed_list status | cut -f2) $(head -1 numa_maps | cut -d' ' -f2)
done
"""
REMOVE_SERVICE = f"""
rpk redpanda service remove --yes
find {DATA_DIRECTORY} -mindepth 1 ! -name ballast -delete
"""
AS_NOBODY = "setpriv --reuid nobody --regid nogroup --groups redpanda --reset-env"
"""The group lets the user see the ballast file in the data directory."""
# qemu emulates no CPU that intel_idle supports. Only the driver's two files are simulated, for one command.
WITH_INTEL_IDLE = """
mount -t tmpfs none /sys/devices/system/cpu/cpuidle
echo intel_idle >/sys/devices/system/cpu/cpuidle/current_driver
mount -t tmpfs none /sys/module
mkdir -p /sys/module/intel_idle/parameters
echo 9 >/sys/module/intel_idle/parameters/max_cstate
exec "$@"
"""
RENUMBER_IRQS = "echo 'softdep virtio_blk pre: virtio_net' >/etc/modprobe.d/order.conf"
BOOT_OPTIONS = {"intel_idle.max_cstate=0", "processor.max_cstate=1"}
TUNED_VALUES = {
    "vm/swappiness": "1",
    "net/core/rps_sock_flow_entries": "32768",
    "net/ipv4/tcp_max_syn_backlog": "4096",
    "transparent_hugepage/enabled": "always",
    "current_clocksource": "tsc",
    "system-0/scheduler": "none",
    "system-0/nomerges": "2",
    "data-0/nomerges": "2",
    "data-1/nomerges": "2",
    "fstrim.timer": "active",
    # CPUs 3 and 4: the kernel steers no packets to isolated ones.
    **{f"eth0/queues/rx-{queue}/rps_cpus": "18" for queue in range(CPUS)},
    **{f"cpu{cpu}/power/pm_qos_resume_latency_us": "1" for cpu in range(CPUS)},
    **{f"{disk}-0/scheduler": "none" for disk in RAID_DISKS},
}


@dataclass
class Record:
    """The guest's state after each stage, and the result of each command."""

    states: dict[str, State] = field(default_factory=dict)
    results: dict[str, CompletedProcess[str]] = field(default_factory=dict)

    def stdout(self, name: str) -> str:
        """The output of a command that must have succeeded."""
        result = self.results[name]
        assert result.returncode == 0, f"{result.args}\n{result.stdout}\n{result.stderr}"
        return result.stdout


@pytest.fixture(scope="module")
def record(tmp_path_factory):
    if reason := missing():
        pytest.skip(reason)
    record = Record()
    with contextlib.closing(Guest(tmp_path_factory.mktemp("guest"))) as guest:

        def tune(name: str, arguments: str, prefix: str = "") -> None:
            command = f"{prefix} rpk redpanda tune {arguments} --format json"
            record.results[name] = guest.run(command, check=False)

        guest.wait_booted()
        guest.run(SETUP)
        record.states["untuned"] = read_state(guest)

        by_id = "/dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_system"
        record.results["resolve"] = guest.run(f"basename $(readlink {by_id})")
        tune("by id", f"disk_nomerges --config {CONFIG} --disks {by_id} --dry-run")
        simulated = f"unshare --mount sh -ec {shlex.quote(WITH_INTEL_IDLE)} -"
        # Under emulation on a loaded host, update-grub takes longer than the default timeout.
        tune("boot options", f"cpu --config {CONFIG} --reboot-allowed --timeout 10m", simulated)
        # Mode sq differs from the kernel's defaults in every queue, and replaces the placement of mode mq.
        tune("mq", f"net --config {CONFIG}")
        record.states["mq"] = read_state(guest)
        everything = f"all --config {CONFIG} --dirs {DATA_DIRECTORY},/srv --disks md0 --mode sq --cpu-set 0-5"
        tune("all", f"{everything} --persist")
        # A later, narrower run must not drop the other tuners from the boot files.
        tune("one", f"swappiness --config {CONFIG} --persist")
        record.states["tuned"] = read_state(guest)

        guest.run(f"rpk redpanda service install --config {CONFIG}")
        guest.run(RENUMBER_IRQS)
        guest.reboot()
        record.states["rebooted"] = read_state(guest)
        record.results["service"] = guest.run(
            "journalctl --boot --unit rpk-tune; systemctl is-active rpk-tune", check=False
        )
        record.results["broker"] = guest.run(
            "journalctl --boot --unit redpanda; systemctl is-active redpanda", check=False
        )
        record.results["shards"] = guest.run(SHARDS, check=False)
        tune("status", "status --exit-code", AS_NOBODY)
        guest.run("systemctl stop redpanda")  # under emulation, even idle shards slow everything else
        tune("plan", f"{everything} --dry-run")
        guest.run("echo 30 >/proc/sys/vm/swappiness")
        tune("drift", "status --exit-code", AS_NOBODY)
        guest.run("echo 1 >/proc/sys/vm/swappiness")

        guest.run(REMOVE_SERVICE)
        tune("revert", "revert --timeout 10m")
        record.states["reverted"] = read_state(guest)
        guest.reboot()
        record.states["reverted and rebooted"] = read_state(guest)
    assert len({state.boot_id for state in record.states.values()}) == 3
    return record


@pytest.mark.parametrize("command", ["boot options", "mq", "all", "one", "service", "broker", "revert"])
def test_command_succeeds(record, command):
    assert record.stdout(command)


def test_disk_is_resolved_by_id(record):
    (step,) = json.loads(record.stdout("by id"))["plan"]
    assert step["path"] == f"/sys/block/{record.stdout('resolve').strip()}/queue/nomerges"


@pytest.mark.parametrize("stage", ["tuned", "rebooted"])
def test_kernel_has_the_tuned_values(record, stage):
    untuned, values = record.states["untuned"].values, record.states[stage].values
    assert [path for path, value in TUNED_VALUES.items() if untuned[path] == value] == []
    assert {path: values[path] for path in TUNED_VALUES} == TUNED_VALUES
    assert values["kernel/core_pattern"].startswith("|/var/lib/redpanda/save_coredump")
    assert values["virtio/nomerges"] == untuned["virtio/nomerges"], "an unrelated disk was tuned"
    assert f"{DATA_DIRECTORY}/ballast" in record.states[stage].files


@pytest.mark.parametrize("stage", ["tuned", "rebooted"])
def test_active_nic_queues_are_pinned_and_banned_in_irqbalance(record, stage):
    state = record.states[stage]
    active = [f"{direction}.{queue}" for direction in ("input", "output") for queue in range(CPUS)]
    assert {queue: state.affinities[queue] for queue in active} == dict.fromkeys(active, "0")
    assert set(active) <= state.banned_irqs
    stale = [name for name in state.banned_irqs if not name.startswith(("input.", "output.", "nvme"))]
    assert stale == []


def test_active_receive_queues_share_the_cpus_that_are_not_isolated(record):
    affinities = record.states["mq"].affinities
    assert sorted(int(affinities[f"input.{queue}"]) for queue in range(CPUS)) == [0, 0, 3, 3, 4, 4]


@pytest.mark.parametrize("stage", ["tuned", "rebooted"])
def test_disks_of_raid_5_keep_merging(record, stage):
    assert {record.states[stage].values[f"{disk}-0/nomerges"] for disk in RAID_DISKS} == {"0"}


def test_service_pins_a_shard_to_an_isolated_cpu_of_each_numa_node(record):
    assert sorted(record.stdout("shards").splitlines()) == ["redpanda 1 prefer:0", "redpanda 5 prefer:1"]
    layout = json.loads(record.stdout("status"))["layout"]
    assert (layout["mode"], layout["broker_cpus"]) == ("sq", "1-5")
    assert [node["shard_cpus"] for node in layout["nodes"]] == ["1", "5"]


def test_no_drift_after_reboot(record):
    assert record.states["rebooted"].values == record.states["tuned"].values
    status = json.loads(record.stdout("status"))
    assert (status["tuned"], status["persistent"], status["drifted"], status["lost"]) == (True, True, 0, 0)


def test_nothing_is_left_to_tune_after_reboot(record):
    assert json.loads(record.stdout("plan"))["plan"] == []


def test_drift_after_reboot_is_reported(record):
    result = record.results["drift"]
    drifted = [row["path"] for row in json.loads(result.stdout)["changes"] if row["state"] == "drifted"]
    assert (result.returncode, drifted) == (11, ["/proc/sys/vm/swappiness"])


def test_grub_passes_the_boot_options(record):
    cmdline = set(record.states["rebooted"].cmdline)
    assert cmdline - set(record.states["reverted and rebooted"].cmdline) == BOOT_OPTIONS
    assert {option for option in record.states["untuned"].cmdline if "BOOT_IMAGE" not in option} <= cmdline


@pytest.mark.parametrize("stage", ["reverted", "reverted and rebooted"])
def test_revert_restores_kernel_values(record, stage):
    assert record.states[stage].values == record.states["untuned"].values
    assert record.states[stage].banned_irqs == set()


@pytest.mark.parametrize("stage", ["reverted", "reverted and rebooted"])
def test_revert_restores_files(record, stage):
    assert record.states[stage].files == record.states["untuned"].files

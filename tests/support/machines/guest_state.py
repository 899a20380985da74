"""The state of a guest that tuners change, read with shell tools and independently of rpk."""

import re
from dataclasses import dataclass

from tests.support.machines.guest import Guest

VALUES = """
cd /proc/sys
grep -H . vm/swappiness fs/aio-max-nr kernel/core_pattern net/ipv4/tcp_max_syn_backlog \\
    net/core/somaxconn net/core/rps_sock_flow_entries
cd /sys/class/net
grep -H . eth0/queues/rx-*/rps_cpus eth0/queues/rx-*/rps_flow_cnt eth0/queues/tx-*/xps_cpus
cd /sys/devices/system/cpu
grep -H . cpu*/power/pm_qos_resume_latency_us
cd /sys/kernel/mm
grep -H . transparent_hugepage/enabled
cd /sys/devices/system/clocksource/clocksource0
grep -H . current_clocksource
# Disk names depend on the order of probing. A multipath disk's queues are those of its paths.
for disk in /sys/block/vda /sys/class/nvme/*/nvme*n1; do
    name=$(cat $disk/device/serial $disk/device/cntlid 2>/dev/null | xargs | tr ' ' -)
    for attribute in scheduler nomerges nr_requests; do
        echo "${name:-virtio}/$attribute:$(cat $disk/queue/$attribute)"
    done
done
echo "fstrim.timer:$(systemctl is-active fstrim.timer)"
"""
FILES = """
set -- /etc /boot/grub/grub.cfg /var/lib/redpanda -path /etc/modprobe.d -prune -o
find "$@" -type f -exec md5sum {} +
find "$@" -type l -printf '%l  %p\\n'
"""


@dataclass(frozen=True)
class State:
    """A snapshot of kernel values and configuration files."""

    boot_id: str
    cmdline: list[str]
    values: dict[str, str]
    """Kernel values by short path; of a list of choices, the selected one."""
    files: dict[str, str]
    """Checksums and link targets by path."""
    affinities: dict[str, str]
    """CPU lists by interrupt name without its virtio prefix, such as `input.0` or `nvme0q1`."""
    banned_irqs: set[str]
    """The names of the interrupts that the running irqbalance leaves alone; the number if there is no such interrupt."""


def read_state(guest: Guest) -> State:
    """Take a snapshot of `guest`."""

    def output(script: str) -> str:
        return guest.run(script).stdout

    values = re.findall(r"^(.+?):(.*)$", output(VALUES), re.MULTILINE)
    names = dict(re.findall(r"(\d+):.*-edge +(?:virtio\d+-)?(\S+)", output("cat /proc/interrupts")))
    cpus = dict(re.findall(r"(\d+)/smp_affinity_list:(.+)", output("grep . /proc/irq/*/smp_affinity_list")))
    irqbalance = output("cat /proc/$(systemctl show --property MainPID --value irqbalance)/cmdline")
    return State(
        boot_id=output("cat /proc/sys/kernel/random/boot_id"),
        cmdline=output("cat /proc/cmdline").split(),
        values={path: re.sub(r".*\[(.+)\].*", r"\1", value) for path, value in values},
        files={path: content for content, path in re.findall(r"(.+?)  (.+)", output(FILES))},
        affinities={name: cpus[irq] for irq, name in names.items()},
        banned_irqs={names.get(irq, irq) for irq in re.findall(r"--banirq=(\d+)", irqbalance)},
    )

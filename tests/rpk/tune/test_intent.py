"""The stored intent: what later runs keep, and what status reports."""

import builtins
import json
import os
from pathlib import Path

import pytest

from rpk.tune import boot_unit, journal, persist, session, summary
from rpk.tune.parameters import CONFIG_FILE, INTENT_FILE, STATE_FILE
from rpk.tune.tuners.table import TUNERS
from tests.rpk.tune.runs import boot_commands
from tests.support.fakes.kernel import snapshot_tree

ENABLED = (
    "swappiness",
    "net",
    "disk_irq",
    "disk_nomerges",
    "disk_write_cache",
    "cpu_latency",
    "ballast_file",
)
CONFIG = "rpk:\n  ballast_file_size: 4KiB\n" + "".join(f"  {TUNERS[name].key}: true\n" for name in ENABLED)
SWAPPINESS = "/proc/sys/vm/swappiness"


@pytest.fixture
def host(machine, invoke, emulated_kernel):
    """A machine with `tune(*args)`, which returns the JSON output, its `stderr`, `path(name)` and `reboot()`."""
    fake = machine("bonded_mlx5")
    fake.file(CONFIG_FILE, CONFIG)
    fake.path = lambda name: Path(fake.root + name)
    files = (each for top in ("/proc", "/sys/devices") for each in fake.path(top).rglob("*"))
    kernel = {each: each.read_text() for each in files if each.is_file()}

    def tune(*args, status=0):
        done = invoke("redpanda", "tune", *args, "--root", fake.root, "--format", "json")
        assert done.status == status, done.stderr
        fake.stderr = done.stderr
        return json.loads(done.stdout or "null")

    def reboot():
        for path, text in kernel.items():
            if not path.exists() or path.read_text() != text:  # only root can write a read-only file
                path.write_text(text)
        fake.path(STATE_FILE).unlink(missing_ok=True)
        fake.file("/proc/sys/kernel/random/boot_id", "next")

    fake.tune, fake.reboot = tune, reboot
    return fake


@pytest.fixture
def deny(host, monkeypatch):
    """A function that hides paths from this process, as permissions would from an ordinary user."""
    denied = set()

    def guarded(call):
        def guard(path, *args, **options):
            if path in denied:
                raise PermissionError(13, "Permission denied")
            return call(path, *args, **options)

        return guard

    access = os.access
    monkeypatch.setattr(builtins, "open", guarded(open))
    monkeypatch.setattr(os, "stat", guarded(os.stat))
    monkeypatch.setattr(os, "access", lambda path, mode: path not in denied and access(path, mode))
    return lambda *paths: denied.update(host.root + path for path in paths)


def layout(host):
    shown = host.tune("status", "--exit-code")["layout"]
    return shown["mode"], shown["broker_cpus"]


def problems(host, status=11):
    rows = host.tune("status", "--exit-code", status=status)["changes"]
    return {(row["tuner"], row["state"]) for row in rows if row["state"] != "in-force"}


def test_a_plain_run_keeps_the_flags_until_they_are_reset(host):
    host.tune("net,disk_irq", "--mode", "sq", "--cpu-set", "2-7", "--nic", "eth0")
    assert host.tune("net,disk_irq")["changes"] == []
    assert layout(host) == ("sq", "3-7")
    host.tune("disk_irq", "--cpu-set", "all")
    assert layout(host) == ("sq", "1-7")
    host.tune("net", "--mode", "auto")
    assert layout(host) == ("mq", "0-7")


def test_a_reboot_keeps_only_persisted_flags_and_reports_other_tuners_as_lost(host):
    host.tune("net", "--mode", "sq", "--persist")
    host.tune("net,swappiness", "--cpu-set", "4-7")
    host.reboot()
    assert problems(host) == {("net", "lost"), ("swappiness", "lost")}
    host.tune("net")
    assert problems(host) == {("swappiness", "lost")}
    host.tune("revert", "swappiness")
    assert layout(host) == ("sq", "1-7")


def test_a_tuner_that_fails_at_boot_is_reported_until_it_succeeds(host, invoke):
    host.tune("net", "--nic", "eth0", "--persist")
    host.reboot()
    host.path("/sys/class/net/eth0").rename(host.path("/eth0"))
    host.tune("net", "--nic", "eth0", status=1)
    assert problems(host) == {("net", "failed")}
    assert "net: network interface eth0 not found" in invoke("redpanda", "check", "--root", host.root).stdout
    host.path("/eth0").rename(host.path("/sys/class/net/eth0"))
    assert problems(host) == {("net", "drifted")}
    host.tune("net")
    assert problems(host, 0) == set()


@pytest.mark.parametrize("flag", [("--nic", "eht0"), ("--cpu-set", "99")])
def test_a_flag_that_cannot_work_is_not_stored(host, flag):
    host.tune("net", "--mode", "sq", "--persist")
    host.tune("all", *flag, "--persist", status=1)
    commands = boot_unit.commands_of(host.path(persist.UNIT).read_text())
    assert [each.flags for each in commands if "net" in each.tuners] == [(("--mode", "sq"),)]
    assert host.tune("net")["changes"] == []


def test_named_disks_do_not_replace_those_of_the_data_directory(host):
    host.tune("disk_nomerges", "--disks", "nvme0n1")
    host.tune("disk_nomerges")
    assert host.path("/sys/block/nvme1n1/queue/nomerges").read_text().strip() == "2"


@pytest.mark.parametrize(("flags", "mode"), [((), "write back"), (("--persist",), "write through")])
def test_disabled_flushes_are_repeated_only_if_persisted_and_only_on_their_disk(host, flags, mode):
    host.tune("disk_write_cache", "--write-back-cache", "off", "--disks", "nvme0n1", *flags)
    host.tune("all", "--persist")
    host.reboot()
    host.tune("all")
    modes = [host.path(f"/sys/block/nvme{n}n1/queue/write_cache").read_text().strip() for n in (0, 1)]
    assert modes == [mode, "write back"]
    assert host.path(persist.UDEV).read_text().count("write through") == len(flags)


@pytest.mark.parametrize("order", [("net", "cpu_latency"), ("cpu_latency", "net")])
def test_revert_removes_only_its_tuner_from_the_state_file(host, order):
    before = snapshot_tree(host.root)
    host.tune(*order, "--mode", "sq")
    host.tune("revert", order[0])
    assert problems(host, 0) == set()
    assert len(session.state_of(host.kernel())) == 1
    host.tune("revert", order[1])
    assert snapshot_tree(host.root) == before


def test_a_value_that_was_already_right_is_monitored_until_it_is_reverted(host):
    host.file(SWAPPINESS, "1")
    host.tune("swappiness")
    host.file(SWAPPINESS, "30")
    assert problems(host) == {("swappiness", "drifted")}
    host.tune("revert")
    assert not host.path("/var/lib/rpk").exists()


def test_a_plain_run_corrects_a_udev_rule_that_would_undo_it(host):
    host.tune("disk_nomerges", "--persist")
    host.file("/sys/devices/virtual/block/md0/md/level", "raid5")
    host.tune("disk_nomerges")
    assert 'nvme0n1", ATTR{queue/nomerges}="2"' not in host.path(persist.UDEV).read_text()
    assert problems(host, 0) == set()


def test_an_ordinary_user_sees_drift_without_the_journal_and_the_configuration(host, deny):
    host.file(CONFIG_FILE, CONFIG + "  kafka_api: {sasl: {password: hunter2}}")
    umask = os.umask(0o077)
    try:
        host.tune("all", "--persist")
    finally:
        os.umask(umask)
    stored = host.path(INTENT_FILE)
    assert [each.stat().st_mode & 0o7 for each in (stored, *stored.parents[:2])] == [4, 5, 5]
    assert "hunter2" not in stored.read_text()
    deny(journal.FILE, CONFIG_FILE)
    assert problems(host, 0) == set()
    deny("/var/lib/redpanda/data/ballast")
    assert problems(host, 4) == {("ballast_file", "unknown")}
    host.file(SWAPPINESS, "30")
    host.path(persist.LINK).unlink()
    assert problems(host) == {("ballast_file", "unknown"), ("swappiness", "drifted"), ("persist", "drifted")}


def test_an_unreadable_journal_is_not_an_empty_one(host, deny):
    host.tune("swappiness")
    host.path(INTENT_FILE).unlink()
    host.tune("net")
    deny(journal.FILE)
    assert problems(host, 4) == {("swappiness", "unknown")}
    host.path(INTENT_FILE).unlink()
    host.tune("status", status=4)
    host.tune("revert", "--dry-run", status=4)


def test_a_host_without_an_intent_keeps_the_flags_of_its_boot_service(host):
    before = snapshot_tree(host.root)
    host.tune("all", "--mode", "sq", "--nic", "eth1", "--persist")
    host.path(INTENT_FILE).unlink()
    assert problems(host, 0) == set()
    assert host.tune("all")["changes"] == []
    assert layout(host) == ("sq", "1-7")
    host.tune("revert")
    assert snapshot_tree(host.root) == before


@pytest.mark.parametrize("text", ["", "[]", '{"version": 2}', '{"version": 1, "applied": {"mode": "x"}}'])
def test_an_invalid_intent_is_kept_and_blocks_neither_check_nor_revert(host, invoke, text):
    host.tune("swappiness")
    host.path(INTENT_FILE).write_text(text)
    tuned = snapshot_tree(host.root)
    host.tune("status", status=1)
    host.tune("all", status=1)
    assert snapshot_tree(host.root) == tuned
    assert "CONDITION" in invoke("redpanda", "check", "--root", host.root).stdout
    host.tune("revert")
    assert (host.path(SWAPPINESS).read_text(), host.path(INTENT_FILE).read_text()) == ("60\n", text)


def test_the_intent_copies_every_key_that_the_parameters_read():
    keys = set()

    class Section(dict):
        def get(self, key):
            keys.add(key)

    session.read_parameters(Section(), session.TuneFlags(), CONFIG_FILE, "/data")
    assert keys == set(session.PARAMETER_KEYS)


def test_an_unpersisted_interface_is_lost_although_another_is_persisted(host):
    host.tune("net", "--nic", "eth0")
    host.tune("net", "--nic", "eth1", "--persist")
    host.reboot()
    host.tune("net", "--nic", "eth1")
    assert problems(host) == {("net", "lost")}
    assert any("eth0" in row["path"] for row in host.tune("net")["changes"])
    assert problems(host, 0) == set()


def test_a_tuner_is_still_monitored_after_it_was_disabled(host, invoke):
    host.tune("net", "--persist")
    host.file(CONFIG_FILE, "")
    host.reboot()
    host.tune("net")
    assert problems(host) == {("net", "lost")}
    assert "tune revert net" in invoke("redpanda", "tune", "status", "--root", host.root).stdout


@pytest.mark.parametrize("tuned_again", [False, True])
def test_revert_keeps_the_operators_edit_of_the_irqbalance_options(host, tuned_again):
    options, edit = "/etc/default/irqbalance", "IRQBALANCE_BANNED_CPULIST=0"
    host.file("/proc/700/comm", "irqbalance")
    host.file(options, 'OPTIONS="--banirq=5"')
    host.tune("disk_irq")
    host.file(options, host.path(options).read_text() + edit)
    if tuned_again:
        host.tune("net")
    host.tune("revert")
    assert host.path(options).read_text() == f'OPTIONS="--banirq=5"\n{edit}\n'


@pytest.mark.parametrize(
    ("path", "names"),
    [
        ("/var/lib/redpanda/data/ballast", {"ballast_file"}),
        (STATE_FILE, {"other_tuning"}),
        (
            "/var/lib/redpanda/data",
            {"free_space", "filesystem", "nomerges", "scheduler", "disk_irq_affinity"},
        ),
    ],
)
def test_check_reports_what_permissions_hide_as_unknown(host, invoke, deny, path, names):
    def results():
        checks = json.loads(invoke("redpanda", "check", "--root", host.root, "--format", "json").stdout)
        return {(row["name"], row["passed"]) for row in checks["checks"]}

    host.tune("all")
    as_root = results()
    deny(path)
    changed = results() - as_root
    assert changed >= {(name, None) for name in names}
    assert {passed for _, passed in changed} == {None}
    assert (
        f"no permission to read {path}"
        in invoke("redpanda", "tune", "all", "--dry-run", "--root", host.root).stderr
    )


def nic_cpus(host):
    nodes = host.tune("status", "--exit-code")["layout"]["nodes"]
    return {
        each["device"]: each["cpus"] for node in nodes for each in node["interrupts"] if each["kind"] == "nic"
    }


@pytest.mark.parametrize("has_intent", [True, False])
def test_each_nic_keeps_its_cpu_set_until_a_run_names_no_device(host, has_intent):
    host.tune("net", "--mode", "sq", "--nic", "eth0", "--cpu-set", "0-3", "--persist")
    host.tune("net", "--nic", "eth1", "--cpu-set", "4-7", "--persist")
    assert host.tune("net", "--nic", "eth0,eth1")["changes"] == []
    host.tune("all", "--persist")
    if not has_intent:
        host.path(INTENT_FILE).unlink()
    host.reboot()
    for args in boot_commands(host):
        host.tune(*args)
    assert (nic_cpus(host), layout(host)) == ({"eth0": "0", "eth1": "4"}, ("sq", "1-3,5-7"))
    host.tune("net", "--cpu-set", "2-5")
    assert (nic_cpus(host), layout(host)) == ({"eth0": "2", "eth1": "2"}, ("sq", "3-5"))


def test_an_intent_without_device_cpu_sets_keeps_its_set_for_its_devices(host):
    host.tune("net", "--nic", "eth0", "--mode", "sq")
    host.tune("net", "--cpu-set", "1-3")
    stored = json.loads(host.path(INTENT_FILE).read_text())
    del stored["applied"]["device_cpu_sets"], stored["persisted"]["device_cpu_sets"]
    host.file(INTENT_FILE, json.dumps(stored))
    host.tune("net", "--nic", "eth1", "--cpu-set", "4-7")
    assert (nic_cpus(host), layout(host)) == ({"eth0": "1", "eth1": "4"}, ("sq", "2-3,5-7"))


@pytest.mark.parametrize(
    ("tuner", "flag", "absent", "present", "directory"),
    [("net", "--nic", "eth0", "eth1", "net"), ("disk_nomerges", "--disks", "nvme0n1", "nvme1n1", "block")],
)
def test_an_absent_device_is_reported_until_a_new_one_is_named(host, tuner, flag, absent, present, directory):
    host.tune(tuner, flag, f"{absent},{present}", "--persist")
    host.reboot()
    link = host.path(f"/sys/class/{directory}/{absent}")
    link.rename(host.path("/detached"))
    assert any(present in row["path"] for row in host.tune(*boot_commands(host)[0], status=1)["changes"])
    host.tune(tuner, flag, present)  # as another command of the boot service would
    host.tune(tuner, flag, "typo", "--persist", status=1)
    assert problems(host) == {(tuner, "failed")}
    assert boot_commands(host)[0] == [tuner, flag, f"{absent},{present}"]
    host.path("/detached").rename(link.with_name("new"))
    host.tune(tuner, flag, "new")
    assert f"forgets {absent}" in host.stderr and "add --persist" in host.stderr
    host.tune(tuner, flag, "new", "--persist")
    assert {args[-1] for args in boot_commands(host)} == {present, "new"}
    assert problems(host, 0) == set()


@pytest.mark.parametrize("persist", [(), ("--persist",)])
@pytest.mark.parametrize(
    ("tuner", "flag", "absent", "present", "directory"),
    [("net", "--nic", "eth0", "eth1", "net"), ("disk_nomerges", "--disks", "nvme1n1", "nvme0n1", "block")],
)
def test_a_retired_device_is_no_failure_and_is_tuned_if_it_returns(
    host, tuner, flag, absent, present, directory, persist
):
    link, detached = host.path(f"/sys/class/{directory}/{absent}"), host.path("/detached")
    host.tune(tuner, flag, f"{absent},{present}", *persist)
    link.rename(detached)
    assert problems(host) == {(tuner, "failed")}
    host.tune(tuner, flag, present, *persist)
    assert "its absence is no failure" in host.stderr
    assert problems(host, 0) == set()
    if persist:
        host.reboot()
        for arguments in boot_commands(host):
            host.tune(*arguments)
        assert problems(host, 0) == set()
    host.tune(tuner)

    host.tune(tuner, flag, f"{absent},{present}", *persist, status=1)
    assert problems(host) == {(tuner, "failed")}
    host.tune(tuner, flag, present, *persist)

    detached.rename(link)
    if persist:
        host.reboot()
        assert any(absent in row["path"] for row in host.tune(tuner)["changes"])
    host.tune(tuner)
    link.rename(detached)
    assert problems(host) == {(tuner, "failed")}


def test_only_its_own_tuner_retires_a_disk_and_check_then_omits_it(host, invoke):
    host.file(CONFIG_FILE, "rpk: {tune_disk_nomerges: true, tune_disk_scheduler: true}")
    host.tune("disk_nomerges", "--disks", "nvme0n1,/dev/nvme1n1")
    host.path("/sys/class/block/nvme1n1").unlink()
    host.tune("disk_scheduler", "--disks", "nvme0n1")
    assert problems(host) == {("disk_nomerges", "failed")}
    assert "/dev/nvme1n1" in invoke("redpanda", "check", "--root", host.root, "--format", "json").stdout
    host.tune("disk_nomerges", "--disks", "nvme0n1")
    assert "/dev/nvme1n1" not in invoke("redpanda", "check", "--root", host.root, "--format", "json").stdout


def test_a_run_for_part_of_the_other_devices_retires_nothing(host):
    host.tune("net", "--nic", "eth0,eth1,bond0")
    host.path("/sys/class/net/bond0").unlink()
    host.tune("net", "--nic", "eth0")
    assert "repeat its tuning command without it\n" in host.stderr
    assert problems(host) == {("net", "failed")}


@pytest.mark.parametrize("name", ["nvme0n1", "/dev/disk/by-id/nvme-1"])
def test_a_run_for_a_stored_disk_keeps_an_absent_one_that_is_not_persisted(host, name):
    host.link("/dev/disk/by-id/nvme-1", "../../nvme0n1")
    host.tune("disk_nomerges", "--disks", "nvme0n1,nvme1n1")
    host.path("/sys/class/block/nvme1n1").unlink()
    host.tune("disk_nomerges", "--disks", name)
    assert "nvme1n1" in host.path(INTENT_FILE).read_text()
    assert problems(host, 0) == set()


def test_a_run_warns_about_lost_cpus_and_omitted_nics(host):
    host.tune("net", "--nic", "eth1", "--cpu-set", "2-7")
    assert "takes CPUs 0-1" in host.stderr and "eth0" not in host.stderr
    host.tune("net")
    assert "not tuning eth0" in host.stderr and "takes CPUs" not in host.stderr


def test_the_automatic_layout_fits_the_shards_and_an_explicit_one_is_reported(host, invoke, monkeypatch):
    settings = "  smp: 8\n  allow_dedicated_interrupt_mode: true\n  cores_per_dedicated_interrupt_core: 8"
    host.file(CONFIG_FILE, CONFIG + settings)
    host.tune("all")
    assert layout(host) == ("mq", "0-7")
    host.tune("net", "--mode", "sq")
    assert "the shard count is 8" in host.stderr
    assert problems(host) == {("net", "failed")}
    monkeypatch.setattr(summary, "is_terminal", lambda stream: True)
    text = invoke("redpanda", "tune", "status", "--root", host.root).stdout
    assert text.index("net failed") < text.index("NUMA") < text.index("broker CPUs") < text.index("in-force")


def test_the_only_cpu_set_is_inherited_and_stored_where_earlier_releases_read_it(host):
    host.tune("net", "--nic", "eth0", "--cpu-set", "2-3", "--persist")
    assert json.loads(host.path(INTENT_FILE).read_text())["persisted"]["cpu_set"] == "2-3"
    host.tune("net", "--nic", "eth1")
    assert nic_cpus(host) == {"eth0": "2-3", "eth1": "2-3"}


@pytest.mark.parametrize(("cpu_set", "broker"), [("4-7", "4-7"), ("0-1", "0-1"), ("all", "0-7")])
@pytest.mark.parametrize(
    ("tuner", "first", "second"),
    [
        ("net", (), ("--nic", "eth0,eth1")),
        ("net", ("--nic", "bond0"), ("--nic", "eth0,eth1")),
        ("disk_irq", (), ("--disks", "md0")),
        ("disk_irq", ("--disks", "nvme0n1"), ("--dirs", "/var/lib/redpanda/data")),
    ],
)
def test_naming_a_device_replaces_the_set_that_it_had(host, tuner, first, second, cpu_set, broker):
    host.tune(tuner, *first, "--cpu-set", "0-3", "--persist")
    host.tune(tuner, *second, "--cpu-set", cpu_set, "--persist")
    assert "keeps CPUs" not in host.stderr
    tuned = session.state_of(host.kernel())
    assert layout(host) == ("mq", broker)
    assert bool(tuned["cpusets"]) == (cpu_set != "all")
    host.reboot()
    for args in boot_commands(host):
        host.tune(*args)
    assert session.state_of(host.kernel()).get("cpusets", {}) == tuned["cpusets"]
    assert host.tune(tuner)["changes"] == []


def test_the_default_set_lasts_until_every_default_nic_is_named(host):
    host.tune("net", "--cpu-set", "0-3")
    host.tune("net", "--nic", "eth0", "--cpu-set", "4-5")
    assert "warning: the broker keeps CPUs 0-3 outside --cpu-set 4-5" in host.stderr
    assert layout(host) == ("mq", "0-5")
    host.tune("net", "--nic", "eth1", "--cpu-set", "6-7")
    assert (nic_cpus(host), layout(host)) == ({"eth0": "4-5", "eth1": "6-7"}, ("mq", "4-7"))


def test_a_new_default_nic_is_tuned_with_the_set_that_replaced_the_default_one(host):
    link = host.path("/sys/class/net/eth1")
    link.rename(host.path("/detached"))
    host.tune("net", "--cpu-set", "0-3")
    host.tune("net", "--nic", "eth0", "--cpu-set", "4-7")
    host.path("/detached").rename(link)
    host.tune("net")
    assert (nic_cpus(host), layout(host)) == ({"eth0": "4-7", "eth1": "4-7"}, ("mq", "4-7"))


def test_a_default_nic_that_comes_up_late_keeps_its_persisted_set(host):
    host.tune("net", "--cpu-set", "0-3", "--persist")
    host.tune("net", "--nic", "eth0", "--cpu-set", "4-7", "--persist")
    host.reboot()
    link = host.path("/sys/class/net/eth1")
    link.rename(host.path("/detached"))
    for args in boot_commands(host):
        host.tune(*args)
    host.path("/detached").rename(link)
    host.tune("net")
    assert (nic_cpus(host), layout(host)) == ({"eth0": "4-7", "eth1": "0-3"}, ("mq", "0-7"))


def test_the_set_of_a_reverted_tuner_does_not_outlast_a_new_one(host):
    host.tune("net", "--nic", "eth0", "--cpu-set", "0-3")
    host.tune("disk_irq", "--disks", "nvme0n1", "--cpu-set", "4-7")
    host.tune("revert", "disk_irq")
    host.tune("net", "--nic", "eth0", "--cpu-set", "0-1")
    assert layout(host) == ("mq", "0-1")


def test_the_advice_about_kept_cpus_moves_the_broker(host):
    host.tune("all", "--nic", "eth0", "--cpu-set", "0-3")
    host.tune("net", "--nic", "eth0", "--cpu-set", "4-7")
    host.tune(*host.stderr.partition("to move those too, run rpk redpanda tune ")[2].splitlines()[0].split())
    assert (layout(host), "keeps CPUs" in host.stderr) == (("mq", "4-7"), False)


def test_a_run_with_a_mistyped_name_replaces_no_set(host):
    host.tune("net", "--cpu-set", "0-3")
    host.tune("net", "--nic", "bond0,typo", "--cpu-set", "4-7", status=1)
    host.tune("net")
    assert nic_cpus(host) == {"eth0": "0-3", "eth1": "0-3"}


def test_a_reverted_device_returns_to_its_set_while_another_has_it(host):
    host.tune("disk_irq", "--disks", "nvme1n1", "--cpu-set", "2-3")
    host.tune("disk_irq", "--disks", "nvme0n1", "--cpu-set", "4-7")
    host.tune("net", "--nic", "eth1", "--cpu-set", "4-7")
    host.tune("revert", "net")
    host.tune("disk_irq", "--disks", "nvme1n1", "--cpu-set", "0-1")
    host.tune("net", "--nic", "eth1")
    assert nic_cpus(host) == {"eth1": "4-7"}


def test_persisting_a_tried_disk_replaces_an_absent_one(host):
    host.tune("disk_nomerges", "--disks", "nvme1n1", "--persist")
    host.tune("disk_nomerges", "--disks", "nvme0n1")
    host.path("/sys/class/block/nvme1n1").unlink()
    host.tune("disk_nomerges", "--disks", "nvme0n1", "--persist")
    assert boot_commands(host) == [["disk_nomerges", "--disks", "nvme0n1"]]


def test_moving_one_nic_succeeds_and_names_another_that_is_absent(host):
    host.tune("net", "--nic", "eth0", "--cpu-set", "0-1", "--persist")
    host.tune("net", "--nic", "eth1", "--cpu-set", "2-3", "--persist")
    host.path("/sys/class/net/eth1").unlink()
    host.tune("net", "--nic", "eth0", "--cpu-set", "4-5", "--persist")
    assert "eth1 is not on this host, and stays in the stored tuning" in host.stderr
    assert ["net", "--nic", "eth1", "--cpu-set", "2-3"] in boot_commands(host)
    assert ("net", "failed") in problems(host)

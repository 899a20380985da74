"""Reads and writes the file that holds the tuning intent. Every user can read it."""

import json
from collections.abc import Sequence
from dataclasses import asdict, replace

from rpk.out.errors import OperationFailed
from rpk.system import files
from rpk.system.host import HostReader
from rpk.system.host_writer import HostWriter
from rpk.tune import config_copy, persist
from rpk.tune.boot_unit import commands_of
from rpk.tune.intent import VERSION, Intent, Tuning, cpu_mask
from rpk.tune.irq.modes import parse_mode
from rpk.tune.journal import Entry
from rpk.tune.parameters import INTENT_FILE
from rpk.tune.tuners.table import TUNERS


def boot_id_of(host: HostReader) -> str:
    return host.read("/proc/sys/kernel/random/boot_id") or ""


def read_intent(host: HostReader) -> Intent:
    """Return the intent of this boot. Raises OperationFailed if its file is unreadable or invalid."""
    text = files.read_text(host.at(INTENT_FILE))
    return intent_of_boot_unit(host) if text is None else _decode(text).in_boot(boot_id_of(host))


def intent_of_boot_unit(host: HostReader) -> Intent:
    """Return the intent of a host without an intent file: what an earlier release or a script has persisted."""
    tuning = Tuning()
    for command in commands_of(host.read(persist.UNIT) or ""):
        given = dict(command.flags)
        selections = command.reading(config_copy.original_of(host, command.config)).selections()
        later = tuning.with_cpu_set(given.get("--cpu-set", ""), tuning.cpu_set_scope(selections))
        tuning = tuning.merged(replace(later, mode=given.get("--mode", tuning.mode), selections=selections))
    return Intent(boot_id=boot_id_of(host), applied=tuning, persisted=tuning)


def write_intent(host: HostWriter, intent: Intent, entries: Sequence[Entry]) -> None:
    """Store the intent, or delete its file if no tuner remains. The caller holds the lock of the journal."""
    used = {each.config for each in (*intent.applied.selections, *intent.persisted.selections)}
    journaled = {entry.tuner for entry in entries if entry.tuner in TUNERS and len(entry.owners) <= 1}
    intent = replace(
        intent,
        configs={path: settings for path, settings in intent.configs.items() if path in used},
        journal_only=tuple(sorted(journaled - intent.applied.tuners)),
        retired=tuple(
            sorted((intent.applied.devices | intent.persisted.devices).intersection(intent.retired))
        ),
    )
    try:
        if used:
            host.replace_file(INTENT_FILE, json.dumps(asdict(intent), indent=2, default=str) + "\n", 0o644)
        elif host.exists(INTENT_FILE):
            host.delete_file(INTENT_FILE)
    except OSError as error:
        raise OperationFailed(
            f"cannot write {INTENT_FILE}",
            cause=error.strerror or str(error),
            hint="make its directory writable, then run the command again",
        ) from error


def _decode(text: str) -> Intent:
    import msgspec

    from engine.base.nesting import check_depth

    try:
        check_depth(text)
        data = msgspec.json.decode(text, type=dict)
        if msgspec.convert(data.get("version"), int) > VERSION:
            raise OperationFailed(
                f"{INTENT_FILE} was written by a newer version of rpk",
                hint="use that version of rpk to tune this host",
                name="INTENT_NEWER",
            )
        intent = msgspec.convert(data, Intent)
        for tuning in (intent.applied, intent.persisted):
            parse_mode(tuning.mode)
            for cpu_set in (tuning.cpu_set, *dict(tuning.device_cpu_sets).values()):
                cpu_mask(cpu_set)
            for each in tuning.selections:
                if each.tuner not in TUNERS or each.write_back_cache not in ("", "on", "off"):
                    raise ValueError(f"unrecognized selection for tuner {each.tuner!r}")
    except (msgspec.DecodeError, ValueError) as error:
        raise OperationFailed(
            f"{INTENT_FILE} is invalid",
            cause=str(error),
            hint="delete it, then run rpk redpanda tune again with your flags",
            name="INTENT_DAMAGED",
        ) from error
    return intent

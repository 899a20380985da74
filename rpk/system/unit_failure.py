"""Explains from a unit's properties why systemd did not get as far as running its program, which then logs nothing."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from rpk.system.polling import Polling

Show = Callable[..., Mapping[str, str]]
"""Takes a unit and the names of properties, and returns their values, as `systemd.properties` does."""

SETTLE_S = 5.0
POLL_S = 0.2
_NAMES = (
    "ActiveState", "SubState", "Job", "NRestarts", "LoadState", "Result", "ExecMainCode", "ExecMainStatus", "User", "Group",
    "ConditionResult", "ConditionTimestampMonotonic", "AssertResult", "AssertTimestampMonotonic", "Requires",
    "ExecMainStartTimestampMonotonic",
)  # fmt: skip
_EXITED = "1"
"""CLD_EXITED, in ExecMainCode."""
_SETUP_STATUSES = range(200, 246)
"""The exit statuses of systemd's own steps before it executes a program; see systemd.exec(5)."""
_COMMON_STEPS = {
    200: ("CHDIR", "enter the working directory"),
    203: ("EXEC", "execute the program"),
    205: ("LIMITS", "set the resource limits"),
    209: ("STDOUT", "open the standard output"),
    216: ("GROUP", "find or set the groups"),
    217: ("USER", "find or set the user"),
    218: ("CAPABILITIES", "set the capabilities"),
    219: ("CGROUP", "set up the control group"),
    226: ("NAMESPACE", "set up the namespaces"),
    238: ("STATE_DIRECTORY", "set up the state directory"),
    243: ("CREDENTIALS", "load the credentials"),
}
_RESULTS = {
    "resources": "systemd lacks a resource of the unit, such as an EnvironmentFile",
    "start-limit-hit": "the unit was started too often",
    "exec-condition": "an ExecCondition command of the unit failed",
}


class Failure(NamedTuple):
    """systemd's reason, and the next step."""

    cause: str
    hint: str


def diagnose(unit: str, show: Show, reinstall: str) -> Failure | None:
    """Return why the unit's last start ended before its program ran, or None. `reinstall` is the command that writes it."""
    values = _settled(unit, show)
    if values["ActiveState"] == "active" or (values["ActiveState"] == "inactive" and values["Job"]):
        return None
    details = f"see systemctl status {unit} and systemctl cat {unit}"
    status = int(values["ExecMainStatus"] or 0)
    if values["ExecMainCode"] == _EXITED and status in _SETUP_STATUSES:
        name, step = _COMMON_STEPS.get(status, ("", "set up the process"))
        hint = details
        if name in ("USER", "GROUP"):
            account = ", ".join(f"{key}={values[key]}" for key in ("User", "Group") if values[key])
            step, hint = f"{step} ({account})", f"run {reinstall} again; if that does not help, {details}"
        elif name == "EXEC":
            hint = f"check the program's path, mode and SELinux label (ls -lZ); {details}"
        return Failure(f"systemd could not {step}: status {status}{name and '/'}{name}", hint)
    cause = _unit_cause(values) or _missing_requirement(values, show)
    return Failure(cause, details) if cause else None


def _settled(unit: str, show: Show) -> Mapping[str, str]:
    """Read the properties. Each automatic restart clears the last result, so wait for its preparation to end."""
    values = show(unit, *_NAMES)
    if values["SubState"] == "start-pre" and int(values["NRestarts"] or 0):
        for _ in Polling(SETTLE_S, POLL_S):
            was_preparing, values = values["SubState"] == "start-pre", show(unit, *_NAMES)
            if not was_preparing:
                break
    return values


def _unit_cause(values: Mapping[str, str]) -> str | None:
    result = values["Result"]
    if values["LoadState"] in ("masked", "bad-setting", "error"):
        return f"systemd cannot load the unit: {values['LoadState']}"
    if result not in ("", "success") and values["ExecMainStartTimestampMonotonic"] == "0":
        return f"{_RESULTS.get(result, 'an ExecStartPre command of the unit failed')}: result {result}"
    for check in ("Condition", "Assert"):
        if values[f"{check}Result"] == "no" and int(values[f"{check}TimestampMonotonic"] or 0):
            return f"systemd did not start the unit, because one of its {check} settings is not met"
    return None


def _missing_requirement(values: Mapping[str, str], show: Show) -> str | None:
    if values["ActiveState"] != "inactive":
        return None
    # systemctl quotes a name that has escapes, as that of a mount with a dash in its path.
    for required in (word.strip('"').replace("\\\\", "\\") for word in values["Requires"].split()):
        state = show(required, "ActiveState")["ActiveState"]
        # A mount whose device is missing stays inactive.
        if state == "failed" or (state == "inactive" and required.endswith(".mount")):
            return f"the unit requires {required}, which is {state}"
    return None

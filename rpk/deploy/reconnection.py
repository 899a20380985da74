"""Steps on a host that continue after a lost SSH connection."""

from collections.abc import Callable

from rpk.config.run import Run
from rpk.deploy.host_setup import STEP_S, HostSetup, wait_active
from rpk.deploy.servers import Server
from rpk.system.polling import Polling
from rpk.system.remote import ConnectionLost, Remote

RECONNECT_S = 120.0
PAUSE_S = 2.0
_LOOK = 'echo "$(systemctl is-active redpanda) $(systemctl show --property MainPID --value redpanda)"'


def reconnecting[T](
    run: Run, host: Remote, step: Callable[[], T], resume: Callable[[], T] | None = None
) -> T:
    """Run `step`. If the connection is lost, try `resume`, by default `step`, until the host responds again.

    Raises ConnectionLost after `RECONNECT_S`.
    """
    try:
        return step()
    except ConnectionLost as error:
        last = error
    run.out.notice(f"lost the SSH connection to {host.name}; reconnecting for up to {RECONNECT_S:g} s")
    for _ in Polling(RECONNECT_S, PAUSE_S, run.is_out_of_time):
        try:
            return (resume or step)()
        except ConnectionLost as error:
            last = error
    raise ConnectionLost(
        f"lost the SSH connection to {host.name}, so the state of its broker is unknown",
        cause=last.cause,
        hint=f"check rpk cluster health; when ssh {host.name} works again, run the same command to resume",
    ) from last


def run_script(run: Run, host: Remote, script: str, stdin: str = "") -> str:
    """Run a short script that may be repeated, and return its output."""
    return reconnecting(run, host, lambda: host.run(script, timeout_s=STEP_S, stdin=stdin))


def restart_broker(run: Run, server: Server, program: str, preparation: str = "true") -> None:
    """Run the repeatable script `preparation`, restart the service once, and wait until the broker is ready.

    Raises ConnectionLost if the outcome is unknown, and another RpkError if the broker does not start.
    """
    host, setup = server.remote, HostSetup(server, program)
    _, _, old_process = run_script(run, host, _LOOK).strip().partition(" ")

    def look_and_continue() -> None:
        # systemd completes a restart that it has accepted, whatever happens to the session that requested it.
        state, _, process = host.run(_LOOK, timeout_s=STEP_S).strip().partition(" ")
        is_underway = state == "deactivating" or (state == "activating" and process == "0")
        if is_underway or process not in (old_process, "0", ""):
            wait_active([setup], run.out.warning)
        else:
            setup.restart(preparation)

    reconnecting(run, host, lambda: setup.restart(preparation), look_and_continue)

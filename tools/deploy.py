"""`make deploy`: bootstrap a cluster from this checkout, then compile the broker and upgrade to it.

Each run derives its work from what the hosts run, so the same command finishes an interrupted one. Only
`rpk cluster bootstrap` and `rpk cluster upgrade` change the hosts.
"""

import argparse
import os
import shlex
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from rpk.config.keys import KEYS
from rpk.config.run import Run
from rpk.deploy import privileges, servers
from rpk.deploy.bootstrap import choose_hosts
from rpk.deploy.cluster_setup import ClusterSetup
from rpk.deploy.release import open_release
from rpk.deploy.rolling import HEALTHY_S, wait_healthy
from rpk.deploy.servers import Server
from rpk.deploy.upgrade import running_version
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.system import sudo
from rpk.system.installation import DIRECTORY, LAUNCHER
from tools import compilation, dist_record
from tools.package_version import identify

ROOT = compilation.ROOT
RPK = str(Path(sys.executable).with_name("rpk"))
EXECUTABLE = "dist/rpk"
THIS_HOST = "localhost"


class Installed(NamedTuple):
    """The release of a host's service."""

    version: str
    """The package version, which identifies the commit."""
    is_compiled: bool
    """Whether the running broker has compiled modules."""


def installed_on(server: Server) -> Installed:
    """Return the release of the service on a member of the cluster."""
    tree = shlex.quote(f"{DIRECTORY}/{running_version(server)}")
    header = rf"sed -n '2{{s/^# rpk \([^- ]*\).*/\1/p;q}}' {shlex.quote(server.service_program or '')}"
    modules = f"ls {tree}/lib/*/site-packages/engine/_cython*.so"
    output = server.remote.run(
        f'echo "$({header})"; {modules} 2>/dev/null; true', timeout_s=servers.INSPECT_S
    )
    version, _, listed = output.partition("\n")
    return Installed(version, is_compiled=bool(listed.strip()))


def say(text: str) -> None:
    sys.stderr.write(f"{text}\n")


def make(*arguments: str) -> None:
    subprocess.run(["make", "--silent", "--no-print-directory", *arguments], check=True, stdout=sys.stderr)


def parse_flags(flags: Sequence[str]) -> argparse.Namespace:
    """Return the flags of bootstrap that the other steps need too. Raises UsageError."""
    parser = argparse.ArgumentParser(prog="ARGS", add_help=False, allow_abbrev=False)
    for name in ("--ssh-config", "--self", "--profile", "--config", "--file", "--hosts"):
        parser.add_argument(name)
    for names in (("--dry-run", "--help", "-h"), ("--local",), ("--no-input",)):
        parser.add_argument(*names, action="store_true")
    known = parser.parse_known_args(flags)[0]
    if known.file or known.hosts or known.local:
        raise UsageError(
            "ARGS cannot have --file, --hosts or --local, which make deploy sets",
            hint="list the hosts in HOSTS; to deploy another release, run rpk cluster bootstrap",
        )
    return known


class Rollout:
    """One run of `make deploy`."""

    def __init__(self, run: Run, hosts: Sequence[str], flags: Sequence[str], extras: Sequence[str]) -> None:
        self._run, self._flags, self._known = run, flags, parse_flags(flags)
        run.options.profile, run.options.config = self._known.profile, self._known.config
        run.options.no_input = self._known.no_input
        self._remote = [host for host in hosts if host != THIS_HOST]
        self._hosts_flag = ["--hosts", ",".join(self._remote)] if self._remote else []
        self._local_flag = ["--local"] if THIS_HOST in hosts else []
        self._ssh_flag = ["--ssh-config", self._known.ssh_config] if self._known.ssh_config else []
        self._targets = choose_hosts(
            self._remote, self._known.ssh_config, local=THIS_HOST in hosts, own_address=self._known.self
        )
        self._extras = extras or dist_record.extras()
        self._file = EXECUTABLE if self._remote or extras else None
        """The release to deploy; None for a copy of this installation, which needs no build."""
        self._version = identify(ROOT).version
        self._started_s = float(os.environ.get("STARTED") or time.time())

    def execute(self) -> None:
        """Bring the hosts to this commit's broker, compiled if that is possible."""
        privileges.authenticate(self._run, self._targets)
        if (ROOT / "engine" / "VERSION").read_text().strip() != self._version:
            compilation.reinstall(RPK_NO_COMPILE="1")  # git pull does not update the installed version
        members = self._members()
        if any(member.service_program != LAUNCHER for member in members):
            self._file = EXECUTABLE
        installed = servers.run_on_all(members, installed_on)
        self._require_this_commit(members, installed)
        if members:
            self._resume(members, is_compiled=all(each.is_compiled for each in installed))
        elif self._known.dry_run:
            self._bootstrap(None)
        else:
            self._create()

    def _create(self) -> None:
        if self._file:
            with ThreadPoolExecutor() as pool:
                download = pool.submit(make, "dist-tools")
                self._check_hosts()
                download.result()
        is_compiled, obstacle = compilation.is_current(), compilation.obstacle()
        if not (is_compiled or obstacle):
            say(f"The cluster starts with the interpreted broker. {self._restart_notice()}")
        elif not self._file:
            self._check_hosts()
            make("bytecode")  # this copy is the final one, and the service cannot write to it
        self._build()
        self._bootstrap(self._file)
        self._report("the cluster is ready")
        if not is_compiled:
            self._switch_to_compiled()

    def _resume(self, members: Sequence[Server], *, is_compiled: bool) -> None:
        is_complete = len(members) == len(self._targets) and all(each.is_running for each in members)
        can_compile = compilation.is_current() or not compilation.obstacle()
        if self._has_release_of(members):
            self._bootstrap(self._file)
            if not (is_compiled or self._known.dry_run):
                self._switch_to_compiled()
        elif stopped := [each.name for each in members if each.state in ("inactive", "failed")]:
            raise OperationFailed(
                f"the broker on {', '.join(stopped)} is stopped, and runs another build than this checkout's",
                hint="run sudo systemctl start redpanda there, then make deploy again",
            )
        elif is_complete and (is_compiled or not can_compile):
            wait_healthy(self._connect(members), 0, HEALTHY_S)
            kind = "compiled" if is_compiled else "interpreted"
            say(
                f"The cluster is healthy and runs another {kind} build of {self._version}; nothing was changed."
            )
            say(f"To deploy this checkout's build, and then to apply ARGS: {self._upgrade_command(members)}")
        elif self._known.dry_run:
            say(f"The hosts would be upgraded to this checkout's build. {self._restart_notice()}")
        # Bootstrap needs the release that all members run, so the upgrade comes first.
        elif self._switch_to_compiled() or not is_complete:
            self._bootstrap(self._file)

    def _switch_to_compiled(self) -> bool:
        """Compile and upgrade. Return False if this machine cannot compile."""
        if not compilation.is_current() and (obstacle := compilation.obstacle()):
            say(f"The broker is not compiled, because {obstacle}. A later make deploy compiles it.")
            return False
        say(f"\n{self._restart_notice()} Ctrl-C postpones this.")
        try:
            make("compiled", *([] if self._file else ["bytecode"]))
            self._build()
            if identify(ROOT).version != self._version:
                raise OperationFailed("the checkout has moved to another commit during the build")
            self._upgrade()
        except BaseException:
            say(
                "The cluster keeps serving, but may still be interpreted. The same make deploy finishes the job."
            )
            raise
        self._report("every broker is compiled")
        return True

    def _members(self) -> list[Server]:
        return [
            each for each in servers.inspect_all(self._targets) if each.is_member and each.service_program
        ]

    def _require_this_commit(self, members: Sequence[Server], installed: Sequence[Installed]) -> None:
        for member, (version, _) in zip(members, installed, strict=True):
            if version != self._version:
                raise OperationFailed(
                    f"{member.name} runs {version or 'an unknown version'}, and this checkout is {self._version}",
                    cause="make deploy does not move a cluster to another commit",
                    hint=f"read docs/upgrading.md, then run: {self._upgrade_command(members)}",
                )

    def _has_release_of(self, members: Sequence[Server]) -> bool:
        if self._file and not os.path.exists(self._file):
            return False
        with open_release(self._run, self._file, "--file") as release:
            return all(member.has(release) for member in members)

    def _restart_notice(self) -> str:
        if len(self._targets) == 1:
            return "After compiling, the broker restarts once, which pauses its clients for some seconds."
        return "After compiling, the brokers restart one at a time."

    def _report(self, state: str) -> None:
        say(f"{time.time() - self._started_s:.0f} s after make deploy began, {state}.")

    def _build(self) -> None:
        """Build the executable if one is needed, with the compiled modules if they are current."""
        if self._file and not dist_record.is_current(self._extras):
            interpreted = "" if compilation.is_current() else "1"
            make("executable", f"RPK_NO_COMPILE={interpreted}", f"EXTRAS={','.join(self._extras)}")

    def _bootstrap_command(self, *flags: str) -> list[str]:
        return [RPK, "cluster", "bootstrap", *self._local_flag, *self._hosts_flag, *flags, *self._flags]

    def _bootstrap(self, file: str | None) -> None:
        command = self._bootstrap_command(*(["--file", file] if file else []))
        sudo.run_with_passwords(command, os.environ).check_returncode()

    def _check_hosts(self) -> None:
        """Run bootstrap's checks before the build. Their warnings are dropped, because the real run repeats them."""
        say("Checking the hosts.")
        done = sudo.run_with_passwords(self._bootstrap_command("--dry-run"), os.environ, capture_output=True)
        if done.returncode:
            sys.stderr.write(done.stderr)
        done.check_returncode()

    def _connect(self, members: Sequence[Server]) -> Run:
        """Return a run for the members' cluster, whichever profile is selected."""
        addresses = [each.configured[1] or each.address for each in members]
        cluster = ClusterSetup(self._run, addresses, members[0].cluster)
        cluster.connect()
        return cluster.run

    def _upgrade_arguments(self, members: Sequence[Server]) -> list[str]:
        """Return the arguments of the upgrade. With --hosts, it refuses a cluster that has other hosts."""
        names = {each.name for each in members}
        hosts = ",".join(host for host in self._remote if host.partition("=")[0] in names)
        to = ["--to", self._file] if self._file else []
        return ["cluster", "upgrade", *to, *(["--hosts", hosts] if hosts else []), *self._ssh_flag]

    def _upgrade_command(self, members: Sequence[Server]) -> str:
        extras = f" EXTRAS={','.join(self._extras)}" if self._extras else ""
        build = f"make dist{extras}" if self._file else "make install"
        command = [os.path.relpath(RPK), *self._upgrade_arguments(members)]
        for flag, value in (("--profile", self._known.profile), ("--config", self._known.config)):
            if value:
                command += [flag, value]
        return f"{build} && {shlex.join(command)}"

    def _upgrade(self) -> None:
        privileges.authenticate(self._run, self._targets)  # sudo's timestamp may have expired
        members = self._members()
        self._require_this_commit(members, servers.run_on_all(members, installed_on))
        run = self._connect(members)
        wait_healthy(run, 0, HEALTHY_S)  # an interrupted run may have left a broker starting
        settings = run.settings
        variables = {
            key.variable: settings.text(key.name) for key in KEYS if not settings.is_default(key.name)
        }
        command = [RPK, *self._upgrade_arguments(members), "--ignore-profile"]
        sudo.run_with_passwords(
            command, {**run.environment, **variables}, stdout=sys.stderr
        ).check_returncode()


def main(flags: Sequence[str]) -> int:
    """Deploy to the hosts in the variable HOSTS, and return the exit status."""
    run = Run()
    hosts, extras = (os.environ.get(name, "").replace(",", " ").split() for name in ("HOSTS", "EXTRAS"))
    try:
        Rollout(run, hosts, flags, extras).execute()
    except RpkError as error:
        run.out.error(error)
        return error.exit_code
    except subprocess.CalledProcessError as error:
        return error.returncode
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Simulated servers: Debian containers under systemd-nspawn on a private network, with systemd and sshd but
no Python, unless `packages` adds it.

The shared base system is built once with debootstrap and cached in ~/.cache/rpk-tests. Each server writes to
a temporary overlay and has a new file system for its data. Fake kernel trees (`tunable_host`) let its tuners
run without changing this machine.

With `is_cloud`, the administrator is outside: it reaches each server through NAT, as a sudo user with tcsh, and each
server's firewall admits only ssh until `Server.firewall` opens more. `traits` makes the servers differ in other ways.
"""

import contextlib
import os
import select
import shutil
import subprocess
import sys
import termios
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import psutil

from tests.support.machines import traits, tunable_host
from tests.support.machines.hosts import Namespace
from tests.support.machines.hosts import missing as no_network
from tests.support.machines.traits import Desk, Host

PACKAGES = "openssh-server,iproute2,systemd,systemd-sysv,sudo,tcsh"
TOOLS = ("debootstrap", "systemd-nspawn", "ssh", "ssh-keygen", "mkfs.ext4", "mkfs.xfs", "nft")
BASE = Path(os.environ.get("RPK_TEST_DEBIAN", Path.home() / ".cache" / "rpk-tests" / "debian-servers"))
SUITE = "bookworm"
BOOT_SECONDS_MAX = 120
PRIVATE, PUBLIC = "10.78.0", "203.0.113"
DOCUMENTED_RULES = (
    "tcp dport { 8081, 8082, 9092-9292, 9644-9844 } accept",
    f"ip saddr {PRIVATE}.0/24 tcp dport 33145-33345 accept",
)
_KERNEL_TREES_UNIT = """[Unit]
Before=redpanda.service rpk-tune.service ssh.service tuned.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh /etc/kernel-trees.sh
"""
_SUDO_USER = """useradd --create-home --shell "$1" --password '*' "$0" && cp -r /root/.ssh "/home/$0" &&
chown -R "$0:" "/home/$0" && echo "$0 ALL=(ALL) NOPASSWD: ALL" >"/etc/sudoers.d/$0"
"""


def missing() -> str | None:
    """Return the reason why servers cannot be simulated here, or None."""
    if reason := no_network():
        return reason
    if absent := [tool for tool in TOOLS if shutil.which(tool) is None]:
        return f"{', '.join(absent)} is not installed"
    return None if os.listdir("/sys/fs/cgroup") else "there are no control groups"


def debian(base: Path = BASE, packages: str = PACKAGES, suite: str = SUITE) -> Path:
    """A Debian root directory, built once; by default the servers'. Raises CalledProcessError if debootstrap fails."""
    if suite != SUITE:
        base = base.with_name(f"{base.name}-{suite}")
    if not base.exists():
        new = base.with_suffix(f".{os.getpid()}")
        try:
            subprocess.run(
                ["debootstrap", "--variant=minbase", f"--include={packages}", suite, new],
                check=True,
                capture_output=True,
            )
            new.rename(base)
        finally:
            shutil.rmtree(new, ignore_errors=True)
    return base


def base_system(suite: str = SUITE, packages: Sequence[str] = ()) -> Path:
    """The servers' root directory with additional Debian packages, built once for each selection."""
    return debian(BASE.with_name("-".join((BASE.name, *packages))), ",".join((PACKAGES, *packages)), suite)


class Overlay:
    """A root directory that overlays an in-memory writable layer on the Debian base."""

    def __init__(self, directory: Path, suite: str = SUITE, packages: Sequence[str] = ()) -> None:
        self.root = directory / "root"
        self._changes = directory / "changes"
        for path in (self.root, self._changes):
            path.mkdir(parents=True)
        _mount("-t", "tmpfs", "none", self._changes)
        for name in ("up", "work"):
            (self._changes / name).mkdir()
        layers = f"lowerdir={base_system(suite, packages)},upperdir={self._changes}/up,workdir={self._changes}/work"
        _mount("-t", "overlay", "none", "-o", layers, self.root)

    def close(self) -> None:
        """Unmount the overlay, discarding its changes."""
        for path in (self.root, self._changes):
            subprocess.run(["umount", "-l", path], check=False, capture_output=True)


class Server:
    """A server container that runs until `close`."""

    def __init__(self, lan: Servers, number: int, suite: str, has: Host = Host.PLAIN) -> None:
        self.traits = has
        self.address = f"{PRIVATE}.{number}"
        is_public = lan.is_cloud or Host.PUBLIC_INTERFACE in has
        self.public_address = f"{PUBLIC}.{number}" if is_public else self.address
        self.ssh_port = traits.SSH_PORT if Host.OTHER_SSH_PORT in has else 22
        self.user = traits.USER if lan.is_cloud or has & traits.OF_THE_USER else "root"
        """The administrator's login."""
        self._lan = lan
        self.name = f"server{number}"
        self._overlay = Overlay(lan.directory / self.name, suite, lan.packages)
        self.root = self._overlay.root
        self._network = Namespace()
        self._system: subprocess.Popen[bytes] | None = None
        self._disk = self.root / traits.disk_path(has).lstrip("/")
        lan.servers.append(self)  # from here on it is closed with the others
        lan.network.ip(
            "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", str(self._network.pid)
        )
        lan.network.ip("link", "set", self.name, "master", "br0", "up")
        self._network.ip("link", "set", "eth0", "up")
        self._network.ip("address", "add", f"fd78::{number}/64", "dev", "eth0", "nodad")
        self.set_address(self.address)
        if Host.PUBLIC_INTERFACE in has:
            lan.plug(self._network, "eth1", "br1", self.public_address)
            for outsider in (lan.network, lan.client):
                outsider.ip("route", "add", "prohibit", self.address)
        separator = "\n127.0.1.1 " if Host.LOOPBACK_NAME in has else " "
        (self.root / "etc" / "hosts").write_text(
            f"127.0.0.1 localhost{separator}{self.name}\n{lan.names(without=self.name)}"
        )
        (self.root / "etc" / "resolv.conf").write_text("")
        (self.root / "etc" / "hostname").write_text(self.name + "\n")
        (self.root / "etc" / "machine-id").write_text(f"{number:032x}\n")
        keys = self.root / "root" / ".ssh"
        keys.mkdir(mode=0o700, exist_ok=True)
        shutil.copy(lan.key.with_suffix(".pub"), keys / "authorized_keys")
        tunable_host.mount_new_disk(
            lan.directory / f"{self.name}.img", self._disk, "ext4" if number % 2 else "xfs"
        )
        tunable_host.write_kernel_trees(self.root, self._disk)
        (self.root / "etc" / "kernel-trees.sh").write_text(tunable_host.MOUNT_KERNEL_TREES)
        units = self.root / "etc" / "systemd" / "system"
        (units / "kernel-trees.service").write_text(_KERNEL_TREES_UNIT)
        for name in ("ssh", "redpanda", "rpk-tune", "tuned"):  # none may start with this machine's trees
            (units / f"{name}.service.requires").mkdir()
            (units / f"{name}.service.requires" / "kernel-trees.service").symlink_to(
                "../kernel-trees.service"
            )
        if self.user != "root":
            self.add_sudo_user(
                self.user, "/usr/bin/tcsh" if lan.is_cloud or Host.TCSH in has else "/bin/bash"
            )
        if lan.is_cloud or Host.FIREWALL in has:
            self.firewall()
        traits.configure(self.root, has, jump_address=lan.servers[0].address)
        self.boot()

    def ssh_settings(self, *, is_administrator: bool) -> str:
        """Return the server's section of an ssh_config(5)."""
        lines = [f"Host {self.name}", f"Port {self.ssh_port}"]
        if Host.LOOPBACK_NAME not in self.traits:
            lines.append(f"HostName {self.public_address}")
        if Host.BEHIND_JUMP_HOST in self.traits:
            lines.append(f"ProxyJump {self._lan.servers[0].name}")
        if is_administrator:
            lines.append(f"User {self.user}")
        if is_administrator and Host.BANNERS in self.traits:
            lines.append("LogLevel INFO")  # ssh's default, at which it shows banners
        return "\n  ".join(lines) + "\n"

    def attach_disk(self) -> None:
        """Let the disk of `Host.LATE_DISK` mount."""
        (self.root / traits.LATE_SIGNAL.lstrip("/")).touch()

    def add_sudo_user(self, name: str, shell: str) -> None:
        """Create a user who logs in with the network's key and needs no password for sudo."""
        subprocess.run(
            ["chroot", self.root, "sh", "-c", _SUDO_USER, name, shell], check=True, capture_output=True
        )

    def set_address(self, address: str | None) -> None:
        """Replace the private address, or remove it. The public address stays."""
        self._network.ip("-4", "address", "flush", "dev", "eth0")
        if address is not None:
            self.address = address
            self._network.ip("address", "add", f"{address}/24", "dev", "eth0")
            if self._lan.is_cloud:
                self.add_default_route()
                rules = [
                    f"ip daddr {each.public_address} dnat to {each.address}" for each in self._lan.servers
                ]
                _set_chain(self._lan.network, "type nat hook prerouting priority -100", rules)

    def add_default_route(self) -> None:
        """Make the bridge the server's gateway. It leads to no real network."""
        self._network.ip("route", "replace", "default", "via", f"{PRIVATE}.254")

    def firewall(self, *rules: str) -> None:
        """Drop inbound IPv4 connections, except for ssh and what these nftables rules decide."""
        always = ("iif lo accept", "ct state established,related accept", f"tcp dport {self.ssh_port} accept")
        _set_chain(self._network, "type filter hook input priority 0; policy drop", [*always, *rules])

    def boot(self) -> None:
        """Boot the container."""
        environment = {
            name: value for name, value in os.environ.items() if name != "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY"
        }
        has_firewall = self.traits & (Host.FIREWALL | Host.FIREWALLD)
        capabilities = "CAP_IPC_LOCK,CAP_NET_ADMIN" if has_firewall else "CAP_IPC_LOCK"
        noexec = ("/tmp", "/var/tmp") if Host.NOEXEC_TMP in self.traits else ()
        self._system = subprocess.Popen(
            [
                "systemd-nspawn", "--quiet", f"--directory={self.root}", f"--machine={self.name}", "--register=no", "--keep-unit",
                f"--network-namespace-path={self._network.path}", f"--capability={capabilities}",
                *(f"--tmpfs={path}:mode=1777,noexec" for path in noexec), "--console=pipe", "--boot",
            ],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=environment,
        )  # fmt: skip

    def power_off(self) -> None:
        """Kill the container."""
        if self._system is not None:
            # Kill the descendants too, since they would outlive systemd-nspawn.
            processes = psutil.Process(self._system.pid).children(recursive=True)
            for process in processes:
                with contextlib.suppress(psutil.NoSuchProcess):
                    process.kill()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._system.wait(10)
            self._system.kill()
            self._system.wait()
            self._system = None
            (self.root / traits.LATE_SIGNAL.lstrip("/")).unlink(missing_ok=True)

    def close(self) -> None:
        """Kill the container and remove its mounts."""
        self.power_off()
        self._network.close()
        subprocess.run(["umount", "-l", self._disk], check=False, capture_output=True)
        self._overlay.close()


class Servers:
    """A network of servers. `prefix` runs a program in the administrator's network namespace.

    The servers run the Debian releases in `suites`, in turn, with the additional `packages`. The first ones have the
    traits in `having`. `client_prefix` runs a program on an application's machine in their network.
    """

    def __init__(
        self,
        directory: Path,
        count: int,
        *,
        is_cloud: bool = False,
        suites: Sequence[str] = (SUITE,),
        packages: Sequence[str] = (),
        having: Sequence[Host] = (),
    ) -> None:
        all_traits = dict(enumerate(having, 1))
        self.packages = packages
        self.is_cloud = is_cloud
        self._names = {f"six{n}.test": f"fd78::{n}" for n in range(1, count + 1)} | {
            f"server{n}": f"{PRIVATE}.{n}" for n, has in all_traits.items() if Host.LOOPBACK_NAME in has
        }
        self.directory = directory
        self.key = directory / "key"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.key], check=True)
        self.network = Namespace()
        self.network.ip("link", "add", "br0", "type", "bridge")
        self.network.ip("address", "add", "10.78.0.254/24", "dev", "br0")
        self.network.ip("link", "set", "br0", "up")
        self.network.ip("address", "add", "fd78::254/64", "dev", "br0", "nodad")
        self.client = Namespace()
        self.plug(self.client, "eth0", "br0", f"{PRIVATE}.252")
        if any(Host.PUBLIC_INTERFACE in has for has in having):
            self.network.ip("link", "add", "br1", "up", "type", "bridge")
            self.network.ip("address", "add", f"{PUBLIC}.254/24", "dev", "br1")
            self.plug(self.client, "eth1", "br1", f"{PUBLIC}.252")
        self._proxies: list[subprocess.Popen[str]] = []
        self._outside = Namespace() if is_cloud else None
        if self._outside:
            self._connect_outside(self._outside)
        (directory / "hosts").write_text(f"127.0.0.1 localhost\n{self.names()}")
        with_names = (
            "unshare",
            "--mount",
            "sh",
            "-c",
            'mount --bind "$0" /etc/hosts && exec "$@"',
            str(directory / "hosts"),
        )
        self.prefix = (*(self._outside or self.network).prefix, *with_names)
        self.client_prefix = (*self.client.prefix, *with_names)
        self.ssh_config = directory / "ssh_config"
        self.servers: list[Server] = []
        with contextlib.ExitStack() as undo:
            undo.callback(self.close)
            for number in range(1, count + 1):
                Server(self, number, suites[(number - 1) % len(suites)], all_traits.get(number, Host.PLAIN))
            self.ssh_config.write_text(self._ssh_settings(is_administrator=False))
            # A user's configuration is written for interactive sessions.
            self.user_ssh_config = directory / "user_ssh_config"
            self.user_ssh_config.write_text(
                f"{self._ssh_settings(is_administrator=True)}  RequestTTY force\n  RemoteCommand tmux new-session -A\n"
            )
            self.wait_booted(*self.servers)
            undo.pop_all()

    def _ssh_settings(self, *, is_administrator: bool) -> str:
        hosts = "".join(each.ssh_settings(is_administrator=is_administrator) for each in self.servers)
        return (
            f"{hosts}Host *\n  User root\n  IdentityFile {self.key}\n  IdentitiesOnly yes\n"
            "  StrictHostKeyChecking no\n  UserKnownHostsFile /dev/null\n  LogLevel ERROR\n"
        )

    def names(self, without: str = "") -> str:
        """Return the lines of /etc/hosts that stand in for the network's DNS."""
        return "".join(f"{address} {name}\n" for name, address in self._names.items() if name != without)

    def plug(self, machine: Namespace, interface: str, bridge: str, address: str) -> None:
        """Give a machine an interface on a bridge."""
        port = f"{interface}-{machine.pid}"
        self.network.ip(
            "link", "add", port, "type", "veth", "peer", "name", interface, "netns", str(machine.pid)
        )
        self.network.ip("link", "set", port, "master", bridge, "up")
        machine.ip("address", "add", f"{address}/24", "dev", interface)
        machine.ip("link", "set", interface, "up")

    def start_proxy(self) -> str:
        """Start an HTTP proxy for the administrator that refuses every tunnel, and return its URL."""
        proxy = subprocess.Popen(
            [*self.prefix, sys.executable, "-c", traits.REFUSING_PROXY],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        )  # fmt: skip
        self._proxies.append(proxy)
        assert proxy.stdout is not None
        return proxy.stdout.readline().strip()

    def _connect_outside(self, outside: Namespace) -> None:
        """Route only the public addresses from the administrator to the servers' network."""
        self.network.ip(
            "link", "add", "wan", "type", "veth", "peer", "name", "wan", "netns", str(outside.pid)
        )
        for side, address in ((self.network, "198.51.100.1/24"), (outside, "198.51.100.2/24")):
            side.ip("address", "add", address, "dev", "wan")
            side.ip("link", "set", "wan", "up")
        outside.ip("route", "add", f"{PUBLIC}.0/24", "via", "198.51.100.1")
        subprocess.run(
            [*self.network.prefix, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"], check=True
        )

    def ssh(self, server: Server, script: str, *, check: bool = True) -> str:
        """Run a shell script on the server and return its stdout."""
        done = subprocess.run(
            [*self.prefix, "ssh", "-F", self.ssh_config, server.name, script],
            capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL, timeout=120,
        )  # fmt: skip
        assert not check or done.returncode == 0, (script, done.stdout, done.stderr)
        return done.stdout

    def empty_disk(self, server: Server) -> None:
        """Delete a server's data, as if its disk had been replaced, and restart its service."""
        data = tunable_host.DATA_DIRECTORY
        self.ssh(
            server,
            f"systemctl kill --signal KILL redpanda; systemctl stop redpanda; chown root: {data} && chmod 755 {data} && "
            f"find {data} -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -r {{}} + && systemctl start --no-block redpanda",
        )

    def copy(self, server: Server, path: Path, place: str) -> None:
        """Copy an executable to the path `place` on the server."""
        with path.open("rb") as file:
            subprocess.run(
                [*self.prefix, "ssh", "-F", self.ssh_config, server.name, f"cat >{place} && chmod 755 {place}"],
                stdin=file, check=True, timeout=120,
            )  # fmt: skip

    def wait_booted(self, *servers: Server) -> None:
        """Wait until the servers have started all their services."""
        deadline = time.monotonic() + BOOT_SECONDS_MAX
        for server in servers:
            while (state := self.ssh(server, "systemctl is-system-running", check=False).strip()) not in (
                "running",
                "degraded",
            ):
                assert time.monotonic() < deadline, f"{server.name} is {state or 'not reached'}"
                time.sleep(0.2)

    def close(self) -> None:
        """Close all servers and the network."""
        for server in self.servers:
            server.close()
        for proxy in self._proxies:
            proxy.communicate()
        self.client.close()
        self.network.close()
        if self._outside:
            self._outside.close()


def _set_chain(namespace: Namespace, hook: str, rules: list[str]) -> None:
    script = "\n".join(
        ["flush ruleset", "table ip test {", "chain rules {", f"{hook};", *rules, "}", "}", ""]
    )
    subprocess.run([*namespace.prefix, "nft", "-f", "-"], input=script, text=True, check=True)


def _mount(*argv: object) -> None:
    subprocess.run(["mount", *map(str, argv)], check=True, capture_output=True)


class Administrator:
    """An operator on the servers' network, with the rpk executable, a home directory and an SSH key."""

    def __init__(self, lan: Servers, program: Path, directory: Path, has: Desk = Desk.PLAIN) -> None:
        self.umask = traits.BUILDER_UMASK if Desk.STRICT_UMASK in has else -1
        self.home = directory / "home"
        self.home.mkdir()
        self.hosts = ",".join(server.name for server in lan.servers[:3])
        self.ssh = ("--ssh-config", str(lan.user_ssh_config))
        self._line = [*lan.prefix, str(program)]
        self.environment = {
            "HOME": str(self.home), "PATH": os.environ["PATH"], "RPK_UNPACK_DIR": str(directory / "unpacked"),
        }  # fmt: skip
        if Desk.HTTPS_PROXY in has:
            self.environment["https_proxy"] = lan.start_proxy()

    def start(self, *argv: str) -> subprocess.Popen[str]:
        """Start rpk in a process group of its own."""
        return subprocess.Popen(
            [*self._line, *argv], env=self.environment, cwd=self.home, text=True, start_new_session=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, umask=self.umask,
        )  # fmt: skip

    def at_terminal(
        self, *argv: str, prompt: str, answer: str | Callable[[], str], must_fail: bool = False
    ) -> str:
        """Run rpk on a terminal, answer each `prompt`, check its status, and return what the terminal showed."""
        keyboard, terminal = os.openpty()
        termios.tcsetwinsize(terminal, (50, 500))
        process = subprocess.Popen(
            ["setsid", "--ctty", *self._line, *argv], env=self.environment, cwd=self.home, umask=self.umask,
            stdin=terminal, stdout=terminal, stderr=terminal,
        )  # fmt: skip
        shown, answered, deadline = b"", 0, time.monotonic() + 600
        try:
            # ssh's shared connections may keep the terminal open, so its end does not show that rpk has exited.
            while True:
                assert time.monotonic() < deadline, (argv, shown.decode())
                has_exited = process.poll() is not None
                if select.select([keyboard], [], [], 0.1)[0]:
                    shown += os.read(keyboard, 1 << 16)
                elif has_exited:
                    break
                if shown.count(prompt.encode()) > answered:
                    os.write(keyboard, f"{answer() if callable(answer) else answer}\n".encode())
                    answered += 1
        finally:
            process.kill()
            process.wait()
            os.close(keyboard)
            os.close(terminal)
        assert (process.returncode != 0) == must_fail, f"{argv}\n{shown.decode()}"
        return shown.decode()

    def rpk(self, *argv: str, check: bool = True, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run rpk and wait for it to exit."""
        process = self.start(*argv)
        out, error = process.communicate(stdin, timeout=600)
        assert not check or process.returncode == 0, (argv, out, error)
        return subprocess.CompletedProcess(argv, process.returncode, out, error)

    def bootstrap(self, *argv: str) -> subprocess.CompletedProcess[str]:
        """`rpk cluster bootstrap` of the first three servers."""
        return self.rpk("cluster", "bootstrap", "--hosts", self.hosts, *self.ssh, *argv)

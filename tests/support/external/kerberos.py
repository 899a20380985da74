"""An isolated Kerberos realm for tests, served by an unprivileged MIT KDC."""

import os
import shutil
import subprocess
import time
from pathlib import Path

from tests.support.ports import free_port

REALM = "TEST.REALM"
PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"
TOOLS = ("krb5kdc", "kdb5_util", "kadmin.local", "kinit")


def missing() -> str | None:
    """Return the reason why a KDC cannot run here, or None."""
    for tool in TOOLS:
        if shutil.which(tool, path=PATH) is None:
            return f"{tool} is not installed (Debian: krb5-kdc, krb5-admin-server, krb5-user)"
    return None


class Realm:
    """A Kerberos realm and its KDC. Programs use it by running with `environment`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        directory.mkdir()
        self.port = free_port()
        self.config = directory / "krb5.conf"
        self.config.write_text(
            f"[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_lookup_realm = false\n"
            f"rdns = false\ndns_canonicalize_hostname = false\n"
            f"[realms]\n{REALM} = {{\nkdc = 127.0.0.1:{self.port}\n}}\n[domain_realm]\nlocalhost = {REALM}\n"
        )
        (directory / "kdc.conf").write_text(
            f"[kdcdefaults]\nkdc_listen = 127.0.0.1:{self.port}\nkdc_tcp_listen = 127.0.0.1:{self.port}\n"
            f"[realms]\n{REALM} = {{\ndatabase_name = {directory}/principal\nkey_stash_file = {directory}/stash\n"
            f"acl_file = {directory}/acl\n}}\n"
        )
        self.environment = {
            **os.environ,
            "PATH": PATH,
            "KRB5_CONFIG": str(self.config),
            "KRB5_KDC_PROFILE": str(directory / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{directory}/tickets",
            "KRB5RCACHENAME": "none:",
        }
        self.process: subprocess.Popen[bytes] | None = None

    def run(self, *argv: str) -> None:
        subprocess.run(argv, env=self.environment, check=True, capture_output=True, timeout=60)

    def keytab(self, principal: str) -> Path:
        """Create a principal and return the path of its keytab."""
        path = self.directory / f"{principal.replace('/', '-')}.keytab"
        self.run("kadmin.local", "-q", f"addprinc -randkey {principal}")
        self.run("kadmin.local", "-q", f"ktadd -k {path} {principal}")
        return path

    def start(self) -> Realm:
        self.run("kdb5_util", "create", "-s", "-P", "master", "-r", REALM)
        self.process = subprocess.Popen(
            ["krb5kdc", "-n"], env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )
        return self

    def log_in(self, principal: str) -> None:
        """Get a ticket for programs that run in `environment`."""
        deadline = time.monotonic() + 30
        keytab = str(self.keytab(principal))
        while True:
            try:
                return self.run("kinit", "-k", "-t", keytab, principal)
            except subprocess.CalledProcessError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)

    def stop(self) -> None:
        if self.process is not None:
            self.process.terminate()
            self.process.wait(20)

    def __enter__(self) -> Realm:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

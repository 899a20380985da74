"""An operator's machine with a fresh clone, which reaches both the package indexes and the test servers."""

import os
import subprocess
import sys
from pathlib import Path

from tests.support.machines.servers import PRIVATE, Administrator, Servers
from tests.support.machines.traits import Desk

ROOT = Path(__file__).resolve().parents[3]


class Workstation(Administrator):
    """Links this machine to the servers' network; the link disappears with that network. Caches start empty.

    `deploy` keeps this machine's proxy settings, which its downloads need.
    """

    def __init__(self, lan: Servers, directory: Path, has: Desk = Desk.PLAIN) -> None:
        self.clone = directory / "clone"
        super().__init__(lan, self.clone / ".venv" / "bin" / "rpk", directory, has)
        subprocess.run(["git", "clone", "--quiet", ROOT, self.clone], check=True, umask=self.umask)
        link = f"rpk{lan.network.pid}"
        lan.network.ip("link", "add", "desk", "type", "veth", "peer", "name", link, "netns", str(os.getpid()))
        lan.network.ip("link", "set", "desk", "master", "br0", "up")
        subprocess.run(["ip", "address", "add", f"{PRIVATE}.253/24", "dev", link], check=True)
        subprocess.run(["ip", "link", "set", link, "up"], check=True)
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(("RPK_", "MAKE"))
        }
        self._variables = inherited | {
            "XDG_CONFIG_HOME": str(self.home / ".config"),
            "XDG_STATE_HOME": str(self.home / ".local" / "state"),
            "PIP_CACHE_DIR": str(directory / "pip"),
            "UV_CACHE_DIR": str(directory / "uv"),
            "no_proxy": ",".join([os.environ.get("no_proxy", ""), *(each.address for each in lan.servers)]),
        }

    def deploy(self, *assignments: str) -> subprocess.Popen[str]:
        """Start `make deploy` in a process group of its own. Ctrl-C reaches it even from a background job."""
        defaults = (f"PYTHON={sys.executable}", f"HOSTS={self.hosts}", f"ARGS={' '.join(self.ssh)}")
        return subprocess.Popen(
            ["env", "--default-signal=INT", "make", "deploy", *defaults, *assignments], cwd=self.clone, env=self._variables, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True, umask=self.umask,
        )  # fmt: skip

"""Fetches the release that a cluster file names, and keeps it by its checksum."""

import hashlib
import os
from contextlib import closing
from pathlib import Path
from urllib.parse import urljoin

from rpk.client.deadline import Deadline
from rpk.client.http.client import url_target
from rpk.client.http.messages import NoResponse, Request
from rpk.client.http.session import Session
from rpk.config.cluster_file import Release
from rpk.config.run import Run
from rpk.config.settings import Tls
from rpk.out.errors import OperationFailed, TransientError
from rpk.out.fix import shell_fix
from rpk.system import files, paths

BYTES_MAX = 512 << 20
CONNECT_S, DOWNLOAD_S = 30.0, 1800.0
REDIRECTS_MAX = 5
KEPT_MAX = 3


def fetch(run: Run, release: Release, ca_file: str = "") -> str:
    """Return the path of a private copy that has the release's checksum. Raises RpkError."""
    path = Path(paths.state_directory(run.environment), "releases", release.sha256.lower())
    if path.exists():
        path.touch()
        return str(path)
    data = _download(release.url, ca_file) if release.url else _read(release.file)
    if (actual := hashlib.sha256(data).hexdigest()) != path.name:
        raise OperationFailed(
            f"the release has the checksum {actual}, not {release.sha256}",
            hint="correct deployment.release in the cluster file, or replace the damaged file",
            name="WRONG_CHECKSUM",
        )
    files.write_bytes(str(path), data)
    for old in sorted(path.parent.glob("[0-9a-f]" * len(path.name)), key=os.path.getmtime)[:-KEPT_MAX]:
        files.remove(str(old))
    return str(path)


def _read(path: str) -> bytes:
    try:
        if not os.path.isfile(path) or os.path.getsize(path) > BYTES_MAX:
            raise OperationFailed(
                f"the release {path} is not a file of at most {BYTES_MAX >> 20} MiB",
                hint=shell_fix("build one with {}", "make dist"),
            )
        return Path(path).read_bytes()
    except OSError as error:
        raise files.refused("read", path, error) from error


def _download(url: str, ca_file: str) -> bytes:
    deadline = Deadline(DOWNLOAD_S)
    with closing(Session(Tls(ca_file=ca_file), CONNECT_S)) as session:
        for _ in range(REDIRECTS_MAX):
            try:
                target = url_target(url)
                response = session.send(Request("GET", target, {}, None, bytes_max=BYTES_MAX), deadline)
            except (NoResponse, ValueError) as failure:
                raise TransientError(
                    "cannot download the release",
                    cause=str(failure),
                    hint="check deployment.release.url; for a private CA, set SSL_CERT_FILE",
                ) from failure
            if response.status == 200:
                return response.body
            url = urljoin(url, response.headers.get("Location", ""))
            if response.status // 100 != 3 or not url.startswith("https://"):
                break
    raise TransientError(
        f"cannot download the release: {target.host_port} responded with HTTP {response.status}",
        hint="check deployment.release.url in the cluster file; only redirects to https:// are followed",
    )

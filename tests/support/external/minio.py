"""A MinIO server on loopback, with static credentials and one bucket."""

import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.cache import cache_directory
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

MINIO = shutil.which("minio") or shutil.which("minio", path=cache_directory() / "minio" / "bin")
BUCKET, ACCESS_KEY, SECRET_KEY = "records", "broker", "broker-secret"


@contextmanager
def minio_bucket(directory: Path) -> Iterator[dict[str, object]]:
    """Run MinIO with its data below `directory`, and yield the cluster properties for its bucket."""
    (directory / "data" / BUCKET).mkdir(parents=True)
    (port,) = free_ports(1)
    environment = {
        "HOME": str(directory),
        "MINIO_ROOT_USER": ACCESS_KEY,
        "MINIO_ROOT_PASSWORD": SECRET_KEY,
        **dict.fromkeys(("MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"), "off"),
    }
    command = [MINIO, "server", "--address", f"127.0.0.1:{port}", directory / "data"]
    with (directory / "log").open("wb") as log:
        process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)

    def is_ready() -> bool:
        assert process.poll() is None, (directory / "log").read_text()[-2000:]
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/minio/health/cluster", timeout=5):
                return True
        except OSError:
            return False

    try:
        wait_until(is_ready, "MinIO accepts writes")
        yield {
            "cloud_storage_enabled": True,
            "cloud_storage_bucket": BUCKET,
            "cloud_storage_access_key": ACCESS_KEY,
            "cloud_storage_secret_key": SECRET_KEY,
            "cloud_storage_api_endpoint": "127.0.0.1",
            "cloud_storage_api_endpoint_port": port,
            "cloud_storage_disable_tls": True,
        }
    finally:
        process.kill()
        process.wait(60)

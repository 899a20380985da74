"""A real S3 server for tests: SeaweedFS' `weed`, where it is installed."""

import json
import shutil
import socket
import subprocess
import urllib.error
import urllib.request

from tests.support.cache import cache_directory
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

WEED = shutil.which("weed") or shutil.which("weed", path=cache_directory() / "seaweedfs" / "bin")
MISSING = "SeaweedFS (weed) is not installed"


class S3Server:
    """One server with one bucket, `records`; its data below `directory`."""

    def __init__(self, directory, prefix=()):
        """Configure the server. `prefix` is a wrapper command such as `nice`."""
        self._prefix = prefix
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)
        self.port, self._filer, self._master, self._volume, *more = free_ports(8)
        self._grpc = more
        actions = ["Admin", "Read", "Write", "List", "Tagging"]
        identity = {
            "name": "broker",
            "credentials": [{"accessKey": "key", "secretKey": "secret"}],
            "actions": actions,
        }
        (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        self._process = None
        self.properties = {
            "cloud_storage_enabled": True,
            "cloud_storage_bucket": "records",
            "cloud_storage_region": "us-east-1",
            "cloud_storage_access_key": "key",
            "cloud_storage_secret_key": "secret",
            "cloud_storage_api_endpoint": "127.0.0.1",
            "cloud_storage_api_endpoint_port": self.port,
            "cloud_storage_disable_tls": True,
            "cloud_storage_url_style": "path",
        }

    def start(self):
        """Start, or start again with the same data."""
        filer_grpc, master_grpc, volume_grpc, s3_grpc = self._grpc
        options = {
            "dir": self.directory,
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "master.port": self._master,
            "master.port.grpc": master_grpc,
            "master.volumeSizeLimitMB": 64,
            "volume.port": self._volume,
            "volume.port.grpc": volume_grpc,
            "volume.max": 50,
            "filer": "true",
            "filer.port": self._filer,
            "filer.port.grpc": filer_grpc,
            "s3": "true",
            "s3.port": self.port,
            "s3.port.grpc": s3_grpc,
            "s3.config": self.directory / "s3.json",
            "s3.port.iceberg": 0,  # otherwise the server exits if the default port is in use
        }
        argv = [f"-{name}={value}" for name, value in options.items()]
        with (self.directory / "log").open("ab") as log:
            self._process = subprocess.Popen(
                [*self._prefix, WEED, "server", *argv], stdout=log, stderr=log, cwd=self.directory
            )
        wait_until(self._has_bucket, "the filer has created the bucket")
        # The S3 gateway starts after the filer.
        wait_until(self._is_listening, "the S3 gateway accepts connections")
        return self

    def _assert_running(self):
        assert self._process.poll() is None, (self.directory / "log").read_text()[-2000:]

    def _is_listening(self):
        self._assert_running()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def _has_bucket(self):
        self._assert_running()
        request = urllib.request.Request(f"http://127.0.0.1:{self._filer}/buckets/records/", method="POST")
        try:
            with urllib.request.urlopen(request, timeout=5):
                return True
        except urllib.error.HTTPError as error:
            return error.code == 409  # it exists
        except OSError:
            return False

    def stop(self):
        """Kill the server with SIGKILL."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

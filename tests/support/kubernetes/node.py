"""One Kubernetes node with a pod network and DNS, in namespaces of its own. There is no kube-proxy.

Ending the first process of the namespaces ends everything in them, and the host's settings are read-only there.
They see cgroup v2 without controllers, which is the same on a host whose controllers belong to v1. No limit is enforced.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

import psutil

from tests.support.kubernetes.control_plane import NAMESPACE, ControlPlane, program
from tests.support.kubernetes.image import PAUSE, ROOT
from tests.support.waiting import wait_until

TOOLS = ("containerd", "runc", "buildah", "catatonit", "debootstrap", "dnsmasq", "unshare", "ip")
API_ADDRESS, NODE_ADDRESS = "10.96.0.1", "10.244.0.1"
ZONE = "fra-1"
STORAGE_CLASS = "expandable"
CGROUPS = Path("/sys/fs/cgroup")

_ISOLATE = f"""
mount --make-rprivate /
for each in /run /var/lib /var/log; do mount -t tmpfs none $each; done
mount --bind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
mount -t sysfs -o ro none /sys
mount -t cgroup2 none {CGROUPS}
mount --make-rshared /var/lib
mount --make-rshared /run
echo "nameserver {NODE_ADDRESS}" > /run/resolv.conf
mount --bind /run/resolv.conf /etc/resolv.conf
hostname node
ip link set lo up
ip link add pods address 02:00:00:00:00:01 type bridge
ip address add {NODE_ADDRESS}/24 dev pods
ip address add {API_ADDRESS}/32 dev pods
ip link set pods up
exec catatonit -- "$@"
"""


def missing(tools: tuple[str, ...]) -> str | None:
    """Return why `run_isolated` cannot run `tools` on this host, or None if it can."""
    if os.geteuid() != 0:
        return "needs root"
    if _hierarchy() is None:
        return "no control groups of version 2"
    absent = [tool for tool in tools if not shutil.which(tool)]
    return f"{', '.join(absent)} is not installed" if absent else None


def _hierarchy() -> Path | None:
    mounts = psutil.disk_partitions(all=True)
    return next((Path(each.mountpoint) for each in mounts if each.fstype == "cgroup2"), None)


def run_isolated(*argv, timeout_s: float) -> int:
    """Run a command as the first process of the new namespaces, and return its exit status."""
    # The new parent enables no controller for its child, whatever the host enables.
    group = _hierarchy() / f"rpk-test-{os.getpid()}" / "node"
    inner = ["--mount", "--net", "--pid", "--ipc", "--uts", "--cgroup", "--mount-proc", "--kill-child"]
    # runc would find the host's cgroup mounts, and the new user namespace could not unmount them.
    command = ["unshare", "--mount", "sh", "-ec", f'umount -R {CGROUPS}; exec "$@"', "sh"]
    command += ["unshare", "--user", "sh", "-c", 'echo; read -r _; exec "$@"', "sh", "unshare", *inner]
    command += ["sh", "-ec", f"exec >&2{_ISOLATE}", "sh", *argv]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=ROOT) as process:
        try:
            process.stdout.readline()
            for name in ("uid_map", "gid_map"):
                Path(f"/proc/{process.pid}/{name}").write_text("0 0 65536")
            group.mkdir(parents=True)
            (group / "cgroup.procs").write_text(str(process.pid))
            process.stdin.write(b"\n")
            process.stdin.flush()
            return process.wait(timeout_s)
        finally:
            process.kill()
            process.wait()
            wait_until(lambda: _remove_cgroup(group.parent), "the node's processes to end")


def _remove_cgroup(group: Path) -> bool:
    with suppress(OSError):
        for directory, _, _ in os.walk(group, topdown=False):
            os.rmdir(directory)
    return not group.exists()


def start(plane: ControlPlane, images: Path, volumes: int) -> None:
    """Start the controllers and the node, inside `run_isolated`."""
    options = (f"--kubeconfig={plane.kubeconfig}", "--leader-elect=false", "--secure-port=0")
    plane.spawn(program("kube-scheduler"), *options)
    plane.start_controllers()
    _start_containerd(plane, images)
    _start_kubelet(plane)
    hosts = plane.directory / "hosts"
    hosts.touch()
    options = ("--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/")
    dnsmasq = plane.spawn("dnsmasq", *options, f"--addn-hosts={hosts}", f"--listen-address={NODE_ADDRESS}")
    # SIGHUP kills dnsmasq until it has started.
    wait_until(lambda: "started" in (plane.directory / "dnsmasq.log").read_text(), "dnsmasq")
    threading.Thread(target=_publish_names, args=(plane, hosts, dnsmasq), daemon=True).start()
    storage_class = {"provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True}
    plane.call(
        "POST",
        "/apis/storage.k8s.io/v1/storageclasses",
        {"metadata": {"name": STORAGE_CLASS}, **storage_class},
    )
    for number in range(volumes):
        path = plane.directory / f"volume-{number}"
        path.mkdir()
        path.chmod(0o777)
        spec = {
            "capacity": {"storage": "20Gi"},
            "storageClassName": STORAGE_CLASS,
            "accessModes": ["ReadWriteOnce"],
            "hostPath": {"path": str(path)},
        }
        plane.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": path.name}, "spec": spec})

    def is_ready():
        nodes = plane.call("GET", "/api/v1/nodes")["items"]
        return nodes and not nodes[0]["spec"].get("taints")

    wait_until(is_ready, "the node")


def _start_containerd(plane: ControlPlane, images: Path) -> None:
    directory = plane.directory
    (directory / "cni").mkdir()
    routes = [{"dst": f"{API_ADDRESS}/32", "gw": NODE_ADDRESS}]
    ipam = {"type": "host-local", "subnet": "10.244.0.0/24", "routes": routes}
    network = {"cniVersion": "0.4.0", "name": "pods", "type": "bridge", "bridge": "pods", "ipam": ipam}
    (directory / "cni" / "pods.conf").write_text(json.dumps(network))
    (directory / "containerd.toml").write_text(f"""
version = 2
root = "{directory}/containerd"
[plugins."io.containerd.internal.v1.opt"]
path = "{directory}/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
disable_apparmor = true
disable_cgroup = true
disable_hugetlb_controller = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{directory}/cni"}}
""")
    plane.spawn("containerd", "-c", f"{directory}/containerd.toml")
    wait_until(Path("/run/containerd/containerd.sock").exists, "containerd")
    for name in ("pause.tar", "rpk.tar"):
        subprocess.run(
            ["ctr", "-n", "k8s.io", "images", "import", images / name], check=True, stdout=sys.stderr
        )


def _start_kubelet(plane: ControlPlane) -> None:
    config = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "featureGates": {"KubeletInUserNamespace": True},
        "cgroupDriver": "cgroupfs",
        "enforceNodeAllocatable": [],
        "clusterDNS": [NODE_ADDRESS],
        "clusterDomain": "cluster.local",
        "podLogsDir": f"{plane.directory}/pods",
        "volumePluginDir": f"{plane.directory}/plugins",
        **dict.fromkeys(
            (
                "cgroupsPerQOS",
                "failSwapOn",
                "makeIPTablesUtilChains",
                "localStorageCapacityIsolation",
            ),
            False,
        ),
    }
    (plane.directory / "kubelet.json").write_text(json.dumps(config))
    plane.spawn(
        program("kubelet"),
        f"--config={plane.directory}/kubelet.json",
        f"--kubeconfig={plane.kubeconfig}",
        f"--node-ip={NODE_ADDRESS}",
        f"--node-labels=topology.kubernetes.io/zone={ZONE}",
    )


def _publish_names(plane: ControlPlane, hosts: Path, dnsmasq: subprocess.Popen) -> None:
    """Give dnsmasq the records of headless Services, as a cluster's DNS does."""
    while dnsmasq.poll() is None:
        lines = [f"{API_ADDRESS} kubernetes.default.svc.cluster.local\n"]
        with suppress(OSError):  # the API server stops first
            for each in plane.call("GET", "endpointslices")["items"]:
                service = f"{each['metadata']['labels']['kubernetes.io/service-name']}.{NAMESPACE}.svc.cluster.local"
                lines += [
                    f"{endpoint['addresses'][0]} {endpoint['hostname']}.{service} {service}\n"
                    for endpoint in each.get("endpoints") or ()
                    if endpoint["conditions"]["ready"] and "hostname" in endpoint
                ]
        if (text := "".join(lines)) != hosts.read_text():
            hosts.write_text(text)
            dnsmasq.send_signal(signal.SIGHUP)
        time.sleep(0.5)

"""Which profiles and ports belong to which local cluster."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from rpk.container import cluster as clusters
from rpk.container import local_profile, neighbors
from rpk.container.cluster import Cluster, Node, Ports

PORTS = Ports(kafka=9092, admin=9644, proxy=8082, schema_registry=8081, rpc=33145)
NODES = (Node(node_id=0, ports=PORTS),)


@pytest.fixture
def environment(home):
    return {"HOME": str(home)}


def create(environment, name="default", state="", instance_id="new"):
    """Save a cluster on `PORTS` and select its profile."""
    directory = clusters.home({**environment, "XDG_STATE_HOME": str(state)}, name)
    cluster = Cluster(directory=directory, nodes=NODES, instance_id=instance_id, profile="")
    cluster.save()
    return local_profile.select(cluster, environment, {})[0]


def add(environment, profile):
    file = local_profile.load(environment)
    file.profiles.append(profile)
    file.save()


def secure(environment, cluster, home):
    """Derive a profile and a CA as `rpk security enable` does; return the CA's path."""
    ca = home / ".config/rpk/security" / cluster.instance_id / "ca.pem"
    ca.parent.mkdir(parents=True)
    ca.touch()
    base = local_profile.load(environment).profile(cluster.profile)
    kafka = {**base["kafka_api"], "tls": {"ca_file": str(ca)}}
    add(environment, {**base, "name": f"{cluster.profile}-secure", "kafka_api": kafka})
    return ca


def purge(environment, cluster):
    cluster.forget()
    local_profile.remove(cluster.directory, cluster, environment)
    return local_profile.load(environment).names()


def test_purge_selects_no_other_profile(environment, invoke):
    invoke("profile", "create", "production")
    purge(environment, create(environment))
    assert invoke("profile", "current").stdout.strip() == ""
    invoke("profile", "use", "-")
    assert invoke("profile", "current").stdout.strip() == "production"


def test_purge_keeps_profiles_and_ca_of_a_cluster_with_the_same_name_and_ports(environment, home):
    first = create(environment, instance_id="first")
    second = create(environment, state=home / "other", instance_id="second")
    first_ca, second_ca = secure(environment, first, home), secure(environment, second, home)
    local_profile.remove(str(home / "empty/rpk/container"), None, environment)
    assert purge(environment, second) == ["rpk-container", "rpk-container-secure"]
    assert (first_ca.exists(), second_ca.exists()) == (True, False)


def test_purge_keeps_a_cluster_whose_name_looks_like_a_derived_profile(environment):
    default = create(environment)
    create(environment, "secure")
    assert purge(environment, default) == ["rpk-container-secure"]


def test_purge_keeps_a_derived_profile_that_points_elsewhere(environment):
    cluster = create(environment)
    base = local_profile.load(environment).profile(cluster.profile)
    remote = {"kafka_api": {"brokers": ["remote:9092"]}, "admin_api": {"addresses": ["remote:9644"]}}
    add(environment, {**base, **remote, "name": "rpk-container-secure"})
    assert purge(environment, cluster) == ["rpk-container-secure"]


def test_profile_without_an_owner_is_adopted_only_by_an_old_cluster_at_its_address(environment, home):
    add(environment, {"name": "rpk-container", "kafka_api": {"brokers": ["127.0.0.1:9092"]}})
    assert create(environment, state=home / "other").profile == "rpk-container-2"
    old = Cluster(directory=clusters.home(environment), nodes=NODES)
    moved = old.with_node(Node(node_id=0, ports=replace(PORTS, kafka=9093)))
    assert not local_profile.owned(moved, local_profile.load(environment))
    local_profile.follow_ports(old, moved, environment)
    assert local_profile.select(moved, environment, {})[1] == "rpk-container"


def test_deleted_cluster_frees_its_profile_name_but_not_its_credentials(environment, home):
    deleted = create(environment, instance_id="deleted")
    secure(environment, deleted, home)
    deleted.forget()
    assert create(environment).profile == "rpk-container"
    assert local_profile.load(environment).current_profile == "rpk-container"


def test_concurrent_starts_keep_every_profile(environment):
    names = [f"c{number}" for number in range(8)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: create(environment, name), names))
    assert sorted(local_profile.load(environment).names()) == [f"rpk-container-{name}" for name in names]


def test_new_cluster_avoids_the_ports_of_a_stopped_one(environment, home, invoke):
    create(environment, state=home / "other")
    planned = invoke("container", "start", "--name", "second", "--dry-run")
    assert planned.stdout.startswith("Dry run: Would run 1 broker at 127.0.0.1:")
    assert ":9092" not in planned.stdout


def test_new_cluster_takes_the_next_subnet():
    assert neighbors.free_subnet([Cluster(directory="a")]) == "172.24.1.0/24"
    assert neighbors.free_subnet([Cluster(directory="a", runtime="docker")]) == "172.24.2.0/24"


@pytest.mark.parametrize("name", ["..", "a/b", "a.lock", "a" * 41])
def test_invalid_name_is_rejected(invoke, name):
    rejected = invoke("container", "purge", "--name", name)
    assert rejected.status == 2
    assert "invalid --name" in rejected.stderr


def test_list_shows_a_corrupt_cluster_next_to_the_others(environment, home, invoke):
    create(environment, "good")
    create(environment, "bad")
    (home / ".local/state/rpk/containers/bad/cluster.json").write_text("{")
    listed = invoke("container", "list")
    rows = [line.split()[:2] for line in listed.stdout.splitlines()[1:]]
    assert rows == [["bad", "unknown"], ["good", "stopped"]]
    assert invoke("container", "purge", "--name", "bad").status == 0
    assert local_profile.load(environment).names() == ["rpk-container-good"]

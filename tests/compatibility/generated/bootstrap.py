"""Bootstrap with its flags, on a host that may already have a redpanda.yaml."""

import json

import yaml

from tests.compatibility.generated.comparison import Correction, Step, Subject
from tests.compatibility.generated.fake_host import ADDRESS, NAME, SECOND_ADDRESS, FakeHost
from tests.support.default_ports import IMAGINARY_NETWORK

PUBLIC = f"{IMAGINARY_NETWORK}200"
BALLAST = "rpk.tune_ballast_file"
SERVICES = ("pandaproxy", "schema_registry")


def generate(rng):
    usual = rng.choice((ADDRESS, ADDRESS, "0.0.0.0", "127.0.0.1", SECOND_ADDRESS))

    def listener(port, addresses=(ADDRESS, SECOND_ADDRESS, "0.0.0.0", "127.0.0.1"), **more):
        address = usual if usual in addresses and rng.random() < 0.85 else rng.choice(addresses)
        return {"address": address, "port": port + 10_000 * (rng.random() < 0.04), **more}

    def listeners(port):
        named = [listener(port, name="inside"), listener(port + 1, name="outside")]
        return rng.choice(([listener(port)], [listener(port)], listener(port), named, []))

    def some(chance, **values):
        return {name: value for name, value in values.items() if rng.random() < chance}

    def service(key, port):
        return rng.choice(({}, None, {key: listeners(port)}))

    config = {
        "redpanda": {
            **some(0.65, kafka_api=listeners(9092), admin=listeners(9644), rpc_server=listener(33145)),
            **some(
                0.25,
                advertised_kafka_api=[listener(9092, (ADDRESS, SECOND_ADDRESS, PUBLIC, "127.0.0.1"))],
                advertised_rpc_api=listener(33145, (ADDRESS, SECOND_ADDRESS, "127.0.0.1")),
                data_directory=rng.choice(("/var/lib/redpanda/data", "/mnt/disk")),
                developer_mode=rng.random() < 0.5,
                seed_servers=rng.choice(([], [{"host": {"address": ADDRESS, "port": 33145}}])),
            ),
            **some(0.1, rack="r9", node_id=4, empty_seed_starts_cluster=True),
        },
        "rpk": {
            **some(0.3, smp=rng.randint(1, 3), tune_network=rng.random() < 0.5, tune_cpu=False),
            **some(0.1, additional_start_flags=["--smp=2"], overprovisioned=True, enable_memory_locking=True),
        },
        **some(0.3, pandaproxy=service("pandaproxy_api", 8082)),
        **some(0.3, schema_registry=service("schema_registry_api", 8081)),
    }
    flags = {
        "--open": None,
        "--lock-memory": None,
        "--shards": str(rng.randint(1, 4)),
        "--racks": f"{NAME}=r1",
        "--data-dir": "/mnt/data",
        "--public-addresses": f"{NAME}={rng.choice((PUBLIC, SECOND_ADDRESS))}",
    }
    return {
        "config": config if rng.random() < 0.9 else None,
        "used_ports": [port for port in (8081, 8082, 9102) if rng.random() < 0.06],
        "flags": [
            *("--hosts", f"{NAME}={rng.choice((ADDRESS, ADDRESS, ADDRESS, SECOND_ADDRESS))}"),
            *(word for pair in some(0.2, **flags).items() for word in pair if word),
        ],
    }


def observe(checkout, directory, inputs):
    with FakeHost(directory, checkout) as host:
        return [[_bootstrap(host, each)] for each in inputs]


def _bootstrap(host, given):
    config = given["config"] and yaml.safe_dump(given["config"])
    result, written = host.bootstrap(config, given["used_ports"], *given["flags"])
    if written is None:
        error = json.loads(result.stderr.splitlines()[-1])
        return Step(False, {"status": result.status, "refusal": error["name"]})
    sections = yaml.safe_load(written)
    facts = {f"{name}.{key}": value for name in sections for key, value in (sections[name] or {}).items()}
    if isinstance(facts.get(BALLAST), str):
        facts[BALLAST] = yaml.safe_load(facts[BALLAST])  # quoted or not, it switches the tuner
    if "redpanda.join_secret_file" in facts:
        facts["redpanda.join_secret_file"] = True  # its path is in the fake host's directory
    return Step(True, facts | {name: True for name in SERVICES if name in sections})


def _left_out(difference):
    """Return the services that the input's file disables, as the manual says: by `kafka_api`, and no section."""
    config = difference.input["config"] or {}
    return {name for name in SERVICES if name not in config and config.get("redpanda", {}).get("kafka_api")}


def _disabled_services_open(difference):
    return difference.old.succeeded and bool(_left_out(difference) & set(difference.new.facts))


def _keep_private(given, steps):
    """Remove the public listener, and the names that came with it, of a service that the file binds privately."""
    (step,), config = steps, given["config"] or {}
    facts = dict(step.facts)
    for name in SERVICES:
        key, advertised = f"{name}.{name}_api", f"{name}.advertised_{name}_api"
        own = (config.get(name) or {}).get(f"{name}_api") or []
        own, written = [own] if isinstance(own, dict) else own, facts.get(key)
        if len(own) != 1 or not isinstance(written, list) or written[0].get("name") != "rpk-private":
            continue
        if own[0]["address"] in ("127.0.0.1", "0.0.0.0", written[1]["address"]):
            continue
        private = {**own[0], "address": written[0]["address"]}
        facts[key] = private if isinstance(config[name][f"{name}_api"], dict) else [private]
        if advertised in facts:
            facts[advertised] = [each for each in facts[advertised] if each.get("name") != "rpk-private"]
    return [Step(step.succeeded, facts)]


_BOUND_PRIVATELY = {
    "config": {
        name: {f"{name}_api": [{"address": ADDRESS, "port": port}]}
        for name, port in zip(SERVICES, (8082, 8081), strict=True)
    },
    "used_ports": [],
    "flags": ["--hosts", f"{NAME}={ADDRESS}", "--public-addresses", f"{NAME}={SECOND_ADDRESS}"],
}

SUBJECT = Subject(
    generate=generate,
    observe=observe,
    known_regression=_disabled_services_open,
    sample=40,
    corrections={
        "bootstrap of a host whose file gives the registry or the proxy a private address": Correction(
            _keep_private, _BOUND_PRIVATELY
        )
    },
    setting_of=lambda name: name.rpartition(".")[2],
)

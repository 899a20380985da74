from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.config.cluster_config import PROPERTY_NAMES
from engine.config.errors import ConfigError
from engine.config.first_start import first_start_properties
from engine.config.node_config import load_node_config, node_config

MINIMAL = {"redpanda": {"data_directory": "/var/lib/redpanda/data"}}


def read(**redpanda):
    values = {"redpanda": {"data_directory": "/data", **redpanda}}
    return node_config(values, file="redpanda.yaml", cluster_names=PROPERTY_NAMES)


def test_defaults():
    config = node_config(MINIMAL, file="redpanda.yaml")
    assert config.data_directory == Path("/var/lib/redpanda/data")
    assert [str(listener.address) for listener in config.kafka_api] == ["127.0.0.1:9092"]
    assert config.advertised_kafka_api == config.kafka_api
    assert [str(listener.address) for listener in config.admin] == ["127.0.0.1:9644"]
    assert str(config.advertised_rpc_api) == "127.0.0.1:33145"
    assert config.node_id is None
    assert config.empty_seed_starts_cluster
    assert config.crash_loop_limit == 5
    assert config.warnings == ()


def test_a_null_crash_loop_limit_means_no_limit():
    assert read(crash_loop_limit=None).crash_loop_limit is None


def test_one_listener_or_a_list_of_named_ones():
    assert str(read(kafka_api={"address": "127.0.0.1", "port": 1}).kafka_api[0].address) == "127.0.0.1:1"
    config = read(
        kafka_api=[
            {"name": "in", "address": "0.0.0.0", "port": 9092, "authentication_method": "none"},
            {"name": "out", "address": "0.0.0.0", "port": 9093},
        ],
        advertised_kafka_api=[
            {"name": "out", "address": "example.com.", "port": 443},
            {"name": "in", "address": "10.0.0.1", "port": 9092},
        ],
    )
    assert [(entry.name, str(entry.address)) for entry in config.advertised_kafka_api] == [
        ("in", "10.0.0.1:9092"),
        ("out", "example.com:443"),
    ]


def test_seeds_in_both_forms():
    config = read(seed_servers=[{"host": {"address": "a", "port": 1}}, {"address": "b", "port": 2}])
    assert [str(seed) for seed in config.seed_servers] == ["a:1", "b:2"]
    assert str(read(seed_servers=[{"address": "b"}]).seed_servers[0]) == "b:33145"


def test_wildcard_rpc_listener_without_seeds_advertises_the_kafka_host():
    everywhere = {"address": "0.0.0.0", "port": 33146}
    assert str(read(rpc_server=everywhere).advertised_rpc_api) == "127.0.0.1:33146"
    kafka = [{"address": "broker-1", "port": 9092}]
    assert str(read(rpc_server=everywhere, kafka_api=kafka).advertised_rpc_api) == "broker-1:33146"


@pytest.mark.parametrize(
    ("redpanda", "key"),
    [
        ({"rpc_server": {"address": "0.0.0.0"}, "seed_servers": [{"address": "b"}]}, "advertised_rpc_api"),
        ({"advertised_rpc_api": {"address": "::"}}, "advertised_rpc_api"),
        ({"kafka_api": {"address": "0.0.0.0", "port": 9092}}, "advertised_kafka_api"),
        ({"advertised_kafka_api": {"address": "0.0.0.0", "port": 9092}}, "advertised_kafka_api"),
        ({"advertised_kafka_api": {"name": "x", "address": "a", "port": 9092}}, "advertised_kafka_api"),
        ({"kafka_api": {"port": 9092}}, "kafka_api[0].address"),
        ({"kafka_api": {"address": "a", "port": 70000}}, "kafka_api[0].port"),
        ({"kafka_api": {"address": "a", "port": "x"}}, "kafka_api[0].port"),
        ({"kafka_api": "localhost:9092"}, "kafka_api"),
        ({"kafka_api": [{"address": "a", "port": 1}, {"name": "b", "address": "a", "port": 1}]}, "kafka_api"),
        ({"kafka_api": {"address": "a", "authentication_method": "magic"}}, "authentication_method"),
        ({"kafka_api_tls": {"enabled": True}}, "kafka_api_tls"),
        ({"kafka_api_tls": {"name": "x"}}, "kafka_api_tls"),
        ({"seed_servers": [{"address": "a"}, {"address": "a"}]}, "seed_servers"),
        ({"node_id": -1}, "node_id"),
        ({"node_id": True}, "node_id"),
        ({"developer_mode": "yes please"}, "developer_mode"),
        ({"data_directory": None}, "data_directory"),
        ({"data_directory": ["x"]}, "data_directory"),
        ({"fips_mode": "sometimes"}, "fips_mode"),
        ({"rpc_server_tls": 3}, "rpc_server_tls"),
    ],
)
def test_errors_name_file_key_problem_and_fix(redpanda, key):
    with pytest.raises(ConfigError) as caught:
        read(**redpanda)
    error = caught.value
    assert error.file == "redpanda.yaml"
    assert key in error.key
    assert error.problem
    assert error.fix
    assert "\n" not in str(error)


def test_unknown_keys_produce_a_warning_with_a_suggestion():
    config = read(data_directroy="/x")
    assert any(
        "redpanda.data_directroy" in line and "did you mean data_directory" in line
        for line in config.warnings
    )


def test_legacy_cluster_properties_are_collected_and_typed(tmp_path):
    config = read(auto_create_topics_enabled="true", delete_retention_ms=5)
    assert config.warnings == ()
    assert first_start_properties(config) == {"auto_create_topics_enabled": True, "log_retention_ms": 5}
    with pytest.raises(ConfigError, match=r"redpanda\.log_segment_size"):
        first_start_properties(read(log_segment_size="big"))


def test_bootstrap_file_wins_over_legacy_keys(tmp_path):
    path = tmp_path / "redpanda.yaml"
    path.write_text("redpanda: {data_directory: /x, group_topic_partitions: 2}")
    (tmp_path / ".bootstrap.yaml").write_text("group_topic_partitions: 4\nsome_later_property: hi\n")
    config = load_node_config(path, cluster_names=PROPERTY_NAMES)
    assert first_start_properties(config) == {"group_topic_partitions": 4, "some_later_property": "hi"}
    (tmp_path / ".bootstrap.yaml").write_text("group_topic_partitions: 0\n")
    with pytest.raises(ConfigError, match="group_topic_partitions"):
        first_start_properties(config)


def test_command_line_set_overrides_the_file(tmp_path):
    path = tmp_path / "redpanda.yaml"
    path.write_text("redpanda: {data_directory: /x}")
    config = load_node_config(
        path,
        sets=[
            "redpanda.node_id=7",
            "redpanda.kafka_api[0].address=127.0.0.1",
            "redpanda.kafka_api[0].port=1234",
            "redpanda.seed_servers=[{address: a, port: 1}]",
        ],
    )
    assert config.node_id == 7
    assert str(config.kafka_api[0].address) == "127.0.0.1:1234"
    assert len(config.seed_servers) == 1
    for bad in (
        "redpanda.node_id",
        "=x",
        "redpanda..x=1",
        "redpanda.kafka_api[3].port=1",
        "redpanda.node_id.x=1",
    ):
        with pytest.raises(ConfigError):
            load_node_config(path, sets=["redpanda.node_id=7", bad])


def test_schema_registry_section_is_parsed():
    assert node_config(MINIMAL, file="f").schema_registry is None
    for empty in ({}, None):
        registry = node_config({**MINIMAL, "schema_registry": empty}, file="f").schema_registry
        assert registry is not None
        assert [str(entry.address) for entry in registry.api] == ["127.0.0.1:8081"]
        assert registry.mode_mutability
    section = {
        "schema_registry_api": [{"name": "a", "address": "0.0.0.0", "authentication_method": "http_basic"}],
        "schema_registry_replication_factor": 3,
        "mode_mutability": False,
        "api_doc_dir": "/usr/share",
        "unknown": 1,
    }
    config = node_config({**MINIMAL, "schema_registry": section}, file="f")
    registry = config.schema_registry
    assert registry is not None
    assert registry.api[0].authentication_method == "http_basic"
    assert (registry.replication_factor, registry.mode_mutability) == (3, False)
    assert [word for word in ("api_doc_dir", "unknown") if any(word in line for line in config.warnings)] == [
        "api_doc_dir",
        "unknown",
    ]
    with pytest.raises(ConfigError, match="sasl"):
        listener = {"address": "0.0.0.0", "authentication_method": "sasl"}
        node_config({**MINIMAL, "schema_registry": {"schema_registry_api": listener}}, file="f")


def test_http_proxy_sections_are_parsed():
    assert node_config(MINIMAL, file="f").pandaproxy is None
    proxy = node_config({**MINIMAL, "pandaproxy": None}, file="f").pandaproxy
    assert proxy is not None
    assert [str(entry.address) for entry in proxy.api] == ["127.0.0.1:8082"]
    everywhere = [
        {"name": name, "address": "0.0.0.0", "port": port} for name, port in (("a", 8082), ("b", 18082))
    ]
    advertised_listener = {"name": "b", "address": "kafka.example.com", "port": 18082}
    section = {
        "pandaproxy_api": everywhere,
        "advertised_pandaproxy_api": [advertised_listener],
        "client_keep_alive": 5,
        "unknown": 1,
    }
    client = {
        "brokers": [],
        "scram_username": "me",
        "scram_password": "secret",
        "consumer_session_timeout_ms": 6000,
    }
    config = node_config({**MINIMAL, "pandaproxy": section, "pandaproxy_client": client}, file="f")
    proxy = config.pandaproxy
    assert proxy is not None
    assert [(listener.name, str(listener.address)) for listener in proxy.advertised] == [
        ("b", "kafka.example.com:18082")
    ]
    assert (proxy.client.scram_username, proxy.client.consumer_session_timeout_ms) == ("me", 6000)
    for word in ("client_keep_alive is accepted without effect", "brokers is accepted", "pandaproxy.unknown"):
        assert [line for line in config.warnings if word in line]


@pytest.mark.parametrize(
    ("section", "client", "named"),
    [
        ({"advertised_pandaproxy_api": {"name": "x", "address": "h"}}, {}, "'x'"),
        ({"pandaproxy_api": {"address": "0.0.0.0", "authentication_method": "sasl"}}, {}, "http_basic"),
        ({}, {"scram_username": "me"}, "scram_password"),
        ({}, {"consumer_heartbeat_interval_ms": 10_000}, "less than consumer_session_timeout_ms"),
        ({}, {"consumer_request_timeout_ms": 0}, "1 to 30000"),
    ],
)
def test_invalid_http_proxy_settings_are_rejected(section, client, named):
    with pytest.raises(ConfigError, match=named):
        node_config({**MINIMAL, "pandaproxy": section, "pandaproxy_client": client}, file="f")


def test_proxy_password_without_a_username_produces_a_warning():
    config = node_config(
        {**MINIMAL, "pandaproxy": {}, "pandaproxy_client": {"scram_password": "x"}}, file="f"
    )
    assert config.pandaproxy.client.scram_password is None
    assert any("scram_username is not set" in line for line in config.warnings)


def test_service_sections_and_admin_api_representation():
    values = {
        **MINIMAL,
        "schema_registry_client": {},
        "audit_log_client": None,
        "rpk": {"tune_network": True},
    }
    config = node_config(values, file="f")
    assert config.services == {"schema_registry_client": {}, "audit_log_client": None}
    assert config.rpk == {"tune_network": True}
    assert config.as_flat()["data_directory"] == "/var/lib/redpanda/data"


plain = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=5),
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(["address", "port", "name"]), inner)
    ),
    max_leaves=6,
)


@given(st.dictionaries(st.sampled_from(sorted(node_config(MINIMAL, file="f").as_flat())), plain, max_size=4))
def test_arbitrary_values_parse_or_raise_config_error(redpanda):
    try:
        read(**redpanda)
    except ConfigError as error:
        assert error.fix


@pytest.mark.parametrize(
    ("given", "reported"),
    [((None, None), (False, 131_073)), ((True, 4096), (True, 4096)), (("maybe", 0), (False, 131_073))],
)
def test_keys_without_effect_are_reported_and_never_prevent_a_start(given, reported):
    keys = ("upgrade_override_checks", "memory_allocation_warning_threshold")
    section = {**MINIMAL["redpanda"], **dict(zip(keys, given, strict=True))}
    flat = node_config({"redpanda": section}, file="f").as_flat()
    assert tuple(flat[key] for key in keys) == reported


@pytest.mark.parametrize(
    ("name", "harmless", "unsafe"),
    [
        ("cloud_storage_attempt_cluster_restore_on_bootstrap", "false", "true"),
        ("audit_log_replication_factor", "3", "5"),
        ("cloud_storage_credentials_host", "null", "proxy.example"),
        ("iceberg_default_catalog_namespace", "[redpanda]", "[team]"),
        ("kafka_connections_max_overrides", "['10.0.0.1:50']", "['10.0.0.1:50', '10.0.0.2:0']"),
        ("kafka_enable_partition_reassignment", "true", "no"),
        ("max_compaction_lag_ms", "9223372036854", "1000"),
        ("min_compaction_lag_ms", "0", "'3600000'"),
        ("storage_strict_data_init", "false", "yes"),
    ],
)
@pytest.mark.parametrize("file", [".bootstrap.yaml", "redpanda.yaml"])
def test_a_new_cluster_refuses_a_promise_that_it_would_not_keep(tmp_path, file, name, harmless, unsafe):
    def first_properties(value):
        line = f"{name}: {value}"
        (tmp_path / ".bootstrap.yaml").write_text(line if file == ".bootstrap.yaml" else "")
        path = tmp_path / "redpanda.yaml"
        path.write_text(f"redpanda:\n  data_directory: /x\n  {line if file == 'redpanda.yaml' else ''}")
        return first_start_properties(load_node_config(path, cluster_names=PROPERTY_NAMES))

    assert name in first_properties(harmless)
    with pytest.raises(ConfigError, match=f"{name}.*not supported"):
        first_properties(unsafe)


def test_principal_mapping_rules_of_a_listener_are_refused():
    entry = {"enabled": True, "cert_file": "c", "key_file": "k", "require_client_auth": True}
    for harmless in (
        {"principal_mapping_rules": "DEFAULT"},
        {"principal_mapping_rules": "x", "enabled": False},
    ):
        assert read(kafka_api_tls=entry | harmless).kafka_api_tls
    with pytest.raises(ConfigError, match="kafka_mtls_principal_mapping_rules"):
        read(kafka_api_tls=entry | {"principal_mapping_rules": "RULE:.*CN=([^,]+).*/$1/"})

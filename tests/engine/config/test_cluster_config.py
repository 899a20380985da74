import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.config.cluster_config import (
    CLUSTER_PROPERTIES,
    UNKNOWN_STORED_MAX,
    ClusterConfig,
    check_change,
    coerce_property,
    schema,
)
from engine.config.errors import InvalidProperty
from engine.config.first_start import DEV_CONTAINER
from engine.config.properties import system
from engine.model.topic_config import TOPIC_PROPERTIES, TopicConfig


def test_defaults_pass_their_own_checks():
    for name, entry in CLUSTER_PROPERTIES.items():
        assert entry.description
        if entry.default is None:
            assert entry.nullable, name
        else:
            assert coerce_property(name, entry.default) == entry.default


def test_topic_defaults_agree_with_the_cluster_table():
    assert TopicConfig.resolve({}, ClusterConfig().values) == TopicConfig()
    for entry in TOPIC_PROPERTIES.values():
        assert entry.cluster_default is None or entry.cluster_default in CLUSTER_PROPERTIES


@pytest.mark.parametrize(
    ("name", "raw", "typed"),
    [
        ("auto_create_topics_enabled", "true", True),
        ("log_segment_size", "1048576", 1048576),
        ("log_retention_ms", None, None),
        ("log_retention_ms", "null", None),
        ("log_retention_ms", "-1", -1),
        ("delete_retention_ms", 7, 7),
        ("superusers", "alice", ["alice"]),
        ("superusers", ["a", "b"], ["a", "b"]),
        ("write_caching_default", True, "true"),
        ("log_cleanup_policy", "compact,delete", "compact,delete"),
        ("cluster_id", None, None),
    ],
)
def test_coercion(name, raw, typed):
    assert coerce_property(name, raw) == typed


@pytest.mark.parametrize(
    ("name", "raw", "message_part"),
    [
        ("log_segment_size", "big", "expected type integer, for example '134217728'"),
        ("log_segment_size", 0, "out of range: '0'"),
        ("storage_min_free_bytes", 1, "from 10485760 to 9223372036854775807"),
        ("log_segment_size", True, "expected type integer"),
        ("log_segment_size", None, "expected type integer"),
        ("auto_create_topics_enabled", "maybe", "expected type boolean, for example 'true'"),
        ("log_compression_type", "zip", "out of range: 'zip'"),
        ("kafka_nodelete_topics", "lone", "expected type array"),
        ("kafka_nodelete_topics", [1], "expected type array"),
        ("default_topic_replications", 2, "odd"),
        ("sasl_mechanisms", [], "at least one SASL mechanism"),
        ("Not A Name", 1, "Unknown property"),
        ("unheard_of", {"a": 1}, "Unknown property"),
    ],
)
def test_invalid_values_are_rejected_with_the_reason(name, raw, message_part):
    with pytest.raises(InvalidProperty) as caught:
        coerce_property(name, raw)
    assert message_part in caught.value.message


def test_unknown_but_harmless_properties_are_stored_and_echoed():
    values, remove, errors = check_change(
        {"later_thing": 5, "log_segment_size": "x"}, ["delete_retention_ms"]
    )
    assert values == {"later_thing": 5}
    assert remove == ["log_retention_ms"]
    assert list(errors) == ["log_segment_size"]
    config = ClusterConfig(values, 3)
    assert config.shown(include_defaults=False) == {"later_thing": 5}
    assert config.version == 3


def test_number_of_stored_unknown_properties_is_limited():
    current = {f"later_{number}": number for number in range(UNKNOWN_STORED_MAX - 1)}
    values, _, errors = check_change({"later_0": 5, "one_more": 1, "too_many": 2}, [], current)
    assert list(errors) == ["too_many"]
    assert values["later_0"] == 5
    assert not check_change({"one_more": 1, "too_many": 2}, ["later_0"], current)[2]


def test_replace_updates_the_values_mapping_in_place():
    config = ClusterConfig()
    view = config.values
    config.replace({"delete_retention_ms": 9, "log_segment_size": "junk"}, 1)
    assert view["log_retention_ms"] == 9
    assert view["log_segment_size"] == 134217728
    assert config.invalid == ["log_segment_size"]
    assert config.get("delete_retention_ms") == 9
    with pytest.raises(InvalidProperty):
        config.get("nope")


def test_only_startup_properties_need_a_restart():
    config = ClusterConfig()
    config.replace({"log_retention_ms": 1}, 1)
    assert not config.needs_restart
    config.replace({"enable_idempotence": False}, 2)
    assert config.needs_restart
    config.replace({}, 3)
    assert not config.needs_restart


def test_secrets_are_hidden():
    config = ClusterConfig({"cloud_storage_secret_key": "abc"})
    assert config.shown(include_defaults=True)["cloud_storage_secret_key"] == "[secret]"
    assert ClusterConfig().shown(include_defaults=True)["cloud_storage_secret_key"] is None


def test_schema_shape():
    properties = schema()["properties"]
    assert properties["superusers"]["items"] == {"type": "string"}
    assert properties["log_retention_ms"]["aliases"] == ["delete_retention_ms"]
    assert properties["write_caching_default"]["enum_values"] == ["true", "false", "disabled"]
    assert {"type", "description", "nullable", "needs_restart", "visibility", "is_secret"} <= set(
        properties["cluster_id"]
    )


def test_the_dev_container_values_are_legal():
    values, _, errors = check_change(DEV_CONTAINER, ())
    assert not errors
    assert values == dict(DEV_CONTAINER)


json_values = (
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats()
    | st.text(max_size=30)
    | st.lists(st.text(max_size=5))
)


@given(st.sampled_from(sorted(CLUSTER_PROPERTIES)), json_values)
def test_coercion_is_idempotent_or_rejects_the_value(name, raw):
    try:
        value = coerce_property(name, raw)
    except InvalidProperty:
        return
    assert coerce_property(name, value) == value


@pytest.mark.parametrize(
    "raw", [2**63 - 1, float(2**63 - 1), "9.223372036854775807e18", "9223372036854775808"]
)
def test_long_max_written_as_a_float_is_accepted(raw):
    assert coerce_property("log_message_timestamp_before_max_ms", raw) == 2**63 - 1


def test_broker_overrides_apply_to_the_named_broker():
    listed = ["1:kafka_connections_max=7", "2:kafka_connections_max=8"]
    config = ClusterConfig({"kafka_connections_max": 5, "broker_overrides": listed})
    assert config.integer("kafka_connections_max") == 5
    config.node_id = 2
    config.replace(config.overrides, 2)
    assert config.integer("kafka_connections_max") == 8
    assert config.shown(include_defaults=True)["kafka_connections_max"] == 5
    for wrong, why in (
        ("1:log_retention_ms=5", "cannot be set per broker"),
        ("kafka_connections_max=5", "is not NODE"),
        ("1:kafka_connections_max=many", "expected type integer"),
    ):
        _, _, errors = check_change({"broker_overrides": [wrong]}, ())
        assert why in errors["broker_overrides"]


def test_kerberos_needs_its_package(monkeypatch):
    chosen = {"sasl_mechanisms": ["SCRAM", "GSSAPI"]}
    monkeypatch.setattr(system, "find_spec", lambda _name: None)
    assert "GSSAPI needs the package gssapi" in check_change(chosen, ())[2]["sasl_mechanisms"]
    monkeypatch.setattr(system, "find_spec", lambda name: name)
    assert not check_change(chosen, ())[2]


@pytest.mark.parametrize(
    "text", ["file://mnt/bucket", "file:/mnt/bucket", "./bucket", "~/bucket", "s3://b/c"]
)
def test_bucket_url_or_relative_path_is_rejected_with_a_correction(text):
    refusal = check_change({"cloud_storage_bucket": text}, ())[2]["cloud_storage_bucket"]
    assert refusal.endswith("bucket name: b" if text.startswith("s3") else "file:///mnt/bucket")


@pytest.mark.parametrize(
    ("text", "refusal"),
    [
        ("minio.local:9000", "host name: minio.local; also set cloud_storage_api_endpoint_port=9000"),
        ("https://[::1]/", "host name: [::1]; also set cloud_storage_disable_tls=false"),
        (
            "http://10.0.0.1:9000/s3",
            "host name: 10.0.0.1; also set cloud_storage_api_endpoint_port=9000 and cloud_storage_disable_tls=true",
        ),
        ("minio.local/", "host name: minio.local"),
        ("minio.local ", "'minio.local ' is not a valid host name"),
    ],
)
def test_endpoint_url_is_rejected_with_the_equivalent_properties(text, refusal):
    name = "cloud_storage_api_endpoint"
    assert check_change({name: text}, ())[2][name].endswith(refusal)


def test_values_that_break_the_object_store_client_are_rejected():
    given = {
        "cloud_storage_bucket": "b/c",
        "cloud_storage_access_key": "k\n",
        "cloud_storage_region": "r\n",
        "iceberg_rest_catalog_endpoint": "catalog:8181",
    }
    assert check_change(given, ())[2].keys() == given.keys()
    assert not check_change(
        {"cloud_storage_api_endpoint": "[::1]", "cloud_storage_secret_key": "a/b+c "}, ()
    )[2]


@pytest.mark.parametrize("text", ["b", "b/", "file:///b", "/b", "arn:aws:s3:eu-west-1:1:accesspoint/a", None])
def test_bucket_may_be_a_name_an_arn_or_a_directory(text):
    assert not check_change({"cloud_storage_bucket": text}, ())[2]


def test_enabling_object_storage_requires_a_bucket_and_credentials():
    pytest.importorskip("obstore")
    on = {"cloud_storage_enabled": True}
    assert "set cloud_storage_bucket too" in check_change(on, ())[2]["cloud_storage_enabled"]
    on["cloud_storage_bucket"] = "b"
    assert "the bucket b needs keys" in check_change(on, ())[2]["cloud_storage_enabled"]
    keys = {"cloud_storage_access_key": "k", "cloud_storage_secret_key": "s"}
    assert not check_change(on, (), keys)[2]
    assert list(check_change({}, ["cloud_storage_secret_key"], on | keys)[2]) == ["cloud_storage_secret_key"]
    azure = {"cloud_storage_azure_storage_account": "a", "cloud_storage_azure_container": "c"}
    for other in (
        {"cloud_storage_bucket": "file:///b"},
        {"cloud_storage_credentials_source": "sts"},
        azure,
    ):
        assert not check_change(on | other, ())[2]


def test_iceberg_tables_need_a_bucket_and_a_catalog():
    pytest.importorskip("pyiceberg")
    pytest.importorskip("obstore")
    on = {"iceberg_enabled": True}
    bucket = {"cloud_storage_enabled": True, "cloud_storage_bucket": "file:///b"}
    assert "need object storage" in check_change(on, ())[2]["iceberg_enabled"]
    assert not check_change(on | bucket, ())[2]
    assert (
        "need object storage"
        in check_change({}, ["cloud_storage_enabled"], on | bucket)[2]["cloud_storage_enabled"]
    )
    rest = {"iceberg_catalog_type": "rest"}
    assert "iceberg_rest_catalog_endpoint" in check_change(rest, (), on | bucket)[2]["iceberg_catalog_type"]
    assert not check_change(rest | {"iceberg_rest_catalog_endpoint": "http://c"}, (), on | bucket)[2]

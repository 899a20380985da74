"""Tests of `rpk redpanda config set|bootstrap|init|print`, `mode` and `check` on a redpanda.yaml."""

import json
import stat

import pytest
import yaml

FILE = """\
# this host
redpanda:
    data_directory: /var/lib/redpanda/data   # the big disk
    node_id: 3
    kafka_api:
        - address: 10.0.0.1
          port: 9092
pandaproxy_client:
    scram_username: proxy
    scram_password: hunter2
"""


@pytest.fixture
def config(home):
    path = home / "redpanda.yaml"
    path.write_text(FILE)
    path.chmod(0o640)
    return path


@pytest.fixture
def rpk(invoke, config):
    """A function that runs `rpk redpanda ARGS` with the test's config file."""
    return lambda *words: invoke("redpanda", *words, "--config", config)


def test_set_changes_only_the_given_keys(rpk, config):
    done = rpk("config", "set", "redpanda.kafka_api[0].port=19092", "redpanda.rack=a", "--format", "json")
    assert (done.status, done.stderr) == (0, "")
    assert json.loads(done.stdout)["changes"] == [
        {"key": "redpanda.kafka_api[0].port", "old": 9092, "new": 19092},
        {"key": "redpanda.rack", "old": None, "new": "a"},
    ]
    before, after = FILE.splitlines(), config.read_text().splitlines()
    assert [line.strip() for line in after if line not in before] == ["port: 19092", "rack: a"]
    assert [line.strip() for line in before if line not in after] == ["port: 9092"]
    assert stat.S_IMODE(config.stat().st_mode) == 0o640


def test_quoted_and_nested_values_are_shown_as_yaml(rpk):
    rpk("config", "set", "redpanda.rack", "'\"a\"'")
    nested = "[{address: 10.0.0.2, port: 0x2384}]"
    done = rpk("config", "set", "redpanda.rack=b", f"redpanda.kafka_api={nested}", "--format", "yaml")
    assert (done.status, done.stderr) == (0, "")
    assert yaml.safe_load(done.stdout)["changes"] == [
        {"key": "redpanda.rack", "old": '"a"', "new": "b"},
        {
            "key": "redpanda.kafka_api",
            "old": [{"address": "10.0.0.1", "port": 9092}],
            "new": [{"address": "10.0.0.2", "port": 9092}],
        },
    ]


def test_print_shows_values_written_by_set(rpk):
    rpk("config", "set", "redpanda.seed_servers", "[{host: {address: 10.0.0.2, port: 33145}}]")
    printed = rpk("config", "print")
    assert printed.status == 0
    document = yaml.safe_load(printed.stdout)
    assert document["redpanda"]["seed_servers"] == [{"host": {"address": "10.0.0.2", "port": 33145}}]
    as_json = json.loads(rpk("config", "dump", "--format", "json").stdout)
    assert as_json.pop("schema_version") == 1
    assert as_json == document


def test_print_shows_no_password(rpk):
    for format in ("text", "json", "yaml"):
        done = rpk("config", "print", "--format", format)
        assert "scram_password" in done.stdout
        assert "hunter2" not in done.stdout + done.stderr


def test_print_without_a_file(invoke, home):
    done = invoke("redpanda", "config", "print", "--config", home / "nowhere.yaml")
    assert (done.status, done.stdout) == (5, "")
    assert "nowhere.yaml" in done.stderr
    assert "bootstrap" in done.stderr


@pytest.mark.parametrize(
    ("words", "expected_error"),
    [
        (("redpanda.node_id", "many"), "redpanda.node_id"),
        (("redpanda.kafka_api[0].port=70000",), "redpanda.kafka_api[0].port"),
        (("redpanda.kafka_api[7].port=1",), "redpanda.kafka_api[7].port"),
        (("redpanda.node_id.deeper=1",), "redpanda.node_id.deeper"),
        (("redpanda..x=1",), "redpanda..x"),
        (("redpanda.rack",), "redpanda.rack"),
        (("redpanda.rack", "[a"), "redpanda.rack"),
    ],
)
def test_invalid_set_leaves_the_file_unchanged(rpk, config, words, expected_error):
    done = rpk("config", "set", *words)
    assert (done.status, done.stdout) == (2, "")
    assert expected_error in done.stderr
    assert config.read_text() == FILE


def test_set_unknown_key_succeeds_with_a_warning(rpk, config):
    done = rpk("config", "set", "redpanda.nodeid", "4")
    assert done.status == 0
    assert "unknown key redpanda.nodeid is ignored; did you mean node_id?" in done.stderr
    assert yaml.safe_load(config.read_text())["redpanda"]["nodeid"] == 4


def test_set_to_current_value_does_not_rewrite_the_file(rpk, config):
    before = config.stat().st_mtime_ns
    done = rpk("config", "set", "redpanda.node_id", "3")
    assert done.stderr.startswith("Nothing to change")
    assert config.stat().st_mtime_ns == before


def test_bootstrap_writes_a_file_that_set_and_print_understand(invoke, home):
    path = home / "new.yaml"
    words = ("--self", "10.0.0.1", "--ips", "10.0.0.1,10.0.0.2", "--open", "--config", path)
    done = invoke("redpanda", "config", "bootstrap", *words, "--format", "json")
    assert (done.status, done.stderr) == (0, "")
    assert json.loads(done.stdout)["seeds"] == ["10.0.0.1:33145", "10.0.0.2:33145"]
    assert invoke("redpanda", "config", "set", "redpanda.rack", "a", "--config", path).status == 0
    section = json.loads(invoke("redpanda", "config", "print", "--config", path, "--format", "json").stdout)
    assert section["redpanda"]["kafka_api"] == [{"address": "10.0.0.1", "port": 9092}]
    assert section["redpanda"]["empty_seed_starts_cluster"] is False
    assert section["redpanda"]["rack"] == "a"
    before = path.read_text()
    assert invoke("redpanda", "config", "bootstrap", *words).status == 0
    assert path.read_text() == before


def test_bootstrap_with_a_new_address_keeps_the_seeds(invoke, home):
    words = ("redpanda", "config", "bootstrap", "--config", home / "new.yaml", "--yes", "--format", "json")
    assert invoke(*words, "--self", "10.0.0.1", "--ips", "10.0.0.1,10.0.0.2:4000", "--open").status == 0
    moved = invoke(*words, "--self", "10.0.0.7")
    assert json.loads(moved.stdout)["seeds"] == ["10.0.0.7:33145", "10.0.0.2:4000"]


def test_bootstrap_requires_confirmation_to_replace_custom_values(invoke, home):
    path = home / "redpanda.yaml"
    path.write_text(
        "redpanda:\n  data_directory: /d\n  kafka_api:\n    - address: 0.0.0.0\n      port: 9092\n  seed_servers: []\n"
    )
    words = ("redpanda", "config", "bootstrap", "--config", path, "--self")
    assert invoke(*words, "10.0.0.1").status == 0  # default values are replaced without confirmation
    written = path.read_text()
    assert invoke(*words, "10.0.0.1").status == 0
    refused = invoke(*words, "10.0.0.2")
    assert refused.status == 2
    assert "redpanda.kafka_api" in refused.stderr
    assert "--yes" in refused.stderr
    assert path.read_text() == written
    assert invoke(*words, "10.0.0.2", "--yes").status == 0
    assert path.read_text() == written.replace("10.0.0.1", "10.0.0.2")


def test_a_negative_number_is_a_value(rpk):
    done = rpk("config", "set", "rpk.x", "-1", "--format", "json")
    assert json.loads(done.stdout)["changes"] == [{"key": "rpk.x", "old": None, "new": -1}]


def test_bootstrap_with_hostname_binds_all_interfaces_and_advertises_it(invoke, home):
    path = home / "new.yaml"
    words = ("--self", "broker-1.example", "--ips", "broker-1.example,broker-2.example", "--config", path)
    assert invoke("redpanda", "config", "bootstrap", *words, "--open").status == 0
    section = yaml.safe_load(path.read_text())["redpanda"]
    assert section["rpc_server"] == {"address": "0.0.0.0", "port": 33145}
    assert section["advertised_rpc_api"] == {"address": "broker-1.example", "port": 33145}
    assert section["advertised_kafka_api"] == [{"address": "broker-1.example", "port": 9092}]


@pytest.mark.parametrize(
    "words",
    [
        ("--self", "not_a host"),
        ("--self", "10.0.0.300"),
        ("--self", "10.0.0.1", "--ips", "10.0.0.2:port"),
        ("--self", "10.0.0.1:9092"),
        ("--self", "10.0.0.1", "--ips", ","),
        ("--self", "10.0.0.1", "--ips", ""),
    ],
)
def test_bootstrap_rejects_invalid_addresses(invoke, home, words):
    path = home / "new.yaml"
    done = invoke("redpanda", "config", "bootstrap", *words, "--config", path)
    assert (done.status, done.stdout) == (2, "")
    assert words[-1] in done.stderr
    assert not path.exists()


def test_init_does_nothing(rpk, config):
    assert rpk("config", "init").status == 0
    assert config.read_text() == FILE


def test_mode_switches_between_production_development_and_recovery(rpk, config):
    assert rpk("mode", "p").status == 0
    production = yaml.safe_load(config.read_text())
    assert production["redpanda"].get("developer_mode", False) is False
    assert production["rpk"]["tune_network"] is True
    assert json.loads(rpk("mode", "prod", "--format", "json").stdout)["changes"] == []
    assert rpk("mode", "dev").status == 0
    development = yaml.safe_load(config.read_text())
    assert development["redpanda"]["developer_mode"] is True
    assert "tune_network" not in development["rpk"]
    assert rpk("mode", "recovery").status == 0
    assert yaml.safe_load(config.read_text())["redpanda"]["recovery_mode_enabled"] is True
    assert "# the big disk" in config.read_text()


def test_an_unknown_mode(rpk, config):
    done = rpk("mode", "turbo")
    assert done.status == 2
    assert "recovery" in done.stderr
    assert config.read_text() == FILE


def test_check_reports_fatal_failures_with_fixes(rpk, config):
    config.write_text("redpanda:\n  data_directory: /proc/version/x\n")
    done = rpk("check", "--format", "json")
    assert done.status == 10
    rows = {row["name"]: row for row in json.loads(done.stdout)["checks"]}
    failed = [row for row in rows.values() if row["passed"] is False and row["severity"] == "fatal"]
    assert failed
    assert all(row["fix"] for row in failed)
    error = json.loads(done.stderr)
    assert error["name"] == "UNHEALTHY"
    assert error["hint"]


def config_row(rpk):
    rows = json.loads(rpk("check", "--format", "json").stdout)["checks"]
    return next(row for row in rows if row["name"] == "config_file")


@pytest.mark.parametrize(
    ("text", "is_valid"),
    [
        ("rpk: {}", True),
        ("redpanda: {kafka_api: [{address: 0.0.0.0}], seed_servers: [{host: {address: a}}]}", True),
        ("redpanda: {node_id: many}", False),
        ("redpanda: {advertised_kafka_api: [{name: other, address: a}]}", False),
        ("redpanda: {rpc_server: {address: 0.0.0.0}, seed_servers: [{address: a}]}", False),
    ],
)
def test_check_start_and_service_install_agree_on_what_is_valid(rpk, config, text, is_valid):
    config.write_text(text)
    row = config_row(rpk)
    assert row["passed"] is is_valid
    assert is_valid or "rpk redpanda config set" in row["fix"]
    assert (rpk("start", "--dry-run").status == 0) is is_valid
    assert (rpk("service", "install", "--dry-run").status == 0) is is_valid


def test_the_file_that_mode_writes_on_a_fresh_host_is_valid(rpk, config):
    config.unlink()
    assert rpk("mode", "prod").status == 0
    assert config_row(rpk)["passed"] is True
    done = rpk("config", "set", "redpanda.rack", "a")
    assert (done.status, "warning" in done.stderr) == (0, False)


def test_set_edits_an_incomplete_file_and_still_checks_the_new_value(rpk, config):
    config.write_text("redpanda: {rpc_server: {address: 0.0.0.0}, seed_servers: [{address: a}], node_id: x}")
    for key, value in (
        ("redpanda.rack", ""),
        ("redpanda.node_id", "1"),
        ("redpanda.kafka_api_tls[0].enabled", "true"),
        ("redpanda.advertised_kafka_api[0].port", "19092"),
    ):
        done = rpk("config", "set", key, value)
        assert done.status == 0, done.stderr
        assert "cannot start with this file yet" in done.stderr
    assert yaml.safe_load(config.read_text())["redpanda"]["advertised_kafka_api"] == [{"port": 19092}]
    for key in ("redpanda.developer_mode", "redpanda.rpc_server.port", "schema_registry.mode_mutability"):
        assert rpk("config", "set", key, "perhaps").status == 2
    assert "perhaps" not in config.read_text()

"""The Schema Registry of a real broker: every endpoint and its errors."""

import json
import time
from urllib.request import urlopen

import pytest

from engine.base.nesting import DEPTH_MAX
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask, record

pytestmark = pytest.mark.smoke


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    process = BrokerProcess(tmp_path_factory.mktemp("registry"), registry={}).start()
    yield process
    process.kill()


@pytest.fixture
def call(broker):
    return lambda *request, **more: ask(broker.registry_url, *request, **more)


@pytest.fixture
def name():
    """Return a unique subject name."""
    return f"s{time.time_ns()}"


def code(reply):
    """Return (status, error_code) of an error response."""
    status, body = reply
    assert set(body) == {"error_code", "message"}, body
    return status, body["error_code"]


def test_subject_lifecycle_from_registration_to_deletion(call, name):
    subject = f"/subjects/{name}"
    status, body = call("POST", f"{subject}/versions", record("a", name=name))
    assert status == 200
    first = body["id"]
    assert call("POST", f"{subject}/versions", record("a", name=name)) == (200, body)
    second = call("POST", f"{subject}/versions", record("a", "b=", name=name))[1]["id"]
    assert second > first
    assert call("GET", f"{subject}/versions") == (200, [1, 2])
    status, latest = call("GET", f"{subject}/versions/latest")
    assert (latest["subject"], latest["version"], latest["id"]) == (name, 2, second)
    assert "schemaType" not in latest
    assert call("GET", f"{subject}/versions/-1") == (200, latest)
    assert call("POST", subject, record("a", "b=", name=name)) == (200, latest)
    assert call("GET", f"{subject}/versions/2/schema") == (200, json.loads(latest["schema"]))
    assert call("GET", f"/schemas/ids/{second}") == (
        200,
        {"schema": latest["schema"], "guid": latest["guid"]},
    )
    assert call("GET", f"/schemas/ids/{second}/versions") == (200, [{"subject": name, "version": 2}])
    assert call("GET", f"/schemas/ids/{second}/subjects") == (200, [name])
    assert name in call("GET", "/subjects")[1]

    assert code(call("DELETE", f"{subject}/versions/1?permanent=true")) == (404, 40407)
    assert call("DELETE", f"{subject}/versions/1") == (200, 1)
    assert code(call("DELETE", f"{subject}/versions/1")) == (404, 40406)
    assert call("GET", f"{subject}/versions") == (200, [2])
    assert call("GET", f"{subject}/versions?deleted=True") == (200, [1, 2])
    assert call("GET", f"/schemas/ids/{first}")[0] == 200
    assert code(call("DELETE", f"{subject}?permanent=true")) == (404, 40405)
    assert call("DELETE", subject) == (200, [2])
    assert code(call("DELETE", subject)) == (404, 40404)
    assert code(call("GET", f"{subject}/versions")) == (404, 40401)
    assert name not in call("GET", "/subjects")[1]
    assert name in call("GET", "/subjects?deleted=true")[1]
    # A previously registered schema keeps its id, and version numbers continue.
    assert call("POST", f"{subject}/versions", record("a", name=name)) == (200, body)
    assert call("GET", f"{subject}/versions") == (200, [3])
    assert call("DELETE", subject) == (200, [3])
    assert call("DELETE", f"{subject}?permanent=true") == (200, [1, 2, 3])
    assert code(call("GET", f"/schemas/ids/{second}")) == (404, 40403)
    assert call("POST", f"{subject}/versions", record("a", name=name))[1]["id"] > second


LEVELS = {
    # level: (new field without default, removed field without default, both with defaults)
    "NONE": (True, True, True),
    "BACKWARD": (False, True, True),
    "FORWARD": (True, False, True),
    "FULL": (False, False, True),
}


@pytest.mark.parametrize("level", LEVELS)
def test_compatibility_levels_accept_and_reject_changes(call, name, level):
    call("PUT", f"/config/{name}", {"compatibility": level})
    assert call("GET", f"/config/{name}") == (200, {"compatibilityLevel": level})
    call("POST", f"/subjects/{name}/versions", record("a", "b="))
    changes = (record("a", "b=", "c"), record("b="), record("a", "c="))
    checked = f"/compatibility/subjects/{name}/versions/latest?verbose=true"
    for change, is_compatible in zip(changes, LEVELS[level], strict=True):
        status, response = call("POST", checked, change)
        assert (status, response["is_compatible"]) == (200, is_compatible)
        assert bool(response["messages"]) is not is_compatible
    if not all(LEVELS[level]):
        broken = changes[LEVELS[level].index(False)]
        assert code(call("POST", f"/subjects/{name}/versions", broken)) == (409, 409)


@pytest.mark.parametrize("level", ["BACKWARD", "FORWARD", "FULL"])
def test_transitive_levels_check_all_earlier_schemas(call, name, level):
    # Each schema is compatible with its predecessor, but the third is not with the first.
    steps = [record("a"), record("a", "b="), record("a", "b")]
    if level == "FORWARD":
        steps = [record("a", "b"), record("a", "b="), record("a")]
    if level == "FULL":
        text = '{{"type":"record","name":"R","fields":[{}]}}'
        kinds = ("", '{"name":"b","type":"int","default":0}', '{"name":"b","type":"string","default":""}')
        steps = [{"schema": text.format(kinds[at])} for at in (1, 0, 2)]
    for transitive in (False, True):
        subject = f"{name}{transitive}"
        call("PUT", f"/config/{subject}", {"compatibility": f"{level}_TRANSITIVE" if transitive else level})
        replies = [call("POST", f"/subjects/{subject}/versions", step)[0] for step in steps]
        assert replies == [200, 200, 409 if transitive else 200]


INVALID_REQUESTS = [
    ("GET", "/subjects/none/versions", None, (404, 40401)),
    ("DELETE", "/subjects/none", None, (404, 40401)),
    ("DELETE", "/subjects/none/versions/1", None, (404, 40401)),
    ("GET", "/subjects/one/versions/9", None, (404, 40402)),
    ("GET", "/subjects/one/versions/0", None, (422, 42202)),
    ("GET", "/subjects/one/versions/x", None, (422, 42202)),
    ("GET", "/schemas/ids/999999", None, (404, 40403)),
    ("POST", "/subjects/one", record("other"), (404, 40403)),
    ("POST", "/subjects/none", record("other"), (404, 40401)),
    ("POST", "/subjects/one/versions", {"schema": ""}, (422, 42201)),
    ("POST", "/subjects/one/versions", {"schema": "{"}, (422, 42201)),
    ("POST", "/subjects/one/versions", {"schema": '"int"', "schemaType": "XML"}, (422, 422)),
    ("POST", "/subjects/one/versions", {"schema": '"int"', "extra": 1}, (422, 422)),
    ("POST", "/subjects/one/versions", {"schema": '"int"', "id": 7}, (422, 42205)),
    ("POST", "/subjects/one/versions", b"{", (422, 422)),
    ("POST", "/subjects/one/versions", bytes(5 << 20), (413, 413)),
    ("POST", "/compatibility/subjects/one/versions/9", record("a"), (404, 40402)),
    ("PUT", "/config", {"compatibility": "SOME"}, (422, 42203)),
    ("GET", "/config/none", None, (404, 40408)),
    ("DELETE", "/config/none", None, (404, 40401)),
    ("PUT", "/mode", {"mode": "ON"}, (422, 42204)),
    ("GET", "/mode/none", None, (404, 40409)),
    ("GET", "/associations/resources/-/TOPIC?x=y", None, (404, 404)),
    ("PATCH", "/subjects", None, (405, 405)),
]


@pytest.mark.parametrize(("method", "path", "body", "expected"), INVALID_REQUESTS)
def test_invalid_requests_get_their_error_codes(call, method, path, body, expected):
    call("POST", "/subjects/one/versions", record("a"))
    assert code(call(method, path, body)) == expected


def test_content_types_are_negotiated(call):
    assert code(
        call("POST", "/subjects/t/versions", record("a"), headers={"Content-Type": "text/plain"})
    ) == (415, 415)
    assert code(call("GET", "/subjects", headers={"Accept": "text/html"})) == (406, 406)
    assert call("GET", "/subjects", headers={"Accept": "text/html, application/json;q=0.5"})[0] == 200


def test_requests_as_the_java_client_sends_them(broker, name):
    """Uses HttpURLConnection's headers and the serializers' parameters, and omits empty body fields."""
    headers = {
        "Accept": "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2",
        "Content-Type": "application/vnd.schemaregistry.v1+json",
    }

    def call(method, path, body=None):
        status, response = ask(broker.registry_url, method, path, body, headers=headers)
        assert status == 200, response
        return response

    subject = f"/subjects/{name}-value"
    first, later = record("a", name=name), record("a", "b=", name=name)
    number = call("POST", f"{subject}/versions?normalize=false", first)["id"]
    assert call("POST", f"{subject}?normalize=false&deleted=true", first)["id"] == number
    call("POST", f"{subject}/versions?normalize=false", later)
    text = call("GET", f"/schemas/ids/{number}?fetchMaxId=false&subject={name}-value")["schema"]
    assert json.loads(text)["fields"] == json.loads(first["schema"])["fields"]
    assert call("GET", f"{subject}/versions/latest")["version"] == 2
    using = {
        "schemaType": "AVRO",
        "schema": json.dumps({"type": "array", "items": name}),
        "references": [{"name": name, "subject": f"{name}-value", "version": 1}],
    }
    number = call("POST", f"/subjects/{name}-key/versions?normalize=false", using)["id"]
    (used,) = call("GET", f"/schemas/ids/{number}?fetchMaxId=false&subject={name}-key")["references"]
    assert (
        call("GET", f"/subjects/{used['subject']}/versions/{used['version']}?deleted=true")["schema"] == text
    )


def test_references(call, name):
    call("POST", f"/subjects/{name}%2Fpart/versions", record("x", name="Part"))
    using = {
        "schema": json.dumps({"type": "record", "name": "Whole", "fields": [{"name": "p", "type": "Part"}]}),
        "references": [{"name": "Part", "subject": f"{name}/part", "version": -1}],
    }
    referrer_id = call("POST", f"/subjects/{name}/versions", using)[1]["id"]
    kept = call("GET", f"/schemas/ids/{referrer_id}")[1]["references"]
    assert kept == [{"name": "Part", "subject": f"{name}/part", "version": 1}]
    assert call("GET", f"/subjects/{name}%2Fpart/versions/1/referencedby") == (200, [referrer_id])
    assert code(call("DELETE", f"/subjects/{name}%2Fpart")) == (422, 42206)
    assert call("POST", f"/subjects/{name}", {"schema": using["schema"]})[1]["id"] == referrer_id
    missing = {**using, "references": [{"name": "Part", "subject": "none", "version": 1}]}
    assert code(call("POST", f"/subjects/{name}/versions", missing)) == (422, 42201)
    assert call("DELETE", f"/subjects/{name}")[0] == 200
    assert call("DELETE", f"/subjects/{name}%2Fpart")[0] == 200


def test_modes_and_imports(call, name):
    assert call("GET", f"/mode/{name}?defaultToGlobal=true") == (200, {"mode": "READWRITE"})
    assert call("PUT", f"/mode/{name}", {"mode": "READONLY"}) == (200, {"mode": "READONLY"})
    assert code(call("POST", f"/subjects/{name}/versions", record("a"))) == (422, 42205)
    assert call("PUT", f"/mode/{name}", {"mode": "IMPORT"})[0] == 200
    sent = record("a", name=name, id=700_000, version=4)
    assert call("POST", f"/subjects/{name}/versions", sent)[1]["id"] == 700_000
    assert code(
        call("POST", f"/subjects/{name}/versions", record("b", name=name, id=700_000, version=5))
    ) == (422, 42207)
    assert call("DELETE", f"/mode/{name}") == (200, {"mode": "IMPORT"})
    assert call("GET", f"/subjects/{name}/versions") == (200, [4])
    assert code(call("PUT", f"/mode/{name}", {"mode": "IMPORT"})) == (422, 42205)


def test_contexts_have_ids_of_their_own(call, name):
    subject = f":.{name}:orders-value"
    assert call("POST", f"/subjects/{subject}/versions", record("a"))[1]["id"] == 1
    assert call("GET", f"/contexts/.{name}/subjects") == (200, [subject])
    assert call("GET", f"/contexts/.{name}/subjects/orders-value/versions") == (200, [1])
    assert f".{name}" in call("GET", "/contexts")[1]
    assert call("GET", f"/schemas/ids/1?subject={subject}")[0] == 200
    assert call("GET", f"/subjects?subjectPrefix=:.{name}:") == (200, [subject])


def test_context_settings_apply_to_its_subjects(call, name):
    prefix = f":.{name}:"
    assert call("PUT", f"/contexts/.{name}/config", {"compatibility": "NONE"})[0] == 200
    assert call("GET", f"/config/{prefix}") == (200, {"compatibilityLevel": "NONE"})
    assert call("GET", f"/config/{prefix}a?defaultToGlobal=true") == (200, {"compatibilityLevel": "NONE"})
    assert call("GET", "/config")[1]["compatibilityLevel"] != "NONE"
    assert call("DELETE", f"/config/{prefix}")[0] == 200


def test_format_parameter_selects_the_schema_representation(call, name):
    inner = {"type": "record", "name": "Part", "fields": []}
    assert call("POST", f"/subjects/{name}-part/versions", {"schema": json.dumps(inner)})[0] == 200
    using = {
        "schema": json.dumps({"type": "array", "items": "Part"}),
        "references": [{"name": "Part", "subject": f"{name}-part", "version": 1}],
    }
    number = call("POST", f"/subjects/{name}/versions", using)[1]["id"]
    resolved = call("GET", f"/schemas/ids/{number}?format=resolved")[1]["schema"]
    assert json.loads(resolved) == {"type": "array", "items": inner}
    assert call("GET", f"/subjects/{name}/versions/1/schema?format=resolved")[1] == json.loads(resolved)
    assert code(call("GET", f"/schemas/ids/{number}?format=ignore_extensions")) == (422, 422)
    text = """syntax = "proto3"; import "google/protobuf/descriptor.proto";
        extend google.protobuf.FieldOptions { string note = 50001; }
        message A { string a = 1 [(note) = "x", deprecated = true]; }"""
    sent = {"schema": text, "schemaType": "PROTOBUF"}
    number = call("POST", f"/subjects/{name}-proto/versions", sent)[1]["id"]
    assert "extend" in call("GET", f"/schemas/ids/{number}")[1]["schema"]
    shown = call("GET", f"/schemas/ids/{number}?format=ignore_extensions")[1]["schema"]
    assert "deprecated = true" in shown
    assert "note" not in shown


def test_requests_appear_in_the_public_metrics(broker, call, name):
    call("POST", f"/subjects/{name}/versions", record("a"))
    call("GET", "/nothing")
    text = ask(broker.admin_url, "GET", "/public_metrics")[1]
    prefix = "redpanda_schema_registry"
    assert f'{prefix}_cache_subject_version_count{{deleted="false",subject="{name}"}} 1' in text
    assert f'{prefix}_request_errors_total{{redpanda_status="4xx"}}' in text
    for metric in ("request_latency_seconds_count", "cache_schema_count", "inflight_requests_usage_ratio"):
        assert f"{prefix}_{metric} " in text


def test_inlined_schema_matches_the_version_with_references(call, name):
    inner = {"type": "record", "name": "x.Part", "fields": [{"name": "a", "type": "int"}]}
    assert call("POST", f"/subjects/{name}-part/versions", {"schema": json.dumps(inner)})[0] == 200

    def outer(part):
        fields = [{"name": "one", "type": part}, {"name": "two", "type": "x.Part"}]
        return {"schema": json.dumps({"type": "record", "name": f"y.{name}", "fields": fields})}

    references = [{"name": "x.Part", "subject": f"{name}-part", "version": 1}]
    subject = f"/subjects/{name}"
    known = call("POST", f"{subject}/versions", {**outer("x.Part"), "references": references})
    assert known[0] == 200
    assert call("POST", f"{subject}/versions", outer(inner)) == known
    assert call("POST", subject, outer(inner))[1]["id"] == known[1]["id"]
    assert call("GET", f"{subject}/versions") == (200, [1])


def test_omitted_metadata_is_inherited_from_the_latest_version(call, name):
    subject, metadata = f"/subjects/{name}", {"properties": {"owner": "a"}}
    known = call("POST", f"{subject}/versions", record("a", name=name, metadata=metadata))
    assert call("POST", f"{subject}/versions", record("a", name=name)) == known
    assert call("POST", subject, record("a", name=name))[1]["id"] == known[1]["id"]
    assert call("POST", f"{subject}/versions", record("a", "b=", name=name))[1] != known[1]
    assert call("GET", f"{subject}/versions/latest")[1]["metadata"] == metadata
    assert call("GET", f"{subject}/metadata?key=owner&value=a")[1]["version"] == 2
    assert code(call("GET", f"{subject}/metadata?key=owner&value=b")) == (404, 40403)


def test_subject_mode_overrides_the_inherited_mode(call, name):
    subject = f":.{name}:a"
    known = call("POST", f"/subjects/{subject}/versions", record("a"))
    assert call("PUT", f"/mode/:.{name}:", {"mode": "READONLY"})[0] == 200
    assert call("POST", f"/subjects/{subject}/versions", record("a")) == known  # changes nothing
    assert code(call("POST", f"/subjects/{subject}/versions", record("a", "b="))) == (422, 42205)
    assert call("PUT", f"/mode/{subject}", {"mode": "READWRITE"})[0] == 200
    assert call("POST", f"/subjects/{subject}/versions", record("a", "b="))[0] == 200
    assert call("PUT", f"/mode/:.{name}:b", {"mode": "IMPORT"})[0] == 200
    assert code(call("POST", f"/subjects/:.{name}:b/versions", record("c"))) == (422, 42205)


def test_subject_settings_are_deleted_with_the_last_version(call, name):
    for deleted in (f"/subjects/{name}", f"/subjects/{name}/versions/latest"):
        assert call("POST", f"/subjects/{name}/versions", record("a"))[0] == 200
        assert call("PUT", f"/config/{name}", {"compatibility": "FULL"})[0] == 200
        assert call("DELETE", deleted)[0] == 200
        assert code(call("GET", f"/config/{name}")) == (404, 40408)
    response = call("POST", f"/compatibility/subjects/{name}/versions/latest", record("b"))
    assert response == (200, {"is_compatible": True})


UNREADABLE = [
    ("s", b'{"schema": "\\"int\\"", "metadata": {"properties": {"a": NaN}}}', (422, 422)),
    ("s", b'{"schema": "\\"int\\"", "metadata": {"properties": {"a": 1e999}}}', (422, 422)),
    ("s", b'{"schema": "\\"int\\"", "metadata": {"properties": {"a": "\\ud800"}}}', (422, 422)),
    (
        "s",
        b'{"schema": "\\"int\\"", "references": [{"name": "a", "subject": "a", "version": true}]}',
        (422, 422),
    ),
    ("a%00b", record("a"), (400, 400)),
    ("a%ffb", record("a"), (400, 400)),
    ("a%0Ab", record("a"), (422, 42208)),
]


@pytest.mark.parametrize(("subject", "body", "expected"), UNREADABLE)
def test_json_that_other_registries_cannot_read_is_rejected(call, subject, body, expected):
    assert code(call("POST", f"/subjects/{subject}/versions", body)) == expected


HOSTILE = {
    "deep": '{"type":"array","items":' * 5_000 + '"int"' + "}" * 5_000,
    "endless": json.dumps({"type": "record", "name": "A", "fields": [{"name": "a", "type": "B"}]}),
    "brackets": "[" * 100_000,
}


@pytest.mark.parametrize("kind", HOSTILE)
def test_hostile_schemas_get_one_clear_error(call, kind):
    assert code(call("POST", "/subjects/hostile/versions", {"schema": HOSTILE[kind]})) == (422, 42201)
    assert call("GET", "/schemas/types")[0] == 200
    cycle = {"schema": '{"$ref": "#/$defs/a", "$defs": {"a": {"$ref": "#/$defs/a"}}}', "schemaType": "JSON"}
    assert code(call("POST", "/subjects/hostile/versions", cycle)) == (422, 42201)


@pytest.mark.parametrize("field", ["metadata", "ruleSet"])
def test_nesting_is_limited_before_anything_is_stored(call, name, field):
    def body(depth):
        return {"schema": '"int"', field: {"a": json.loads("[" * (depth - 2) + "]" * (depth - 2))}}

    status, error = call("POST", f"/subjects/{name}/versions", body(DEPTH_MAX + 1))
    assert status == 422
    assert "more than 128 levels" in error["message"]
    assert name not in call("GET", "/subjects")[1]
    assert call("POST", f"/subjects/{name}/versions", body(DEPTH_MAX))[0] == 200
    assert call("GET", f"/subjects/{name}/versions/1")[1][field] == body(DEPTH_MAX)[field]


@pytest.mark.parametrize(
    ("kind", "level", "innermost"),
    [("AVRO", '{"type":"array","items":', '"int"'), ("JSON", '{"items":', "true")],
)
def test_the_nesting_of_a_schema_is_limited(call, name, kind, level, innermost):
    def body(depth):
        return {"schemaType": kind, "schema": level * depth + innermost + "}" * depth}

    for path in (f"/subjects/{name}/versions", f"/compatibility/subjects/{name}/versions"):
        status, error = call("POST", path, body(DEPTH_MAX + 1))
        assert (status, error.get("error_code")) == (422, 42201)
        assert "more than 128 levels" in error["message"]
    assert call("POST", f"/subjects/{name}/versions", body(DEPTH_MAX))[0] == 200


def test_large_enum_is_accepted(call, name):
    symbols = [f"S{at}" for at in range(50_000)]
    schema = json.dumps({"type": "enum", "name": name, "symbols": symbols})
    assert call("POST", f"/subjects/{name}/versions", {"schema": schema})[0] == 200


def test_registry_state_survives_a_kill(broker, call, name):
    number = call("POST", f"/subjects/{name}/versions", record("a", name=name))[1]["id"]
    broker.kill()
    broker.start()
    assert call("GET", f"/subjects/{name}/versions/1")[1]["id"] == number
    assert call("POST", f"/subjects/{name}/versions", record("a", name=name))[1]["id"] == number


def test_a_schema_is_found_by_its_guid_until_it_is_permanently_deleted(call, name):
    subjects = (name, f":.{name}:other")
    first, second = (call("POST", f"/subjects/{each}/versions", record(name=name))[1] for each in subjects)
    assert first["guid"] == second["guid"]
    path = f"/schemas/guids/{first['guid']}"
    assert call("GET", path) == call("GET", f"/schemas/ids/{first['id']}")
    assert call("GET", f"{path}/ids")[1] == [
        {"context": ".", "id": first["id"]},
        {"context": f".{name}", "id": 1},
    ]
    for each in subjects:
        call("DELETE", f"/subjects/{each}")
        assert call("GET", path)[0] == 200
        call("DELETE", f"/subjects/{each}?permanent=true")
    assert code(call("GET", path)) == code(call("GET", "/schemas/guids/nonsense")) == (404, 40403)


def test_lists_are_paged_and_filtered_by_deletion(call, name):
    for fields in (("a",), ("a", "b="), ("a", "b=", "c=")):
        number = call("POST", f"/subjects/{name}-a/versions", record(*fields, name=name))[1]["id"]
    for letter in "bc":
        call("POST", f"/subjects/{name}-{letter}/versions", record(*fields, name=name))
    call("DELETE", f"/subjects/{name}-a/versions/1")
    call("DELETE", f"/subjects/{name}-c")
    versions, subjects = f"/subjects/{name}-a/versions?", f"/subjects?subjectPrefix={name}&"
    for path, expected in {
        f"{versions}deletedOnly=true": [1],
        f"{versions}deleted=True&deleted_only=True&offset=0&limit=-1": [1],
        f"{versions}deleted=true&offset=1&limit=1": [2],
        f"{versions}offset=2": [],
        f"/subjects/{name}-b/versions?deletedOnly=true": [],
        f"{subjects}deleted=true&deletedOnly=true": [f"{name}-c"],
        f"{subjects}offset=1": [f"{name}-b"],
        f"{subjects}limit=1": [f"{name}-a"],
        f"/schemas/ids/{number}/subjects?offset=1": [f"{name}-b"],
        f"/schemas/ids/{number}/versions?deletedOnly=true": [{"subject": f"{name}-c", "version": 1}],
        "/contexts?limit=1": ["."],
    }.items():
        assert call("GET", path) == (200, expected), path
    result = call("GET", f"/schemas?subjectPrefix={name}&offset=1&limit=2")[1]
    assert [(each["subject"], each["version"]) for each in result] == [(f"{name}-a", 3), (f"{name}-b", 1)]
    for query in ("offset=-1", "limit=many"):
        assert code(call("GET", subjects + query)) == (422, 422)


def test_configs_are_updated_field_by_field(call, name):
    path = f"/config/{name}"
    assert call("PUT", path, {"normalize": True}) == (200, {"normalize": True})
    assert call("GET", path) == (200, {"normalize": True})
    assert call("GET", f"{path}?defaultToGlobal=true")[1] == {
        "normalize": True,
        "compatibilityLevel": "BACKWARD",
    }
    assert call("PUT", path, {"compatibility": "NONE"}) == (200, {"compatibility": "NONE"})
    call("PUT", path, {"compatibilityGroup": "major"})
    assert call("GET", path)[1] == {
        "normalize": True,
        "compatibilityGroup": "major",
        "compatibilityLevel": "NONE",
    }
    call("PUT", path, {"normalize": None})
    for bad in ({"normalize": "often"}, {"alias": 7}):
        assert code(call("PUT", path, bad)) == (422, 422)
    assert call("DELETE", path) == (200, {"compatibilityGroup": "major", "compatibilityLevel": "NONE"})
    assert code(call("GET", path)) == (404, 40408)


def test_normalize_is_inherited_from_the_context(call, name):
    def sent(*keys):
        return {"schemaType": "JSON", "schema": json.dumps(dict.fromkeys(keys, name))}

    old, new = (f"/subjects/:.{name}:{each}" for each in ("old", "new"))
    before = call("POST", f"{old}/versions", sent("title", "description"))[1]["id"]
    call("PUT", f"/config/:.{name}:", {"normalize": True})
    assert call("POST", old, sent("title", "description"))[1]["id"] == before
    first = call("POST", f"{new}/versions", sent("title", "description"))
    assert first[1]["id"] != before
    assert call("POST", f"{new}/versions", sent("description", "title")) == first


def test_alias_resolves_to_its_target(call, name):
    target = f":.{name}:orders"
    call("PUT", f"/config/{name}", {"alias": target})
    number = call("POST", f"/subjects/{name}/versions", record("a", name=name))[1]["id"]
    result = call("GET", f"/subjects/{name}/versions/latest")[1]
    assert (result["subject"], result["id"]) == (target, number)
    assert call("GET", f"/schemas/ids/{number}?subject={name}")[1]["guid"] == result["guid"]
    breaking = record("a", "b", name=name)
    assert call("POST", f"/compatibility/subjects/{name}/versions", breaking)[1] == {"is_compatible": False}
    assert call("DELETE", f"/config/{name}")[1]["alias"] == target
    assert code(call("GET", f"/subjects/{name}/versions")) == (404, 40401)


def test_compatibility_is_checked_within_a_group(call, name):
    def sent(major, *fields):
        return record(*fields, metadata={"properties": {"major": major}})

    versions = f"/subjects/{name}/versions"
    call("POST", versions, sent("1", "a"))
    assert call("POST", versions, sent("2", "b"))[0] == 409
    call("PUT", f"/config/{name}", {"compatibilityGroup": "major"})
    assert call("POST", f"/compatibility{versions}", sent("2", "b"))[1] == {"is_compatible": True}
    assert call("POST", versions, sent("2", "b"))[0] == 200
    assert call("POST", versions, sent("1", "b"))[0] == 409
    assert call("POST", versions, record("c"))[0] == 409  # it inherits the metadata of the latest version
    assert call("POST", versions, sent("1", "a", "c="))[0] == 200


def test_only_an_empty_context_is_deleted_and_its_ids_are_not_reused(call, name):
    context, subject = f"/contexts/.{name}", f"/subjects/:.{name}:s"
    assert code(call("DELETE", context)) == (404, 40401)
    assert code(call("DELETE", "/contexts/:.:")) == (422, 42205)
    call("POST", f"{subject}/versions", record("a"))
    call("PUT", f"/config/:.{name}:", {"compatibility": "NONE"})
    call("DELETE", subject)
    assert code(call("DELETE", context)) == (422, 42211)
    call("DELETE", f"{subject}?permanent=true")
    assert call("DELETE", context) == (204, "")
    assert code(call("GET", f"/config/:.{name}:")) == (404, 40408)
    assert call("POST", f"{subject}/versions", record("a"))[1]["id"] == 2


def test_rejections_are_conditions_until_their_setting_changes(broker, call, name):
    def conditions():
        with urlopen(f"{broker.admin_url}/v1/cluster/conditions") as response:
            listed = json.load(response)["conditions"]
        return {each["kind"]: each["fix"] for each in listed if each["subject"] == name}

    subject = f"{name}-value"
    versions = f"/subjects/{subject}/versions"
    assert call("POST", versions, record("a", name=name))[0] == 200
    assert call("POST", versions, record("a", "b", name=name))[0] == 409
    assert f"compatibility-level set {subject} --level NONE" in conditions()["schema_incompatible"]
    call("PUT", f"/config/{subject}", {"compatibility": "NONE"})
    call("PUT", f"/mode/{subject}", {"mode": "READONLY"})
    assert call("POST", versions, record("a", "b", name=name))[0] == 422
    assert conditions() == {"registry_mode": f"rpk registry mode set {subject} --mode READWRITE"}
    call("PUT", f"/mode/{subject}", {"mode": "READWRITE"})
    assert call("POST", versions, {"schema": "{"})[0] == 422
    assert list(conditions()) == ["schema_invalid"]
    assert call("POST", versions, record("a", "b", name=name))[0] == 200
    assert not conditions()

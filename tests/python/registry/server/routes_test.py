"""The registry's REST interface."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import pytest

from pabal._http.server import HttpServer, Route
from pabal.registry_client import RegistryClient, RegistryError
from pabal.schemas import JsonSchemaSerializer
from python.registry.server.samples import record, refused


def test_a_schema_has_one_id_and_is_found_in_every_way(client: RegistryClient) -> None:
    first = client.register("a", "int")
    assert (first.id, first.version) == (1, 1)
    assert client.register("a", "long").id == 2
    assert client.register("a", "int") == first  # Although it cannot read the latest version.
    assert client.register("b/é ?%+", "int") == first
    assert client.look_up("a", "int") == client.schema(1) == client.schema(first.guid) == first
    for path, expected in {
        "/subjects": ["a", "b/é ?%+"],
        "/subjects?subjectPrefix=:*:a": ["a"],
        "/subjects?offset=1&limit=1": ["b/é ?%+"],
        "/subjects/a/versions": [1, 2],
        "/subjects/a/versions/-1/schema": "long",
        "/schemas/ids/1/schema": "int",
        "/schemas/ids/1/subjects": ["a", "b/é ?%+"],
        "/schemas/ids/2/versions": [{"subject": "a", "version": 2}],
        "/schemas/types": ["AVRO", "JSON", "PROTOBUF"],
        "/contexts": ["."],
    }.items():
        assert client.request("GET", path) == expected
    assert [one["id"] for one in client.request("GET", "/schemas?latestOnly=true")] == [2, 1]


def test_another_spelling_is_no_new_version(client: RegistryClient) -> None:
    first = client.register("a", record("shop.Order", cups="int"))
    respelled = {"namespace": "shop", **record(cups={"type": "int"})}
    assert client.register("a", json.dumps(respelled, indent=2)).id == first.id
    assert client.register("a", respelled | {"doc": "An order."}).version == 2


@pytest.mark.parametrize(
    ("level", "accepted"),
    [
        ("BACKWARD", {"long", "int", "string", "float", "less"}),
        ("BACKWARD_TRANSITIVE", {"long", "float", "less"}),
        ("FORWARD", {"long", "int", "string", "float", "more"}),
        ("FORWARD_TRANSITIVE", {"long", "int", "more"}),
        ("FULL", {"long", "int", "string", "float"}),
        ("FULL_TRANSITIVE", {"long"}),
        ("NONE", {"long", "int", "string", "float", "less", "more"}),
    ],
)
def test_levels(client: RegistryClient, level: str, accepted: set[str]) -> None:
    client.register("a", record(id="int", cups=("long", 0)))
    client.register("a", record(id="int"))
    client.request("PUT", "/config/a", {"compatibility": level})
    candidates = {"less": record(), "more": record(id="int", size="int")}
    for kind, default in (("long", 1), ("int", 1), ("string", ""), ("float", 1)):
        candidates[kind] = record(id="int", cups=(kind, default))
    for name, schema in candidates.items():
        body = {"schema": json.dumps(schema)}
        answer = client.request("POST", "/compatibility/subjects/a/versions", body)
        assert answer == {"is_compatible": name in accepted}, name
        if name not in accepted:
            with refused(409, rf"of subject 'a' at level {level};.* Order\.\w+: "):
                client.register("a", schema)


def test_a_schema_is_checked_against_one_version(client: RegistryClient) -> None:
    def check(version: object, **body: str) -> Any:
        path = f"/compatibility/subjects/a/versions/{version}?verbose=true"
        return client.request("POST", path, {"schema": '"int"', **body})

    assert check("latest")["is_compatible"]
    client.register("a", "int")
    client.register("a", "long")
    assert check(1) == {"is_compatible": True, "messages": []}
    assert "long cannot be read as int" in check("latest")["messages"][-1]
    assert "from AVRO to JSON" in check(1, schema="{}", schemaType="JSON")["messages"][-1]


def test_the_level_of_a_subject_overrides_that_of_the_registry(client: RegistryClient) -> None:
    client.request("PUT", "/config", {"compatibility": "full"})
    client.request("PUT", "/config/a", {"compatibility": "NONE"})
    for scope, level in (("/config/a", "NONE"), ("/config", "FULL"), ("/config", "BACKWARD")):
        expected = {"compatibilityLevel": level}
        assert client.request("GET", "/config/a?defaultToGlobal=true") == expected
        assert client.request("DELETE", scope) == expected


@pytest.mark.parametrize(
    ("path", "response", "too_early", "repeated"),
    [("/subjects/a", [1], 40405, 40404), ("/subjects/a/versions/1", 1, 40407, 40406)],
)
def test_deleting_takes_two_steps(
    client: RegistryClient, path: str, response: object, too_early: int, repeated: int
) -> None:
    client.register("a", "int")
    with refused(too_early):
        client.request("DELETE", f"{path}?permanent=true")
    assert client.request("DELETE", path) == response
    with refused(repeated):
        client.request("DELETE", path)
    assert client.request("GET", "/subjects") == []
    assert client.request("GET", "/subjects?deleted=true") == ["a"]
    assert client.schema(1).text == '"int"'
    assert client.request("DELETE", f"{path}?permanent=true") == response
    assert client.request("GET", "/subjects?deleted=true") == []
    with refused(40403):
        client.schema(1)


def test_a_deleted_version_keeps_its_number_but_binds_no_successor(client: RegistryClient) -> None:
    client.register("a", "int")
    client.request("DELETE", "/subjects/a")
    assert client.register("a", "string").version == 2
    assert client.request("DELETE", "/subjects/a/versions/latest") == 2
    again = client.register("a", "int")
    assert (again.id, again.version) == (1, 3)
    assert client.request("GET", "/subjects/a/versions?deletedOnly=true") == [1, 2]


def test_a_referenced_version_outlives_its_referrers(client: RegistryClient) -> None:
    client.register("item", record("Item"))
    order = client.register("order", record(item="Item"), references={"Item": ("item", -1)})
    assert order.references == {"Item": ("item", 1)}
    assert client.request("GET", "/subjects/item/versions/1/referencedby") == [order.id]
    for query in ("", "?permanent=true"):
        for path in ("/subjects/item", "/subjects/item/versions/1"):
            with refused(42206, "subject 'order'"):
                client.request("DELETE", path + query)
        client.request("DELETE", f"/subjects/order{query}")
        client.request("DELETE", f"/subjects/item{query}")


def test_read_only_modes(client: RegistryClient) -> None:
    client.register("a", "int")
    client.request("PUT", "/mode", {"mode": "READONLY"})
    assert client.register("a", "int").id == 1  # Producers keep working.
    with refused(42205, "READONLY"):
        client.register("a", "long")
    with refused(42205):
        client.request("DELETE", "/subjects/a")
    client.request("PUT", "/mode/a", {"mode": "READWRITE"})
    client.register("a", "long")
    client.request("PUT", "/mode", {"mode": "READONLY_OVERRIDE"})
    with refused(42205):
        client.register("a", "double")


def test_an_import_keeps_ids_and_versions(client: RegistryClient) -> None:
    def put(kind: str, **place: int) -> None:
        client.request("POST", "/subjects/a/versions", {"schema": f'"{kind}"', **place})

    put("int")
    with refused(42205, "IMPORT"):
        put("string", id=70)
    with refused(42205, "force=true"):
        client.request("PUT", "/mode/a", {"mode": "IMPORT"})
    client.request("PUT", "/mode/a?force=true", {"mode": "IMPORT"})
    put("string", id=70, version=5)
    for place in ({}, {"id": 70}, {"id": 71, "version": 5}):
        with refused(42205):
            put("bytes", **place)
    assert client.request("DELETE", "/mode/a") == {"mode": "IMPORT"}
    following = client.register("a", "bytes")
    assert (following.id, following.version) == (71, 6)


def test_bad_requests_get_the_usual_codes(client: RegistryClient) -> None:
    client.register("a", "int")
    for code, *request in [
        (40401, "GET", "/subjects/b/versions"),
        (40402, "GET", "/subjects/a/versions/2"),
        (40403, "GET", "/schemas/ids/" + "9" * 5000),
        (40403, "POST", "/subjects/a", {"schema": '"long"'}),
        (40408, "GET", "/config/a"),
        (40409, "GET", "/mode/a"),
        (42202, "GET", "/subjects/a/versions/0"),
        (42203, "PUT", "/config", {"compatibility": "SIDEWAYS"}),
        (42203, "PUT", "/config", {"compatibility": "FULL", "alias": "b"}),
        (42204, "PUT", "/mode", {"mode": []}),
        (42208, "POST", "/subjects/%00/versions", {"schema": '"int"'}),
        (400, "GET", "/subjects?limit=some"),
        (404, "GET", "/associations/resources/-/orders"),
    ]:
        with refused(code):
            client.request(*request)


def test_errors_are_worded_as_by_confluents_registry(client: RegistryClient) -> None:
    for subject in ("a", "gone", "frozen"):
        client.register(subject, "int")
    client.register("a", "long")
    client.request("DELETE", "/subjects/gone")
    client.request("DELETE", "/subjects/a/versions/1")
    client.request("PUT", "/mode/frozen", {"mode": "READONLY"})
    early = "was not deleted first before being permanently deleted"
    again = "was soft deleted.Set permanent=true to delete permanently"
    for request, message in {
        "GET /subjects/it's/versions/latest": "Subject 'it's' not found.",
        "DELETE /config/a": "Subject 'a' not found.",
        "DELETE /mode/a": "Subject 'a' not found.",
        "GET /subjects/a/versions/3": "Version 3 not found.",
        "GET /schemas/ids/9": "Schema 9 not found",
        "GET /schemas/ids/9/versions": "Schema not found",
        "DELETE /subjects/gone": f"Subject 'gone' {again}",
        "DELETE /subjects/a?permanent=true": f"Subject 'a' {early}",
        "DELETE /subjects/a/versions/1": f"Subject 'a' Version 1 {again}",
        "DELETE /subjects/a/versions/2?permanent=true": f"Subject 'a' Version 2 {early}",
        "GET /config/a": "Subject 'a' does not have subject-level compatibility configured",
        "GET /mode/a": "Subject 'a' does not have subject-level mode configured",
    }.items():
        with pytest.raises(RegistryError) as caught:
            client.request(*request.split())
        assert str(caught.value) == message
    new = "POST /subjects/a/versions"
    for request, body, start in [
        ("POST /subjects/a", {"schema": '"bytes"'}, "Schema not found"),
        (new, {"schema": '"bytes"'}, "Schema being registered is incompatible with an earlier "),
        (new, {"schema": "{"}, "Invalid schema of type AVRO, details: "),
        (new, {"schema": "{}", "schemaType": "XML"}, "Invalid schema type XML"),
        (new, {"schema": '"double"', "id": 9}, "Subject a in context . is not in import mode"),
        (new, {"schema": '"double"', "version": 9}, "Version is not one more than previous"),
        ("DELETE /subjects/frozen", None, "Subject frozen in context . is in read-only mode"),
        ("GET /subjects/a/versions/0", None, "The specified version '0' is not a valid version"),
        ("PUT /config", {"compatibility": "UP"}, "Invalid compatibility level. Valid values are"),
        ("PUT /mode", {"mode": "UP"}, "Invalid mode. Valid values are READWRITE"),
        ("PUT /mode", {"mode": "IMPORT"}, "Cannot import since found existing subjects"),
        ("GET /other", None, "HTTP 404 Not Found"),
    ]:
        with pytest.raises(RegistryError) as caught:
            client.request(*request.split(), body)
        assert str(caught.value).startswith(start)


def test_invalid_schemas_are_explained_and_leave_no_trace(client: RegistryClient) -> None:
    missing = {"name": "Item", "subject": "item", "version": 1}
    for message, body in [
        ("^Empty schema$", {}),
        ("schema must be a str", {"schema": 1}),
        ("UTF-8", {"schema": "\ud800"}),
        ("line 1 column 2", {"schema": "{"}),
        ("nested too deeply", {"schema": "[" * 100_000}),
        ("schemaType must be", {"schema": "{}", "schemaType": "XML"}),
        ("name, subject and version", {"schema": '"int"', "references": [1]}),
        ('found for subject "item"', {"schema": '"int"', "references": [missing]}),
        ("ruleSet", {"schema": '"int"', "ruleSet": {"domainRules": []}}),
        (r"\$.type", {"schema": '{"type": "int"}', "schemaType": "JSON"}),
        ("line 1:9", {"schema": "message {", "schemaType": "PROTOBUF"}),
        ("descriptor in base64", {"schema": "nonsense", "schemaType": "PROTOBUF"}),
    ]:
        with refused(42201, message):
            client.request("POST", "/subjects/a/versions", body)
    with refused(42209):
        client.register("a", record() | {"doc": "x" * 1_500_000})
    assert client.register("a", "int").id == 1


def test_a_missing_library_is_named(
    client: RegistryClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "grpc_tools", None)
    with refused(42201, "pip install grpcio-tools"):
        client.register("a", "message Uncompiled {}", schema_type="PROTOBUF")


def test_urls_and_files_that_a_schema_names_are_not_read(
    client: RegistryClient, tmp_path: Path
) -> None:
    requests: list[object] = []
    (tmp_path / "item.json").write_text("{}")
    (tmp_path / "item.proto").write_text("message Item {}")
    with HttpServer([Route("GET", "/item.json", requests.append)]) as other:
        for url in (f"{other.url}/item.json", (tmp_path / "item.json").as_uri()):
            with refused(42201, "not fetched"):
                client.register("a", {"$schema": url, "$ref": url}, schema_type="JSON")
            with pytest.raises(Exception, match="Unresolvable"):
                JsonSchemaSerializer({"$ref": url})(1)
    assert requests == []
    with refused(42201, "not found"):
        client.register("a", f'import "{tmp_path}/item.proto";', schema_type="PROTOBUF")

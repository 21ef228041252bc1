"""Checks that the registry serves the schemas of an earlier release, and goes on from them."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal
from pabal.registry_client import RegistryClient, RegistryError
from pabal.schemas import AvroDeserializer, JsonSchemaDeserializer
from system.upgrade.application import schemas
from system.upgrade.application.stored import opened, records

# The ids 1 to 9 are `schemas.REGISTERED`, 10 is a connector's, and 11 was deleted for good.
NEXT_ID = 12


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    with opened() as started:
        yield started


def test_schemas_keep_their_ids_versions_and_settings(cluster: pabal.Cluster) -> None:
    url = cluster.registry().url
    client = RegistryClient(url)
    assert schemas.versions(client) == json.loads(Path("versions.json").read_bytes())
    assert "drafts" not in client.request("GET", "/subjects")
    assert client.request("GET", "/config")["compatibilityLevel"] == "BACKWARD_TRANSITIVE"
    assert client.request("GET", "/config/sales-value")["compatibilityLevel"] == "FULL"
    assert client.request("GET", "/mode/item")["mode"] == "READONLY"

    (sale,), (guest,) = records(cluster, "sales", "guests").values()
    assert AvroDeserializer(registry=url)(sale.value) == {"item": {"name": "tea"}, "cups": 2}
    assert JsonSchemaDeserializer(registry=url)(guest.value, guest.headers) == {"name": "ann"}


def test_new_versions_follow_the_stored_ones(cluster: pabal.Cluster) -> None:
    client = RegistryClient(cluster.registry().url)

    def register(subject: str, schema: object) -> tuple[int | None, int | None]:
        kind, _, references = next(one[1:] for one in schemas.REGISTERED if one[0] == subject)
        given = {"schema_type": kind, "references": references}
        return (
            client.register(subject, schema, **given).id,
            client.look_up(subject, schema, **given).version,
        )

    known = [register(subject, schema) for subject, _, schema, _ in schemas.REGISTERED[1:-1]]
    assert known == [(2, 1), (3, 2), (4, 1), (5, 2), (6, 1), (7, 1), (8, 2)]

    for subject, schema, status in (
        ("sales-value", schemas.avro_sale({**schemas.CUPS, "type": "long"}), 409),  # Not FULL.
        ("guests-value", schemas.json_visit(age={"type": "string"}), 409),
        ("refunds-value", schemas.protobuf_refund("string cups = 2;"), 409),
        ("item", {**schemas.AVRO_ITEM, "fields": []}, 422),  # It is read-only.
    ):
        with pytest.raises(RegistryError) as refusal:
            register(subject, schema)
        assert refusal.value.status == status, subject

    note = {"name": "note", "type": "string", "default": ""}
    assert [
        register("sales-value", schemas.avro_sale(schemas.CUPS, note)),
        register("guests-value", schemas.json_visit(age={"type": "number"})),
        register("refunds-value", schemas.protobuf_refund("int32 cups = 2; string note = 3;")),
    ] == [(NEXT_ID, 3), (NEXT_ID + 1, 3), (NEXT_ID + 2, 3)]

"""On Debezium's topics, the table, its search and its export have the same rows or envelopes.

The records are those of the real Debezium that `change_readers` has stored. It has no converter for
Avro, so pabal's converts them by their schemas.
"""

import base64
import json

import pytest

import pabal
from pabal._console.page_request import address
from pabal._rows.avro import avro_value, to_avro
from pabal.schemas import AvroSerializer
from python.connect.change_readers import capture
from python.console.viewer import Viewer, rows_of, text_of, with_class

WITH_SCHEMAS, BARE = (mode.topic for mode in capture.MODES if mode.deletes == "envelope")
AVRO = "avro"
each_format = pytest.mark.parametrize("topic", [WITH_SCHEMAS, BARE, AVRO])


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as cluster:
        capture.replay(cluster)
        copy_as_avro(cluster)
        yield cluster


def copy_as_avro(cluster):
    """Writes the records that have schemas to the same partitions and offsets of another topic."""
    registry = cluster.registry().url

    def converted(data, part):
        if data is None:
            return None
        schema, payload = json.loads(data).values()
        avro = to_avro(schema, part, set())
        write = AvroSerializer(avro, registry=registry, subject=f"{AVRO}-{part}")
        return write(avro_value(payload, schema))

    cluster.create_topic(AVRO, partitions=2)
    with cluster.producer() as producer:
        for one in cluster.topic(WITH_SCHEMAS).search(limit=None, order="oldest"):
            key, value = converted(one.key, "key"), converted(one.value, "value")
            producer.send(AVRO, value, key=key, headers=one.headers, partition=one.partition)


@pytest.fixture
def viewer(cluster):
    with cluster.console() as console:
        yield Viewer(console)


def listed(viewer, topic, **query):
    place = address("topics", topic, "records", **query)
    return viewer.page(place, until=lambda tree: "Searching" not in text_of(tree))


def found(viewer, topic, **query):
    page = listed(viewer, topic, **query)
    assert "Complete" in text_of(page)
    assert not with_class(page, "notice")
    return {(int(row[1]), int(row[2])) for row in rows_of(page, "records")}


def exported(viewer, page):
    lines = base64.b64decode(viewer.press(page, "Export decoded")["base64"]).splitlines()
    return {(one["partition"], one["offset"]): one for one in map(json.loads, lines)}


def changes(cluster, topic):
    """Each record's place, with its key's id and its envelope, read without pabal's decoders."""

    topic = WITH_SCHEMAS if topic == AVRO else topic

    def payload(data):
        document = data and json.loads(data)
        return document["payload"] if document and topic == WITH_SCHEMAS else document

    return {
        (one.partition, one.offset): (payload(one.key)["id"], payload(one.value) or {})
        for one in cluster.topic(topic).search(limit=None)
    }


def deleted_id(stored):
    return next(key for key, envelope in stored.values() if envelope.get("op") == "d")


@each_format
def test_a_filter_sees_rows_and_the_keys_of_deletes(cluster, viewer, topic):
    stored = changes(cluster, topic)
    gone = deleted_id(stored)
    for where, holds in {
        'item == "tea"': lambda key, row: row and row["item"] == "tea",
        'item != "tea"': lambda key, row: row and row["item"] != "tea",
        "not paid": lambda key, row: row and not row["paid"],
        "item is None": lambda key, row: row and row["item"] is None,
        f"id == {gone}": lambda key, row: key == gone,
        f"id != {gone}": lambda key, row: key != gone,
        f"key.id == {gone}": lambda key, row: key == gone,
        f"id == {gone} and value is None": lambda key, row: key == gone and not row,
        f"id == {gone} and value is not None": lambda key, row: key == gone and row,
        f"id == {gone} or paid": lambda key, row: key == gone or (row and row["paid"]),
    }.items():
        wanted = {at for at, (key, one) in stored.items() if holds(key, one.get("after"))}
        assert wanted
        assert found(viewer, topic, where=where) == wanted, where


@each_format
def test_a_filter_sees_envelopes_after_the_switch(cluster, viewer, topic):
    stored = changes(cluster, topic)
    for where, holds in {
        'op == "d"': lambda key, envelope: envelope.get("op") == "d",
        'after.item == "tea"': lambda _, one: (one.get("after") or {}).get("item") == "tea",
        "key.id == 3": lambda key, envelope: key == 3,
    }.items():
        wanted = {at for at, change in stored.items() if holds(*change)}
        assert wanted
        assert found(viewer, topic, where=where, changes="envelopes") == wanted, where
    page = listed(viewer, topic, changes="envelopes")
    assert {at: (one["value"] or {}).get("op") for at, one in exported(viewer, page).items()} == {
        at: envelope.get("op") for at, (_, envelope) in stored.items()
    }
    assert "set Debezium to Envelopes" in text_of(listed(viewer, topic, where='op == "d"'))
    refused = text_of(listed(viewer, topic, where="id == 3", changes="envelopes"))
    assert "set Debezium to Rows" in refused
    assert "unwrap" not in refused


@each_format
@pytest.mark.parametrize("view", ["", "envelopes"])
def test_a_key_is_found_as_it_is_shown(cluster, viewer, topic, view):
    wanted = {at for at, (key, _) in changes(cluster, topic).items() if key == 3}
    for key in ('{"id":3}', "3"):
        assert found(viewer, topic, key=key, changes=view) == wanted


@pytest.mark.parametrize("other", [{"columns": "id"}, {"format": "text"}, {"format": "hex"}])
def test_no_other_field_of_the_form_changes_the_matches(viewer, other):
    query = {"where": 'item == "tea"'}
    assert found(viewer, WITH_SCHEMAS, **query, **other) == found(viewer, WITH_SCHEMAS, **query)


@pytest.mark.parametrize("topic", [WITH_SCHEMAS, AVRO])
def test_what_the_table_shows_is_found_and_exported(cluster, viewer, topic):
    page = listed(viewer, topic)
    lines = exported(viewer, page)
    names = [one.text for one in page.iter("th")]
    shown = [dict(zip(names, cells, strict=True)) for cells in rows_of(page, "records")]
    row = next(one for one in shown if "-" in one["day"] and "." in one["price"])
    place = int(row["Partition"]), int(row["Offset"])
    assert lines[place]["key"] == json.loads(row["Key"])
    for name in ("price", "day"):
        assert lines[place]["value"][name] == row[name]
        assert place in found(viewer, topic, where=row[name])
    stored = changes(cluster, WITH_SCHEMAS)
    assert {at for at in lines if lines[at]["value"] is None} == {
        at for at, (_, envelope) in stored.items() if not envelope.get("after")
    }


def test_a_column_may_have_a_name_of_the_envelope(cluster, viewer):
    with cluster.producer() as producer:
        for one in cluster.topic(BARE).search(limit=None, order="oldest"):
            renamed = one.value and one.value.replace(b'"item":', b'"source":')
            producer.send("renamed", renamed, key=one.key, headers=one.headers)
    teas = found(viewer, BARE, where='item == "tea"')
    assert len(found(viewer, "renamed", where='source == "tea"')) == len(teas)

"""The console reads and writes a topic as its producers do: fields, keys, schemas, partitioner."""

import base64
import json
import shlex
import uuid
from datetime import UTC, date, datetime
from decimal import Decimal

import pytest

import pabal
from pabal import explore
from pabal._cli.cli import main
from pabal._console.page_request import Screen, address
from pabal.registry_client import RegistryClient
from pabal.schemas import AvroDeserializer, AvroSerializer
from pabal.serializers import integer_serializer, long_serializer
from python.console.viewer import RefusedError, Viewer, rows_of, text_of, with_class

PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2}
OPTIONAL = {
    "price": PRICE,
    "at": {"type": "long", "logicalType": "timestamp-millis"},
    "day": {"type": "int", "logicalType": "date"},
    "raw": "bytes",
    "size": {"type": "enum", "name": "Size", "symbols": ["S", "L"]},
    "weights": {"type": "map", "values": "double"},
    "parts": {"type": "array", "items": "Order"},
}
ORDER = {
    "type": "record",
    "name": "Order",
    "namespace": "shop",
    "fields": [
        {"name": "id", "type": "int"},
        *({"name": name, "type": ["null", one], "default": None} for name, one in OPTIONAL.items()),
    ],
}


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as cluster:
        yield cluster


@pytest.fixture(scope="module")
def registry(cluster):
    return RegistryClient(cluster.registry().url)


@pytest.fixture
def viewer(cluster, registry):
    with cluster.console(registry=registry) as console:
        yield Viewer(console)


@pytest.fixture
def topic(cluster):
    return cluster.create_topic(uuid.uuid4().hex, 6, config={"max.message.bytes": 8 << 20})


@pytest.fixture
def send(cluster, topic):
    with cluster.producer(linger_ms=0, max_request_size=8 << 20) as producer:
        yield lambda *values, **more: producer.send_many(
            topic.name, values, **{"partition": 0} | more
        ).result()


def listed(viewer, topic, **query):
    place = address("topics", topic.name, "records", **query)
    return viewer.page(place, until=lambda tree: "Searching" not in text_of(tree))


def offsets(viewer, topic, **query):
    return sorted(int(row[2]) for row in rows_of(listed(viewer, topic, **query), "records"))


def shown_on(cluster, viewer, screen, place, text):
    """Waits for a text without hurrying the console."""

    def pages():
        tree = viewer.site.render(place, screen=screen).tree
        return [tree] if text in text_of(tree) else []

    return cluster.wait_until(pages, timeout=60)[0]


def test_fields_are_columns(viewer, topic, send):
    send('{"n": 1.10, "to": {"city": "서울"}}', '{"n": null, "<b>": [1e400]}', None)
    page = listed(viewer, topic, order="oldest")
    assert [one.text for one in page.iter("th")][4:-1] == ["n", "to.city", "<b>"]
    cells = [row[4:-1] for row in rows_of(page, "records")]
    assert cells == [["1.10", "서울", ""], ["null", "", "[1e400]"], ["tombstone", "", ""]]
    assert with_class(page, "tabular")
    send("no JSON")
    page = listed(viewer, topic, order="oldest", columns="to, ciyt")
    assert rows_of(page, "records")[0][4] == '{"city": "서울"}'
    assert "No record on this page has 'ciyt'" in text_of(page)
    assert not with_class(page, "tabular")


def test_typed_words_are_searched(viewer, topic, send):
    texts = ["Green Tea", "서울 Été", "a.b+c@x", "aXb+c@x", "fish and chips", "it's 2026-11-21"]
    send(*(json.dumps({"t": one}) for one in texts))
    for words in ("green tea", "서울", "éTÉ", "a.b+c@x", '"fish and chips"', "it's", "2026-11-21"):
        wanted = [at for at, one in enumerate(texts) if words.strip('"').lower() in one.lower()]
        assert offsets(viewer, topic, where=words) == wanted, words
    send(None, b"\xff milk", keys=["Milk", None])
    assert offsets(viewer, topic, where="milk") == [6, 7]


@pytest.mark.parametrize("order", ["", "oldest"])
def test_from_and_until_are_bounds(cluster, viewer, topic, send, order):
    now = cluster.clock.timestamp()
    send("a", "b", "c", timestamps=[now - minutes * 60_000 for minutes in (90, 45, 0)])
    for start, until, wanted in [("PT1H", "", [1, 2]), ("7d", "30m", [0, 1]), (0, "", [0, 1, 2])]:
        assert offsets(viewer, topic, order=order, start=start, until=until) == wanted


def test_binary_keys_are_shown_found_and_sent(viewer, topic, send):
    name = uuid.UUID(int=7, version=4)
    keys = [b"42", name.bytes, integer_serializer(42), *map(long_serializer, (-1, 2**40, 42))]
    send(*"abcdef", keys=keys)
    page = listed(viewer, topic, order="oldest")
    shown = ["42", f"{name} uuid", "42 int32", "-1 int64", f"{2**40} int64", "42 int64"]
    assert [row[3] for row in rows_of(page, "records")] == shown
    assert (offsets(viewer, topic, key=42), offsets(viewer, topic, key=name)) == ([0, 2, 5], [1])
    assert not with_class(listed(viewer, topic, key=42), "notice")
    viewer.page(f"topics/{topic.name}/keys", "42 (int64)")
    viewer.press(page, "Send", key="7")
    assert len(topic.search(key=long_serializer(7))) == 1
    with pytest.raises(RefusedError, match="not a valid int32"):
        viewer.press(page, "Send", key=str(2**31), key_as="int32")


@pytest.mark.parametrize("partitioner", ["java", "librdkafka"])
def test_a_record_is_refused_unless_it_goes_where_the_producers_put_its_key(
    cluster, viewer, topic, partitioner
):
    with cluster.producer(partitioner=partitioner) as producer:
        producer.send_many(topic.name, ["x"] * 50, keys=[f"k{one}" for one in range(50)])
    page = listed(viewer, topic)
    for key in (f"k{one}" for one in range(47, 53)):
        wanted = explore.partition_for(key, 6, partitioner=partitioner)
        given = {}
        if partitioner != "java":
            with pytest.raises(RefusedError, match=f"enter {wanted} as Partition"):
                viewer.press(page, "Send", key=key)
            given = {"partition": str(wanted)}
        assert f"partition {wanted} at" in viewer.press(page, "Send", key=key, **given)["text"]
    answer = viewer.press(page, "Send", key=key, partition=str((wanted + 1) % 6))
    assert f"would have gone to partition {wanted}" in answer["text"]


def test_a_record_goes_to_the_new_partition_of_its_key(viewer, topic):
    topic.write(["x"] * 50, keys=range(50))
    topic.add_partitions(11)
    page = listed(viewer, topic)
    for key in range(5):
        answer = viewer.press(page, "Send", key=str(key))
        assert f"partition {topic.partition_for(key)} at" in answer["text"]


def test_a_key_in_another_spelling_is_refused(viewer, topic):
    topic.write(["x"] * 9, keys=[{"id": number} for number in range(9)])
    page = listed(viewer, topic)
    with pytest.raises(RefusedError, match=r'enter \{"id":7\} as Key'):
        viewer.press(page, "Send", key="7")
    viewer.press(page, "Send", key='{"id":7}')
    viewer.press(page, "Send", key="7", key_as="escapes")
    assert (topic.count(key=b'{"id":7}'), topic.count(key=b"7")) == (2, 1)


def test_avro_is_sent_and_edited_as_json(viewer, topic, registry):
    registry.register(f"{topic.name}-value", ORDER)
    page = listed(viewer, topic)
    typed = """{"id": 1, "price": 123456789012345678.10, "at": "2026-11-21T10:00:00Z",
        "day": "2026-11-21", "raw": "/w==", "size": "L", "weights": {"a": 0.1},
        "parts": [{"id": 2}]}"""
    sent = viewer.page(viewer.press(page, "Send", value=typed)["go"])
    assert '"price":"123456789012345678.10"' in sent.find(".//textarea").text
    viewer.press(sent, "Send")
    copy, first = topic.search()
    assert copy.value == first.value
    assert AvroDeserializer(registry=registry)(first.value) == {
        "id": 1,
        "price": Decimal("123456789012345678.10"),
        "at": datetime(2026, 11, 21, 10, tzinfo=UTC),
        "day": date(2026, 11, 21),
        "raw": b"\xff",
        "size": "L",
        "weights": {"a": 0.1},
        "parts": [{"id": 2, **dict.fromkeys(OPTIONAL)}],
    }
    for wrong, message in {
        "tea": "not JSON",
        "{}": "id is missing",
        '{"id": 1.5}': "id: 1.5 does not fit",
        '{"id": 1, "prise": 1}': "no field 'prise'",
        '{"id": 1, "price": 1.001}': "price: 1.001 does not fit",
        '{"id": 1, "size": "XL"}': "size: .XL. does not fit",
        '{"id": 1, "parts": [{"id": true}]}': "id: true does not fit",
    }.items():
        with pytest.raises(RefusedError, match=message):
            viewer.press(page, "Send", value=wrong)


@pytest.mark.parametrize(
    ("kind", "schema", "payload"),
    [
        ("JSON", '{"properties": {"n": {"type": "number"}}}', b'{"n": 7}'),
        ("PROTOBUF", 'syntax = "proto3"; message Order { int32 n = 1; }', b"\0\x08\x07"),
    ],
    ids=["JSON", "PROTOBUF"],
)
def test_other_schemas_encode_too(viewer, topic, registry, kind, schema, payload):
    registered = registry.register(f"{topic.name}-value", schema, schema_type=kind)
    page = listed(viewer, topic)
    with pytest.raises(RefusedError, match="does not fit schema"):
        viewer.press(page, "Send", value='{"n": "many"}')
    viewer.press(page, "Send", value='{"n": 7}')
    assert [one.value for one in topic.search()] == [registered.id.to_bytes(5, "big") + payload]


def test_a_key_with_a_schema_is_found(viewer, topic, registry, send):
    keys = [
        AvroSerializer(f'"{kind}"', registry=registry, subject=kind)(key)
        for kind, key in (("string", "ann"), ("long", 42))
    ]
    send("a", "b", keys=keys)
    assert (offsets(viewer, topic, key="ann"), offsets(viewer, topic, key=42)) == ([0], [1])


def test_the_offsets_topic_is_decoded_and_filtered(cluster, viewer, topic):
    with cluster.admin() as admin:
        admin.alter_group_offsets("billing", {(topic.name, 0): 17, (topic.name, 1): 18})
    where = 'key.group == "billing" and value.offset == 17'
    page = listed(viewer, cluster.topic("__consumer_offsets"), where=where)
    (row,) = rows_of(page, "records")
    assert (json.loads(row[3])["topic"], row[4]) == (topic.name, "17")
    assert not with_class(page, "notice")


def test_the_command_of_an_export_sends_a_large_record(viewer, topic, send, tmp_path, monkeypatch):
    send(b"x" * 2_000_000, keys=["k"], partition=3)
    answer = viewer.press(listed(viewer, topic), "Export")
    monkeypatch.chdir(tmp_path)
    (tmp_path / answer["file"]).write_bytes(base64.b64decode(answer["base64"]))
    assert main(shlex.split(answer["text"].partition("pabal")[2])) == 0
    assert [(one.partition, len(one.value)) for one in topic.search()] == [(3, 2_000_000)] * 2


def test_stop_ends_only_its_own_tab(cluster, viewer, topic, send):
    place = address("topics", topic.name, "records", order="live", start=0, run=1)
    one, other = Screen("1", follows=False), Screen("2", follows=False)
    shown_on(cluster, viewer, other, place, "Waiting")
    viewer.press(shown_on(cluster, viewer, one, place, "Waiting"), "Stop")
    shown_on(cluster, viewer, one, place, "Stopped")
    send("just-arrived")
    shown_on(cluster, viewer, other, place, "just-arrived")


def test_no_view_shows_old_records_as_the_present(cluster, viewer, topic, send):
    notebook, tab = Screen("1", follows=True), Screen("2", follows=False)
    views = [
        (notebook, "keys", "All 60 records", "All 61 records"),
        (notebook, "records", "early", "late-comer"),
        (tab, "records?run=1", "More to read", "The topic has changed since"),
        (tab, "records/0/60", "no record at this offset", "late-comer"),
    ]
    send(*["early"] * 60, keys=["a"] * 60)
    for screen, page, before, _ in views:
        shown_on(cluster, viewer, screen, f"topics/{topic.name}/{page}", before)
    send("late-comer")

    def is_current():
        # All are rendered each time, or the console would forget some and read them anew.
        return not [
            page
            for screen, page, _, after in views
            if after
            not in text_of(viewer.site.render(f"topics/{topic.name}/{page}", screen=screen).tree)
        ]

    cluster.wait_until(is_current, timeout=60)

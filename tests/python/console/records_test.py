"""The pages of records: searching, one record in full, sending and exporting."""

import base64
import json
import struct
import threading

import pytest

import pabal
from pabal._cli.cli import main
from pabal._console.page_request import address
from pabal.registry import Registry
from pabal.schemas import AvroSerializer
from pabal.search import Search
from python.console.viewer import RefusedError, Viewer, rows_of, text_of, with_class

RECORDS = ("topics", "orders", "records")
ODD = [
    (
        b"\0\xff\\x41",
        b"a\r\nb\\n\xe2\x80\xae\xff",
        [("a:b c", b" \n\xff"), ("n", None), ("n", b"")],
    ),
    (b"", None, [("a=b", None), ('{"a"', b"1")]),
    (None, b"", []),
    (b" key ", b'\n{"a":\t"\\\\"}\n', [("json", b'"\\""')]),
]


@pytest.fixture
def send(cluster):
    cluster.create_topic("orders", partitions=2, config={"max.message.bytes": 8 << 20})
    with cluster.producer(linger_ms=0, max_request_size=8 << 20) as producer:
        yield lambda value, **more: producer.send("orders", value, **{"partition": 0} | more)


def ended(viewer, place):
    return viewer.page(place, until=lambda tree: "Searching" not in text_of(tree))


def follow(viewer, tree, text):
    return ended(viewer, next(a.get("href") for a in tree.iter("a") if a.text == text))


def values(tree):
    return [row[-1] for row in rows_of(tree, "records")]


def stored(cluster):
    found = cluster.topic("orders").search(order="oldest", limit=None)
    return [(record.key, record.value, record.headers) for record in found]


def test_pages_of_matches_go_back_to_the_oldest(viewer, send):
    for number in range(240):
        sent = send(b'{"n":%d}' % number, partition=number % 2, timestamp=number)
    sent.result()
    send(b"tea", timestamp=0, partition=1).result()
    first = ended(viewer, address(*RECORDS, where="n % 4 == 0"))
    assert values(first) == [f'{{"n":{number}}}' for number in range(236, 36, -4)]
    assert rows_of(first, "records")[0][1:] == ["0", "118", "null", "236", '{"n":236}']
    assert "Incomplete 50 matches" in text_of(first)
    assert "Skipped 1 record without valid JSON" in text_of(first)
    assert ".topic('orders').search('n % 4 == 0', limit=50)" in text_of(first)
    last = follow(viewer, first, "Older")
    assert (len(values(last)), "Last page" in text_of(last)) == (10, True)
    chosen = ended(viewer, address(*RECORDS, order="oldest", start=119, partition="0"))
    assert values(chosen) == ['{"n":238}']


def test_mistakes_are_explained_beside_the_form(viewer, send):
    wrong = viewer.page(address(*RECORDS, where="n = 1"), until="compare with ==")
    assert wrong.find(".//mark").text == "="
    assert wrong.find(".//input[@name='where']").get("value") == "n = 1"
    viewer.page(address(*RECORDS, start="noon"), until="invalid start 'noon'")
    viewer.page(address(*RECORDS, partition="7"), until="orders has no partition 7")
    viewer.page(address("topics", "missing", "records"), until="missing")
    viewer.page(address(*RECORDS, 0, "x"), until="must be numbers")
    viewer.page(address(*RECORDS, 0, 5), until="There is no record at this offset")


def test_a_live_search_shows_new_records_until_it_is_stopped(viewer, send):
    send(b"old", key=b"ann").result()
    place = address(*RECORDS, order="live", key="ann", start=0)
    viewer.page(place, until="old")
    send(b"other", key=b"bob")
    send(b"new", key=b"ann")
    tree = viewer.page(place, until=lambda tree: values(tree) == ["new", "old"])
    viewer.press(tree, "Stop")
    assert values(viewer.page(place, until="Stopped")) == ["new", "old"]


def test_a_search_ends_with_its_page(viewer, send, monkeypatch):
    has_ended = threading.Event()
    publish = Search._publish

    def noting(search, ending):
        publish(search, ending)
        if ending == "cancelled":
            has_ended.set()

    monkeypatch.setattr(Search, "_publish", noting)
    viewer.page(address(*RECORDS, order="live"), until="Waiting for new records")
    monkeypatch.setattr("pabal._console.watch._UNWATCHED_SECONDS", 0)
    assert has_ended.wait(30)


def test_json_is_indented_as_it_was_written(viewer, send):
    value = '{"a":1.10,"a":[1e400, 9223372036854775807,{ }],"<b>" :"\u202e\\n,:"}'.encode()
    send(value, key=b"<i>\x1b\xff key", headers=[("<h>\n", b"1"), ("<h>\n", None)]).result()
    tree = viewer.page(address(*RECORDS, 0, 0))
    shown, key = ("".join(one.itertext()) for one in tree.iterfind(".//pre[@tabindex]"))
    assert shown.split("\n") == [
        *("{", '  "a": 1.10,', '  "a": [', "    1e400,", "    9223372036854775807,", "    {}"),
        *("  ],", r'  "<b>": "\u202e\n,:"', "}"),
    ]
    assert key == r"<i>\x1b\xff key"
    assert [one.text for one in with_class(tree, "escape")][:2] == [r"\u202e", r"\x1b\xff"]
    assert r"<h> \n 1 <h> \n null" in text_of(tree)
    assert "7b 22 61 22" in text_of(follow(viewer, tree, "Hex"))
    for _ in range(2):  # Rendering must not change the rows that are kept.
        (row,) = rows_of(ended(viewer, address(*RECORDS)), "records")
        assert row[3] == r"<i> \x1b\xff key"
        assert "9223372036854775807" in row[4]


def test_line_ends_around_a_text_are_visible(viewer, send):
    send(b"\na\nb\n").result()
    assert "".join(viewer.page(address(*RECORDS, 0, 0)).find(".//pre").itertext()) == "\\na\nb\\n"


@pytest.mark.parametrize(
    "value", [b'\xef\xbb\xbf{"n": 7}', b'{"n": 7' + b" " * 70_000 + b"}"], ids=len
)
def test_the_column_of_a_field_has_what_the_filter_saw(viewer, send, value):
    send(value).result()
    assert rows_of(ended(viewer, address(*RECORDS, where="n == 7")), "records")[0][4] == "7"


# Both are above the default of max.request.size.
@pytest.mark.parametrize("count", [100_000, pytest.param(450_000, marks=pytest.mark.exhaustive)])
def test_a_large_value_is_cut_and_can_be_downloaded(viewer, send, count):
    value = b"[" + b'{"n": 1.10},' * count + b"0]"
    send(value).result()
    assert len(values(ended(viewer, address(*RECORDS)))[0]) < 300
    tree = viewer.page(address(*RECORDS, 0, 0), until="Only the first 64 KiB")
    assert 5000 < text_of(tree).count("1.10") < 6000
    assert "too large to edit" in text_of(tree)
    assert base64.b64decode(viewer.press(tree, "Download")["base64"]) == value
    assert viewer.press(tree, "Send again")["go"] == address(*RECORDS, 0, 1)


def test_records_are_sent_again_byte_for_byte(cluster, viewer, send, tmp_path):
    for key, value, headers in ODD:
        send(value, key=key, headers=headers).result()
    listed = ended(viewer, address(*RECORDS))
    assert values(listed)[1:3] == ["empty", "tombstone"]
    (tmp_path / "lines").write_bytes(base64.b64decode(viewer.press(listed, "Export")["base64"]))
    for label in ("Send", "Send again"):
        for offset in range(len(ODD)):
            viewer.press(viewer.page(address(*RECORDS, 0, offset)), label)
    file = str(tmp_path / "lines")
    assert (
        main(["produce", "orders", file, "--format", "json", "-b", cluster.bootstrap_servers]) == 0
    )
    assert stored(cluster) == ODD * 4


def test_a_new_record_is_checked_and_sent(cluster, viewer, send):
    tree = ended(viewer, address(*RECORDS))
    for fields, message in [
        ({"value": "x", "value_as": "null"}, "is set to Null, but is not empty"),
        ({"key": "xy", "key_as": "hex"}, "the key is not hex"),
        ({"headers": r"path: C:\temp"}, "write a backslash as"),
        ({"headers": "from=till"}, "as name: value"),
        ({"headers": '{"from": "till"}'}, "as name: value"),
        ({"partition": "2"}, "orders has no partition 2"),
    ]:
        with pytest.raises(RefusedError, match=message):
            viewer.press(tree, "Send", **fields)
    answer = viewer.press(tree, "Send", value="a\r\nb", headers="from: till", partition="1")
    assert "producer.send('orders', b'a\\nb', headers=[('from', b'till')]" in answer["text"]
    with pytest.raises(RefusedError, match="odrers"):
        viewer.press(viewer.page(answer["go"]), "Send", topic="odrers")
    assert stored(cluster) == [(None, b"a\nb", [("from", b"till")])]
    assert len(values(ended(viewer, address(*RECORDS)))) == 1
    assert list(cluster.topics()) == ["orders"]


def test_a_read_only_console_only_shows_and_exports(cluster, send):
    send(b"tea").result()
    viewer = Viewer(cluster.console(read_only=True))
    tree = viewer.page(address(*RECORDS, 0, 0))
    assert "Send" not in text_of(tree) + text_of(ended(viewer, address(*RECORDS)))
    assert viewer.press(tree, "Export")["file"] == "orders-0-0.jsonl"
    fields = {"topic": "orders", "partition": "0", "offset": "0"}
    assert not viewer.site.act("resend_record", fields)["ok"]


def test_records_with_a_schema_are_decoded(cluster, viewer, send):
    schema = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}
    with Registry(cluster.bootstrap_servers) as registry:
        send(AvroSerializer(schema, registry=registry.url, subject="a")({"id": 2**63 - 1})).result()
        knowing = Viewer(cluster.console(registry=registry.url))
        found = ended(knowing, address(*RECORDS, where="id > 1"))
        assert values(found) == ['{"id":9223372036854775807}']
        decoded = base64.b64decode(knowing.press(found, "Export decoded")["base64"])
        assert json.loads(decoded)["value"] == {"id": 2**63 - 1}
        (python,) = with_class(found, "foot")
        assert len(eval(text_of(python))) == 1
        knowing.page(address(*RECORDS, 0, 0), until="Avro, schema 1")
        knowing.page(address(*RECORDS, format="protobuf"), until="It is Avro, not Protobuf.")
    viewer.page(address(*RECORDS), until="start the console with a registry")


@pytest.mark.parametrize("words", ["not found", "made in Korea", "fish and chips"])
def test_words_that_read_as_a_condition_lead_to_their_text(viewer, send, words):
    for text in (words, "tea", "cake"):
        send(json.dumps({"text": text, "paid": text == "tea"})).result()
    refused = ended(viewer, address(*RECORDS, where=words))
    assert "Complete" not in text_of(refused)
    assert "Complete 1 match in 3" in text_of(follow(viewer, refused, f'"{words}"'))
    assert "Complete 2 matches in 3" in text_of(ended(viewer, address(*RECORDS, where="not paid")))


def test_a_binary_key_is_found_by_the_number_that_is_shown(viewer, send):
    for number in (2**53, 2**53 + 1):
        send(str(number), key=struct.pack(">q", number)).result()
    for sign, number in (("==", 2**53 + 1), ("!=", 2**53)):
        found = ended(viewer, address(*RECORDS, where=f"key {sign} {2**53 + 1}"))
        assert values(found) == [str(number)]


def test_an_export_has_the_matches_of_all_pages(viewer, send):
    for number in range(276):
        sent = send(json.dumps({"n": number, "item": "라떼"}))
    sent.result()
    second = follow(viewer, ended(viewer, address(*RECORDS, where="n % 2 == 0")), "Older")
    exact, decoded = (
        base64.b64decode(viewer.press(second, label)["base64"]).decode().splitlines()
        for label in ("Export", "Export decoded")
    )
    rows = [{"n": number, "item": "라떼"} for number in range(0, 276, 2)]
    assert [json.loads(line)["value"] for line in exact] == list(map(json.dumps, rows))
    assert [json.loads(line)["value"] for line in decoded] == rows
    assert "라떼" in decoded[0]


def test_an_export_says_what_it_lacks(viewer, send, monkeypatch):
    monkeypatch.setattr("pabal._console.readings.searches._EXPORT_COUNT", 60)
    for number in range(61):
        sent = send(str(number))
    sent.result()
    answer = viewer.press(ended(viewer, address(*RECORDS)), "Export")
    assert "Exported 60 records, only the newest" in answer["text"]


def test_escaped_letters_are_shown_as_letters_unless_they_are_invisible(viewer, send):
    send(json.dumps({"차": "라떼 🍵\u202e\\ub77c"})).result()
    shown = "".join(viewer.page(address(*RECORDS, 0, 0)).find(".//pre").itertext())
    assert r'"차": "라떼 🍵\u202e\\ub77c"' in shown


def test_errors_name_the_fields_of_the_form(viewer, send):
    viewer.page(address(*RECORDS, start="1h", until="2h"), until="From ('1h') is after Until")
    viewer.page(address(*RECORDS, order="live", until="2h"), until="clear Until")


def test_a_search_is_incomplete_without_its_registry(cluster, send):
    with Registry(cluster.bootstrap_servers) as registry:
        send(AvroSerializer("long", registry=registry.url, subject="a")(7)).result()
        viewer = Viewer(cluster.console(registry=registry.url))
    text = text_of(ended(viewer, address(*RECORDS, where="id == 7")))
    assert "Incomplete" in text
    assert "cannot use the schema registry" in text


def test_a_missing_right_is_named():
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        with cluster.producer() as producer:
            producer.send("orders", b"tea").result()
        cluster.allow("ann", "describe", topic="orders")
        viewer = Viewer(cluster.console(user="ann"))
        assert "Send" not in text_of(viewer.page(address(*RECORDS), until="READ"))
        assert "WRITE" in viewer.site.act("send_record", {"topic": "orders"})["html"]

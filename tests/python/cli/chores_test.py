"""Headers, keys of JSON lines, emptying a topic, and the hints that lead to them."""

import json

import pytest

from pabal._cli.cli import main
from python.cli.produce_consume_test import run  # noqa: F401

# ruff: noqa: F811

LINES = """\
{"guest": "ann", "id": 7, "price": 9.50, "at": {"city": "서울"}}

{"id": 12345678901234567890, "guest": "민수", "price": 3.0, "at": {"city": null}}
{"guest": null, "id": -1, "price": 1e2, "at": [1, true]}
"""


@pytest.mark.parametrize(
    ("form", "given"),
    [("lines", b"tea"), ("json", b'{"value": "tea", "headers": {"a": "0"}}'), ("csv", b"x\n1")],
)
def test_headers_are_added_to_those_of_the_format(run, pabal_topic, form, given):
    run(f"produce {pabal_topic.name} -f {form}", given)
    run(f"produce {pabal_topic.name} -f {form} -H a=1 --header a=x=녹차 -Hb=", given)
    plain, marked = pabal_topic.read()
    assert list(marked.headers) == [
        ("a", b"1"),
        ("a", "x=녹차".encode()),
        ("b", b""),
        *plain.headers,
    ]


@pytest.mark.parametrize("key", ["guest", "id", "price", "at", "id,guest"])
def test_json_lines_get_the_keys_that_write_gives_them(run, pabal_topic_factory, tmp_path, key):
    sent, written = pabal_topic_factory(), pabal_topic_factory()
    file = tmp_path / "orders.jsonl"
    file.write_text(LINES, encoding="utf-8-sig", newline="\r\n")
    assert run(f"produce {sent.name} {file} --key {key}") == "3 records\n"
    written.write(file, key=key.split(","))
    raw = {"key_deserializer": "bytes", "value_deserializer": "string"}
    assert sent.read(**raw).keys == written.read(**raw).keys
    assert sent.read(**raw).values == [line for line in LINES.splitlines() if line]


@pytest.mark.parametrize(
    ("second", "problem"),
    [
        (b'{"cups": 1}', "no field 'id'"),
        (b'{"id": ', "not JSON"),
        (b"[1]", "a JSON object"),
        (b'\xef\xbb\xbf{"id": 2}', "a JSON object"),
    ],
)
def test_a_line_without_its_key_stops_the_input(run, pabal_topic, second, problem):
    given = b'{"id": 1}\n%s\n{"id": 3}\n' % second
    message = run(f"produce {pabal_topic.name} --key id", given, status=1)
    assert "line 2: " in message and problem in message and "1 record delivered" in message
    assert pabal_topic.read().values == [{"id": 1}]


def test_a_key_has_one_source(run, pabal_topic):
    assert "either" in run(f"produce {pabal_topic.name} --key id -K :", status=1)
    assert "leave out --format" in run(f"produce {pabal_topic.name} --key id -f json", status=1)


def test_topics_are_cleared_only_if_all_exist(run, pabal_topic_factory):
    orders = pabal_topic_factory(partitions=3)
    prices = pabal_topic_factory(config={"cleanup.policy": "compact"})
    for topic in (orders, prices):
        topic.write(range(9), keys=range(9))
    assert "there is no topic" in run(f"topic clear {orders.name} missing", status=1)
    assert len(orders) == 9

    printed = run(f"topic clear {orders.name} {prices.name} --json")
    assert json.loads(printed) == {"cleared": [orders.name, prices.name]}
    assert (len(orders), len(prices), prices.config["cleanup.policy"]) == (0, 0, "compact")


def test_the_offsets_of_the_groups_cannot_be_cleared(run, pabal_topic):
    run(f"group reset kitchen {pabal_topic.name} --to earliest")
    assert "cannot clear __consumer_offsets" in run("topic clear __consumer_offsets", status=1)


@pytest.mark.parametrize(
    ("line", "ending"),
    [
        ("topic purge orders", "did you mean clear?"),
        ("consume orders -o beginning", "write --since POSITION"),
        ("consume orders -p 0", "write --partition NUMBER"),
        ("consume orders -z", "unrecognized arguments: -z"),
        ("produce orders -H 3", "expected NAME=VALUE"),
        ("produce orders --header trace", "expected NAME=VALUE"),
    ],
)
def test_wrong_usage_shows_the_way(line, ending, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(line.split())
    assert capsys.readouterr().err.endswith(f"{ending}\n")

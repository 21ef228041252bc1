"""What filters find in messy records, and how they are refused."""

import json
import random
from datetime import UTC, datetime
from decimal import Decimal

import pytest

from pabal.search import FilterError, Search
from pabal.streams import col, record
from python.tables.search.searched_topic import Shelf

RECORDS = {
    "small": (b"ann", b'{"amount": 80, "item": "green tea", "paid": true, "tags": ["a", 2]}'),
    "float": (b'"bob"', b'{"amount": 100.50, "customer": {"country": "KR"}, "paid": false}'),
    "text": (b'{"id": 7}', b'{"amount": "150", "city": "\\uc11c\\uc6b8", "unit price": 1.10}'),
    "word": (b"\0\xff", b'{"amount": "n/a", "customer": "KR"}'),
    "null": (b"42", b'{"amount": null, "items": [{"sku": "x"}, {"sku": "y"}], "offset": 9}'),
    "long": (None, b'{"id": 9223372036854775807, "\\u00b5": 1}'),
    "longer": (None, b'\xef\xbb\xbf {"id": 1, "id": 9223372036854775808, "amount": 1e400}'),
    "broken": (None, b'{"amount": 500, "item": "tea'),
    "binary": (b"", b"\xff\xfetea"),
    "tombstone": (b"ann", None),
}
NAMES = list(RECORDS)


@pytest.fixture(scope="module")
def messy(cluster):
    with Shelf(cluster.bootstrap_servers) as shelf:
        shelf.create()
        for index, (key, value) in enumerate(RECORDS.values()):
            headers = [("try", b"1"), ("try", b"3"), ("flag", None)] if index == 0 else []
            shelf.send(value, key=key, headers=headers, timestamp=1000 * index).result()
        yield shelf


def names(found):
    return " ".join(NAMES[one.offset] for one in reversed(found))


@pytest.mark.parametrize(
    ("where", "expected"),
    [
        ("amount > 100", "float text longer"),
        ('amount > 100 and customer.country == "KR"', "float"),
        ("80 <= amount < 150", "small float"),
        ("amount == 100.5 or amount in (80, 150)", "small float text"),
        ("amount != 80", "float text word null long longer tombstone"),
        ("amount not in [80, None]", "float text word longer"),
        ("not amount > 100", "small null long tombstone"),
        ("amount is None", "null long tombstone"),
        ("value is None", "tombstone"),
        ("key == null", "long longer broken"),
        ("amount > 1e399 and amount < 1.1e400", "longer"),
        ("id == 9223372036854775807", "long"),
        ("id > 9223372036854775807", "longer"),
        ("id == 9223372036854775806", ""),
        ("id - 1 == 9223372036854775806", "long"),
        ("amount * 2 == 201 or -amount % 7 == 4", "small float text"),
        ('value["unit price"] == 1.1', "text"),
        ("µ == 1", "long"),
        ("paid and amount > 0", "small"),
        ("paid == false", "float"),
        ('"tea" in value', "small broken binary"),
        ('"서울" in value', "text"),
        ('"TEA" in item.upper() and item.startswith("green") and len(item) == 9', "small"),
        (r'item.matches("^\w+ t") or city.endswith("울")', "small text"),
        ('2 in tags or "country" in customer', "small float"),
        ('items[-1].sku == "y" and items[0].sku == "x" and items[-3] is None', "null"),
        ("len(items) == 2 and value.offset == 9 and _offset == 4 and partition == 0", "null"),
        (r'item.matches("\btea\b")', "small"),
        ('amount > "99" and amount < "1000"', "float text"),
        ("amount == id", "null tombstone"),
        ("amount != id", "small float text word long longer"),
        ('key == "ann"', "small tombstone"),
        ('key == "bob" and key == \'"bob"\'', "float"),
        ("key.id == 7 or key == 42", "text null"),
        (r'key == b"\x00\xff" or key == ""', "word binary"),
        ('headers["try"] > 2 and "flag" in headers and headers.flag is None', "small"),
        ('timestamp >= "1970-01-01T00:00:08Z"', "binary tombstone"),
        ("  amount == 80\n or amount == 150", "small text"),
    ],
)
def test_a_filter_finds(messy, where, expected):
    assert names(messy.search(where)) == expected


def test_a_streams_expression_finds(messy):
    at = datetime(1970, 1, 1, 0, 0, 9, tzinfo=UTC)
    for where, expected in [
        (col("amount") > 100, "float text longer"),
        (col("amount") != 80, "float text word longer"),
        (col("amount").is_in([80, 100.5]) & ~col("paid"), "float"),
        (col("amount").is_between(Decimal("100.5"), 150), "float text"),
        (col("customer").struct.field("country").str.to_lowercase() == "kr", "float"),
        (col("item").str.contains("^gr") & col("tags").list.contains("a"), "small"),
        ((record.key == "ann") & (record.header("try") == "3"), "small"),
        (record.timestamp >= at, "tombstone"),
    ]:
        assert names(messy.search(where)) == expected, where
    with pytest.raises(FilterError, match=r'cannot compute col\("amount"\).sqrt\(\)'):
        messy.open(col("amount").sqrt() > 1)


def test_a_key_is_text_or_exact_bytes(messy):
    assert names(messy.search("amount > 0", key="ann")) == "small"
    assert names(messy.search(key="bob")) == "float"
    assert names(messy.search(key=b"bob")) == ""


def test_what_could_not_be_judged_is_counted(messy):
    report = messy.search("amount > 100").report
    assert (report.read_count, report.undecoded_count, report.incomparable_count) == (10, 2, 1)
    assert len(report.notes) == 2
    assert messy.search('"tea" in value').report.notes == ()
    assert messy.search("id + 1 > 0").report.incomparable_count == 2


def test_a_misspelt_name_is_reported(messy):
    notes = messy.search(
        '_offset < 0 and (customer.Contry == "KR" or headers.trie == "1")'
    ).report.notes
    assert notes[0].startswith("No record that was read has the field 'Contry'; did you mean 'coun")
    assert notes[1].startswith("No record that was read has the header 'trie'")
    assert messy.search("_offset < 0 and paid").report.notes == ()


@pytest.mark.parametrize("where", ["id == ann", "key != ann", "id in [1, ann]"])
def test_text_without_quotes_is_reported(messy, where):
    assert 'Put a text in quotes, as in "ann".' in messy.search(where).report.notes[-1]
    assert "quotes" not in messy.search('ann == "x"').report.notes[-1]


def test_both_orders_find_a_field_that_appears_late(any_shelf):
    values = [b'{"a": %d}' % number for number in range(30_000)]
    values[11] = values[29_000] = b'{"a": 1.5, "b": "x"}'
    any_shelf.create(3).fill(values)
    for order in ("newest", "oldest"):
        found = any_shelf.search('b == "x" and a == 1.5', order=order)
        assert str(found.report) == "2 matches in 30,000 records; complete"


def test_numbers_are_ordered_exactly(shelf):
    chance = random.Random(3)

    def number():
        whole = chance.choice(["0", "1", "10", "9" * 20, "1" + "0" * 20])
        fraction = chance.choice(["", ".0", ".10", ".001", "." + "9" * 25])
        return (
            chance.choice(["", "-"]) + whole + fraction + chance.choice(["", "e1", "E-20", "e+2"])
        )

    pairs = [(number(), number()) for _ in range(5000)]
    shelf.create().fill([f'{{"a":{a},"b":{b}}}'.encode() for a, b in pairs])
    for where, test in [("a < b", Decimal.__lt__), ("a == b", Decimal.__eq__)]:
        expected = [at for at, (a, b) in enumerate(pairs) if test(Decimal(a), Decimal(b))]
        assert [one.offset for one in shelf.search(where, limit=None, order="oldest")] == expected


def test_numbers_in_texts_are_ordered_as_numbers(shelf):
    """Avro's decimals and Protobuf's 64-bit integers are such texts."""
    shelf.create().fill([b'{"a": "9.50", "b": "10.00"}', b'{"a": "9x", "b": "10"}'])
    assert [one.offset for one in shelf.search("a < b")] == [0]
    assert shelf.search('a == "9.5"') == []


def test_a_large_record_is_searched(shelf):
    shelf.create().send(json.dumps({"rows": [{"n": n} for n in range(60_000)]}).encode()).result()
    assert len(shelf.search("rows[-1].n == 59999")) == 1


@pytest.mark.parametrize(
    ("where", "message"),
    [
        ("", "at character 1: expected a condition"),
        ("amount >", "at character 9: expected a condition"),
        (' "é" in é and amount = 1', "at character 22: compare with =="),
        ("a > 1 && b", "at character 7: write and, or"),
        ("(a > 1) & (b > 1)", "write and, or and not"),
        ("green tea", 'write "green tea" in value$'),
        ('"tea"', 'write "tea" in value'),
        ("\u201c차\u201d", 'write "차" in value'),
        ("tea", 'write "tea" in value; to test a field, tea == true'),
        ("ann@example.com", 'write "ann@example.com" in value'),
        ("order-12", 'write "order-12" in value'),
        ("tea in value", 'write "tea" in value'),
        ("a == \u201ctea\u201d", "straight quotes"),
        ("a IS NULL", "write is None"),
        ("a LIKE 'x%'", r"write .*contains"),
        ("timestamp > 2026-11-21", "at character 13: write a date in quotes"),
        ('a in ["KR" "JP"]', "at character 12: two texts"),
        ("a == 'O''Brien'", "two texts"),
        ('from == "x"', r'value\["name"\]'),
        ('a == "x', "at character 6: unterminated string|EOL"),
        ("color == red #1", "at character 14: # must be within quotes"),
        ("color == red # it's", "# must be within quotes"),
        ('a in ("KR")', r'write a list as \["KR"\]'),
        ('timestamp > "noon"', "at character 13: invalid time"),
        ('a.matches("(")', "invalid pattern"),
        ('"é" == é and __import__("os")', "at character 14: the functions are"),
        ('a.format("x")', "cannot call format"),
        ("[x for x in a]", "cannot be used here"),
        ("9**9**9 > a", "cannot be used here"),
        ("headers == 1", "name a header"),
        (r'a == "\ud800"', "surrogates"),
        ("a == 1e99999999999999999999", "too large"),
        ("a == 0x" + "f" * 4000, "too large"),
        ("not " * 1000 + "a", "nested more than 32"),
        ("(" * 28 + "a" + " == b)" * 28, "more than 200000 parts"),
        ("-" * 4000 + "a > 0", "nested more than 32"),
        ("(1 < " * 25 + "a" + " < 2)" * 25, "too many parts"),
        ("a" * 5000, "the most is 4,096"),
    ],
    ids=lambda text: text[:30],
)
def test_a_wrong_filter_is_refused_before_connecting(where, message):
    with pytest.raises(FilterError, match=message):
        Search("127.0.0.1:1", "orders", where)

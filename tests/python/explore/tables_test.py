"""Whether a table is counts or records, and how it is read, is the same in each of its forms."""

import json
from collections import Counter

import duckdb
import pandas as pd
import polars as pl
import pytest
from confluent_kafka import Producer

from pabal import explore

# A file's key keeps its spelling: NA is Namibia, and no missing cell.
SHOPS = ["NA"] * 900 + [f"s{number % 20}" for number in range(100)]
COUNTS = Counter(SHOPS)
EXPECTED = explore.spread(SHOPS, 8)
FORMS = ["polars", "pandas", "arrow", "lazy", "duckdb", "dicts", "generator", "columns"]
FORMS += ["csv", "jsonl", "parquet"]


@pytest.fixture(params=FORMS)
def form(request, tmp_path):
    """Returns a function that makes one form of a table of columns."""

    def make(columns):
        frame, path = pl.DataFrame(columns), tmp_path / f"table.{request.param}"
        return {
            "polars": lambda: frame,
            "pandas": frame.to_pandas,
            "arrow": frame.to_arrow,
            "lazy": frame.lazy,
            "duckdb": lambda: duckdb.from_arrow(frame.to_arrow()),
            "dicts": frame.to_dicts,
            "generator": lambda: iter(frame.to_dicts()),
            "columns": lambda: columns,
            "csv": lambda: frame.write_csv(path) or str(path),
            "jsonl": lambda: frame.write_ndjson(path) or path,
            "parquet": lambda: frame.write_parquet(path) or path,
        }[request.param]()

    return make


def counts(name="count", scale=1):
    return {"shop": list(COUNTS), name: [count * scale for count in COUNTS.values()]}


def advised(data, **options):
    return explore.advise(data, rate=200, partitions=8, **options).option()


@pytest.mark.parametrize(("name", "scale"), [("count", 1), ("len", 1), ("proportion", 0.001)])
def test_a_key_and_its_count_are_counts(form, name, scale):
    for key in (None, "shop"):
        found = explore.spread(form(counts(name, scale)), 8, key=key)
        assert [round(1000 * one / found.records) for one in found.counts] == [*EXPECTED.counts]


@pytest.mark.parametrize("named", [{}, {"key": "shop"}, {"order": "shop"}])
def test_counts_get_the_advice_of_their_rows(form, named):
    found = advised(form(counts()), **named)
    assert (found.key, found.counts, found.is_enough) == ("shop", EXPECTED.counts, False)


def test_a_count_among_other_columns_needs_a_weight(form):
    columns = counts() | {"region": ["north"] * len(COUNTS)}
    for call in (explore.spread, explore.sketch, explore.examine, explore.compare):
        with pytest.raises(ValueError, match=r"weight='count' .* or weight=1 "):
            call(form(columns), 8, key="shop")
    with pytest.raises(ValueError, match="weight=1"):
        advised(form(columns), order="shop")
    assert explore.spread(form(columns), 8, key="shop", weight="count").loads == EXPECTED.counts
    assert explore.spread(form(columns), 8, key="shop", weight=1).records == len(COUNTS)
    assert sum(advised(form(columns), key="shop", weight=1).counts) == len(COUNTS)


def test_in_any_other_table_a_row_is_a_record(form):
    rows = {"shop": SHOPS, "size": [36 + number % 9 for number in range(1000)]}
    assert explore.spread(form(rows), 8, key="shop").counts == EXPECTED.counts
    assert explore.spread(form(counts("cents")), 8, key="shop").records == len(COUNTS)
    assert explore.spread(form(counts("count")), 8, key=["shop", "count"]).records == len(COUNTS)
    texts = {"shop": SHOPS, "count": ["many"] * 1000}
    assert explore.spread(form(texts), 8, key="shop").counts == EXPECTED.counts


@pytest.mark.parametrize(("name", "scale"), [("size", 1), ("orders", 1), ("percent", 0.1)])
def test_other_numbers_beside_different_keys_need_a_key(form, name, scale):
    with pytest.raises((TypeError, ValueError), match="key="):
        explore.spread(form(counts(name, scale)), 8)


def test_the_sizes_of_groups_need_a_weight(form):
    with pytest.raises(ValueError, match="weight='size'"):
        explore.spread(form(counts("size")), 8, key="shop")


def test_pandas_may_have_the_key_in_its_index_or_as_a_name():
    shops = pd.Series(SHOPS, name="shop")
    for data in (shops, pl.Series(shops), shops.value_counts(), shops.value_counts().to_frame()):
        assert explore.spread(data, 8, key="shop").counts == EXPECTED.counts
        assert advised(data, order="shop").counts == EXPECTED.counts


def test_a_count_is_not_negative():
    with pytest.raises(ValueError, match="'count' in row 2 must be a number of 0 or more"):
        explore.spread([{"shop": "a", "count": 2}, {"shop": "b", "count": -1}], 8)
    with pytest.raises(ValueError, match="or 1; not 2"):
        explore.spread(SHOPS, 8, weight=2)


CALLS = {
    "spread": lambda data, **more: explore.spread(data, 3, **more).counts,
    "sketch": lambda data, **more: explore.sketch(data, 3, **more).counts,
    "examine": lambda data, **more: explore.examine(data, 3, **more).counts,
    "compare": lambda data, **more: explore.compare(data, 3, **more).spreads["java"].counts,
    "add_partitions": lambda data, **more: explore.add_partitions(data, 3, 6, **more).before.counts,
    "Playground": lambda data, **more: explore.Playground(data, 3, **more).picture.counts,
    "advise": lambda data, **more: explore.advise(data, **more).option(partitions=3).counts,
}


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_each_call_takes_the_options_of_files(call, tmp_path):
    (path := tmp_path / "sales.csv").write_text("Köln;1\nJena;2\nKöln;1\n", "cp1252")
    found = call(path, key="town", encoding="cp1252", columns=["town", "cups"])
    assert found == explore.spread(["Köln", "Jena", "Köln"], 3).counts
    with pytest.raises(TypeError, match="did you mean encoding"):
        call(path, key="town", encodng="cp1252")
    with pytest.raises(TypeError, match=r"encoding can only be given for a .*file"):
        call(SHOPS, encoding="cp1252")


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_a_field_that_is_not_used_is_ignored(call, tmp_path, pabal_topic):
    rows = [{"shop": shop, "stars": at % 50 or "unrated"} for at, shop in enumerate(SHOPS, 1)]
    (lines := tmp_path / "a.jsonl").write_text("\n".join(map(json.dumps, rows)))
    (table := tmp_path / "a.csv").write_text(pd.DataFrame(rows).to_csv(index=False))
    columns = {name: [row[name] for row in rows] for name in rows[0]}
    objects = pl.DataFrame({"shop": SHOPS, "stars": pl.Series(columns["stars"], dtype=pl.Object)})
    forms = [rows, lines, table, columns, pd.DataFrame(rows), objects]
    if call is not CALLS["examine"]:  # It shows where a topic has its records.
        pabal_topic.write(rows)
        forms.append(pabal_topic)
    for data in forms:
        assert call(data, key="shop") == explore.spread(SHOPS, 3).counts
    with pytest.raises(ValueError, match=r"cannot use 'stars' .* several types"):
        call(lines, key="stars")
    with pytest.warns(RuntimeWarning, match="column stars stays text"):
        call(table, key="stars")


def test_a_topic_whose_values_cannot_be_read_says_so(pabal_topic):
    pabal_topic.write([{"shop": "a"}, "junk"])
    with pytest.raises(ValueError, match=r"cannot use 'shop' for the key: .*offset 1"):
        explore.spread(pabal_topic, key="shop")


@pytest.mark.parametrize("others", [0, 100])
def test_an_empty_key_that_was_scattered_is_no_key(pabal_cluster, others):
    topic = pabal_cluster.create_topic(f"logs-{others}", partitions=4)
    address = pabal_cluster.bootstrap_servers
    producer = Producer({"bootstrap.servers": address, "sticky.partitioning.linger.ms": 0})
    for key in [""] * 1000 + [f"host{number}" for number in range(others)]:
        producer.produce(topic.name, b"x", key=key)
    assert producer.flush(30) == 0
    found = explore.examine(topic)
    assert (found.keys, found.hot_keys, found.split_keys) == (others, {}, {})
    assert found.counts == tuple(end for _, end in topic.offsets())
    assert "(empty)" not in found.svg + explore.spread(topic).svg

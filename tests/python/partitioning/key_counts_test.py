"""Columns that their library counts, beside the same cells one by one."""

import pickle
import random
from collections import Counter
from datetime import date, datetime

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

from pabal import explore
from pabal._partitioning.key_counts import tally
from pabal._partitioning.keys import key_items
from support.seed import SEED

CELLS = {
    "texts": ["", "a", "a\0b", "a\0c", "é", "7", None],
    "bytes": [b"", b"a", b"\xff", None],
    "integers": [0, -1, 7, 2**53 + 1, 2**53],
    "integers with gaps": [0, -1, 7, None],
    "floats": [0.0, -0.0, 0.1, 7.0, None],
    "flags": [True, False, None],
    "days": [date(2026, 1, 1), date(2026, 1, 2), None],
    "times": [datetime(2026, 1, 1), datetime(2026, 1, 1, 0, 0, 1), None],
    "lists": [[1], [1, 2], [], None],
}
COLUMNS = {
    "polars": pl.Series,
    "arrow": pa.array,
    "chunks": lambda cells: pa.chunked_array([(whole := pa.array(cells))[:9], whole[9:]]),
    "pandas": pd.Series,
    "pandas on arrow": lambda cells: pa.array(cells).to_pandas(types_mapper=pd.ArrowDtype),
    "numpy": lambda cells: pd.Series(cells).to_numpy(),
}


def drawn(cells, count=200):
    return random.Random(SEED).choices(cells, k=count)


def check(column, serializer=None):
    found = tally(column, serializer, "topic")
    expected = tally(key_items(column, serializer), serializer, "topic")
    assert found == expected
    assert found.sends().rows == expected.sends().rows


@pytest.mark.parametrize("serializer", [None, lambda key: repr(key).encode()])
@pytest.mark.parametrize("library", COLUMNS)
@pytest.mark.parametrize("kind", CELLS)
def test_a_column_is_counted_as_its_cells_are(kind, library, serializer):
    check(COLUMNS[library](drawn(CELLS[kind])), serializer)
    check(COLUMNS[library](drawn(CELLS[kind]))[:0], serializer)


@pytest.mark.parametrize(
    "column",
    [
        pl.Series(drawn(["a", "b", None]), dtype=pl.Categorical),
        pl.Series(drawn([1, 2, None])).cast(pl.Datetime("ns")),
        pl.Series(drawn(CELLS["texts"])).to_arrow(compat_level=pl.CompatLevel.newest()),
        pa.DictionaryArray.from_arrays(drawn([0, 1, 2, 3, None]), ["a", "b", "a", None]),
        pd.Series(drawn([1, 2, 300]), dtype=">i4"),
        pd.Series(drawn([1, "1", "a", None]), dtype="category"),
        pd.Series(drawn([1, 2, None]), dtype="category"),
        pd.Series(drawn([1, 2, None]), dtype="Int64"),
        pd.Series(drawn([1, 1.5, True, "1"])),
        pd.Series(drawn(CELLS["texts"]), dtype="string[python]"),
        np.array(drawn([0.1, 7, np.nan]), np.float32),
        np.array(drawn([2**64 - 1, 3]), np.uint64),
    ],
    ids=lambda column: type(column).__name__,
)
def test_so_is_a_column_of_a_rarer_type(column):
    check(column)


def test_a_study_agrees_with_the_partition_of_each_record():
    keys = drawn([None, "", *map(str, range(300))], 2000)
    counts, column = Counter(keys), pl.Series(keys)
    java, other, grown = (
        dict(zip(keys, explore.partitions_for(keys, count, partitioner=name), strict=True))
        for count, name in [(5, "java"), (5, "librdkafka"), (7, "java")]
    )
    spread = explore.spread(column, 5)
    assert spread.counts == tuple(sum(java[key] == at for key in keys) for at in range(5))
    assert spread.keys == tuple(list(java.values()).count(at) for at in range(5))
    hottest = [(key, count, java[key]) for key, count in counts.most_common() if key is not None]
    assert spread.hottest == tuple(hottest[:5])
    growth = explore.add_partitions(column, 5, 7)
    assert growth.moved == {key: (at, grown[key]) for key, at in java.items() if at != grown[key]}
    assert growth.moved_records == sum(map(counts.get, growth.moved))
    differing = explore.compare(column, 5, partitioners=["java", "librdkafka"]).differing
    assert differing == {key: (at, other[key]) for key, at in java.items() if at != other[key]}


def test_studies_with_the_same_keys_are_equal_also_after_pickling():
    keys = drawn(range(50))
    for study in (lambda k: explore.add_partitions(k, 5, 7), lambda k: explore.compare(k, 5)):
        assert pickle.loads(pickle.dumps(study(keys))) == study(pl.Series(keys)) != study(keys[:9])


@pytest.mark.parametrize("count", [0, 1, 20_000])
@pytest.mark.parametrize("make", [str, lambda n: n << 40, lambda n: -n, lambda n: b"%d" % n])
def test_a_list_is_counted_as_a_counter_does(make, count):
    keys = [make(n) if n else None for n in drawn(range(5000), count)]
    found = tally(keys, None, "topic")
    assert list(zip(found.keys, found.counts, strict=True)) == list(Counter(keys).items())

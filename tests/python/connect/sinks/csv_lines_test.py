"""The core writes the lines of plain rows exactly as the sink does record by record."""

from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import pytest

from pabal import Cluster, Record, TopicPartition
from pabal.connect import Context, CsvSink
from pabal.connect._sinks import text_files
from pabal.connect._tasks.batches import connect_record, place_of
from python.tables.json_lines_test import ODD_LINES, ODD_VALUES, SCALARS
from support.seed import SEED

VALUES = [*SCALARS, '"a,b;c·d"', '"1"', '"null"', '[1, "x", {"a": -0}]', "{ }", '"\\r"']
NAMES = ['"a"', '"값"', r'"\"q"', '"b,c"', '"op"', '"source"', '"payload"', '"_op"']
UNUSUAL = [
    None,
    *ODD_LINES,
    *(f'{{"a":{value}}}' for value in ODD_VALUES),
    '{"a":1,"a":2}',
    '{"":1}',
    '\N{BYTE ORDER MARK}{"\\u0061":\n1}',
    '{"a":"__debezium_unavailable_value"}',
    '{"schema":null,"payload":{"a":1}}',
    '{"schema":1,"after":2}',
    '{"op":"c","source":{},"after":{"a":1}}',
    '{"a":' + "[" * 200 + "]" * 200 + "}",
]
HEADERS = [
    {"columns": '{"a":"variant","값":"text"}'},
    {"columns": '{"a":"text"}', "unchanged": '["값"]'},
    {"columns": '{"a":"text"}', "before": "["},
    {"op": "update"},
    {"op": "other"},
    {"pabal.types": "broken"},
]


def random_records(cluster: Cluster, random: Random) -> list[Record]:
    topics = [cluster.create_topic(name, 2) for name in ("orders", "returns")]
    with cluster.producer() as producer:
        for run in range(60):
            names = random.sample(NAMES, random.randint(1, 1 + run // 10))
            headers = random.choice([{}, {}, HEADERS[0], random.choice(HEADERS)])
            topic, partition = random.choice(topics), random.randrange(2)
            for number in range(20):
                chosen = random.sample(names, random.randint(1, len(names)))
                members = ", ".join(f"{name}: {random.choice(VALUES)}" for name in chosen)
                value = random.choice(UNUSUAL) if random.random() < 0.2 else f"{{{members}}}"
                traced = {**headers, "trace": str(number)}
                producer.send(topic, value, key="k", headers=traced, partition=partition)
    return fetched(cluster, sum(map(len, topics)), "orders", "returns")


def fetched(cluster: Cluster, count: int, *topics: str, **settings: Any) -> list[Record]:
    records: list[Record] = []
    with cluster.consumer(*topics, group="copy", **settings) as consumer:
        while len(records) < count:
            records += consumer.poll(1)
    return sorted(records, key=place_of)


def outcome(folder: Path, records: list, delimiter: str = ",") -> tuple[dict[str, bytes], list]:
    sink, rejected = CsvSink(folder, delimiter=delimiter), []
    sink.context = Context(reject=lambda record, why: rejected.append((place_of(record), why)))
    sink.open()
    sink.offsets(list({TopicPartition(one.topic, one.partition) for one in records}))
    sink.write(records)
    files = {str(path.relative_to(folder)): path.read_bytes() for path in folder.glob("*/*")}
    return files, rejected


@pytest.mark.parametrize("delimiter", [",", ".", "·"])
def test_the_core_gives_the_files_of_python(
    cluster: Cluster, tmp_path: Path, delimiter: str
) -> None:
    records = random_records(cluster, Random(SEED + ord(delimiter)))
    wanted = outcome(tmp_path / "python", list(map(connect_record, records)), delimiter)
    assert outcome(tmp_path / "core", records, delimiter) == wanted


def test_only_rows_with_new_columns_are_read_one_by_one(cluster: Cluster, tmp_path: Path) -> None:
    rows = [{"a": None}, {"a": None}, {"a": ""}, {"b": 9.5}, {"b": True, "a": 'x"'}]
    cluster.create_topic("orders", 1).write(rows)
    records = fetched(cluster, len(rows), "orders")
    with patch.object(text_files, "decode", wraps=text_files.decode) as decode:
        files, _ = outcome(tmp_path, records)
    assert files[f"orders/0-{0:020}.csv"] == b'a,b\n,\n,\n"",\n,9.5\n"x""",true\n'
    assert decode.call_count == 2


def test_a_declared_column_that_no_row_has_may_have_any_name(
    cluster: Cluster, tmp_path: Path
) -> None:
    headers = {"columns": r'{"\ud800":"variant"}'}
    cluster.create_topic("orders", 1).write([{"a": 1}, {"a": 2}], headers=headers)
    files, _ = outcome(tmp_path, fetched(cluster, 2, "orders"))
    assert files[f"orders/0-{0:020}.csv"] == b"a\n1\n2\n"


def test_the_results_of_a_deserializer_are_written(cluster: Cluster, tmp_path: Path) -> None:
    cluster.create_topic("orders", 1).write([{"a": "tea"}] * 2)
    records = fetched(
        cluster, 2, "orders", value_deserializer=lambda data: data.replace(b"tea", b"mate")
    )
    files, _ = outcome(tmp_path, records)
    assert files[f"orders/0-{0:020}.csv"] == b"a\nmate\nmate\n"

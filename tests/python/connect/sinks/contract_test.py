"""What every exactly-once sink promises, whatever its target."""

from __future__ import annotations

from pathlib import Path

import pytest

from pabal._protocol.records import TopicPartition
from pabal.connect import Context
from pabal.connect._config.definition import configured
from pabal.connect._sinks.targets import Fenced
from python.connect.sinks.targets import ALL, COLUMNAR, ORDERS, SQL, TEXT, Target, numbered

LOCAL = [*SQL, *COLUMNAR, *TEXT]
ODD = ["a b", 'q"q', "it's", "`t`", "100%", "%s", "?", "$1", "a.b", "a,b", "x;--", "a\\b", "a\nb"]
ODD += ["select", "{}", "../up", "주문"]


@pytest.mark.parametrize("kind", ALL)
def test_only_one_of_two_owners_of_a_partition_writes(target: Target) -> None:
    for start in (0, 3):  # Without and with a stored offset.
        winner, slower, faster = target.task(), target.task(), target.task()
        assert winner.offset == start
        winner.write(*numbered(range(start, start + 3)))
        with pytest.raises(Fenced, match="orders-0"):
            slower.write(*numbered(range(start, start + 2)))
        faster.offset += 1  # Compaction has removed its first record.
        with pytest.raises(Fenced):
            faster.write(*numbered(range(start + 1, start + 5)))
    winner.write({"id": 6})
    assert target.ids() == list(range(7))


@pytest.mark.parametrize("kind", LOCAL)
def test_owners_of_different_partitions_share_a_table(target: Target) -> None:
    first, second = target.task(), target.task(TopicPartition("orders", 10))
    first.write({"id": 1})
    second.write({"id": 2}, {"id": 3, "note": "new"})
    first.write({"id": 4, "note": "known"})
    assert target.ids() == [1, 2, 3, 4]
    partitions = [TopicPartition("orders", number) for number in (0, 1, 10)]
    assert first.sink.offsets(partitions) == {("orders", 0): 2, ("orders", 10): 2}


@pytest.mark.parametrize("kind", LOCAL)
def test_bad_records_among_a_thousand_are_rejected_alone(target: Target) -> None:
    bad = {
        0: b"",
        300: b'{"id":300,"note":"\xff"}',
        301: b'{"id":301,"note":"\\udc00"}',
        600: b'{"id":600}{"id":601}',
        601: b'{"id":' + b"[" * 200_000 + b"}",
        999: b'{"id":999',
    }
    task = target.task()
    task.write(*(bad.get(number, {"id": number, "note": "x"}) for number in range(1000)))
    assert task.rejected.keys() == bad.keys()
    assert "the value is not JSON" in task.rejected[999]
    assert target.task().offset == 1000
    task.write(b"a whole batch is bad")
    task.write({"id": 1000})
    assert target.ids() == [number for number in range(1001) if number not in bad]


@pytest.mark.parametrize("kind", LOCAL)
def test_odd_names_and_values_are_kept(target: Target) -> None:
    values = [*ODD, "", " ", "\\N", "\\.", "NULL", "\r\n\t", "\u2028", "🍵", "007"]
    rows = [{"id": str(n), **dict.fromkeys(ODD, value)} for n, value in enumerate(values * 5)]
    task = target.task(key=["id"]) if target.kind in SQL else target.task()
    task.write(*rows[:20])
    task.write(*rows[20:])
    assert task.rejected == {}
    assert target.rows() == rows


@pytest.mark.parametrize("kind", [*SQL, *COLUMNAR, "csv"])
def test_a_record_with_impossible_columns_leaves_no_trace(target: Target) -> None:
    names = ["", "a\0b", "x" * 300]
    task = target.task()
    task.write({"id": 1}, *({name: 1} for name in names), {f"c{n}": n for n in range(2000)})
    assert sorted(task.rejected) == [1, 2, 3, 4]
    assert [list(row) for row in target.rows()] == [["id"]]


@pytest.mark.parametrize("kind", [*SQL, "delta", "iceberg"])
def test_offsets_can_be_set(target: Target) -> None:
    old = target.task()
    old.write(*numbered(range(3)))
    for _ in range(2):
        target.task().sink.set_offsets({ORDERS: 1})
    assert target.task().offset == 1
    with pytest.raises(Fenced):
        old.write({"id": 3})


@pytest.mark.parametrize("kind", LOCAL)
def test_check_names_the_target_and_creates_nothing(target: Target, tmp_path: Path) -> None:
    sink = configured({**target.config, "topics": ["orders"]})
    sink.context = Context(topics=["orders"])
    (before,) = sink.check()
    assert "orders" in before
    assert list(tmp_path.iterdir()) == []
    target.task().write({"id": 1})
    assert sink.check() != [before]

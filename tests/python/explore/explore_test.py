"""Keys and partitions: the same numbers as Kafka's own clients."""

from __future__ import annotations

import random
from datetime import timedelta
from pathlib import Path
from typing import Any
from zlib import crc32

import pytest

from pabal import explore
from pabal.serializers import json_serializer
from support.kafka import KafkaReference

# From UtilsTest of Apache Kafka.
VECTORS = {
    b"21": -973932308,
    b"foobar": -790332482,
    b"a-little-bit-long-string": -985981536,
    b"a-little-bit-longer-string": -1486304829,
    b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8": -58897971,
    b"abc": 479470107,
}

JAVA = """
import java.io.*;
import java.util.HexFormat;
import org.apache.kafka.common.utils.Utils;
public class Murmur {
    public static void main(String[] arguments) throws IOException {
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            int hash = Utils.murmur2(HexFormat.of().parseHex(line));
            System.out.println(hash + " " + Utils.toPositive(hash) % 7);
        }
    }
}
"""


@pytest.mark.parametrize("key", VECTORS)
def test_known_hashes(key: bytes) -> None:
    assert explore.murmur2(key) == VECTORS[key]
    assert explore.murmur2(key.decode()) == VECTORS[key]


def random_keys(count: int) -> list[bytes]:
    chance = random.Random(1)
    return [chance.randbytes(length % 40) for length in range(count)]


@pytest.mark.reference
def test_the_java_clients_hashes(kafka: KafkaReference, tmp_path: Path) -> None:
    keys = random_keys(2000)
    (tmp_path / "Murmur.java").write_text(JAVA, encoding="utf-8")
    lines = "".join(f"{key.hex()}\n" for key in keys)
    done = kafka.tool(str(tmp_path / "Murmur.java"), input=lines)
    assert done.returncode == 0, done.stderr
    answers = [tuple(map(int, line.split())) for line in done.stdout.splitlines()]
    ours = zip(map(explore.murmur2, keys), explore.partitions_for(keys, 7), strict=True)
    assert list(ours) == answers


def test_spread_counts_every_record() -> None:
    keys = [f"key-{number % 100}" for number in range(10_000)]
    found = explore.spread(keys, 12)
    assert found.records == 10_000
    assert sum(found.keys) == 100
    assert found.partitions == 12
    for key, count, partition in found.hottest:
        assert count == 100
        assert partition == explore.partition_for(key, 12)
    assert explore.spread(["one"] * 5, 3).skew == 3.0
    assert explore.spread(["one"] * 5, 3).idle == 2
    assert explore.spread([], 3).skew == 1.0


def test_doubling_moves_keys_by_the_old_partition_count() -> None:
    keys = [f"key-{number}" for number in range(2000)]
    growth = explore.add_partitions(keys, 6, 12)
    assert all(new == old + 6 for old, new in growth.moved.values())
    assert 0.4 < growth.moved_keys_share < 0.6
    same = explore.add_partitions(keys, 6, 6)
    assert same.moved == {}
    assert same.moved_records_share == 0


def test_sticky_batches_are_fuller() -> None:
    sticky = explore.batch_fill(12, "sticky", linger=timedelta(milliseconds=20))
    robin = explore.batch_fill(12, "round_robin", linger=0.02)
    for fill in (sticky, robin):
        assert sum(fill.counts) == 10_000
        assert sum(fill.batches) == 1_000_000
        assert max(fill.batches) <= fill.batch_size
        assert fill.mean_wait <= timedelta(milliseconds=20)
    assert max(robin.counts) - min(robin.counts) <= 1
    assert sticky.fill > 3 * robin.fill
    assert explore.batch_fill(1, "sticky").batches == explore.batch_fill(1, "round_robin").batches


@pytest.mark.parametrize(
    ("partitioner", "used", "is_sticky"),
    [("java", 12, True), ("librdkafka", 12, True), ("aiokafka", 12, False), ("murmur2", 1, True)],
)
def test_batches_of_each_client(partitioner: Any, used: int, is_sticky: bool) -> None:
    fill = explore.batch_fill(12, partitioner, linger=0.02)
    assert sum(count > 0 for count in fill.counts) == used
    assert (fill.records_per_batch > 50) == is_sticky


def test_scattered_records_are_counted_apart() -> None:
    keys = ["AA", "AA", "", None, None, None]
    java = explore.spread(keys, 6)
    assert (java.counts, java.scattered, java.records) == ((0, 0, 0, 3, 0, 0), 3, 6)
    assert (java.skew, java.idle) == (3.5, 2)
    assert "6 records (3 scattered), 2 keys" in str(java)
    assert explore.spread(keys, 6, partitioner="librdkafka").scattered == 4
    assert explore.spread(keys, 6, partitioner="consistent").counts == (4, 0, 0, 2, 0, 0)
    assert explore.spread(keys, 6, partitioner="random").skew == 1
    assert explore.add_partitions([None, ""], 6, 7, partitioner="librdkafka").moved == {}


def test_keys_are_equal_if_their_bytes_are() -> None:
    assert explore.spread(["AA", b"AA"], 6).hottest == (("AA", 2, 3),)
    assert explore.spread(["AA", bytearray(b"AA")], 6).hottest == ((b"AA", 2, 3),)
    assert sum(explore.spread([1, 1.0, True], 6, key_serializer=json_serializer).keys) == 3
    upper = explore.spread(["aa", "AA"], 6, key_serializer=lambda key: key.upper().encode())
    assert upper.hottest == (("aa", 2, 3),)


def test_growth_follows_the_partitioner() -> None:
    keys = [f"key-{number}" for number in range(50)]
    places = {key: (crc32(key.encode()) % 4, crc32(key.encode()) % 6) for key in keys}
    growth = explore.add_partitions(iter(keys), 4, 6, partitioner="confluent-kafka")
    assert growth.moved == {key: pair for key, pair in places.items() if pair[0] != pair[1]}


def test_a_comparison_lists_the_keys_that_differ() -> None:
    found = explore.compare(["AA", "B6", "B6", "", None], 6)
    assert found.differing == {"B6": (0, 0, 5), "": (3, 3, None)}
    assert (found.differing_keys_share, found.differing_records_share) == (0.5, 0.6)
    assert found.spreads["librdkafka"].counts == (0, 0, 0, 1, 0, 2)
    ours = explore.compare(["AA", "B6"], 6, partitioners={"old": "java", "new": lambda *_: 0})
    assert ours.differing == {"AA": (3, 0)}
    with pytest.raises(ValueError, match="two or more"):
        explore.compare(["AA"], 6, partitioners=["java"])
    with pytest.raises(ValueError, match="a name twice"):
        explore.compare(["AA"], 6, partitioners=["java", lambda *_: 0, lambda *_: 1])
    with pytest.raises(ValueError, match="result must be between 0 and 5, not 6"):
        explore.partition_for("AA", 6, partitioner=lambda *_: 6)


def test_keys_that_write_refuses_are_refused() -> None:
    for ask in (explore.partitions_for, explore.spread, explore.compare):
        with pytest.raises(TypeError, match="a set cannot be written"):
            ask([{1}], 6)


def test_a_single_key_is_refused() -> None:
    for ask in (explore.partitions_for, explore.spread):
        with pytest.raises(TypeError, match="iterable, not str: 'AA'"):
            ask("AA", 6)
    with pytest.raises(TypeError, match="iterable, not bytes: b'AA'"):
        explore.add_partitions(b"AA", 6, 12)


def test_wrong_numbers_are_refused() -> None:
    with pytest.raises(ValueError, match="partitions must be between 1 and 10000000"):
        explore.spread(["a"], partitions=2**31)
    with pytest.raises(ValueError, match="partitions must be between 1"):
        explore.partition_for("AA", 0)
    with pytest.raises(TypeError, match="partitions must be an integer"):
        explore.spread(["AA"], "6")  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="after must be between 1"):
        explore.add_partitions(["AA"], 6, -1)
    with pytest.raises(ValueError, match="larger than batch_size"):
        explore.batch_fill(6, record_size=20_000)
    with pytest.raises(ValueError, match="sticky"):
        explore.batch_fill(6, "stiky")  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="rate"):
        explore.batch_fill(6, rate=0)
    with pytest.raises(UnicodeEncodeError):
        explore.murmur2("\ud800")


@pytest.mark.parametrize("keys", [[], [None], ["[/a]", "$\\x$", "<b>", b"\0\xff", ""] * 3])
def test_results_are_shown_as_text_tables_html_and_plots(keys: list[object]) -> None:
    from matplotlib.figure import Figure

    for result in (
        explore.spread(keys, 3),
        explore.add_partitions(keys, 3, 5),
        explore.compare(keys, 3),
        explore.batch_fill(3, records=len(keys) + 1),
    ):
        assert result._repr_html_().count("<b>") == 1
        assert repr(result) == str(result)
    figure = Figure(figsize=(4, 3))
    assert explore.compare(keys, 3).plot(figure.subplots()).get_title()
    figure.draw_without_rendering()


def test_one_of_a_thing_is_singular() -> None:
    assert str(explore.spread(["AA"], 1)).startswith("1 record, 1 key, 1 partition:")
    assert "1 of 1 key moves" in str(explore.add_partitions(["AA"], 1, 6))
    assert "1 record in 1 batch," in str(explore.batch_fill(1, records=1))



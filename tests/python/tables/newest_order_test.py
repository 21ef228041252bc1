"""`latest=` orders the versions of a key that are in several partitions, or raises."""

import random
from itertools import permutations

import pytest

from pabal import explore
from pabal.errors import PabalError
from support.seed import SEED, seeds


@pytest.mark.parametrize("seed", seeds(4, of=40, first=SEED))
def test_latest_takes_the_last_write_after_growth_whatever_its_time(cluster, seed):
    dice, model = random.Random(seed), {}
    topic = cluster.create_topic(
        "stock", dice.randint(1, 4), config={"retention.ms": -1}, replace=True
    )
    partitioner = dice.choice(["java", "librdkafka"])
    for turn in range(turns := dice.randint(2, 3)):
        if turn:
            topic.add_partitions(topic.partitions + dice.randint(1, 3))
        # After a second growth, only the time tells whether a key has come back to a partition.
        day = f"2020-01-0{dice.randint(1, 2) if turns == 2 else turn + 1}"
        rows = [{"id": key, "turn": turn, "day": day} for key in dice.sample(range(150), 120)]
        topic.write(rows, key="id", time="day", partitioner=partitioner)
        model |= {row["id"]: turn for row in rows}
    assert {row["id"]: row["turn"] for row in topic.read(latest="growth")} == model


def test_latest_refuses_if_growth_and_close_times_disagree(wide):
    for second, count in enumerate([4, 3]):
        for key, partition in enumerate(explore.partitions_for(range(30), count)):
            wide.write({"id": key, "at": second}, key="id", time="at", partition=partition)
    with pytest.raises(PabalError, match="may not be those of their writing"):
        wide.read(latest=True)
    wide.write([{"id": key, "at": 2} for key in range(30)], key="id")
    assert {row["at"] for row in wide.read(latest=True)} == {2}


@pytest.mark.parametrize("seed", seeds(6, of=60, first=SEED))
def test_latest_after_growth_is_right_or_refuses(cluster, seed):
    dice, model = random.Random(seed), {}
    topic = cluster.create_topic("stock", 2, config={"retention.ms": -1}, replace=True)
    count = dice.choice([2, 5, 60])
    for turn in range(2):
        if turn:
            topic.add_partitions(dice.randint(3, 6))
        at = 1_600_000_000_000 - turn * dice.choice([1000, 86_400_000])
        topic.write(
            [{"id": key, "turn": turn, "at": at} for key in range(count)], key="id", time="at"
        )
        model |= dict.fromkeys(range(count), turn)
    try:
        assert {row["id"]: row["turn"] for row in topic.read(latest=True)} == model
    except PabalError as error:
        assert "cannot tell the current row" in str(error)


def test_latest_refuses_a_time_that_is_older_than_the_records_before_it(wide):
    for partition, key, at in [(0, b'{"id":1}', 5), (1, b"2", 9), (1, b"1", 3)]:
        wide.write([{"id": 1, "at": at}], keys=[key], time="at", partition=partition)
    with pytest.raises(PabalError, match="current row of 1 key"):
        wide.read(latest=True)
    assert wide.read(latest="time", partitions=[0, 1]).values[0] == {"id": 1, "at": 5}


def test_latest_refuses_versions_that_nothing_orders(wide):
    for partition in (2, 0):
        rows = [{"id": number, "at": 1} for number in range(20)]
        wide.write(rows, key="id", time="at", partition=partition)
    with pytest.raises(PabalError, match=r"20 keys .* same timestamp.* partition="):
        wide.read(latest=True)
    assert wide.count(latest=True, partition=0) == 20


@pytest.mark.parametrize("partitions", list(permutations(range(4), 2)))
def test_latest_takes_no_chance_fit_for_growth(wide, partitions):
    for partition in partitions:
        wide.write({"id": 1, "at": 1, "place": partition}, key="id", time="at", partition=partition)
    with pytest.raises(PabalError, match="current row of 1 key"):
        wide.read(latest=True)


@pytest.mark.parametrize(("before", "after"), [(1, 2), (2, 4), (3, 4), (4, 12)])
@pytest.mark.parametrize("partitioner", ["java", "librdkafka"])
def test_latest_takes_a_few_corrections_after_growth(cluster, before, after, partitioner):
    topic = cluster.create_topic("stock", before, config={"retention.ms": -1}, replace=True)
    rows = [{"id": key, "day": f"2020-01-0{1 + key % 3}"} for key in range(300)]
    topic.write(rows, key="id", time="day", partitioner=partitioner)
    topic.add_partitions(after)
    for row in rows[:5]:
        row["is_corrected"] = True
        topic.write(row, key="id", time="day", partitioner=partitioner)
        assert sorted(topic.read(latest=True).values, key=lambda one: one["id"]) == rows


@pytest.mark.parametrize("step", [1, 2, 3])
def test_keys_in_their_places_confirm_no_growth(wide, step):
    wide.write([{"id": key, "at": 1} for key in range(300)], key="id", time="at")
    stray = (wide.partition_for(7) + step) % wide.partitions
    wide.write({"id": 7, "at": 1}, key="id", time="at", partition=stray)
    with pytest.raises(PabalError, match="current row of 1 key"):
        wide.read(latest=True)


def test_latest_follows_the_growth_of_a_topic_with_one_key(topic):
    for count in (2, 3, 4):
        topic.write({"id": 1, "count": count}, key="id")
        topic.add_partitions(count)
    assert topic.read(latest=True).values == [{"id": 1, "count": 4}]


def test_a_growth_never_overrules_the_time_unless_asked(wide):
    wide.write([{"id": key, "at": 0} for key in range(30)], key="id", time="at")
    later = [{"id": key, "at": 3_600_000} for key in range(30)]
    wide.write(later, key="id", time="at", partition=0)
    with pytest.raises(PabalError, match=r'from 1 to 4 .* latest="time" .* latest="growth"'):
        wide.read(latest=True)
    assert sorted(wide.read(latest="time").values, key=lambda row: row["id"]) == later
    assert all(row.partition == wide.partition_for(row.key) for row in wide.read(latest="growth"))


@pytest.mark.parametrize("order", [("java", "librdkafka"), ("librdkafka", "java")])
@pytest.mark.parametrize("key", ["ann", "bob", "cy", "dee", "eve", "fay"])
def test_an_uncertain_growth_is_ignored(wide, key, order):
    for at, partitioner in enumerate(order):
        wide.write({"id": key, "at": at}, key="id", time="at", partitioner=partitioner)
    assert wide.read(latest=True).values == [{"id": key, "at": 1}]


def test_latest_names_its_values(wide):
    with pytest.raises(TypeError, match='"time" or "growth"'):
        wide.read(latest="yes")

"""Sketches and their sliders agree with real producers and groups."""

import random
from typing import get_args
from xml.etree import ElementTree

import pytest

from pabal import explore
from pabal._client.settings import PartitionerName
from support.seed import SEED

KEYS = ["", "ann", "bob", "cy", "서울", "부산", *map(str, range(20))]
ASSIGNORS = {
    **{
        name: {"partition_assignment_strategy": name, "heartbeat_interval_ms": 50}
        for name in ("range", "roundrobin", "sticky", "cooperative-sticky")
    },
    **{f"brokers' {name}": {"group_remote_assignor": name} for name in ("range", "uniform")},
}


def slid(keys, **values):
    """The picture after the sliders were moved, or were started at a value that they lack."""
    offered = dict(explore.Playground([]).sliders["partitioner"].options)
    start = {} if values["partitioner"] in offered else {"partitioner": values["partitioner"]}
    playground = explore.Playground(keys, **start)
    for name, value in values.items():
        playground.sliders[name].value = value
    return playground.picture


@pytest.mark.parametrize("partitioner", get_args(PartitionerName))
def test_records_lie_where_a_producer_puts_them(pabal_cluster, partitioner):
    dice = random.Random(f"{SEED} {partitioner}")
    for choices in (KEYS, [None], [*KEYS, *[None] * 9]):
        keys, count = dice.choices(choices, k=dice.randint(9, 60)), dice.randint(2, 7)
        topic = pabal_cluster.create_topic("sketched", count, replace=True)
        with pabal_cluster.producer(partitioner=partitioner, linger="1h") as producer:
            sent = [producer.send("sketched", "tea", key=key) for key in keys]
        picture = explore.sketch(keys, count, partitioner=partitioner)
        assert slid(keys, partitions=count, partitioner=partitioner, consumers=0) == picture
        predicted = explore.partitions_for(keys, count, partitioner=partitioner)
        if partitioner == "round_robin" or None not in predicted:
            assert picture.lanes == topic.plot().lanes
            continue
        # The other records share one partition, which the producer chooses at random.
        real = [future.result().partition for future in sent]
        assert len({at for at, known in zip(real, predicted, strict=True) if known is None}) == 1
        decided = [predicted.count(partition) for partition in range(count)]
        extras = [
            sorted(total - known for total, known in zip(counts, decided, strict=True))
            for counts in (picture.counts, topic.plot().counts)
        ]
        assert extras[0] == extras[1]


def test_many_records_without_a_key_spread_as_the_note_says(pabal_cluster):
    topic = pabal_cluster.create_topic("sketched", 3, replace=True)
    topic.write([bytes(100)] * 60_000)
    picture = explore.sketch([None] * 60_000, 3, partitioner="sticky")
    assert picture.skew < 2 and topic.plot().skew < 2
    assert "1,200 records in a batch" in str(picture)
    assert "kafka-python itself" in str(explore.sketch([None], 3, partitioner="kafka-python"))


@pytest.mark.parametrize("assignor", ASSIGNORS)
def test_members_get_the_shares_that_a_group_gives_them(pabal_cluster, assignor):
    def shares(picture):
        readers = [lane.readers for lane in picture.lanes]
        return sorted(map(readers.count, set(readers))), len(picture.idle_members)

    dice = random.Random(f"{SEED} {assignor}")
    count = dice.randint(2, 5)
    topic = pabal_cluster.create_topic("sketched", count, replace=True)
    with explore.TrialGroup(pabal_cluster, assignor, topic, **ASSIGNORS[assignor]) as group:
        for consumers in range(1, count + 2):
            group.join(f"consumer {consumers}")
            real = topic.plot(assignor)
            picture = slid([], partitions=count, partitioner="java", consumers=consumers)
            assert picture == explore.sketch([], count, consumers=consumers)
            assert shares(picture) == shares(real)
            if assignor == "range":
                assert [at.readers for at in picture.lanes] == [at.readers for at in real.lanes]


@pytest.mark.parametrize("count", range(1, 20))
def test_a_key_of_five_syllables_is_drawn_whole(count):
    drawing = ElementTree.fromstring(explore.sketch(["아메리카노"] * count, 1).svg)
    labels = {"".join(text.itertext()) for text in drawing.findall(".//{*}text")}
    assert "아메리카노" in labels

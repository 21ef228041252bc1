"""Fetches skip the partitions that have not changed, and still miss no change."""

import random
import re
from collections.abc import Iterator

import pytest

import pabal
from support.clients_world import eventually, fresh
from support.seed import SEED
from support.share_member import ACCEPT, RELEASE, ShareGroup, ShareMember
from support.wire import Plain, Wire

PARTITIONS = range(12)
AN_HOUR = 3_600_000


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config={"pabal.shards": 3, "pabal.shards.balance.interval.ms": 0}) as made:
        yield made


@pytest.fixture
def group(cluster: pabal.Cluster) -> Iterator[ShareGroup]:
    with (
        Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire,
        ShareGroup(wire, fresh(), partitions=len(PARTITIONS)) as made,
    ):
        yield made


def shard_messages(cluster: pabal.Cluster) -> int:
    metrics = cluster.brokers[0].metrics()
    return sum(map(int, re.findall(r"\npabal_shard_messages_total\S* (\d+)", metrics)))


def full_fetch(group: ShareGroup, offsets: list[int]) -> Plain:
    partitions = [
        {"partition": index, "fetch_offset": offset, "partition_max_bytes": 1000}
        for index, offset in enumerate(offsets)
    ]
    return {"topics": [{"topic": group.topic, "partitions": partitions}], "min_bytes": 1}


def idle_members(group: ShareGroup, count: int) -> list[ShareMember]:
    members = [group.joined(f"worker-{number}") for number in range(count)]
    for member in members:
        member.settle(len(PARTITIONS))
        assert member.fetch(partitions=PARTITIONS) == []
    for member in members:
        assert member.fetch(partitions=()) == []
    return members


@pytest.mark.parametrize("api", ["fetch", "share_fetch"])
def test_quiet_partitions_cost_no_messages_between_shards(cluster, group, api):
    (member,) = idle_members(group, 1)

    def messages_per_fetch() -> float:
        before = shard_messages(cluster)
        for _ in range(50):
            if api == "fetch":
                member.wire.ask("fetch", 12, max_wait=1, **full_fetch(group, [0] * len(PARTITIONS)))
            else:
                member.fetch(partitions=(), max_wait=1)
        return (shard_messages(cluster) - before) / 50

    # A share fetch may travel to its session, and back.
    eventually(lambda: messages_per_fetch() < (1 if api == "fetch" else 3))


def test_a_fetch_finds_each_acknowledged_write(group):
    chance, offsets = random.Random(SEED), [0] * len(PARTITIONS)
    with Wire(group.wire.port) as reader:
        for _ in range(150):
            index, waits = chance.choice(PARTITIONS), chance.random() < 0.5
            if waits:
                reader.post("fetch", 12, max_wait=AN_HOUR, **full_fetch(group, offsets))
            group.produce(1, partition=index)
            if not waits:
                reader.post("fetch", 12, max_wait=0, **full_fetch(group, offsets))
            offsets[index] += 1
            partitions = reader.answer("fetch", 12)["responses"][0]["partitions"]
            assert [each["high_watermark"] for each in partitions] == offsets
            assert [each["partition_index"] for each in partitions if each["records"]] == [index]


def test_any_member_finds_a_job_that_is_new_or_released(group):
    chance, offsets = random.Random(SEED), [0] * len(PARTITIONS)
    members = idle_members(group, 3)
    for _ in range(60):
        index = chance.choice(PARTITIONS)
        offset, holder = offsets[index], None
        for tries, member in enumerate(chance.sample(members, chance.randint(1, 3)), start=1):
            waits = chance.random() < 0.5
            if waits:
                member.post_fetch(partitions=(), max_wait=AN_HOUR, min_bytes=chance.choice([1, 9]))
            if holder:
                assert holder.acknowledge((offset, offset, RELEASE), partitions=[index]) == []
            else:
                group.produce(1, partition=index)
            if not waits:
                member.post_fetch(partitions=(), max_wait=0)
            (found,) = member.receive("share_fetch")
            assert (found["index"], found["acquired"]) == (index, [[offset, offset, tries]])
            holder = member
        assert holder.acknowledge((offset, offset, ACCEPT), partitions=[index]) == []
        offsets[index] += 1


def test_a_waiting_member_learns_that_its_quiet_topic_was_deleted(group):
    (member,) = idle_members(group, 1)
    member.post_fetch(partitions=(), max_wait=AN_HOUR)
    group.wire.ask("delete_topics", 5, topic_names=[group.topic], timeout=10_000)
    assert "error" in member.receive("share_fetch")[0]

"""`examine` and ``pabal topic keys`` foretell what adding partitions really does."""

import json
import random

import confluent_kafka
import pytest

import pabal
from pabal import explore
from pabal._cli.cli import main
from pabal._partitioning import topic_counts
from support.kafka import KafkaBroker

KEYS = [f"guest-{number}" for number in range(60)]


def produce(servers: str, keys: list[str]) -> None:
    producer = confluent_kafka.Producer({"bootstrap.servers": servers})
    producer.list_topics("examined", timeout=30)
    for key in keys:
        producer.produce("examined", b"v", key)
    assert producer.flush(30) == 0


def check_growth(servers: str, seed: int) -> None:
    chance = random.Random(seed)
    before, after = sorted(chance.sample(range(2, 9), 2))
    with pabal.Admin(servers) as admin:
        admin.create_topic("examined", before)
        topic = pabal.Cluster.connect(servers).topic("examined")
        produce(servers, KEYS + chance.choices(KEYS, k=200))
        ends = {index: end for index, (_, end) in enumerate(topic.offsets())}
        commits = {
            "done": ends,
            "partly": {0: 1},
            "slow": {index: chance.randrange(end) for index, end in ends.items()},
        }
        for group, own in commits.items():
            admin.alter_group_offsets(group, {("examined", index): own[index] for index in own})
        old, found, sampled = (
            topic.read(),
            explore.examine(topic, after),
            explore.examine(topic, after, limit=40),
        )
        assert found.partitioners == (("librdkafka", before),)
        assert (found.records, found.split_keys, found.is_sampled) == (260, {}, False)
        assert found.counts == tuple(ends.values())
        assert "a sample of" in repr(sampled) and "at least" in repr(sampled)

        topic.add_partitions(after)
        produce(servers, KEYS)
        now = {row.key: row.partition for row in topic.read(since=ends)}
        moved = [row for row in old if now[row.key] != row.partition]
        assert {one.group: one.records for one in found.backlogs if one.is_exact} == {
            group: sum(row.offset >= own.get(row.partition, 0) for row in moved)
            for group, own in commits.items()
        }
        grown = explore.examine(topic)
        assert set(grown.split_keys) == {row.key.encode() for row in moved}
        assert len(grown.split_keys) == found.moving_keys
        assert grown.partitioners == (("librdkafka", after), ("librdkafka", before))
        topic.delete()


@pytest.mark.parametrize("seed", range(3))
def test_growth(pabal_cluster: pabal.Cluster, seed: int) -> None:
    check_growth(pabal_cluster.bootstrap_servers, seed)


@pytest.mark.reference
def test_growth_on_kafka(kafka_broker: KafkaBroker) -> None:
    check_growth(kafka_broker.bootstrap_servers, 0)


def test_many_keys_shrink_the_sample(
    pabal_topic: pabal.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "No record has a key" in repr(explore.examine(pabal_topic))
    pabal_topic.write(KEYS, keys=KEYS)
    monkeypatch.setattr(topic_counts, "_MOST_HELD_BYTES", 10_000)
    found = explore.examine(pabal_topic)
    assert found.is_sampled and 0 < found.keys < 25


def test_the_command_sees_a_member_without_commits(
    pabal_cluster: pabal.Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    pabal_cluster.create_topic("unread", partitions=2).write(KEYS, keys=KEYS)
    command = ["topic", "keys", "unread", "-b", pabal_cluster.bootstrap_servers, "--partitions"]
    with explore.TrialGroup(pabal_cluster, "new", "unread", enable_auto_commit=False) as group:
        group.join("ann")
        assert main([*command, "4", "--json"]) == 0
    (backlog,) = json.loads(capsys.readouterr().out)["backlogs"]
    assert backlog["records"] == explore.add_partitions(KEYS, 2, 4).moved_records
    assert main([*command, "2"]) == 1
    assert "already has 2" in capsys.readouterr().err


def test_records_behind_an_open_transaction_are_unread(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    pabal_cluster.group("waiting").reset(pabal_topic.name, to="earliest")
    with pabal_cluster.producer(transactional_id="open") as producer, producer.transaction():
        producer.send(pabal_topic.name, b"v").result()
        pabal_topic.write(KEYS, keys=KEYS, partitioner="java")
        (backlog,) = explore.examine(pabal_topic, 5).backlogs
    assert backlog.records == explore.add_partitions(KEYS, pabal_topic.partitions, 5).moved_records


@pytest.mark.pabal_topic(partitions=6)
def test_hot_keys_are_named_where_they_really_lie(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, capsys: pytest.CaptureFixture[str]
) -> None:
    pabal_topic.write(KEYS, keys=KEYS, partitioner="confluent-kafka")
    assert explore.examine(pabal_topic).hot_keys == {}
    pabal_topic.write(KEYS, keys=["crawler"] * 60, partitioner="confluent-kafka")
    (real,) = {row.partition for row in pabal_topic.read(key="crawler")}
    found = explore.examine(pabal_topic)
    assert found.hot_keys == {b"crawler": {real: 60}}
    assert f"crawler 50% {real} (60)" in " ".join(repr(found).split())
    main(["topic", "keys", pabal_topic.name, "-b", pabal_cluster.bootstrap_servers, "--json"])
    assert json.loads(capsys.readouterr().out)["hot_keys"] == {"crawler": {str(real): 60}}

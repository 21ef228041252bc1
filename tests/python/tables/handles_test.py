"""Getting a topic, also from an address, and changing it through its handle."""

import io
from datetime import UTC, datetime, timedelta

import pytest

import pabal
from pabal import Cluster, Topic, errors


def test_a_topic_and_a_group_from_an_address(servers: str) -> None:
    with pabal.Admin(servers) as admin:
        admin.create_topic("table", 2, exist_ok=True)
        admin.create_topic("table", 2, exist_ok=True)
        admin.create_topic("table", 3, config={"cleanup.policy": "compact"}, replace=True)
    topic, group = (
        pabal.Cluster.connect(servers).topic("table"),
        pabal.Cluster.connect(servers).group("table"),
    )
    topic.write([{"id": n} for n in range(9)], key="id")
    group.reset("table", to="earliest")
    assert len(topic) == len(topic.tail(20)) == group.lag == 9
    topic.config["retention.ms"] = 3_600_000
    topic.clear()
    assert topic.read() == []
    assert topic.config.overrides == {"cleanup.policy": "compact", "retention.ms": "3600000"}
    topic.delete()


def test_handles_use_their_login() -> None:
    with Cluster(security=pabal.Security(users=["alice"])) as secured:
        secured.create_topic("orders").write(["tea"])
        secured.allow("alice", "read", topic="orders")
        topic = pabal.Cluster.connect(**secured.client_settings("alice")).topic("orders")
        assert (
            topic.tail().values
            == pabal.Cluster.connect(secured).topic("orders").tail().values
            == ["tea"]
        )
        with pytest.raises(errors.KafkaError, match=r"(?i)authoriz|may not"):
            topic.write(["coffee"])


def test_a_missing_topic_is_not_created(cluster: Cluster, topic: Topic) -> None:
    topic.delete()
    for use in (
        topic.read,
        lambda: topic.write([1]),
        lambda: pabal.Cluster.connect(cluster).topic(topic.name),
    ):
        with pytest.raises(errors.UnknownTopicOrPartitionError):
            use()


def test_an_existing_topic_that_differs_is_not_accepted_in_silence(
    cluster: Cluster, topic: Topic
) -> None:
    name, config = topic.name, {"retention.ms": -1}
    with pytest.raises(errors.TopicAlreadyExistsError, match="exist_ok=True"):
        cluster.create_topic(name)
    assert cluster.create_topic(name, 1, config=config, exist_ok=True).id == topic.id
    topic.add_partitions(2)
    with pytest.warns(RuntimeWarning, match=r"2 partitions, not 1; retention\.ms=-1, not 5"):
        cluster.create_topic(name, 1, config={"retention.ms": 5}, exist_ok=True)
    with pytest.raises(errors.TopicAlreadyExistsError, match="2 partitions, not 3"):
        cluster.create_topic(name, 3, exist_ok=True)


def test_a_topic_is_replaced_only_by_a_valid_one(cluster: Cluster, topic: Topic) -> None:
    topic.write(["tea"])
    with pytest.raises(errors.InvalidReplicationFactorError):
        cluster.create_topic(topic.name, replication_factor=2, replace=True)
    assert len(topic) == 1
    assert cluster.create_topic(topic.name, 2, replace=True).offsets() == ((0, 0), (0, 0))


def test_the_lag_of_a_commit_beyond_the_end_is_unknown(cluster: Cluster, topic: Topic) -> None:
    topic.write(["tea"])
    with cluster.consumer(group=topic.name) as consumer:
        consumer.assign([(topic.name, 0)])
        consumer.commit({(topic.name, 0): 9})
        with pytest.raises(errors.PabalError, match=r"offset 9 .* beyond its end at 1"):
            _ = cluster.group(topic.name).lag
        assert cluster.group(topic.name).partitions()[0].lag is None


@pytest.mark.parametrize("group", [None, "readers"])
def test_a_read_refuses_a_deleted_topic(cluster: Cluster, topic: Topic, group: str | None) -> None:
    topic.write(["tea"])
    with cluster.consumer(topic, group=group) as consumer:
        assert len(list(consumer.read())) == 1
        topic.delete()
        for ranges in [None] if group else [None, {(topic.name, 0): range(1)}]:
            with pytest.raises(errors.UnknownTopicOrPartitionError, match="was deleted"):
                consumer.read(ranges)
        assert not consumer.poll(timeout=0.3)  # Meanwhile it refreshes its metadata.
        assert topic.name not in cluster.topics()


def test_a_read_tells_of_a_position_in_an_empty_log(
    cluster: Cluster, topic: Topic, caplog: pytest.LogCaptureFixture
) -> None:
    with cluster.consumer(topic) as consumer:
        consumer.pause((topic.name, 0))  # A fetch would reset the position.
        consumer.seek((topic.name, 0), 3)
        assert not list(consumer.read())
    assert "may have deleted the topic" in caplog.text


def test_a_topic_knows_its_replication_factor() -> None:
    with pabal.Cluster(brokers=2) as cluster:
        topics = [cluster.create_topic(f"t{n}", 3, replication_factor=n) for n in (1, 2)]
        assert [topic.replication_factor for topic in topics] == [1, 2]


def test_settings_take_sizes_with_units(topic: Topic) -> None:
    topic.config.update({"max.message.bytes": "2MB", "retention.bytes": "1.5 GiB"})
    assert topic.config["max.message.bytes"] == "2000000"
    assert topic.config["retention.bytes"] == "1610612736"
    with pytest.raises(errors.InvalidConfigError, match="2 lots"):
        topic.config["retention.bytes"] = "2 lots"


def test_an_open_file_is_not_taken_for_lines(topic: Topic) -> None:
    with pytest.raises(TypeError, match="takes the path of a file"):
        topic.write(io.StringIO("item,cups\ntea,2\n"))
    assert len(topic) == 0


def test_a_start_in_the_future_is_a_warning(topic: Topic) -> None:
    topic.write(["tea"])
    with pytest.warns(RuntimeWarning, match="1:00:00 in the future"):
        assert topic.count(since=timedelta(hours=-1)) == 0


def test_a_partition_reads_its_own_records(wide: Topic) -> None:
    wide.write([{"n": n} for n in range(30)], key="n")
    for state in wide.describe():
        partition, rows = wide.partition(state.index), wide.read(partition=state.index)
        assert (list(partition), len(partition)) == (rows, len(rows))
        assert (partition.head(2), partition.tail(2)) == (rows[:2], rows[-2:])
        assert partition.to_polars()["n"].to_list() == [row["n"] for row in rows]
        assert partition == state == partition
        assert (hash(partition), repr(partition)) == (hash(state), repr(state))
    with pytest.raises(TypeError, match="this is partition 0"):
        wide.partition(0).read(partition=1)


def test_rows_can_share_a_timestamp(topic: Topic) -> None:
    topic.write([{"cups": 1}, "tea"], time=datetime.fromtimestamp(1000, UTC))
    assert [row.timestamp for row in topic] == [1_000_000] * 2


def test_a_new_topic_takes_a_retention_and_compaction(cluster: Cluster) -> None:
    def settings(**options: object) -> dict[str, str]:
        return cluster.create_topic("short", replace=True, **options).config.overrides

    assert settings(retention="1m") == {"retention.ms": "60000"}
    assert settings(compact=True) == {"cleanup.policy": "compact"}
    assert settings(compact=True, retention="1m")["cleanup.policy"] == "compact,delete"
    with pytest.raises(TypeError, match=r"retention\.ms is given twice"):
        settings(retention="1m", config={"retention.ms": 5})
    with pytest.raises(TypeError, match='duration such as "7d"'):
        settings(retention=60_000)

"""A picture is a value that programs compare and read, besides a drawing."""

import pabal
from pabal.explore import Lane, Replica


def test_a_replica_is_compared_and_printed_without_its_timestamps() -> None:
    with pabal.Cluster() as cluster:
        topic = cluster.create_topic("orders")
        topic.write(["tea"], keys=["ann"])
        (replica,) = topic.plot(replicas=True).lanes[0].replicas
    expected = Replica(0, True, True, start=0, end=1, high_watermark=1, keys={0: "ann"})
    assert replica == expected
    assert repr(replica) == repr(expected)


def test_a_lane_is_compared_by_its_keys_whether_or_not_they_have_values() -> None:
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        topic = cluster.create_topic("orders")
        producer.send("orders", None, key="ann").result()
        assert topic.plot().lanes == (Lane(0, start=0, end=1, records=1, keys={0: "ann"}),)


def test_the_notes_say_which_records_are_not_counted() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        topic = cluster.create_topic("orders", 3, 1)
        topic.leader(1).stop()
        cluster.wait_until(lambda: topic.partition(1).leader < 0)
        picture = topic.plot(replicas=True)
    assert picture.notes == ("Not counted: the records of 1 partition without a working leader.",)
    assert str(picture).count("Not counted") == 1

"""Topics, groups and brokers stand for their names in faults."""

import pytest


def test_handles_select_requests_and_are_printed_as_names(cluster):
    orders, broker = cluster.topic("orders"), cluster.broker(0)
    fault = cluster.fail("Produce", error="NotEnoughReplicas", times=1, topic=orders, broker=broker)
    with fault, cluster.producer() as producer:
        for topic in ("bills", "orders"):
            producer.send(topic, b"tea").result()
    assert fault.text.endswith("topic='orders', broker=0)")
    outcomes = [sent.outcome for sent in cluster.requests("Produce", topic=orders, broker=broker)]
    assert outcomes == ["NotEnoughReplicas", "ok"]


def test_a_group_stands_for_its_id(cluster):
    cooks = cluster.group("cooks")
    with pytest.raises(ValueError, match="no group cooks has members"):
        cluster.rebalance(cooks)
    with cluster.consumer("orders", group="cooks", enable_auto_commit=False) as consumer:
        with cluster.delay_response("OffsetFetch", 0.001, group=cooks):
            list(consumer.read())
        assert cluster.requests("OffsetFetch", group=cooks)
        assert cluster.expel(cooks) == 1


def test_a_command_gets_their_names(pabal_cluster, pabal_topic, pabal_application):
    echo = pabal_application(["echo", pabal_topic, pabal_cluster.group("cooks")])
    echo.wait()
    assert echo.output.split() == [pabal_topic.name, "cooks"]

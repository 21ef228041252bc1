"""The live picture of Apache Kafka."""

import pytest

import pabal
from python.console.live.learners import PageLearner


@pytest.mark.reference
def test_the_picture_follows_transactions_on_apache_kafka(kafka_broker):
    with pabal.Cluster.connect(kafka_broker.bootstrap_servers) as cluster:
        topic = cluster.create_topic("watched-live", 1)
        learner = PageLearner(topic.live())
        with cluster.producer(transactional_id="watched-live") as till:
            till.begin_transaction()
            till.send(topic, "tea", key="ann").result()
            learner.sees("leader ann 0 .* in an open transaction")
            till.abort_transaction()
        learner.sees("leader ann 0 ◆ 1 .* aborted")
        assert topic.plot(replicas=True).lanes[0].leader.marks == {0: "aborted", 1: "marker"}
        topic.delete()

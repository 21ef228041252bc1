"""The error of a record says that it may have been written only if that is possible."""

import pytest

from pabal.errors import KafkaError

DOUBT = "may have been written"


def failure(cluster, topic, **settings):
    producer = cluster.producer(retry_backoff_ms=1, **{"retries": 2} | settings)
    with pytest.raises(KafkaError) as raised, producer:
        producer.send(topic, b"tea").result()
    return str(raised.value)


@pytest.mark.parametrize(
    ("answers", "is_in_doubt"),
    [
        (["NotEnoughReplicas"] * 3, False),
        (["UnknownTopicOrPartition"] * 3, False),
        (["CorruptMessage", "NotEnoughReplicas", "TopicAuthorizationFailed"], False),
        (["NotEnoughReplicasAfterAppend", "NotEnoughReplicas", "NotEnoughReplicas"], True),
        (["RequestTimedOut", "TopicAuthorizationFailed"], True),
        (["NotLeaderOrFollower"] * 3, True),
    ],
)
def test_one_unclear_answer_leaves_doubt(pabal_cluster, pabal_topic, answers, is_in_doubt):
    for answer in answers:
        pabal_cluster.fail("Produce", error=answer, times=1)
    assert (DOUBT in failure(pabal_cluster, pabal_topic)) == is_in_doubt
    assert len(pabal_cluster.requests("Produce")) == len(answers)


def test_refusals_until_the_delivery_times_out_leave_no_doubt(pabal_cluster, pabal_topic):
    pabal_cluster.fail("Produce", error="NotEnoughReplicas", times=None)
    error = failure(pabal_cluster, pabal_topic, retries=10**6, delivery_timeout_ms=300)
    assert "timed out" in error
    assert DOUBT not in error


def test_refusals_until_the_producer_closes_leave_no_doubt(pabal_cluster, pabal_topic):
    pabal_cluster.fail("Produce", error="NotEnoughReplicas", times=None)
    producer = pabal_cluster.producer(retry_backoff_ms=3_600_000, retry_backoff_max_ms=3_600_000)
    sent = producer.send(pabal_topic, b"tea")
    pabal_cluster.wait_until(lambda: pabal_cluster.requests("Produce"))
    with pytest.raises(TimeoutError):
        producer.close(timeout=1)
    assert DOUBT not in str(sent.exception())

"""A reader says when it creates a topic, and does not wait for ever for one."""

import threading

import pytest

import pabal
from pabal import errors
from pabal._client.consuming import feed
from pabal._client.consuming.subscription import Subscription
from python.client.running.members import running
from support.clients_world import PATIENCE, fresh


@pytest.fixture(autouse=True)
def quick_checks(monkeypatch):
    monkeypatch.setattr(feed, "_TOPIC_CHECK_SECONDS", 0.1)


def read_as_queue(cluster, topic):
    with cluster.queue(topic, group=fresh()) as queue:
        cluster.wait_until(lambda: topic in cluster.topics() or queue.poll(0.1))
        cluster.topic(topic).write(["tea"])
        queue.run(repr, until_empty=True)


READERS = {
    "alone": lambda cluster, topic: list(cluster.consumer(topic).read()),
    "offsets": lambda cluster, topic: cluster.consumer().end_offsets((topic, 0)),
    "classic": lambda cluster, topic: cluster.consumer(
        topic, group=fresh(), group_protocol="classic"
    ).read(),
    "queue": read_as_queue,
}


@pytest.mark.parametrize("reader", READERS)
def test_a_reader_reports_the_topic_that_it_creates(cluster, caplog, reader):
    topic = fresh()
    for _ in range(2):  # The second finds it.
        with pabal.Cluster.connect(cluster) as connected:
            READERS[reader](connected, topic)
        [message] = caplog.messages
        assert message.startswith(f"topic {topic} did not exist, and was created")


@pytest.mark.parametrize("way", ["group", "pattern", "assign"])
def test_a_run_to_the_end_gives_up_on_a_missing_topic(cluster, way):
    topic, group = fresh(), None if way == "assign" else fresh()
    settings = {"allow_auto_create_topics": False, "default_api_timeout": "2s"}
    with cluster.consumer(group=group, since="earliest", **settings) as consumer:
        if way == "assign":
            consumer.assign([(topic, 0)])
        elif way == "pattern":
            consumer.subscribe(pattern=topic)
        else:
            consumer.subscribe(topic)
        with pytest.raises(errors.UnknownTopicOrPartitionError, match=f"no topic .*{topic}"):
            consumer.run(print, until_empty=True)


def test_a_run_names_the_topic_that_it_has_left_out(cluster, caplog):
    present, missing, seen = cluster.create_topic(fresh()), fresh(), []
    present.write(["tea"])
    with cluster.consumer(
        present, missing, group=fresh(), allow_auto_create_topics=False
    ) as member:
        member.run(seen.append, until_empty=True)
    assert len(seen) == 1
    assert f"has left out a topic: there is no topic {missing}" in caplog.text


def test_a_silent_broker_does_not_hold_up_the_check_for_topics(monkeypatch):
    absence, has_checked = Subscription.absence, threading.Event()

    def watched(*arguments):
        reason = yield from absence(*arguments)
        has_checked.set()
        return reason

    monkeypatch.setattr(Subscription, "absence", watched)
    settings = {"allow_auto_create_topics": False, "request_timeout": "1h"}
    with pabal.Cluster() as cluster, cluster.consumer("orders", group="till", **settings) as member:
        member.poll(0.5)
        cluster.brokers[0].pause()
        with running(member, print, until_empty=True):
            is_free = has_checked.wait(PATIENCE)  # Until then, the run could not stop.
            cluster.brokers[0].resume()
    assert is_free

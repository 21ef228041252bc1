"""If a group's offset was deleted from the log, the warning says where the consumer goes on."""

import logging

import pytest

from pabal._client.consuming.consumer import poller_of
from support.clients_world import PATIENCE, eventually, fresh


def warnings_in(caplog):
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


def read(consumer):
    return [record.offset for record in consumer.read()]


def poll(consumer):
    return [record.offset for record in consumer.poll(PATIENCE)]


def run(consumer):
    offsets = []
    consumer.run(lambda record: offsets.append(record.offset), until_empty=True)
    return offsets


@pytest.fixture
def name(cluster):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"] * 10)
    cluster.group(topic.name).reset(topic, to=2)
    with cluster.admin() as admin:
        admin.delete_records({(topic.name, 0): 6})
    return topic.name


@pytest.mark.parametrize("take", [read, poll, run])
@pytest.mark.parametrize("joins", [False, True])
def test_a_group_reads_the_rest_and_names_the_deleted_offsets(cluster, name, caplog, take, joins):
    with cluster.consumer(group=name) as consumer:
        if joins:
            consumer.subscribe(name)
        else:
            consumer.assign([(name, 0)])
        assert take(consumer) == [6, 7, 8, 9]
    assert warnings_in(caplog) == [f"offsets 2 to 5 of {name}-0 were deleted before they were read"]


def test_a_consumer_without_a_group_reads_the_rest_too(cluster, name):
    with cluster.consumer(name) as consumer:
        assert consumer.position((name, 0)) == 10
        consumer.seek((name, 0), 2)
        assert poll(consumer) == [6, 7, 8, 9]


def test_a_skip_that_the_user_has_chosen_is_announced(cluster, name, caplog):
    with cluster.consumer(name, group=name, since="latest") as consumer:
        eventually(lambda: poller_of(consumer).core.states().get((name, 0), [0])[0] == 10)
        assert read(consumer) == []
    (warning,) = warnings_in(caplog)
    assert "skips to offset 10" in warning

"""A reset that would change nothing is an error."""

import pytest

from support.clients_world import fresh


@pytest.mark.parametrize("dry_run", [False, True])
def test_a_group_without_offsets_needs_topics(cluster, dry_run):
    name = fresh()
    with pytest.raises(ValueError, match=f"reset for group {name}: .* no committed"):
        cluster.group(name).reset(to="earliest", dry_run=dry_run)


def test_a_member_that_has_not_committed_changes_nothing_about_that(cluster):
    topic = cluster.create_topic(fresh())
    topic.write(["tea"])
    with cluster.consumer(topic, group=topic.name, enable_auto_commit=False) as consumer:
        assert consumer.poll(20)
        with cluster.admin() as admin, pytest.raises(ValueError, match="name the topics"):
            admin.reset_group_offsets(topic.name, to="earliest")


def test_no_partitions_are_refused(cluster):
    topic = cluster.create_topic(fresh())
    with pytest.raises(ValueError, match="partitions is empty"):
        cluster.group(topic.name).reset(topic, to="earliest", partitions=[])


def test_the_result_names_its_partitions(cluster):
    topic = cluster.create_topic(fresh(), partitions=1)
    (place,) = cluster.group(topic.name).reset(topic, to="earliest")
    assert (place.topic, place.partition) == (topic.name, 0)

"""A retention that a compacted topic ignores is refused, or logged if it has Kafka's name."""

import pytest

import pabal
from support.clients_world import fresh


@pytest.fixture(scope="module")
def compacting():
    with pabal.Cluster(config={"log.cleanup.policy": "compact"}) as cluster:
        yield cluster


@pytest.mark.parametrize(
    ("options", "is_unused"),
    [
        ({"config": {"retention.ms": "1h"}}, True),
        ({"compact": True, "config": {"retention.ms": "1h"}}, True),
        ({"compact": True, "retention": "1h"}, False),
        ({"retention": "1h", "config": {"cleanup.policy": "delete"}}, False),
        ({"config": {"retention.ms": -1}}, False),
        ({}, False),
    ],
)
def test_a_new_topic(compacting, caplog, options, is_unused):
    topic = compacting.create_topic(fresh(), **options)
    assert (f"retention has no effect on topic {topic.name}" in caplog.text) == is_unused


@pytest.mark.parametrize("config", [{}, {"cleanup.policy": "compact"}, {"cleanup.policy": ""}])
def test_the_argument_is_refused(compacting, config):
    name = fresh()
    with pytest.raises(ValueError, match="retention has no effect"):
        compacting.create_topic(name, retention="1h", config=config)
    assert name not in compacting.topics()


def test_an_existing_topic(compacting, caplog):
    topic = compacting.create_topic(fresh())
    topic.config["retention.ms"] = "1h"
    with compacting.admin() as admin:
        admin.create_topic(topic.name, config={"retention.ms": "1h"}, exist_ok=True)
        with pytest.raises(ValueError, match="retention has no effect"):
            admin.create_topic(topic.name, retention="1h", exist_ok=True)
    assert f"retention has no effect on topic {topic.name}" in caplog.text

"""A setting or name that does not fit into Kafka's protocol is refused, not cut."""

import pytest

import pabal
from pabal._protocol.descriptions import OffsetAndMetadata

NAME = "leader.replication.throttled.replicas"
LONGEST = ",".join(f"{1000 + partition}:10" for partition in range(4096))


def test_a_value_is_stored_whole_or_not_at_all():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        admin.create_topic("orders", config={NAME: LONGEST})
        with pytest.raises(pabal.errors.InvalidConfigError, match=f"{NAME} has 32768 bytes"):
            admin.alter_configs("topic", "orders", {NAME: LONGEST + "0"})
        with pytest.raises(pabal.errors.InvalidConfigError, match="allows only 32767"):
            admin.create_topic("other", config={NAME: LONGEST + "0"})
        assert admin.describe_configs("topic", "orders")[NAME].value == LONGEST
        assert admin.list_topics() == ["orders"]


def test_clients_refuse_names_that_would_be_cut():
    name = "é" * 16_384
    with pabal.Cluster() as cluster, cluster.consumer(group_id="g" * 32_767) as consumer:
        calls = {
            "group_id": lambda: cluster.consumer(group_id=name),
            "group_instance_id": lambda: cluster.consumer(group_id="g", group_instance_id=name),
            "transactional_id": lambda: cluster.producer(transactional_id=name),
            "client_id": lambda: cluster.admin(client_id=name),
            "group": lambda: cluster.queue("jobs", group=name),
            "pattern": lambda: consumer.subscribe(pattern=name),
            "offset": lambda: consumer.commit({("orders", 0): OffsetAndMetadata(1, name)}),
        }
        for what, call in calls.items():
            with pytest.raises(ValueError, match=f"{what} has 32768 bytes"):
                call()

"""A setting that does not fit into Kafka's protocol is refused, not cut."""

import pytest

import pabal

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

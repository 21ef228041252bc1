"""/ready and the metrics of whole partitions, on which a rolling restart waits."""

import re

import pabal
from support.clients_world import eventually
from support.server_processes import Servers, start

BOTH = "broker,controller"


def is_ready(server):
    return server.get("/ready") == (200, "ready\n")


def test_a_node_without_a_quorum_is_healthy_but_not_ready(tmp_path):
    with Servers(tmp_path) as world:
        servers = world.cluster(BOTH, "controller", "controller")
        servers[0].begin()
        cause = re.compile(r"knows no active controller; .*127\.0\.0\.1:\d+.* refused", re.I)
        eventually(lambda: cause.search(servers[0].get("/ready")[1]))
        statuses = [servers[0].get(path)[0] for path in ("/ready", "/metrics", "/health")]
        assert statuses == [503, 503, 200]

        start(*servers[1:])
        eventually(lambda: all(map(is_ready, servers)))
        assert sum(server.metric("pabal_active_controller") for server in servers) == 1
        for server in servers[1:]:
            server.kill()
        eventually(lambda: servers[0].get("/ready")[0] == 503)


def test_metrics_count_what_a_stopped_broker_leaves_behind(tmp_path):
    def total(name):
        return sum(server.metric(name) for server in servers[:2])

    with Servers(tmp_path) as world:
        servers = world.cluster(BOTH, BOTH, BOTH)
        start(*servers)
        with pabal.Admin(servers[0].address) as admin:
            eventually(lambda: len(admin.describe_cluster().brokers) == 3)
            admin.create_topic("three", partitions=6, replication_factor=3)
            admin.create_topic("all", replication_factor=3, config={"min.insync.replicas": 3})
            admin.create_topic("one", 3, 1, config={"min.insync.replicas": 2})
        assert total("pabal_under_replicated_partitions") == 0
        assert total("pabal_under_min_isr_partitions") == 0

        servers[2].stop()
        eventually(lambda: total("pabal_under_replicated_partitions") == 7)
        eventually(lambda: total("pabal_under_min_isr_partitions") == 1)
        eventually(lambda: servers[0].metric("pabal_offline_partitions") == 1)
        assert servers[0].metric("pabal_fenced_brokers") == 1
        # Otherwise a load balancer would take the whole cluster away.
        eventually(lambda: all(map(is_ready, servers[:2])))


def test_a_restarted_broker_is_ready_once_its_replicas_are_in_sync(tmp_path):
    throttle = {"leader.replication.throttled.replicas": "*"}
    with Servers(tmp_path) as world:
        leader, follower = world.cluster(BOTH, "broker")
        start(leader, follower)
        with pabal.Admin(leader.address) as admin:
            admin.create_topic("orders", replication_factor=2, config=throttle)
            follower.stop()
            admin.alter_configs("broker", "0", {"leader.replication.throttled.rate": 1})
            with pabal.Producer(leader.address) as producer:
                producer.send_many("orders", [bytes(100_000)] * 100)

            start(follower)
            behind = (503, "not ready: the replica of orders-0 is not in sync\n")
            eventually(lambda: follower.get("/ready") == behind)
            admin.alter_configs("broker", "0", {"leader.replication.throttled.rate": 1 << 30})
            eventually(lambda: is_ready(follower))
            assert len(admin.describe_topic("orders").partitions[0].isr) == 2

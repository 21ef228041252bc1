"""A cluster of three server processes under Kafka's own tools, and requests that brokers forward
to the active controller."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from support.clients_world import eventually
from support.kafka import KafkaReference
from support.kafkas_retention import seven_day_cluster
from support.propagation import await_applied_at
from support.wire import Wire

TOOLS = "org.apache.kafka.tools."
TOPICS = TOOLS + "TopicCommand"
CONFIGS = TOOLS + "ConfigCommand"
ELECTION = TOOLS + "LeaderElectionCommand"
REASSIGN = TOOLS + "reassign.ReassignPartitionsCommand"
CLUSTER = TOOLS + "ClusterTool"
FEATURES = TOOLS + "FeatureCommand"
DUMP = TOOLS + "DumpLogSegments"


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    with seven_day_cluster(brokers=3, isolation="process") as cluster:
        yield cluster


Tool = Callable[..., str]


@pytest.fixture
def tool(kafka: KafkaReference, cluster: pabal.Cluster) -> Tool:
    """Runs a tool against the cluster, checks that it succeeded, and returns its output."""

    def run(class_name: str, *arguments: str) -> str:
        where = ("--bootstrap-server", cluster.bootstrap_servers)
        # This tool expects its subcommand first.
        both = (*arguments, *where) if class_name == CLUSTER else (*where, *arguments)
        # The tool asks any broker, and so may the test afterwards.
        ports = [port_of(cluster, broker.id) for broker in cluster.brokers if broker.is_running]
        await_applied_at(*ports)
        ended = kafka.tool(class_name, *both)
        await_applied_at(*ports)
        said = ended.stdout + ended.stderr
        assert ended.returncode == 0, said
        return said

    return run


def port_of(cluster: pabal.Cluster, broker: int) -> int:
    return int(cluster.broker(broker).address.rsplit(":", 1)[1])


def described(cluster: pabal.Cluster, topic: str, asked: int) -> list[dict[str, object]]:
    """The partitions of the topic in the metadata of one broker."""
    with Wire(port_of(cluster, asked)) as wire:
        answer = wire.ask("metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=False)
    partitions = answer["topics"][0]["partitions"]
    return sorted(partitions, key=lambda partition: int(partition["partition_index"]))


@pytest.mark.reference
def test_kafka_topics_shows_leaders_and_replicas(tool: Tool, cluster: pabal.Cluster) -> None:
    tool(TOPICS, "--create", "--topic", "orders", "--partitions", "6", "--replication-factor", "3")
    shown = tool(TOPICS, "--describe", "--topic", "orders")
    assert "PartitionCount: 6" in shown and "ReplicationFactor: 3" in shown
    leaders = re.findall(r"Leader: (\d)", shown)
    assert sorted(leaders) == ["0", "0", "1", "1", "2", "2"]
    for replicas in re.findall(r"Isr: ([\d,]+)", shown):
        assert sorted(replicas.split(",")) == ["0", "1", "2"]
    assert "Partition:" not in tool(TOPICS, "--describe", "--under-replicated-partitions")

    cluster.broker(1).kill()
    eventually(lambda: all(p["leader_id"] != 1 for p in described(cluster, "orders", 0)), seconds=5)
    under = tool(TOPICS, "--describe", "--under-replicated-partitions")
    assert len(re.findall("Partition: ", under)) == 6
    assert "Leader: 1" not in under

    cluster.broker(1).restart()
    cluster.wait_until_in_sync()
    assert "Partition:" not in tool(TOPICS, "--describe", "--under-replicated-partitions")
    tool(ELECTION, "--election-type", "preferred", "--all-topic-partitions")
    assert re.findall(r"Leader: (\d)", tool(TOPICS, "--describe", "--topic", "orders")) == leaders


@pytest.mark.reference
def test_kafkas_tool_reassigns_partitions(
    tool: Tool, cluster: pabal.Cluster, tmp_path: Path
) -> None:
    tool(TOPICS, "--create", "--topic", "moved", "--replica-assignment", "0:1,1:2")
    plan = tmp_path / "plan.json"
    target = [{"topic": "moved", "partition": 0, "replicas": [2, 1]}]
    plan.write_text(json.dumps({"version": 1, "partitions": target}))
    asked = ("--reassignment-json-file", str(plan))
    said = tool(REASSIGN, *asked, "--execute")
    assert "Successfully started partition reassignment" in said
    eventually(lambda: sorted(described(cluster, "moved", 0)[0]["replica_nodes"]) == [1, 2])
    assert "is completed" in tool(REASSIGN, *asked, "--verify")
    assert "No partition reassignments found" in tool(REASSIGN, "--list")
    first, second = described(cluster, "moved", 2)
    assert first["replica_nodes"] == [2, 1] and sorted(first["isr_nodes"]) == [1, 2]
    assert first["leader_id"] in (1, 2)
    assert second["replica_nodes"] == [1, 2]

    # Reassign to a broker that is down, then cancel.
    cluster.broker(0).kill()
    eventually(lambda: 0 not in described(cluster, "moved", 1)[0]["isr_nodes"])
    # Sent as requests: the tool refuses dead brokers and sends them throttle settings.
    for replicas in ([0, 1], None):
        with Wire(port_of(cluster, 1)) as wire:
            answer = wire.ask(
                "alter_partition_reassignments",
                0,
                topics=[
                    {"name": "moved", "partitions": [{"partition_index": 0, "replicas": replicas}]}
                ],
                timeout=10_000,
            )
        assert answer["responses"][0]["partitions"][0]["error_code"] == "none"
        if replicas:
            assert "moved-0: replicas: 0,1,2" in tool(REASSIGN, "--list")
    eventually(lambda: described(cluster, "moved", 1)[0]["replica_nodes"] in ([1, 2], [2, 1]))
    assert "No partition reassignments found" in tool(REASSIGN, "--list")


@pytest.mark.reference
def test_kafkas_tools_show_brokers_and_features(tool: Tool, cluster: pabal.Cluster) -> None:
    for broker in "012":
        entity = ("--entity-type", "brokers", "--entity-name", broker)
        tool(CONFIGS, "--alter", *entity, "--add-config", f"log.retention.ms={broker}000000")
    for broker in "012":
        entity = ("--entity-type", "brokers", "--entity-name", broker)
        assert f"log.retention.ms={broker}000000 " in tool(CONFIGS, "--describe", *entity)
    listed = tool(CLUSTER, "list-endpoints")
    assert len(re.findall("unfenced", listed)) == 3
    assert cluster.cluster_id in tool(CLUSTER, "cluster-id")
    shown = tool(FEATURES, "describe")
    assert re.search(r"metadata.version\s.*FinalizedVersionLevel: 4.4-IV2", shown)

    cluster.broker(2).kill()
    eventually(lambda: "unfenced" in (said := tool(CLUSTER, "list-endpoints")) and "2 " not in said)
    tool(CLUSTER, "unregister", "--id", "2")
    included = tool(CLUSTER, "list-endpoints", "--include-fenced-brokers")
    assert len(re.findall("unfenced", included)) == 2 and " fenced" not in included


@pytest.mark.reference
def test_kafka_topics_shows_eligible_leader_replicas(tool: Tool, cluster: pabal.Cluster) -> None:
    # Brokers 3 and 4 are no controllers, so that stopping replicas leaves a quorum.
    for _ in range(2):
        cluster.add_broker()
    tool(TOPICS, "--create", "--topic", "orders", "--replica-assignment", "3:4:0")

    def seen() -> str:
        with Wire(port_of(cluster, 1)) as wire:
            answer = wire.ask(
                "describe_topic_partitions", 0, topics=[{"name": "orders"}], cursor=None
            )
        (partition,) = answer["topics"][0]["partitions"]
        fields = ("leader_id", "isr_nodes", "eligible_leader_replicas", "last_known_elr")
        return " ".join(str(partition[field]) for field in fields).replace(", ", ",")

    def shown() -> str:
        said = tool(TOPICS, "--describe", "--topic", "orders")
        fields = ("Leader", "Isr", "Elr", "LastKnownElr")
        return " ".join(re.findall(rf"\b{field}: ?(\S*)", said)[0] or "-" for field in fields)

    def send(value: bytes) -> None:
        with cluster.producer(acks="all") as producer:
            producer.send("orders", value).result()

    def read(count: int) -> list[bytes]:
        with cluster.consumer("orders", auto_offset_reset="earliest") as consumer:
            values: list[bytes] = []
            while len(values) < count and (batch := consumer.poll(timeout=20)):
                values += [record.value or b"" for record in batch]
            return values

    send(b"by three")
    cluster.broker(3).stop()
    eventually(lambda: seen() == "4 [4,0] [] []")
    # Broker 3 misses this committed record, so it is not an eligible leader.
    send(b"by two")
    cluster.broker(4).stop()
    eventually(lambda: seen() == "0 [0] [4] []")
    assert shown() == "0 0 4 -"
    cluster.broker(0).stop()
    eventually(lambda: seen() == "-1 [] [0,4] [0]")
    assert shown() == "none - 0,4 0"
    cluster.broker(3).start()
    assert seen() == "-1 [] [0,4] [0]"
    # Broker 4 has all committed records and shut down cleanly, so it may lead.
    cluster.broker(4).start()
    eventually(lambda: seen() == "4 [4,3] [] []")
    assert read(2) == [b"by three", b"by two"]

    # A killed broker may have lost the end of its log, so it is not eligible.
    cluster.broker(3).stop()
    eventually(lambda: seen() == "4 [4] [3] []")
    cluster.broker(4).kill()
    eventually(lambda: seen() == "-1 [] [3,4] [4]")
    cluster.broker(4).start()
    eventually(lambda: seen() == "-1 [] [3] [4]")
    cluster.broker(3).start()
    eventually(lambda: seen().startswith("3 "))
    cluster.broker(0).start()
    cluster.wait_until_in_sync()
    assert read(2) == [b"by three", b"by two"]

    feature = ("--feature", "eligible.leader.replicas.version=")
    for broker in (4, 0):
        cluster.broker(broker).stop()
    eventually(lambda: seen() == "3 [3] [0] []")
    tool(FEATURES, "downgrade", feature[0], feature[1] + "0")
    eventually(lambda: seen() == "3 [3] [] []")
    assert "FinalizedVersionLevel: 0" in features_line(tool)
    tool(FEATURES, "upgrade", feature[0], feature[1] + "1")
    assert "FinalizedVersionLevel: 1" in features_line(tool)
    everywhere = ("--entity-type", "brokers", "--entity-default")
    assert "min.insync.replicas=2 " in tool(CONFIGS, "--describe", *everywhere)


def features_line(tool: Tool) -> str:
    lines = tool(FEATURES, "describe").splitlines()
    return next(line for line in lines if "eligible.leader.replicas.version" in line)


def test_each_broker_forwards_requests_to_the_active_controller(cluster: pabal.Cluster) -> None:
    for broker in range(3):
        with Wire(port_of(cluster, broker)) as wire:
            created = wire.ask(
                "create_topics",
                7,
                topics=[{"name": f"t{broker}", "num_partitions": 3, "replication_factor": 3}],
                timeout=10_000,
            )
            assert created["topics"][0]["error_code"] == "none"
            # The broker that forwarded the request knows the topic when it responds.
            assert len(described(cluster, f"t{broker}", broker)) == 3
            grown = wire.ask(
                "create_partitions",
                3,
                topics=[{"name": f"t{broker}", "count": 4, "assignments": None}],
                timeout=10_000,
            )
            assert grown["results"][0]["error_code"] == "none"
            assert len(described(cluster, f"t{broker}", broker)) == 4
            too_many = wire.ask(
                "create_topics",
                7,
                topics=[{"name": "wide", "num_partitions": 1, "replication_factor": 4}],
                timeout=10_000,
            )
            assert too_many["topics"][0]["error_code"] == "invalid_replication_factor"
            ids = wire.ask("init_producer_id", 4, transactional_id=None)
            assert ids["error_code"] == "none"
            deleted = wire.ask("delete_topics", 6, topics=[{"name": f"t{broker}"}], timeout=10_000)
            assert deleted["responses"][0]["error_code"] == "none"
            features = wire.ask(
                "update_features",
                1,
                feature_updates=[
                    {"feature": "group.version", "max_version_level": 9, "upgrade_type": 1}
                ],
            )
            assert (features["error_code"], features["results"]) == ("invalid_update_version", [])
            gone = wire.ask("unregister_broker", 0, broker_id=77)
            assert gone["error_code"] == "broker_id_not_registered"


@pytest.mark.reference
def test_a_controller_registers_once_even_if_it_leads_again(
    kafka: KafkaReference, cluster: pabal.Cluster
) -> None:
    # With five terms and three controllers, at least one controller leads twice.
    for _ in range(4):
        former = cluster.controller()
        former.pause()
        eventually(lambda: cluster.controller().id != former.id)  # noqa: B023
        former.resume()
    log = cluster.controller().directory / "__cluster_metadata-0" / f"{0:020}.log"
    dumped = kafka.tool(DUMP, "--cluster-metadata-decoder", "--files", str(log)).stdout
    registered = re.findall(r'"REGISTER_CONTROLLER_RECORD".*?"controllerId":(\d)', dumped)
    assert registered
    assert len(registered) == len(set(registered))


def test_a_killed_leader_is_replaced_before_its_session_expires() -> None:
    config = {"broker.session.timeout.ms": 3_600_000}
    with pabal.Cluster(brokers=3, isolation="process", config=config) as cluster:
        cluster.create_topic("orders", partitions=12, replication_factor=3)
        controller = cluster.controller().id
        victim = next(broker for broker in range(3) if broker != controller)
        cluster.broker(victim).kill()
        eventually(
            lambda: all(p["leader_id"] != victim for p in described(cluster, "orders", controller))
        )


def test_a_clean_shutdown_moves_leaders_first(cluster: pabal.Cluster) -> None:
    cluster.create_topic("orders", partitions=12, replication_factor=3)
    cluster.broker(1).stop()
    for partition in described(cluster, "orders", 0):
        assert partition["leader_id"] in (0, 2)
        assert sorted(partition["isr_nodes"]) == [0, 2]

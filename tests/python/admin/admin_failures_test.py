"""pabal.Admin while brokers are down, and while controllers and coordinators move."""

from __future__ import annotations

import socketserver
import struct
import threading
from collections.abc import Callable, Iterator

import pytest
from kio.index import load_entity_schema
from kio.schema.errors import ErrorCode
from kio.static.constants import EntityType

import pabal
from pabal import errors
from pabal._cli.cli import main
from support.clients_world import eventually
from support.wire import Plain, build, encoded

# The highest versions of Kafka 2.5, by API key.
APIS = {
    3: ("metadata", 9),
    16: ("list_groups", 3),
    18: ("api_versions", 3),
    19: ("create_topics", 5),
    20: ("delete_topics", 4),
    35: ("describe_log_dirs", 1),
    37: ("create_partitions", 2),
    43: ("elect_leaders", 2),
    45: ("alter_partition_reassignments", 0),
    46: ("list_partition_reassignments", 0),
}
GROUPS = [f"group-{number}" for number in range(6)]


class ScriptedBroker(socketserver.ThreadingTCPServer):
    """A broker that answers with the codes in `errors`, and then without errors."""

    def __init__(self, cluster: list[ScriptedBroker]) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.cluster = cluster
        self.errors: list[ErrorCode] = []
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, args=(0.01,)).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()

    def answer(self, api: str) -> Plain:
        fine = {"error_code": ErrorCode.none}
        if api == "api_versions":
            served = [{"api_key": key, "max_version": most} for key, (_, most) in APIS.items()]
            return {**fine, "api_keys": served}
        if api == "metadata":
            brokers = [
                {"node_id": number, "host": "127.0.0.1", "port": broker.server_address[1]}
                for number, broker in enumerate(self.cluster)
            ]
            topic = {**fine, "name": "orders", "partitions": [fine]}
            return {"brokers": brokers, "controller_id": 1, "topics": [topic]}
        self.requests.append(api)
        code = self.errors.pop(0) if self.errors else ErrorCode.none
        outcome = {"name": "orders", "error_code": code}
        if api == "list_groups":
            return {**outcome, "groups": [{"group_id": GROUPS[self.cluster.index(self)]}]}
        if api == "elect_leaders":
            return {
                **fine,
                "replica_election_results": [{"topic": "orders", "partition_result": [outcome]}],
            }
        return {**outcome, "topics": [outcome], "responses": [outcome], "results": [outcome]}


class Connection(socketserver.StreamRequestHandler):
    server: ScriptedBroker

    def handle(self) -> None:
        while size := int.from_bytes(self.rfile.read(4), "big"):
            key, version, correlation_id = struct.unpack_from(">hhi", self.rfile.read(size))
            api, _ = APIS[key]
            body = load_entity_schema(api, version, EntityType.response)
            header = body.__header_schema__
            frame = encoded(header, build(header, {"correlation_id": correlation_id}))
            frame += encoded(body, build(body, self.server.answer(api)))
            self.wfile.write(len(frame).to_bytes(4, "big") + frame)


@pytest.fixture
def brokers() -> Iterator[list[ScriptedBroker]]:
    """Two brokers; the second one is the controller."""
    cluster: list[ScriptedBroker] = []
    cluster += [ScriptedBroker(cluster), ScriptedBroker(cluster)]
    yield cluster
    for broker in cluster:
        broker.stop()


@pytest.fixture
def admin(brokers: list[ScriptedBroker]) -> Iterator[pabal.Admin]:
    with pabal.Admin(f"127.0.0.1:{brokers[0].server_address[1]}") as connected:
        yield connected


@pytest.mark.parametrize(
    "call",
    [
        lambda admin: admin.create_topic("orders"),
        lambda admin: admin.delete_topic("orders"),
        lambda admin: admin.create_partitions("orders", 1),
        lambda admin: admin.elect_leaders(),
        lambda admin: admin.alter_partition_reassignments({("orders", 0): [0]}),
        lambda admin: admin.list_partition_reassignments(),
    ],
)
def test_a_request_follows_the_controller(
    brokers: list[ScriptedBroker], admin: pabal.Admin, call: Callable[[pabal.Admin], object]
) -> None:
    brokers[0].errors = [ErrorCode.not_controller] * 9
    brokers[1].errors = [ErrorCode.not_controller] * 2
    call(admin)
    assert [len(broker.requests) for broker in brokers] == [1, 3]


def test_retries_end_at_the_timeout(brokers: list[ScriptedBroker], admin: pabal.Admin) -> None:
    admin.delete_topic("orders")
    brokers[0].errors = [ErrorCode.not_controller]
    brokers[1].stop()
    with pytest.raises(errors.NotControllerError):
        admin.delete_topic("orders", timeout=1)


def test_a_loading_coordinator_is_awaited(
    brokers: list[ScriptedBroker], admin: pabal.Admin
) -> None:
    brokers[1].errors = [ErrorCode.coordinator_load_in_progress] * 3
    assert [group.id for group in admin.list_groups()] == GROUPS[:2]


def test_an_unreachable_broker_is_named(brokers: list[ScriptedBroker], admin: pabal.Admin) -> None:
    brokers[1].stop()
    with pytest.warns(RuntimeWarning, match="cannot list the groups of broker 1: "):
        assert [group.id for group in admin.list_groups()] == GROUPS[:1]
    with pytest.warns(RuntimeWarning, match="cannot list the log directories of broker 1: "):
        assert list(admin.describe_log_dirs()) == [0]
    with pytest.raises(errors.BrokerNotAvailableError, match="broker 1: "):
        admin.describe_log_dirs([0, 1])


def test_calls_go_on_without_the_bootstrap_broker() -> None:
    with (
        pabal.Cluster(brokers=3, config={"offsets.topic.num.partitions": 3}) as cluster,
        pabal.Admin(cluster.broker(2).address) as admin,
    ):
        admin.create_topic("orders", replicas=[[0], [2]])
        for group in GROUPS:
            admin.alter_group_offsets(group, {("orders", 0): 7})
        assert 2 in {admin.describe_group(group).coordinator for group in GROUPS}
        cluster.broker(2).kill()
        for group in GROUPS:
            assert admin.list_group_offsets(group) == {("orders", 0): 7}
        eventually(lambda: len(admin.describe_cluster().brokers) == 2)
        assert [group.id for group in admin.list_groups()] == GROUPS
        assert admin.list_offsets([("orders", 0)]) == {("orders", 0): 0}


@pytest.mark.parametrize("error", ["UnknownTopicId", "UnknownTopicOrPartition"])
def test_a_commit_waits_until_the_coordinator_knows_a_new_topic(error):
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        admin.create_topic("orders")
        cluster.fail("OffsetCommit", error=error, times=2)
        admin.alter_group_offsets("tills", {("orders", 0): 0})
        assert admin.list_group_offsets("tills") == {("orders", 0): 0}


def test_groups_without_a_coordinator_are_reported(capsys: pytest.CaptureFixture[str]) -> None:
    config = {"offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": 1}
    with (
        pabal.Cluster(brokers=3, config=config) as cluster,
        pabal.Admin(cluster.broker(0).address) as admin,
    ):
        admin.create_topic("orders")
        for group in GROUPS:
            admin.alter_group_offsets(group, {("orders", 0): 0})
        others = [group for group in GROUPS if admin.describe_group(group).coordinator != 2]
        cluster.broker(2).stop()
        eventually(lambda: len(admin.describe_cluster().brokers) == 2)
        assert main(["group", "list", "--names", "-b", cluster.broker(0).address]) == 0
    printed = capsys.readouterr()
    assert printed.out.split() == others
    assert "pabal: warning: cannot list the groups of broker 2: " in printed.err

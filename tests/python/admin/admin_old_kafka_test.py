"""Each call of pabal.Admin works with Kafka 2.5 and ZooKeeper, or names the missing feature."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from pabal import errors
from pabal._cli.cli import main
from pabal.admin._balancing.throttles import LISTS, RATES
from support.clients_world import eventually, fresh
from support.old_kafka import OldKafka, broker

pytestmark = pytest.mark.reference

DIRECTORY = "MkU3OEVBNTcwNTJENDM2Qg"


@pytest.fixture(scope="module")
def admin(old_kafka: OldKafka) -> Iterator[pabal.Admin]:
    with pabal.Admin(old_kafka.bootstrap_servers) as connected:
        yield connected


@pytest.fixture(scope="module")
def topic(old_kafka: OldKafka, admin: pabal.Admin) -> str:
    name = fresh()
    admin.create_topic(name, 1, config={"retention.ms": -1})
    with pabal.Producer(old_kafka.bootstrap_servers) as producer:
        producer.send_many(name, [b"x"] * 3, timestamps=[10, 20, 30]).result()
    return name


def test_topics_and_their_settings(admin: pabal.Admin) -> None:
    name = fresh()
    admin.create_topic(name, dry_run=True)
    admin.create_topic(name)
    admin.create_partitions(name, 5)
    assert len(admin.describe_topic(name).partitions) == 5
    admin.alter_configs("topic", name, {"retention.ms": 7})
    eventually(lambda: admin.describe_configs("topic", name)["retention.ms"].value == "7")
    admin.delete_topic(name)
    eventually(lambda: name not in admin.list_topics())


def test_security_calls(admin: pabal.Admin) -> None:
    with pytest.raises(errors.SecurityDisabledError):
        admin.describe_acls()
    with pytest.raises(errors.UnsupportedVersionError, match="managing users: .* Kafka 2.7"):
        admin.describe_users()
    with pytest.raises(errors.UnsupportedVersionError, match="tokens for other users"):
        admin.create_delegation_token(owner="alice")


def test_records(admin: pabal.Admin, topic: str) -> None:
    assert admin.list_offsets(topic, 25) == {(topic, 0): 2}
    assert admin.delete_records({(topic, 0): 1}) == {(topic, 0): 1}


def test_groups(admin: pabal.Admin, topic: str) -> None:
    group, other = fresh("group"), fresh()
    admin.create_topic(other, 1)
    admin.reset_group_offsets(group, topic, other, to="latest")
    assert admin.list_group_offsets(group) == {(topic, 0): 3, (other, 0): 0}
    assert group in [one.id for one in admin.list_groups()]
    assert admin.describe_group(group).state == "Empty"
    admin.delete_group_offsets(group, [(other, 0)])
    assert admin.list_group_offsets(group) == {(topic, 0): 3}
    admin.delete_group(group)
    with pytest.raises(errors.GroupIdNotFoundError):
        admin.describe_group(group)


def test_the_cluster(admin: pabal.Admin, topic: str) -> None:
    cluster = admin.describe_cluster()
    assert cluster.controller in [one.id for one in cluster.brokers]
    assert "zookeeper.connect" in admin.describe_configs("broker", cluster.controller)
    leader = admin.describe_topic(topic).partitions[0].leader
    assert admin.describe_log_dirs()[leader][0].replicas[topic, 0].size > 0
    assert admin.elect_leaders([(topic, 0)]) == []
    admin.alter_partition_reassignments({(topic, 0): [leader]})
    eventually(lambda: admin.list_partition_reassignments() == {})
    assert admin.describe_features().finalized == {}


@pytest.mark.parametrize(
    ("action", "expected"),
    [("describe", "active"), ("log-dirs", "online"), ("elect-leaders", "no election is needed")],
)
def test_the_commands_for_operators(
    old_kafka: OldKafka, capsys: pytest.CaptureFixture[str], action: str, expected: str
) -> None:
    assert main(["cluster", action, "-b", old_kafka.bootstrap_servers]) == 0
    assert expected in capsys.readouterr().out


@pytest.mark.parametrize(
    ("feature", "call"),
    [
        ("max timestamp", lambda admin, topic: admin.list_offsets(topic, "max_timestamp")),
        ("settings of groups", lambda admin, _: admin.describe_configs("group", "g")),
        ("settings of groups", lambda admin, _: admin.alter_configs("group", "g", {"a": 1})),
        ("fenced brokers", lambda admin, _: admin.describe_cluster(fenced=True)),
        ("metadata quorum", lambda admin, _: admin.describe_quorum()),
        ("voters", lambda admin, _: admin.add_raft_voter(1, DIRECTORY, {"C": "127.0.0.1:1"})),
        ("voters", lambda admin, _: admin.remove_raft_voter(1, DIRECTORY)),
        ("feature levels", lambda admin, _: admin.update_features({"group.version": 1})),
    ],
)
def test_a_missing_feature_is_named(
    admin: pabal.Admin, topic: str, feature: str, call: Callable[[pabal.Admin, str], object]
) -> None:
    with pytest.raises(errors.UnsupportedVersionError, match=f"{feature}: that needs at least"):
        call(admin, topic)


def test_kafka_topics_leaves_out_what_the_broker_lacks(
    old_kafka: OldKafka, topic: str, capsys: pytest.CaptureFixture[str]
) -> None:
    servers = old_kafka.bootstrap_servers
    assert (
        main(["kafka-topics", "--describe", "--topic", topic, "--bootstrap-server", servers]) == 0
    )
    head, row = capsys.readouterr().out.splitlines()
    assert head.startswith(f"Topic: {topic}\tPartitionCount: 1\t")
    assert row.endswith("\tElr: N/A\tLastKnownElr: N/A")


@pytest.fixture
def two_brokers(old_kafka: OldKafka, tmp_path: Path) -> Iterator[str]:
    """The address of a separate cluster, because balancing moves all topics."""
    zookeeper = f"{old_kafka.zookeeper}/{fresh('cluster')}"
    with (
        broker(1, zookeeper, tmp_path) as first,
        broker(2, zookeeper, tmp_path),
        pabal.Admin(first) as admin,
    ):
        eventually(lambda: len(admin.describe_cluster().brokers) == 2)
        yield first


def test_balance_fills_and_empties_a_broker(
    two_brokers: str, capsys: pytest.CaptureFixture[str]
) -> None:
    def leaders() -> list[int]:
        return sorted(one.leader for one in admin.describe_topic("orders").partitions)

    def throttles() -> list[str]:
        return [
            key
            for kind, name in (("topic", "orders"), ("broker", 1), ("broker", 2))
            for key, entry in admin.describe_configs(kind, name).items()
            if key in LISTS + RATES and entry.source == kind
        ]

    def balance(*options: str) -> str:
        assert main(["balance", *options, "-b", two_brokers]) == 0
        eventually(lambda: not throttles())
        return capsys.readouterr().out

    with pabal.Admin(two_brokers) as admin:
        admin.create_topic("orders", replicas=[[1]] * 4)
        with pabal.Producer(two_brokers) as producer:
            for index in range(4):
                producer.send("orders", b"tea", partition=index).result()
        assert "2 partitions to change" in balance("--dry-run")
        assert leaders() == [1, 1, 1, 1]
        assert "the cluster is balanced" in balance("--throttle", "1MB")
        eventually(lambda: leaders() == [1, 1, 2, 2])
        assert "broker 1 is empty" in balance("--remove", "1")
        eventually(lambda: leaders() == [2, 2, 2, 2])
        assert balance("--cancel") == "0 moves cancelled\n"
        assert list(admin.list_offsets("orders").values()) == [1, 1, 1, 1]

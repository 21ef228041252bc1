"""A connection with ``read_only=True`` changes nothing, even with an administrator's login."""

import asyncio
import inspect
import re
from contextlib import closing

import pytest

import pabal
from pabal import _core, errors, explore
from pabal._client import requests
from pabal._client.client_config import PRODUCER, resolve
from pabal._client.client_security import ClientSecurity
from pabal._protocol.record_layouts import APIS
from pabal.cluster._partition import Partition
from pabal.registry_client import RegistryClient, RegistryUnavailableError
from pabal.schemas import AvroSerializer
from python.console.viewer import Viewer

# By their names, so that the test does not rely on the core's list.
READING = re.compile(
    r"(List|Describe|Sasl)\w+|\w+GroupDescribe|ApiVersions|Metadata|FindCoordinator|Fetch"
    r"|OffsetFetch|OffsetForLeaderEpoch|ReadShareGroupState"
)

# Calls of each object, separated by semicolons or lines.
LOOKS = {
    "cluster": """
        admin(); broker(broker); client_settings(); console(client_id="notebook").save(file)
        consumer(); group("billing").lag; groups(); links(); streams("shop").stream("orders").head()
        topic("orders"); topics(); wait_until(lambda: 1); wait_until_in_sync()
        balance(dry_run=True)
    """,
    "topic": """
        partition(0).read(); describe(); leader(); offsets(); partition_for("a"); read(); head()
        tail(); count(group="billing"); to_polars(); scan_polars().collect(); to_pandas()
        to_arrow(); to_parquet(file); to_csv(file); wait_for(); assert_count(3); search("id > 0")
        plot(group="billing"); live(); read(positions={}); config.items(); size_bytes(); groups()
    """,
    "group": """
        partitions(); summary(); wait_until_committed(); wait_until_listening()
    """,
    "consumer": """
        assign([first]); subscribe("orders"); assignment(); poll(); poll_arrow(); seek(first, 0)
        read().__next__(); seek_to_end(); seek_to_time("1h"); seek_to_beginning(); lag(first)
        offsets_for_times({first: "1h"}); beginning_offsets(); end_offsets(); position(first)
        pause(first); paused(); resume(first); metrics(); run(repr, until_empty=True)
        skip_failed(); unsubscribe(); stop()
    """,
    "admin": """
        list_topics(); list_deleted_topics(); describe_topic("orders")
        describe_configs("topic", "orders")
        list_offsets("orders"); list_groups(); describe_group("billing"); links()
        group("senders").partitions(); group("idle").partitions(); list_group_offsets("billing")
        list_offsets_by_group(["billing", "senders", "nobody"]); list_partition_reassignments()
        reset_group_offsets("billing", to="latest", dry_run=True); describe_log_dirs()
        describe_cluster(); describe_quorum(); describe_features(); list_transactions()
        describe_producers([first]); describe_acls(); describe_users(); describe_quotas()
        describe_delegation_tokens(); give_up_damage("orders", 0)
    """,
}
# These find nothing, or need what the cluster or the consumer lacks.
FAILURES = {
    "cluster": 'topic("ordres"); consumer("ordres"); consumer().end_offsets(("ordres", 0))',
    "consumer": "commit(); committed(first)",
    "group": "redrive()",
    "admin": 'describe_transactions(["till"]); undelete_topic("nothing")',
}
CHANGES = {
    "cluster": """
        producer(); producer(read_only=False); consumer("orders", group="billing"); worker()
        queue("orders", group="senders"); registry(); console(read_only=False)
        create_topic("new"); delete_topic("orders")
        create_topic("orders", replace=True); add_user("bob", "secret"); revoke_user("alice")
        allow("bob", "read", topic="orders"); deny("bob", "read", topic="orders"); revoke([acl])
        set_quota("bob", producer_byte_rate=1); client_settings(library="java")
        client_properties(); link(other); streams("shop").start(); balance()
    """,
    "topic": """
        write([4]); clear(); add_partitions(2); delete(); config.update(retention="1h")
        head(group="billing"); to_csv(file, group="billing"); partition(0).read(group="billing")
        play([4], rate=10)
    """,
    "group": 'delete(); reset(to="earliest")',
    "admin": """
        create_topic("new"); delete_topic("orders"); create_partitions("orders", 2)
        alter_configs("topic", "orders", retention="1h"); delete_records({first: 1})
        delete_group("billing"); alter_group_offsets("billing", {first: 2}); elect_leaders()
        reset_group_offsets("billing", to="latest"); group("idle").reset(to="latest")
        delete_group_offsets("billing", [first]); alter_partition_reassignments({first: [broker]})
        alter_replica_log_dirs({(*first, broker): "/data"}); remove_raft_voter(5, topic.id)
        add_raft_voter(5, topic.id, {"CONTROLLER": other.bootstrap_servers}); create_acls(acl)
        update_features({"group.version": 1}); delete_acls(acl); set_user("bob", "secret")
        delete_user("alice"); alter_quotas({"user": "bob"}, {"producer_byte_rate": 1})
        create_delegation_token(); renew_delegation_token(b"1"); expire_delegation_token(b"1")
        create_link("other", other)
    """,
}


def refused():
    return pytest.raises(errors.PolicyViolationError, match=r"\w.* the connection is read-only")


def calls_in(table):
    return [
        f"{name}.{call.strip()}"
        for name, calls in table.items()
        for call in re.split("[;\n]", calls.strip())
    ]


def outcome_of(call, names):
    try:
        eval(call, names)
    except (errors.PabalError, ValueError) as error:
        return f"{'refused' if 'read-only' in str(error) else 'failed'}: {error}"
    return "worked"


def state_of(cluster):
    """The ends of all logs, the internal ones too. Every lasting change adds to one of them."""
    with cluster.admin() as admin:
        ends = {name: admin.list_offsets(name) for name in admin.list_topics(internal=True)}
        return ends, admin.describe_quorum().high_watermark, admin.list_groups()


def call_every_method(owner, other, folder, unsupported=()):
    owner.create_topic("orders", 1).write([{"id": n} for n in range(3)], key="id")
    owner.add_user("alice", "secret")
    owner.group("billing").reset("orders", to="earliest")
    owner.group("idle").reset("orders", to="earliest", share=True)
    with owner.queue("orders", group="senders") as queue:
        queue.run(repr, until_empty=True)
    with (
        owner.consumer("orders", group="tills", enable_auto_commit=False) as member,
        pabal.Cluster.connect(owner, read_only=True, client_id="notebook") as cluster,
    ):
        list(member.read())
        member.commit()
        before = state_of(owner)
        objects = {
            "consumer": cluster.consumer(),
            "admin": cluster.admin(),
            "topic": cluster.topic("orders"),
            "group": cluster.group("tills"),
            "cluster": cluster,
        }
        names = objects | {
            "first": ("orders", 0),
            "broker": cluster.brokers[0].id,
            "acl": pabal.Acl("bob", "read", "topic", "orders"),
            "file": folder / "file",
            "other": other,
        }
        assert [
            (call, outcome)
            for table, expected in ((CHANGES, "refused"), (FAILURES, "failed"), (LOOKS, "worked"))
            for call in calls_in(table)
            if not (outcome := outcome_of(call, names)).startswith(expected)
            and not call.startswith(unsupported)
        ] == []
        assert "billing" in str(explore.examine(objects["topic"], partitions=7))
        assert "senders" in pabal.backup(cluster, folder / "backup").groups

        called = {call.split("(")[0] for t in (LOOKS, FAILURES, CHANGES) for call in calls_in(t)}
        for name, subject in objects.items():
            methods = {
                f"{name}.{attribute}"
                for attribute in dir(subject)  # This reads the properties.
                if not attribute.startswith("_") and inspect.ismethod(getattr(subject, attribute))
            }
            assert methods - called <= {f"{name}.close"}
        cluster.close()
        assert state_of(owner) == before


def test_no_method_sends_a_request_that_changes_something(cluster, tmp_path):
    with pabal.Cluster(security=pabal.Security(tls=False)) as owner:
        call_every_method(owner, cluster, tmp_path)
        sent = set(owner.requests(client_id="notebook").names)
    assert {"Fetch", "OffsetFetch", "DescribeAcls"} <= sent
    assert [name for name in sent if not READING.fullmatch(name)] == []


@pytest.mark.reference
@pytest.mark.exhaustive
def test_kafka_has_the_same_state_afterwards(kafka, cluster, tmp_path):
    config = {
        "metadata.max.idle.interval.ms": "0",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    with kafka.broker(config) as broker, pabal.Cluster.connect(broker.bootstrap_servers) as owner:
        look_at_groups_before_the_first(owner, tmp_path)
        unsupported = ("cluster.link(", "admin.create_link", "admin.give_up", "admin.describe_del")
        call_every_method(owner, cluster, tmp_path, unsupported)


def look_at_groups_before_the_first(owner, folder):
    owner.create_topic("tips").write(["tea"])
    before = state_of(owner)
    with pabal.Cluster.connect(owner, read_only=True) as cluster:
        assert cluster.topic("tips").count(group="billing") == 1
        assert cluster.admin().list_group_offsets("billing") == {}
        with pytest.raises(errors.GroupIdNotFoundError, match="there is no group billing"):
            cluster.admin().describe_group("billing")
        with refused():
            cluster.group("billing").reset("tips", to="earliest")
        cluster.console().save(folder / "pages.html", "", "groups/billing", "transactions")
        pabal.backup(cluster, folder / "first")
    assert state_of(owner) == before


def test_no_internal_topic_is_created(tmp_path):
    with pabal.Cluster(security=pabal.Security(tls=False, users=["alice"])) as owner:
        look_at_groups_before_the_first(owner, tmp_path)
        owner.allow("alice", "consume", topic="tips", group="billing")
        before = state_of(owner)
        with owner.admin(user="alice", read_only=True) as admin:
            with pytest.raises(errors.KafkaError, match="no group billing that this user may see"):
                admin.list_group_offsets("billing")
            assert state_of(owner) == before
            owner.group("billing").reset("tips", to="earliest")
            assert admin.group("billing").lag == 1


def test_the_list_has_exactly_the_reading_requests():
    allowed = {name for name, (key, *_) in APIS.items() if _core.only_reads(key)}
    assert allowed == set(filter(READING.fullmatch, APIS))


def test_both_kinds_of_connection_refuse_by_themselves(cluster):
    topic, servers = cluster.create_topic("guarded"), cluster.bootstrap_servers
    credentials = ClientSecurity(servers, {"read_only": True}).credentials
    key, layout, _ = APIS["DeleteTopics"]
    with closing(requests.Client(servers, credentials=credentials)) as client:
        [(*_, message)] = client.connections.exchange([(-1, key, layout.high, b"")], 30)
    assert message == b"DeleteTopics is refused: the connection is read-only"

    options = resolve("Producer", PRODUCER, {}) | {"credentials": credentials, "acks": 1}
    producer = _core.Producer(
        servers, options | {"enable_idempotence": False, "round_robin": False}
    )
    try:
        with refused():
            producer.send("guarded", b"tea").result()
    finally:
        producer.stop()
    assert len(topic) == 0


def test_the_restriction_goes_wherever_the_object_does(cluster, tmp_path):
    cluster.create_topic("passed").write(["tea"])
    pabal.backup(cluster, tmp_path, topics="passed")
    cluster.delete_topic("passed")
    cluster.create_topic("kept")

    async def delete():
        async with production.aio.admin() as admin:
            await admin.delete_topic("kept")

    with pabal.Cluster.connect(cluster, read_only=True) as production:
        for change in (
            lambda: pabal.Producer(production),
            lambda: pabal.Producer(**production.client_settings()),
            lambda: pabal.Cluster.connect(production).topic("kept").delete(),
            lambda: pabal.Cluster.connect(production).delete_topic("kept"),
            lambda: pabal.Cluster.connect(production, read_only=False),
            lambda: pabal.restore(tmp_path, production),
            lambda: asyncio.run(delete()),
        ):
            with refused():
                change()
        with pabal.Console(production) as console:
            assert "Delete" not in Viewer(console).page("#/topics/kept/settings", "read-only")


def test_the_registry_can_only_be_read(cluster):
    topic = cluster.create_topic("cups")
    with cluster.registry() as registry:
        client = RegistryClient(registry.url)
        topic.write([2], value_serializer=AvroSerializer("int", registry=client))
        before = state_of(cluster)
        with pabal.Cluster.connect(cluster, registry=client, read_only=True) as production:
            cups, guarded = production.topic("cups"), production._backend.registry
            assert cups.read().values == [2]
            assert guarded.look_up("cups-value", "int").version == 1
            with refused():
                cups.write([3], value_serializer=AvroSerializer("long", registry=client))
            with refused():
                guarded.register("cups-value", "long")
            with refused():
                guarded.request("DELETE", "/subjects/cups-value")
            served = RegistryClient(production.registry().url)
            assert served.version("cups-value").text == '"int"'
            with pytest.raises(RegistryUnavailableError, match="read-only"):
                served.register("cups-value", "long")
        assert state_of(cluster)[0]["_schemas"] == before[0]["_schemas"]
        assert client.register("cups-value", "long").id == 2


def test_a_link_changes_neither_cluster():
    with (
        pabal.Cluster() as seoul,
        pabal.Cluster() as tokyo,
        pabal.Cluster.connect(seoul, read_only=True) as source,
        pabal.Cluster.connect(tokyo, read_only=True) as copy,
    ):
        seoul.create_topic("orders").write(["tea"])
        before = state_of(seoul)
        link = tokyo.link(source, groups=".*")
        link.wait_until_in_sync()
        seen = copy.links()["source"]
        assert seen.verify()
        for change in (seen.promote, seen.fail_over, seen.pause, seen.delete, link.promote):
            with refused():
                change()
        with refused():
            link.promote(source_config={"security_protocol": "PLAINTEXT"})
        with refused():
            tokyo.links()["source"].promote()
        assert state_of(seoul) == before
        assert tokyo.topic("orders").config["pabal.link.state"] == "copying"


@pytest.mark.parametrize("kind", [pabal.Topic, Partition])
def test_the_help_of_each_reading_call_says_whether_it_commits(kind):
    for name, method in inspect.getmembers(kind, inspect.isfunction):
        if not name.startswith("_") and {"where", "group"} & method.__annotations__.keys():
            assert "commits" in method.__doc__, name

"""Each deletion and each change of settings, users or ACLs leaves one line with its client."""

import shlex

import pytest

import pabal
from pabal import errors
from pabal._protocol.acls import Acl
from support.clients_world import eventually
from support.server_processes import Servers, start

SECRET = "correct-horse"
TWO_LINES = 'a"\nlevel=info\u2028b\x85c'
SETTINGS = {
    "offsets.topic.num.partitions": "1",
    "log.retention.check.interval.ms": "100",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def logged(servers):
    text = "".join(server.process.log_tail(1 << 20) for server in servers)
    assert SECRET not in text
    assert all(line.startswith("time=") for line in text.splitlines())
    return [dict(word.split("=", 1) for word in shlex.split(line)) for line in text.splitlines()]


@pytest.mark.parametrize("roles", [["broker,controller"], ["controller", "broker"]], ids=len)
def test_each_change_leaves_one_line(tmp_path, roles):
    with Servers(tmp_path) as world:
        servers = world.cluster(*roles, settings=SETTINGS)
        start(*servers)
        admin = world.enter_context(pabal.Admin(servers[-1].address, client_id="ops"))
        seen = []

        def assert_one_line(event, **fields):
            new = [
                line
                for line in logged(servers)
                if line.get("client_id") == "ops" and line not in seen
            ]
            seen.extend(new)
            (line,) = [line for line in new if not line.get("topic", "").startswith("__")]
            fields |= {"event": event, "principal": "User:ANONYMOUS", "address": "127.0.0.1"}
            assert fields.items() <= line.items()

        admin.create_topic("orders")
        assert_one_line("created a topic", topic="orders")
        with pabal.Producer(servers[-1].address) as producer:
            for _ in range(3):
                producer.send("orders", b"tea")
        for _ in range(2):
            admin.delete_records({("orders", 0): 1})
        assert_one_line("deleted records", topic="orders", end_offset="1")
        admin.alter_group_offsets(TWO_LINES, {("orders", 0): 1})
        admin.delete_group(TWO_LINES)
        assert_one_line("deleted a group", group=r'a"\nlevel=info\xe2\x80\xa8b\xc2\x85c')
        admin.alter_group_offsets("billing", {("orders", 0): 1})
        admin.delete_group_offsets("billing", [("orders", 0)])
        assert_one_line("deleted offsets", group="billing", topic="orders")

        admin.alter_configs("topic", "orders", {"retention.ms": 5}, dry_run=True)
        admin.alter_configs("topic", "orders", {"retention.ms": 1})
        assert_one_line("changed a setting", topic="orders", value="1", previous="(default)")
        eventually(lambda: "deleted records by retention" in servers[-1].process.log_tail())
        for name, setting in (
            ("", "pabal.link.east.sasl.jaas.config"),
            (len(roles) - 1, "listener.name.x.ssl.key.password"),
        ):
            admin.alter_configs("broker", name, {setting: SECRET})
            assert_one_line("changed a setting", setting=setting, value="(hidden)")
        admin.set_user("bob", SECRET, mechanisms=["SCRAM-SHA-256"])
        assert_one_line("set a password", user="bob")
        admin.delete_user("bob")
        assert_one_line("deleted a password", user="bob")
        for change, event in ((admin.create_acls, "created"), (admin.delete_acls, "deleted")):
            change(Acl("bob", "read", "topic", "orders"))
            assert_one_line(f"{event} an ACL", acl="ALLOW User:bob from * READ on topic orders")
        admin.alter_quotas({"user": "bob"}, {"producer_byte_rate": 1_234_567})
        assert_one_line("set a quota", entity="user bob", value="1234567")
        with pytest.raises(errors.UnknownTopicOrPartitionError):
            admin.delete_topic("clicks")
        admin.delete_topic("orders")
        assert_one_line("deleted a topic", topic="orders")


def test_an_unclean_election_leaves_a_line(tmp_path):
    with Servers(tmp_path) as world:
        controller, stale, last = world.cluster("controller", "broker", "broker")
        start(controller, stale, last)
        admin = world.enter_context(pabal.Admin([stale.address, last.address]))
        admin.create_topic("orders", replicas=[[1, 2]], config={"min.insync.replicas": 1})
        stale.stop(), last.stop(), start(stale)
        admin.elect_leaders([("orders", 0)], unclean=True)
        (line,) = [one for one in logged([controller]) if "principal" in one and "leader" in one]
        assert (line["event"], line["topic"]) == ("elected an unclean leader", "orders")

"""There is one lag: `Group`, ``pabal group`` and the console agree with a plain model."""

import json
import random

import confluent_kafka
import pytest

import pabal
from pabal._cli.cli import main
from pabal._health.groups import read_groups
from pabal._health.layout import read_layout
from support.clients_world import eventually, fresh


def lags(servers, group, capsys):
    """The lag in all the places that show it."""
    assert main(["group", "describe", group, "--json", "-b", servers]) == 0
    (printed,) = json.loads(capsys.readouterr().out)
    with pabal.Admin(servers) as admin:
        return {
            admin.group(group).lag,
            sum(one.lag for one in admin.group(group).partitions()),
            sum(one["lag"] for one in printed["partitions"]),
            read_groups(admin, read_layout(admin, 30), 30).groups[group].lag.records,
        }


def member(servers, name):
    settings = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = confluent_kafka.Consumer({"bootstrap.servers": servers, "group.id": name} | settings)
    consumer.subscribe([name])
    return consumer


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.exhaustive)])
def test_the_lag_equals_that_of_a_model(servers, seed, capsys):
    chance, name = random.Random(seed), fresh()
    partitions = [(name, index) for index in range(3)]
    readable = {one: [] for one in partitions}
    ends, committed = dict.fromkeys(partitions, 0), {(name, 0): 0}
    with (
        pabal.Admin(servers) as admin,
        pabal.Producer(servers) as plain,
        pabal.Producer(servers, transactional_id=name) as till,
    ):
        admin.create_topic(name, len(partitions))
        admin.alter_group_offsets(name, committed)
        for _ in range(25):
            one, count = chance.choice(partitions), chance.randint(1, 5)
            step = chance.choice(["send", "commit", "abort", "read", "read", "delete"])
            if step == "read":
                committed[one] = max(ends[one] - chance.choice([0, 1, 1, count]), 0)
                admin.alter_group_offsets(name, committed)
            elif step == "delete":
                start = admin.delete_records({one: chance.randint(0, ends[one])})[one]
                readable[one] = [offset for offset in readable[one] if offset >= start]
            else:
                if step == "send":
                    plain.send_many(name, [b"tea"] * count, partition=one[1]).result()
                else:
                    till.begin_transaction()
                    till.send_many(name, [b"tea"] * count, partition=one[1]).result()
                    getattr(till, f"{step}_transaction")()
                readable[one] += range(ends[one], ends[one] + count) if step != "abort" else ()
                ends[one] += count + (step != "send")
                eventually(lambda: admin.list_offsets(name) == ends)
            unread = [
                at for one in partitions for at in readable[one] if at >= committed.get(one, 0)
            ]
            assert lags(servers, name, capsys) == {len(unread)}


def test_a_member_has_lag_until_it_commits_and_kafkas_tool_counts_the_marker(cluster, capsys):
    servers, name = cluster.bootstrap_servers, fresh()
    topic = cluster.create_topic(name, 1)
    with cluster.producer(transactional_id=name) as till, till.transaction():
        till.send(topic.name, b"tea")
    consumer = member(servers, name)
    record = consumer.poll(30)
    assert lags(servers, name, capsys) == {1}
    consumer.commit(record, asynchronous=False)
    assert lags(servers, name, capsys) == {0}
    consumer.close()
    main(["kafka-consumer-groups", "--describe", "--group", name, "--bootstrap-server", servers])
    assert capsys.readouterr().out.splitlines()[-1].split()[3:6] == ["1", "2", "1"]


def test_a_group_that_has_left_without_a_commit_does_not_have_the_lag_zero(cluster):
    name = fresh()
    with cluster.producer() as producer:
        producer.send(name, b"tea")
    consumer = member(cluster.bootstrap_servers, name)
    assert consumer.poll(30).value() == b"tea"
    consumer.close()
    with pytest.raises(pabal.errors.PabalError, match="it has no committed offset"):
        _ = cluster.group(name).lag


def test_an_aborted_tail_of_any_size_is_no_lag(cluster):
    name = cluster.create_topic(fresh(), 1).name
    group = cluster.group(name)
    group.reset(name, to="earliest")
    with cluster.producer(transactional_id=name) as till:
        till.begin_transaction()
        till.send_many(name, [bytes(400)] * 120_000).result()
        assert "lag ≤120000" in group.summary()
        till.abort_transaction()
    eventually(lambda: group.lag == 0)


def test_a_lag_beyond_the_consoles_limit_is_still_counted(cluster):
    name = cluster.create_topic(fresh(), 1).name
    cluster.group(name).reset(name, to="earliest")
    with cluster.producer(transactional_id=name) as till:
        for _ in range(20):
            with till.transaction():
                till.send_many(name, [bytes(100)] * 500)
    eventually(lambda: cluster.group(name).partitions()[0].is_exact)
    assert cluster.group(name).lag == 10_000


def test_the_lag_is_asked_for_again_without_looking_up_a_lone_coordinator():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        cluster.create_topic("orders", 2).write(["tea"] * 5)
        group = admin.group("kitchen")
        group.reset("orders", to="earliest", share=True)
        assert group.lag == 5
        needless = ("FindCoordinator", "DescribeGroups", "ConsumerGroupDescribe")
        before = [len(cluster.requests(name)) for name in needless]
        assert group.lag == 5
        assert [len(cluster.requests(name)) for name in needless] == before
        assert all(before)

        cluster.fail("ShareGroupDescribe", error="NotCoordinator", times=1)
        assert group.lag == 5
        group.delete()
        group.reset("orders", to="latest")
        assert (group.type, group.lag) == ("classic", 0)

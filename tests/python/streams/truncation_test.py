"""A program says when a log has lost records that it has used, and goes on with what is left."""

import pytest

import pabal
from pabal.streams import Streams, StreamsError, col
from python.streams.live import BROKERS, PATIENCE, eventually


def counting(**options):
    program = Streams("count", **options)
    program.stream("in", str).group_by("value").agg(n=col("value").len()).table("counts")
    return program


def send(cluster, *drinks):
    with cluster.producer() as producer:
        producer.send_many("in", [one.encode() for one in drinks]).result(PATIENCE)


def committed(cluster):
    with cluster.admin() as admin:
        return admin.list_group_offsets("count")["in", 0]


def counts(running):
    return {row["value"]: row["n"] for row in running.table("counts").scan().to_pylist()}


def begin_to_lose(cluster, topic):
    """Move a topic to two new brokers, and stop its follower."""
    leader, follower = cluster.add_broker(), cluster.add_broker()
    with cluster.admin() as admin:
        config = {"unclean.leader.election.enable": True, "min.insync.replicas": 1}
        admin.alter_configs("topic", topic, config)
        admin.alter_partition_reassignments({(topic, 0): [leader.id, follower.id]})
        eventually(lambda: not admin.list_partition_reassignments())
    follower.stop()
    return leader, follower


def lose(leader, follower):
    leader.kill()
    follower.start()


@pytest.fixture
def cluster():
    """The internal topics stay on the first broker."""
    alone = {"offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1}
    with pabal.Cluster(config=BROKERS | alone) as started:
        started.create_topic("in")
        yield started


def test_a_running_program_reports_a_truncated_input(cluster, caplog):
    failures = []
    send(cluster, "tea")
    with counting(on_drop=failures.append).start(cluster) as running:
        running.wait_until_caught_up()
        brokers = begin_to_lose(cluster, "in")
        send(cluster, "lost", "lost", "lost")
        running.wait_until_caught_up()
        lose(*brokers)
        eventually(lambda: failures and committed(cluster) == 1)
        send(cluster, "tea")
        running.wait_until_caught_up()
        assert counts(running) == {"tea": 2, "lost": 3}
        assert not running.dropped()
    (failure,) = failures
    assert (failure.reason, failure.count) == ("lost", 0)
    assert str(failure).startswith("in-0 was truncated to offset 1")
    assert "the results include records that no longer exist" in caplog.text


def test_a_position_beyond_the_end_is_reported(cluster, caplog):
    send(cluster, "tea", "tea")
    with cluster.admin() as admin:
        admin.alter_group_offsets("count", {("in", 0): 5})
    with pytest.raises(StreamsError, match="in-0 ends before offset 5"):
        counting(on_drop="stop").run(cluster, until="end")
    counting().run(cluster, until="end")
    assert "its position is reset to 0, so the results include" in caplog.text
    assert committed(cluster) == 2


def test_a_standby_reports_a_truncated_changelog(cluster, caplog, tmp_path):
    def standby_position():
        reports = [one._report() for one in (active, standby)]
        tasks = [task for report in reports for task in report["tasks"]]
        reads = [read for task in tasks if task["role"] == "standby" for read in task["inputs"]]
        return next((read["position"] for read in reads if read["topic"] == changelog), None)

    def has_caught_up():
        return standby_position() == cluster.topic(changelog).offsets()[0][1]

    changelog = "count-counts-changelog"
    send(cluster, "tea")
    with (
        counting().start(cluster, num_standby_replicas=1, state_dir=tmp_path / "a") as active,
        counting().start(cluster, num_standby_replicas=1, state_dir=tmp_path / "b") as standby,
    ):
        active.wait_until_caught_up()
        eventually(has_caught_up)
        brokers = begin_to_lose(cluster, changelog)
        send(cluster, "tea")
        active.wait_until_caught_up()
        eventually(has_caught_up)
        lose(*brokers)
        eventually(lambda: f"{changelog}-0 has lost records" in caplog.text)
        eventually(has_caught_up)

"""Jobs that were deleted, and queues that are full, are reported where a user looks."""

import pytest

import pabal
from pabal._cli.cli import main
from pabal._health.findings import check_cluster
from python.queues.queue_setup import Office, drain, take
from support.clients_world import PATIENCE, eventually


@pytest.fixture
def describe(capsys):
    def output(office):
        assert main(["group", "describe", office.group, "-b", office.servers]) == 0
        return capsys.readouterr().out

    return output


def findings(office):
    found = check_cluster(office.admin, PATIENCE)
    return {one.check: one.text for one in found if one.name == office.group}


def lose_three_jobs(office):
    office.send("done")
    with office.queue() as queue:
        assert drain(queue) == [("done", 1)]
    office.send("a", "b", "c", "kept")
    office.admin.delete_records({(office.topic, 0): 4})


def test_a_worker_warns_of_deleted_jobs(office, caplog):
    lose_three_jobs(office)
    assert drain(office.queue()) == [("kept", 1)]
    assert f"unfinished jobs of group {office.group} were deleted from" in caplog.text


def test_deleted_jobs_are_reported_before_and_after_the_next_fetch(describe):
    with pabal.Cluster() as cluster, Office(cluster.bootstrap_servers) as office:
        lose_three_jobs(office)

        def check():
            assert f"up to 3 unfinished jobs deleted from {office.topic}-0" in describe(office)
            assert "has lost up to 3 jobs" in findings(office)["overtaken"]

        check()
        with office.queue() as queue:
            drain(queue)
        check()
        cluster.group(office.group).reset(to="latest")
        assert "deleted" not in describe(office)


def test_a_full_queue_is_reported(own_office, describe):
    limit = {"pabal.share.max.unfinished.records": 100}
    own_office.admin.alter_configs("group", own_office.group, limit)
    own_office.send(*["fails"] * 101)
    queue = own_office.queue(retry_delay=3600)
    for job in take(queue, 100):
        job.release()
    assert queue.flush()
    eventually(lambda: "hands out no new jobs" in describe(own_office))
    assert "queue-full" in findings(own_office)

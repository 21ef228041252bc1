"""Checks that a queue's stored delays and deleted jobs, brokers' format 6, can be read.

``python tests/system/upgrade/waiting_jobs_test.py`` wrote the archive, with ``PYTHONPATH=tests``.
"""

import tempfile
from pathlib import Path

import pabal
from python.queues.queue_setup import drain, take, tried
from system.upgrade.listing import opened
from system.upgrade.shares_test import FOLDER, SMALL, extract
from system.upgrade.write import pack


def write(directory):
    """Two jobs are deleted, one waits for an hour, one is accepted, and one is new."""
    with pabal.Cluster(data_dir=directory, config=SMALL) as cluster:
        cluster.create_topic("mails")
        with cluster.producer() as producer:
            producer.send_many("mails", ["gone", "gone", "waits", "done", "new"]).result()
        with cluster.queue("mails", group="senders", retry_delay=3600) as queue:
            *released, done = take(queue, 4)
            for job in released:
                job.release()
            assert queue.flush()
            with cluster.admin() as admin:
                admin.delete_records({("mails", 0): 2})
            done.accept()
            assert queue.flush()
    pack(directory, FOLDER, "format_6")


def test_delays_and_deletions_of_an_earlier_release_are_kept(tmp_path):
    directory = extract(FOLDER / "format_6.tar.xz", tmp_path)
    with opened(directory) as cluster, cluster.queue("mails", group="senders") as queue:
        (partition,) = cluster.group("senders").partitions()
        assert partition.deleted == 2
        (first,) = take(queue)
        first.accept()
        cluster.clock.advance(hours=1)
        assert sorted(tried([first]) + drain(queue)) == [("new", 1), ("waits", 2)]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))

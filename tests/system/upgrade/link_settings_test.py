"""Checks that the settings of links and queues in format 6 of log directories keep their meaning.

``python tests/system/upgrade/link_settings_test.py`` writes the archive if it is missing, with
``PYTHONPATH=tests``.
"""

import tempfile
from pathlib import Path

import pabal
from python.admin.links.inspection import configure, delete_before, send, setting, values
from system.upgrade.links_test import FOLDER, point
from system.upgrade.listing import KEPT, PATIENCE
from system.upgrade.shares_test import SMALL, extract
from system.upgrade.write import pack

ARCHIVE = FOLDER / "format_6.tar.xz"
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
GRANT = pabal.Acl("shop", "read", "topic", "orders")


def write(directory):
    """A link with an exclusion, a copied ACL, an own retention and a promoted topic of a queue."""
    config = {**SMALL, **AUTHORIZER}
    with (
        pabal.Cluster(data_dir=directory / "seoul", config=config) as seoul,
        pabal.Cluster(data_dir=directory / "tokyo", config=config) as tokyo,
        seoul.admin() as admin,
    ):
        for topic in ("orders", "mails", "tmp-1"):
            seoul.create_topic(topic)
            send(seoul, "tea", topic=topic)
        admin.create_acls([GRANT])
        link = tokyo.link(seoul, name="seoul", exclude="tmp-.*", acls=True)
        link.wait_until_in_sync()
        configure(tokyo, {"retention.ms": -1})
        link.promote("mails", writers_stopped=True)
        with tokyo.queue("mails", group="senders") as queue:
            queue.poll(PATIENCE)[0].accept()
        point(tokyo, "127.0.0.1:1")  # Nobody listens there.
    for reserve in directory.rglob(".reserve"):  # Large, and made anew at a start.
        reserve.unlink()
    pack(directory, FOLDER, "format_6")


def test_a_link_and_a_queue_keep_their_settings(tmp_path):
    directory, config = extract(ARCHIVE, tmp_path), {**KEPT, **AUTHORIZER}
    with (
        pabal.Cluster(data_dir=directory / "seoul", config=config) as seoul,
        pabal.Cluster(data_dir=directory / "tokyo", config=config) as tokyo,
        seoul.admin() as source,
        tokyo.admin() as admin,
    ):
        point(tokyo, seoul.bootstrap_servers)
        link = tokyo.links()["seoul"]
        delete_before(seoul, 1)
        send(seoul, "coffee")
        link.wait_until_in_sync(strict=True)  # Fails unless mails is known to be promoted.
        assert "tmp-1" not in tokyo.topics()
        assert setting(tokyo, "pabal.link.own") == "retention.ms"
        assert values(tokyo) == ["tea", "coffee"]

        assert admin.describe_acls() == [GRANT]
        source.delete_acls([GRANT])
        link.promote()
        tokyo.wait_until(lambda: not admin.describe_acls())

        send(tokyo, "to ann", topic="mails")
        # This would conflict with the group's setting if that were not known to be a default.
        with tokyo.queue("mails", group="senders", dead_letters="dlq.other") as queue:
            assert [job.value for job in queue.poll(PATIENCE)] == [b"to ann"]


if __name__ == "__main__" and not ARCHIVE.exists():
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))

"""The receipts of dead letters go with them, so that no copy sends a letter a second time."""

import pytest

import pabal
from python.admin.links.clusters import small_cluster

NAMED = ["payments", "dlq.billing"]


def decline(record):
    raise pabal.FinalError("the card was declined")


@pytest.fixture
def shop():
    """A cluster with a dead letter that was sent back and handled."""
    with small_cluster() as cluster:
        cluster.create_topic("payments").write(["bob"])
        with cluster.consumer("payments", group="billing") as consumer:
            consumer.run(decline, dead_letters=True, until_empty=True)
            assert cluster.group("billing").redrive() == 1
            consumer.run(lambda record: None, dead_letters=True, until_empty=True)
        yield cluster


@pytest.mark.parametrize(("saved", "restored"), [(NAMED, None), (None, NAMED)])
def test_a_restored_letter_is_not_sent_again(shop, tmp_path, saved, restored):
    pabal.backup(shop, tmp_path / "backup", topics=saved)
    with small_cluster() as cluster:
        pabal.restore(tmp_path / "backup", cluster, topics=restored)
        assert cluster.group("billing").redrive() == 0


def test_excluded_letters_take_their_receipts_along(shop, tmp_path):
    pabal.backup(shop, tmp_path / "backup", exclude="dlq.billing")
    with small_cluster(restore=tmp_path / "backup") as cluster:
        assert list(cluster.topics()) == ["payments"]


@pytest.mark.parametrize("moved", [None, NAMED])
def test_a_linked_letter_is_not_sent_again(shop, moved):
    with small_cluster() as cluster:
        link = cluster.link(shop, topics=NAMED, groups=".*")
        link.wait_until_in_sync()
        link.fail_over(moved)
        assert cluster.group("billing").redrive() == 0
        with cluster.consumer("payments", group="billing") as consumer:
            cluster.topic("payments").write(["ann"])
            consumer.run(decline, dead_letters=True, until_empty=True)
        assert cluster.group("billing").redrive() == 1

"""A sample of the settings that a link has after a kill in the middle of a full copy."""

import pytest

from pabal.admin._links import LinkError
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import committed, send, setting, values

SAMPLE = {
    "pabal.link.source.memo.renewal.0": (
        '{"orders":{"settings":{"min.insync.replicas":"1","unclean.leader.election.enable":"tr'
    ),
    "pabal.link.source.memo.renewal.1": (r'ue"},"offsets":[["late\u0020billing","classic",0,1]]}}'),
}


@pytest.fixture
def seoul():
    with small_cluster() as cluster:
        cluster.create_topic("payments")
        yield cluster


@pytest.fixture
def tokyo():
    with small_cluster() as cluster:
        yield cluster


def resume_with_sample(tokyo, link, **options):
    with tokyo.admin() as admin:
        admin.alter_configs("broker", "", SAMPLE)
    tokyo.wait_until(lambda: "new copy" in str(link.status().left_behind))
    link.resume(**options)
    link.wait_until_in_sync(strict=True)


def test_a_topic_gets_its_offsets_and_settings_back(seoul, tokyo):
    seoul.create_topic("orders")
    send(seoul, "tea", "coffee")
    link = tokyo.link(seoul)
    link.wait_until_in_sync()
    resume_with_sample(tokyo, link)
    assert committed(tokyo, "late billing") == 1
    assert setting(tokyo, "unclean.leader.election.enable") == "true"


def test_an_excluded_topic_is_not_awaited(seoul, tokyo):
    resume_with_sample(tokyo, tokyo.link(seoul, exclude="orders"))
    assert "orders" not in tokyo.topics()


def test_a_topic_that_has_taken_the_name_is_not_deleted(seoul, tokyo):
    seoul.create_topic("orders")
    link = tokyo.link(seoul)
    link.wait_until_in_sync()
    with tokyo.admin() as admin:
        admin.delete_topic("orders")
    tokyo.wait_until(lambda: "was deleted here" in str(link.status().left_behind))
    tokyo.create_topic("orders")
    send(tokyo, "own")
    with pytest.raises(LinkError, match="orders was created here"):
        resume_with_sample(tokyo, link)
    assert values(tokyo) == ["own"]

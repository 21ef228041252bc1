"""ACLs move with the topics; users are named."""

import re

import pytest

import pabal
from pabal._protocol.acls import Acl
from pabal.admin._links import LinkError
from python.admin.links.clusters import small_cluster


def secured(*users):
    return small_cluster(security=pabal.Security(tls=False, users=users))


@pytest.fixture
def seoul():
    with secured("shop", "mirror") as cluster:
        cluster.create_topic("orders")
        yield cluster


@pytest.fixture
def tokyo():
    with secured("shop", "mirror") as cluster:
        yield cluster


def acls(cluster):
    with cluster.admin() as admin:
        return set(admin.describe_acls())


def test_grants_and_revocations_move_there_and_back(seoul, tokyo):
    former = seoul.allow("former", "read", topic="orders")
    link = tokyo.link(seoul, acls=True)
    link.wait_until_in_sync(strict=True)
    assert acls(tokyo) == acls(seoul)
    own = set(tokyo.allow("analyst", "read", topic="orders"))
    link.wait_until_in_sync(strict=True)

    seoul.revoke(former)
    shop = seoul.allow("shop", "write", topic="orders")
    with pytest.raises(LinkError, match=r"(?s)missing here.*User:shop.*revoked.*User:former"):
        link.wait_until_in_sync(strict=True)
    assert len(link.verify().differences) == 2
    before = acls(tokyo)
    assert "1 ACL would be deleted, as at the source" in str(link.fail_over(dry_run=True))
    assert acls(tokyo) == before
    assert link.promote().is_complete
    assert acls(tokyo) == acls(seoul) | own

    tokyo.revoke(shop)
    back = link.reverse()
    back.promote()
    assert acls(seoul) == acls(tokyo) == own

    seoul.allow("shop", "write", topic="orders")
    back.reverse().promote()
    assert acls(tokyo) == {*own, *shop}


def test_what_this_cluster_has_granted_or_deleted_itself_stays_so(seoul, tokyo):
    twin = tokyo.allow("analyst", "read", topic="other")
    seoul.allow("analyst", "read", topic="other")
    shop = seoul.allow("shop", "write", topic="orders")
    link = tokyo.link(seoul, acls=True)
    seoul.revoke(twin)
    tokyo.revoke(shop)
    link.alter(acls=True)
    report = str(link.promote())
    assert acls(tokyo) == set(twin)
    assert "1 ACL here, but not at the source (allow User:analyst" in report
    assert "1 ACL deleted here, and not copied again (allow User:shop" in report

    seoul.revoke(shop)
    link.alter(acls=True)
    seoul.allow("shop", "write", topic="orders")
    link.alter(acls=True)
    assert acls(tokyo) == {*twin, *shop}


def test_a_topic_moves_with_its_own_acls_only(seoul, tokyo):
    seoul.create_topic("payments")
    former = seoul.allow("former", "read", topic="payments")
    link = tokyo.link(seoul, acls=True)
    seoul.revoke(former)
    seoul.allow("bank", "write", topic="payments")
    wide = seoul.allow("shop", "read", topic="or", prefixed=True)
    limit, other = (Acl("shop", "read", "topic", one, permission="deny") for one in ("ore", "pay"))
    with seoul.admin() as admin:
        admin.create_acls([limit, other])
    link.promote("orders")
    assert acls(tokyo) == {*former, *wide, limit}
    link.promote()
    assert acls(tokyo) == acls(seoul)


def test_a_fail_over_goes_by_the_last_reading_and_says_so(seoul, tokyo):
    former = seoul.allow("former", "read", topic="orders")
    link = tokyo.link(seoul, acls=True)
    seoul.revoke(former)
    link.wait_until_in_sync()
    seoul.broker(0).kill()
    report = link.fail_over()
    assert acls(tokyo) == set()
    assert "what it has revoked since may still be allowed here" in report.problems[-1]


def test_what_was_never_copied_is_named(seoul, tokyo):
    seoul.add_user("billing", "secret")
    seoul.add_user("stranger", "secret")
    seoul.allow("billing", "read", topic="orders")
    seoul.allow("stranger", "read", topic="other")
    tokyo.allow("former", "read", topic="ord", prefixed=True)
    link = tokyo.link(seoul)
    link.wait_until_in_sync()
    report = link.promote(dry_run=True)
    missing, extra, users = report.problems
    assert missing.startswith("1 ACL missing here (allow User:billing read on topic orders)")
    assert extra.startswith("1 ACL here, but not at the source (allow User:former read")
    assert users.startswith("user billing of the source cannot log in here")
    assert "user stranger of the source cannot log in here" in report.notes
    assert link.status(patience=30).left_behind == report.problems

    link.alter(acls=True)
    tokyo.add_user("billing", "secret")
    link.wait_until_in_sync(strict=True)


def test_a_user_who_may_not_see_everything(seoul, tokyo):
    login = seoul.client_settings("mirror")
    servers = login.pop("bootstrap_servers")
    with pytest.raises(LinkError, match="cannot read the ACLs of the source: not authorized"):
        tokyo.link(servers, source_config=login, acls=True)
    assert tokyo.links() == {}
    link = tokyo.link(servers, source_config=login)
    with pytest.raises(LinkError, match="none that the link's user may describe"):
        link.wait_until_in_sync(strict=True)
    seoul.allow("mirror", "read", "describe_configs", topic="orders")
    link.alter(topics="orders")
    link.wait_until_in_sync(strict=True)
    assert "ACLs, users are not compared" in link.status(patience=30).notes[0]

    seoul.create_topic("payments")
    link.alter(topics=".*")
    operator = seoul.client_settings()
    for found in (
        link.verify(source_config=operator).differences,
        link.promote(source_config=operator, dry_run=True).problems,
    ):
        assert "the link does not see topic payments of the source" in str(found)


def test_a_link_names_what_its_user_may_not_describe(seoul, tokyo):
    seoul.allow("mirror", "read", "describe_configs", topic="orders")
    seoul.allow("mirror", "read", "describe_configs", topic="eu.", prefixed=True)
    login = seoul.client_settings("mirror")
    link = tokyo.link(login.pop("bootstrap_servers"), source_config=login)

    def skipped(**patterns):
        link.alter(**patterns)
        problems = "\n".join(link.status(patience=30).left_behind)
        return re.findall(r"may not describe all that (.*) can match;.* (--\w+)", problems)

    assert skipped(topics=".*") == [("'.*'", "--topics")]
    with pytest.raises(LinkError, match="may not describe"):
        link.promote(writers_stopped=True)
    patterns = ["orders", "payments", r"eu\..*", r"us\..*"]
    assert skipped(topics=patterns) == [(r"'payments', 'us\..*'", "--topics")]
    assert not skipped(topics=["orders", r"eu\..*"])

    seoul.allow("mirror", "describe", cluster=True)
    seoul.deny("mirror", "describe", topic="eu.salaries")
    seoul.deny("shop", "describe", topic="eu.prices")
    assert skipped(topics=["orders", r"eu\..*"]) == [("'eu.salaries'", "--exclude")]
    assert not skipped(exclude="eu.salaries")


def test_an_operator_who_sees_that_nothing_is_hidden_may_promote(seoul, tokyo):
    login, operator = seoul.client_settings("mirror"), seoul.client_settings()
    for cluster in seoul, tokyo:
        cluster.allow("mirror", "read", "describe_configs", topic="orders")
    link = tokyo.link(login.pop("bootstrap_servers"), source_config=login)
    assert not link.verify(source_config=operator).differences
    assert not link.promote(source_config=operator).problems


def test_a_copy_without_an_authorizer(seoul):
    seoul.allow("shop", "read", topic="orders")
    with small_cluster() as tokyo:
        with pytest.raises(LinkError, match="of this cluster: it has no authorizer"):
            tokyo.link(seoul, acls=True)
        with pytest.raises(LinkError, match="has no authorizer and allows all"):
            tokyo.link(seoul).wait_until_in_sync(strict=True)

"""What is not copied shows in the state, in waiting, in the health check and in the exit status."""

import pytest

from pabal._health.findings import check_cluster
from pabal.admin._links import LinkError
from python.admin.links.inspection import commit, committed, send


def assert_left_behind(run, tokyo, link, text):
    status = link.status(patience=30)
    assert status.state == "incomplete"
    assert text in "\n".join(status.left_behind)
    assert text in run(tokyo, f"describe {link.name}", 1)
    assert text in run(tokyo, f"wait {link.name}", 1)
    assert "link-incomplete" in checks(tokyo)


def checks(cluster):
    with cluster.admin() as admin:
        return {one.check for one in check_cluster(admin, 30) if one.kind == "link"}


def assert_complete(run, tokyo, link):
    assert run(tokyo, f"wait {link.name}") == f"link {link.name} is in sync\n"
    assert link.status(patience=30).state == "copying"
    assert checks(tokyo) == set()


def test_a_list_with_commas_names_several_topics(seoul, tokyo):
    for name in ("payments", "refunds", "eu-1"):
        seoul.create_topic(name)
    link = tokyo.link(seoul, topics="orders, payments,eu-[0-9]{1,2},paymnets")
    link.wait_until_in_sync(strict=True)
    assert sorted(tokyo.topics()) == ["eu-1", "orders", "payments"]
    assert link.status(patience=30).notes == ("no topic of the source matches 'paymnets'",)
    assert "the link leaves out topic refunds of the source" in link.promote(dry_run=True).notes


def test_topics_that_are_not_copied(run, seoul, tokyo, caplog):
    said = run(tokyo, f"create source --source {seoul.bootstrap_servers} --topics order")
    link = tokyo.links()["source"]
    link.wait_until_in_sync()
    text = "no topic of the source matches 'order'; it has orders"
    assert "is created" in said
    assert text in caplog.text
    assert_left_behind(run, tokyo, link, text)
    assert "has no copies" in run(tokyo, "promote source", 1)

    seoul.create_topic("payments")
    link.alter(topics=".*")
    assert_complete(run, tokyo, link)
    link.pause("payments")
    assert link.status(patience=30).left_behind == (
        "copying is paused for payments; resume the link",
    )
    tokyo.delete_topic("payments")
    assert_left_behind(run, tokyo, link, "topic payments: the copy was deleted here")
    link.alter(exclude="payments")
    assert_complete(run, tokyo, link)

    link.pause()
    assert checks(tokyo) == {"link-incomplete"}
    link.resume()
    link.promote()
    assert checks(tokyo) == set()
    seoul.create_topic("refunds")
    assert link.status(patience=30).left_behind == (
        "no copy was made of topic refunds; resume the link",
    )


def test_groups_that_are_not_copied(run, seoul, tokyo):
    send(seoul, *"abc")
    seoul.create_topic("other")
    for group, topic in (("billing", "orders"), ("shipping", "orders"), ("audit", "other")):
        commit(seoul, group, 0, topic)
    link = tokyo.link(seoul, topics="orders", groups=[])
    assert_left_behind(run, tokyo, link, "the offsets of groups billing, shipping are not copied")
    link.alter(groups="billing,shipping")
    assert_left_behind(run, tokyo, link, "no group matches 'billing,shipping'")
    link.alter(groups="^$")
    assert_complete(run, tokyo, link)
    run(tokyo, "promote source --dry-run")

    link.alter(groups="billing")
    assert_complete(run, tokyo, link)
    problem = "problem: the offsets of group shipping are not copied"
    for words in ("fail-over source --dry-run", "promote source --dry-run"):
        assert problem in run(tokyo, words, 1)
    assert problem in run(tokyo, "promote --force source")
    assert committed(tokyo, "billing") == 0


def test_a_group_that_has_moved_ahead_of_its_topics_is_not_left_behind(run, seoul, tokyo, link):
    send(seoul, *"abc")
    commit(seoul, "billing", 1)
    link.wait_until_in_sync()
    commit(tokyo, "billing", 3)
    assert_complete(run, tokyo, link)
    assert "group billing: it is ahead here" in run(tokyo, "promote source --dry-run")
    assert "group billing: it is ahead here" in run(tokyo, "promote source")


def test_an_old_source_that_is_still_written(run, seoul, tokyo, link):
    send(seoul, "copied")
    link.wait_until_in_sync()
    link.fail_over()
    assert "both clusters accept writes to orders" in run(tokyo, "describe source", 1)
    assert checks(tokyo) == {"link-incomplete"}

    send(seoul, *"abc")
    seoul.topic("orders").add_partitions(3)
    send(seoul, "d", partition=2)
    (problem,) = link.status(patience=30).problems
    assert "up to 4 records beyond the fail-over" in problem
    assert "3 in orders-0, 1 in orders-2" in problem
    assert "link" in checks(tokyo)

    tokyo.topic("orders").add_partitions(3)
    link.reverse(discard=True).wait_until_in_sync(strict=True)
    send(tokyo, "new")
    run(tokyo, "describe source")
    assert checks(tokyo) == checks(seoul) == set()


def test_a_source_that_was_not_sealed_is_reported_once_it_grows(seoul, link):
    link.promote(writers_stopped=True)
    status = link.status(patience=30)
    assert (status.problems, status.left_behind) == ((), ())
    with pytest.raises(LinkError, match="topic orders was promoted"):
        link.resume(truncate=True)
    send(seoul, "forgotten")
    assert "1 in orders-0" in link.status(patience=30).problems[0]


def test_quotas_that_are_not_copied(run, seoul, tokyo, link):
    with seoul.admin() as admin:
        admin.alter_quotas({"user": None, "client-id": "shop"}, {"producer_byte_rate": 1e6})
    assert_left_behind(run, tokyo, link, "the quotas of the default user with client-id shop")
    run(tokyo, "alter source --no-acls")
    assert_complete(run, tokyo, link)
    assert "note: the quotas of" in run(tokyo, "promote source --dry-run")

"""Streams programs move with their positions, and the report says where their results differ."""

import json
from dataclasses import dataclass

import pytest

import pabal
from pabal.admin._links import steps
from pabal.streams import col
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import commit, committed, send, values

COMMITS = "shop-program"
STATE = "shop-totals-changelog"


@dataclass
class Order:
    id: int
    amount: int


def order(cluster, *ids):
    send(cluster, *(json.dumps({"id": one, "amount": 1}) for one in ids))


def run(cluster, *, has_state=True, **settings):
    """Process all orders, and return their sum by the program's state."""
    shop = pabal.Streams("shop")
    orders = shop.stream("orders", Order)
    orders.filter(col("amount") > 0).to("payouts")
    if has_state:
        orders.group_by("amount").agg(total=col("amount").sum()).table("totals")
    with shop.start(cluster, **settings) as running:
        running.wait_until_caught_up()
        return running.table("totals")[1]["total"] if has_state else None


def payouts(cluster):
    return sorted(
        json.loads(one)["id"] for index in (0, 1) for one in values(cluster, "payouts", index)
    )


def about_shop(remarks):
    return [one.removeprefix("program shop: ") for one in remarks if one.startswith("program shop")]


@pytest.fixture
def behind(seoul, link):
    """A link that has copied one commit whole, and copies no further offsets of groups."""
    order(seoul, 1, 2)
    run(seoul)
    link.wait_until_in_sync()
    link.alter(groups="none")
    return link


def go_on(seoul, link, paused=()):
    """Let the program commit two more orders, which do not reach the copies of some topics."""
    everything = {one.topic for one in link.status().partitions}
    if paused:
        link.pause(paused)
    order(seoul, 3, 4)
    run(seoul)
    link.wait_until_in_sync(everything.difference(paused))


@pytest.mark.parametrize("is_planned", [False, True])
def test_positions_move_with_the_results(seoul, tokyo, behind, is_planned):
    go_on(seoul, behind)
    report = behind.promote(force=True) if is_planned else behind.fail_over()
    assert about_shop(report.problems) == []
    assert report.programs == (() if is_planned else ("shop",))
    assert committed(tokyo, "shop") == 4
    order(tokyo, 5)
    assert (run(tokyo), payouts(tokyo)) == (5, [1, 2, 3, 4, 5])


def test_the_start_sets_the_positions_if_the_fail_over_has_not(seoul, tokyo, behind, monkeypatch):
    go_on(seoul, behind)
    monkeypatch.setattr(steps, "AFTER_RELEASE", ())
    behind.fail_over()
    assert (run(tokyo), payouts(tokyo)) == (4, [1, 2, 3, 4])


def test_offsets_that_are_reset_after_a_fail_over_hold(tokyo, behind):
    behind.fail_over()
    commit(tokyo, "shop", 1)
    assert (run(tokyo), payouts(tokyo)) == (3, [1, 2, 2])


def test_offsets_that_were_reset_before_a_fail_over_hold(seoul, tokyo, behind):
    order(seoul, 3)
    commit(seoul, "shop", 3)
    run(seoul)
    behind.wait_until_in_sync()
    behind.fail_over()
    assert (run(tokyo), payouts(tokyo)) == (2, [1, 2])


def test_a_group_that_is_ahead_of_its_results_goes_back(seoul, tokyo, link):
    order(seoul, 1, 2)
    run(seoul)
    link.wait_until_in_sync()
    go_on(seoul, link, [name for name in seoul.topics() if name != "orders"])
    assert committed(tokyo, "shop") == 4
    assert about_shop(link.fail_over().problems) == []
    assert (run(tokyo), payouts(tokyo)) == (4, [1, 2, 3, 4])


@pytest.mark.parametrize(
    ("paused", "said", "paid"),
    [
        ("payouts", ("are lost, and will not return", "payouts-"), [1, 2, 5]),
        (STATE, ("are lost, and will not return", STATE), [1, 2, 3, 4, 5]),
        (COMMITS, ("it will repeat results", "payouts-", STATE), [1, 2, 3, 3, 4, 4, 5]),
        ("orders", ("records that are lost", "orders-0 from offset 2 to 3"), [1, 2, 3, 4, 5]),
    ],
)
def test_the_report_says_where_the_cuts_differ(seoul, tokyo, behind, paused, said, paid):
    go_on(seoul, behind, [paused])
    (problem,) = about_shop(behind.fail_over().problems)
    assert [part for part in said if part not in problem] == []
    order(tokyo, 5)
    run(tokyo)
    assert payouts(tokyo) == paid


def test_lost_input_is_not_skipped_after_the_way_back(seoul, tokyo, behind):
    go_on(seoul, behind, ["orders"])
    behind.fail_over()
    order(tokyo, 5, 6, 7)
    back = behind.reverse(discard=True)
    assert about_shop(back.lost.notes) == []
    back.promote(force=True)
    run(seoul)
    assert payouts(seoul) == [1, 2, 3, 4, 5, 6, 7]


def test_results_that_the_way_back_cuts_are_computed_again(seoul, tokyo, link):
    order(seoul, 1, 2)
    run(seoul)
    order(seoul, 3, 4)
    link.wait_until_in_sync()
    link.fail_over()
    order(seoul, 5)
    run(seoul)
    link.reverse(discard=True).promote(force=True)
    assert (run(seoul), payouts(seoul)) == (4, [1, 2, 3, 4])


def test_the_state_of_a_drill_is_not_trusted_in_the_next_fail_over(seoul, tokyo, behind, tmp_path):
    behind.fail_over()
    send(tokyo, *(json.dumps({"id": 0, "amount": one}) for one in range(1, 9)))
    run(tokyo, state_dir=tmp_path)
    behind.delete()
    with tokyo.admin() as admin:
        for topic in admin.list_topics():
            admin.delete_topic(topic, force=True)
    for one in range(3, 8):  # The changelog grows past the offset that the folder has reached.
        order(seoul, one)
        run(seoul)
    link = tokyo.link(seoul)
    link.wait_until_in_sync()
    link.fail_over()
    shop = pabal.Streams("shop")
    shop.stream("orders", Order).group_by("amount").agg(total=col("amount").sum()).table("totals")
    with shop.start(tokyo, state_dir=tmp_path) as running:
        assert running.table("totals").scan().to_pylist() == [{"amount": 1, "total": 7}]


def test_earlier_records_of_an_output_are_no_difference(seoul, link):
    seoul.create_topic("payouts", partitions=2)
    send(seoul, "earlier", topic="payouts")
    run(seoul, has_state=False)
    link.wait_until_in_sync()
    report = link.fail_over()
    assert about_shop(report.problems) == []
    assert "its results match" in about_shop(report.notes)[0]


@pytest.mark.parametrize(
    ("topics", "said"),
    [
        ("orders", "its own topics (shop-*) do not move"),
        ("orders|shop-.*", "it writes topics that do not move: payouts"),
        ("payouts|shop-.*", "it reads topics that are not copied: orders"),
    ],
)
def test_the_dry_run_names_what_a_program_would_lack(seoul, tokyo, topics, said):
    order(seoul, 1)
    run(seoul, has_state=False)
    link = tokyo.link(seoul, topics=topics, groups=".*")
    link.wait_until_in_sync()
    for report in (link.promote(dry_run=True), link.fail_over(dry_run=True)):
        (problem,) = about_shop(report.problems)
        assert problem.startswith(said)
    if "own topics" in said:
        with pytest.raises(pabal.admin._links.LinkError, match="shop-program"):
            link.promote()


def test_a_program_that_already_runs_on_the_copy_is_not_named(seoul, tokyo, link):
    order(seoul, 1, 2)
    link.wait_until_in_sync()
    run(tokyo)
    for report in (link.promote(dry_run=True), link.fail_over()):
        assert (report.programs, about_shop(report.problems)) == ((), [])
    order(tokyo, 3)
    assert (run(tokyo), payouts(tokyo)) == (3, [1, 2, 3])


def test_a_program_without_a_commit_log_is_named(seoul, link):
    for topic, key in (("shop-program", b"instance/here"), ("loyalty-program", b"ann")):
        seoul.create_topic(topic)
        send(seoul, "{}", topic=topic, key=key)
    link.wait_until_in_sync()
    report = link.fail_over()
    assert report.programs == ("shop",)
    assert "may be repeated or missing" in about_shop(report.problems)[0]


def test_a_table_that_is_everywhere_drops_what_the_way_back_cuts(seoul, tokyo, tmp_path, caplog):
    seoul.create_topic("prices")
    send(seoul, "1", topic="prices", key=b"tea")
    link = tokyo.link(seoul, topics="prices")
    link.wait_until_in_sync()
    link.fail_over()
    send(seoul, "2", topic="prices", key=b"tea")
    send(tokyo, *"345", topic="prices", key=b"cake")
    shop = pabal.Streams("shop", state_dir=tmp_path)
    shop.table("prices", int, everywhere=True)
    running = shop.start(seoul)
    running.wait_until_caught_up()
    assert running.table("prices")["tea"] == {"value": 2}
    link.reverse(discard=True).wait_until_in_sync()
    seoul.wait_until(lambda: running.table("prices")["tea"] == {"value": 1})
    assert "prices-0 was truncated to offset 1" in caplog.text
    running.stop()
    with shop.start(seoul) as running:
        assert running.table("prices")["tea"] == {"value": 1}


@pytest.mark.parametrize("is_drill", [False, True])
def test_a_cut_names_a_program_that_keeps_the_removed_records(seoul, tokyo, is_drill):
    order(seoul, 1)
    link = tokyo.link(seoul, topics="orders")
    link.wait_until_in_sync()
    link.fail_over()
    loser = tokyo if is_drill else seoul
    order(loser, 2)
    run(loser)
    lost = link.resume(truncate=True, discard=True) if is_drill else link.reverse(discard=True).lost
    (note,) = lost.notes
    assert note.startswith("program shop has processed records that are removed")
    assert note.endswith("orders-0 from offset 1")


def test_a_program_that_may_not_add_the_partition_runs_and_warns(caplog):
    with small_cluster(security=pabal.Security(tls=False, users={"ann": "tea"})) as cluster:
        cluster.create_topic("orders")
        cluster.create_topic("payouts", partitions=2)
        cluster.create_topic("shop-program", config={"cleanup.policy": "compact"})
        cluster.allow("ann", "read", "write", topic=["orders", "payouts", "shop-program"])
        cluster.allow("ann", "create", "write", topic="shop-dead-letters")
        cluster.allow("ann", "all", group="shop", transactional_id="shop-", prefixed=True)
        order(cluster, 1)
        login = cluster.client_settings("ann")
        run(login.pop("bootstrap_servers"), has_state=False, **login)
        assert payouts(cluster) == [1]
    assert "cannot add a partition to shop-program" in caplog.text

"""The findings, and the pages of groups and transactions."""

import time
from datetime import UTC, datetime

import pytest

import pabal
from pabal._console.actions.groups import group_address
from pabal._console.markup.charts import lines
from pabal._console.page_request import address
from python.console.viewer import RefusedError, Viewer, rows_of, text_of, with_class

ODD = "a/b?<i>#%2F ü"


@pytest.fixture
def admin(cluster):
    """The group kitchen has read 4 of 10 records in partition 0; they are an hour old."""
    cluster.create_topic("orders", 2)
    with cluster.producer() as producer:
        for _ in range(10):
            producer.send("orders", b"tea", partition=0, timestamp=int(time.time() - 3600) * 1000)
    with cluster.admin() as admin:
        admin.alter_group_offsets("kitchen", {("orders", 0): 4, ("orders", 1): 0})
        yield admin


def preview(viewer, to, group="kitchen", until="After the reset", **more):
    return viewer.page(address("groups", group, "reset", to=to, **more), until)


def test_the_overview_links_to_what_needs_attention_and_looking_changes_nothing(
    cluster, admin, viewer
):
    tree = viewer.page("#/", "Group kitchen has no members and is 6 records behind.")
    assert with_class(tree, "findings")[0].find(".//a[@href='#/groups/kitchen']") is not None
    viewer.page("#/groups/nobody/reset?to=earliest", "there is no group nobody")
    preview(viewer, "latest")
    sent = {one.name for one in cluster.requests(client_id="viewer")}
    assert "Fetch" in sent and not sent & {"OffsetCommit", "JoinGroup", "ConsumerGroupHeartbeat"}


def test_the_list_leads_to_a_group_of_any_name(admin, viewer):
    admin.alter_group_offsets(ODD, {("orders", 0): 2**63 - 1})
    tree = viewer.page("#/groups?groups.sort=-lag", ODD)
    assert [row[:4] for row in rows_of(tree, "groups")] == [
        ["kitchen", "Empty falls behind", "6", "60 min"],
        [ODD, "Empty beyond the end", "\N{EN DASH}", "\N{EN DASH}"],
    ]
    target = next(one.get("href") for one in tree.iter("a") if one.text == ODD)
    tree = viewer.page(target, "beyond the end of the log")
    assert rows_of(tree, "partitions")[0][4] == "9,223,372,036,854,775,807"


def test_a_group_and_its_topic_show_members_and_lag(cluster, admin, viewer):
    with cluster.consumer(
        "orders", group="kitchen", client_id="cook", enable_auto_commit=False
    ) as c:
        cluster.wait_until(lambda: c.poll(timeout=0.01))
        tree = viewer.page("#/groups/kitchen", lambda tree: "Stable" in text_of(tree))
        assert rows_of(tree, "partitions")[0] == ["orders", "0", "6", "60 min", "4", "10", "cook"]
        assert rows_of(tree, "members")[0][:4] == ["cook", "127.0.0.1", "2", "6"]
        assert "The group has 1 member." in text_of(preview(viewer, "earliest"))
    assert rows_of(viewer.page("#/topics/orders", "kitchen"), "groups")[0][2] == "6"


def test_a_queue_shows_its_work_and_is_reset(cluster, admin, viewer):
    with cluster.queue("orders", group="cooks") as queue:
        cluster.wait_until(lambda: queue.poll(timeout=0.1))
        tree = viewer.page("#/groups/cooks", "In flight")
        assert rows_of(tree, "partitions")[0][:7] == ["orders", "0", "10", "60 min", "10", "0", "1"]
    viewer.press(preview(viewer, "latest", "cooks", "Reset to these"), "Reset to these offsets")
    assert admin.list_group_offsets("cooks")["orders", 0] == 10


def test_a_reset_applies_the_offsets_of_its_preview(cluster, admin, viewer):
    assert rows_of(preview(viewer, "-3"), "partitions")[0][2:] == ["4", "1", "reads ≤ 3 again"]
    tree = preview(viewer, "latest")
    assert rows_of(tree, "partitions")[0][2:] == ["4", "10", "skips ≤ 6"]
    with cluster.producer() as producer:
        producer.send("orders", b"after the preview", partition=0)
    answer = viewer.press(tree, "Reset to these offsets")
    assert ".admin().alter_group_offsets('kitchen', {('orders', 0): 10," in answer["text"]
    assert admin.list_group_offsets("kitchen") == {("orders", 0): 10, ("orders", 1): 0}


def test_a_reset_is_refused_if_the_group_has_changed(cluster, admin, viewer):
    tree = preview(viewer, "earliest")
    with cluster.consumer("orders", group="kitchen", enable_auto_commit=False) as consumer:
        cluster.wait_until(lambda: consumer.poll(timeout=0.01))
        with pytest.raises(RefusedError, match="has 1 member"):
            viewer.press(tree, "Reset to these offsets")
    admin.alter_group_offsets("kitchen", {("orders", 0): 5})
    with pytest.raises(RefusedError, match="has moved in orders-0"):
        viewer.press(tree, "Reset to these offsets")
    assert admin.list_group_offsets("kitchen")["orders", 0] == 5


def test_mistakes_in_a_reset_are_named(admin, viewer):
    preview(viewer, "tomorrow", until="invalid position 'tomorrow'")
    preview(viewer, "9" * 30, until="an offset must be")
    preview(viewer, "latest", topic="mails", until="there is no topic mails")
    for plan in ("", "[1]", '[["orders", 0, 4, "x"]]', '[["orders", 0, 4, -1]]'):
        answer = viewer.site.act("reset_group", {"group": "kitchen", "plan": plan})
        assert not answer["ok"] and "preview is damaged" in answer["html"]


def test_deleting_asks_for_the_name_and_a_read_only_console_offers_nothing(cluster, admin, viewer):
    reader = Viewer(cluster.console(read_only=True))
    assert "Reset" not in text_of(reader.page("#/groups/kitchen", "Partitions"))
    assert preview(reader, "latest").find(".//form[@data-action]") is None
    tree = viewer.page("#/groups/kitchen", "Delete group")
    with pytest.raises(RefusedError, match="type 'kitchen'"):
        viewer.press(tree, "Delete group")
    viewer.press(tree, "Delete group", confirm="kitchen")
    viewer.page("#/groups/kitchen", "There is no group kitchen")


def test_an_open_transaction_and_where_it_holds_readers_back(cluster, admin, viewer):
    with cluster.producer(transactional_id="till") as producer, producer.transaction():
        producer.send_many("orders", [b"tea"] * 2, partition=0).result()
        tree = viewer.page("#/transactions", "Where readers wait")
        assert rows_of(tree, "transactions")[0][:2] == ["till", "Ongoing"]
        assert rows_of(tree, "partitions") == [["orders", "0", "10", "12", "2", "till"]]
    viewer.page("#/transactions", "None is open.")


def test_a_user_without_rights_is_told_what_was_not_checked():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["guest"])) as cluster:
        text = text_of(Viewer(cluster.console(user="guest")).page("#/", "Could not check disks"))
    assert "Could not check disks: not authorized for DESCRIBE on the cluster." in text
    assert "Nothing needs attention" not in text


def test_a_cluster_that_is_gone_is_the_only_finding(cluster, viewer):
    viewer.page("#/")
    cluster.broker(0).kill()
    (panel,) = with_class(viewer.page("#/", "The cluster cannot be read"), "attention")
    assert len(panel.findall(".//li")) == 1


def test_an_unknown_lag_interrupts_its_line():
    chart = lines("Lag", {"kitchen": [(0, 1), (1, 2), (2, float("nan")), (3, 1), (4, 1)]})
    assert len(chart.findall(".//polyline")) == 2


def test_a_group_without_a_name_has_a_page_and_is_reset(admin, viewer):
    admin.alter_group_offsets("", {("orders", 0): 4})
    listed = viewer.page("#/groups", "(empty id)")
    target = next(one.get("href") for one in listed.iter("a") if text_of(one) == "(empty id)")
    assert rows_of(viewer.page(target), "partitions")[0][:3] == ["orders", "0", "6"]
    tree = viewer.page(group_address("", "reset", to="latest"), "After the reset")
    assert viewer.press(tree, "Reset to these offsets")["go"] == target
    assert admin.list_group_offsets("")["orders", 0] == 10


def test_ages_and_resets_follow_the_clock_of_the_cluster(cluster, admin, viewer):
    cluster.clock.advance(hours=2)
    assert rows_of(viewer.page("#/groups"), "groups")[0][3] == "3 h"
    assert rows_of(preview(viewer, "PT2H"), "partitions")[0][3] == "10"


def test_partitions_without_a_committed_offset_are_counted_and_reset(admin, viewer):
    admin.alter_group_offsets("bar", {("orders", 1): 0})
    assert rows_of(viewer.page("#/groups"), "groups")[0][2] == "10"
    tree = preview(viewer, "latest", "bar")
    assert rows_of(tree, "partitions")[0][3:] == ["10", "first offset"]


def test_a_member_that_may_hang_is_watched_until_it_commits():
    with pabal.Cluster() as cluster:
        cluster.create_topic("jobs").write(range(3))
        cluster.clock.advance(seconds=200)
        with cluster.consumer("jobs", group="slow", enable_auto_commit=False) as consumer:
            consumer.poll(30, limit=1)
            consumer.commit()
            viewer = Viewer(cluster.console())
            text = text_of(viewer.page("#/", "Still watching whether group slow"))
            assert "Nothing needs attention" not in text
            list(consumer.read())
            consumer.commit()
            viewer.page("#/", lambda tree: "Still watching" not in text_of(tree))


def test_the_preview_spells_out_the_time(admin, viewer):
    admin.alter_group_offsets("kitchen", {("orders", 0): 4})
    local = datetime(2026, 11, 21, 1, tzinfo=UTC).astimezone()
    place = address("groups", "kitchen", "reset", to="2026-11-21T10:00+09")
    tree = viewer.page(place, f"Moves to {local:%Y-%m-%d %H:%M:%S%:z}")
    shown = tree.find(".//dd").text
    viewer.page(address("groups", "kitchen", "reset", to=shown), f"Moves to {shown}")
    exec(tree.find(".//pre").text)
    assert admin.list_group_offsets("kitchen")["orders", 0] == 0

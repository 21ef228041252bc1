"""The list of topics, a topic's page and its settings."""

import pytest

import pabal
from pabal._console.pages.settings import readable
from pabal._console.pages.topic_parts import state_of
from pabal._health.layout import Layout
from pabal._protocol.descriptions import PartitionState, Reassignment, TopicPartition
from python.console.viewer import RefusedError, Viewer, rows_of, text_of


def settings_of(tree):
    return {row[0].replace(" ", ""): row[1:] for row in rows_of(tree, "settings")}


def test_a_topic_is_created_enlarged_and_deleted(cluster, viewer):
    admin = cluster.admin()
    page = viewer.page("topics", "There are no topics")
    for typed, reason in [
        ({"name": "a b"}, "invalid topic name"),
        ({"name": "t", "partitions": "two"}, "partitions must be a whole number"),
        ({"name": "t", "replication": "2"}, "(?i)replication"),
        ({"name": "t", "settings": "retention=1"}, "retention"),
    ]:
        with pytest.raises(RefusedError, match=reason):
            viewer.press(page, "Create", **typed)
    answer = viewer.press(page, "Create", name="t", partitions="2", settings="retention.ms = 5\r\n")
    assert ".admin().create_topic('t', 2, None, config={'retention.ms': '5'})" in answer["text"]
    assert admin.describe_configs("topic", "t")["retention.ms"].value == "5"
    page = viewer.page(answer["go"], "Keys move to other partitions")
    with pytest.raises(RefusedError):
        viewer.press(page, "Add partitions", total="2")
    viewer.press(page, "Add partitions", total="3")
    page = viewer.page("topics/t", lambda tree: len(rows_of(tree, "partitions")) == 3)
    with pytest.raises(RefusedError, match="nothing was deleted"):
        viewer.press(page, "Delete", confirm="T")
    assert viewer.press(page, "Delete", confirm="t")["go"] == "#/topics"
    for tab in ("", "/keys", "/settings"):
        viewer.page(f"topics/t{tab}", "There is no topic t")
    assert admin.list_topics() == []


def test_figures_groups_and_internal_topics(cluster, viewer):
    admin = cluster.admin()
    admin.create_topic("orders")
    with cluster.producer() as producer:
        producer.send_many("orders", [b"tea"] * 1500)
    admin.delete_records({("orders", 0): 200})
    admin.alter_group_offsets("kitchen", {("orders", 0): 1490})
    page = viewer.page("topics", lambda tree: rows_of(tree, "topics")[0][-1] == "0/s")
    ((*start, size, _),) = rows_of(page, "topics")
    assert start == ["orders", "in sync", "1", "1", "1,300"]
    assert size.endswith("KiB")
    assert [row[0] for row in rows_of(page, "internal topics")] == ["__consumer_offsets"]
    page = viewer.page("topics/orders", "kitchen")
    assert rows_of(page, "partitions")[0][:7] == ["0", "in sync", "0", "0", "0", "200", "1,500"]
    assert "Delete" not in text_of(viewer.page("topics/__consumer_offsets"))


def test_a_new_replica_is_moving_and_not_missing():
    move = Reassignment((0, 1, 2), (2,), (0,))
    layout = Layout("", 0, (), {}, {TopicPartition("t", 0): move})

    def state(isr, out=()):
        return state_of(layout, "t", PartitionState(0, 0, 0, move.replicas, isr), out)

    assert state((0, 1)) == "moving"
    assert state((0,)) == state((0, 1), [1]) == "under-replicated"
    assert state((0, 1), [0]) == "leader is out"


def test_one_setting_changes_and_the_others_stay(cluster, viewer):
    admin = cluster.admin()
    admin.create_topic("t", config={"segment.ms": 3_600_000, "retention.bytes": 2**63 - 1})
    page = viewer.page("topics/t/settings?edit=retention.ms", "deleted for good")
    with pytest.raises(RefusedError, match=r"retention\.ms"):
        viewer.press(page, "Save", value="soon")
    back = viewer.press(page, "Save", value="172800000")["go"]
    assert list(settings_of(viewer.page(back, "2 d")).items())[:3] == [
        ("retention.bytes", ["9223372036854775807 no limit", "this topic"]),
        ("retention.ms", ["172800000 2 d", "this topic"]),
        ("segment.ms", ["3600000 60 min", "this topic"]),
    ]
    page = viewer.page("topics/t/settings?edit=segment.ms&settings.find=this+topic")
    assert len(settings_of(page)) == 3
    assert page.find(".//input[@name='value']").get("value") == "3600000"
    back = viewer.press(page, "Take back")["go"]
    viewer.page(back, lambda tree: list(settings_of(tree)) == ["retention.bytes", "retention.ms"])


@pytest.mark.parametrize(
    ("name", "value", "text"),
    [
        ("log.retention.hours", "168", "7 d"),
        ("local.retention.ms", "-2", ""),
        ("compression.gzip.level", "-1", ""),
        ("segment.ms", "1500", "about 2 s"),
        ("leader.replication.throttled.rate", "2048", "2.0 KiB/s"),
        ("retention.ms", "9" * 5000, ""),
    ],
)
def test_readable_units(name, value, text):
    assert readable(name, value) == text


def test_a_read_only_console_has_no_forms_that_write(cluster):
    cluster.admin().create_topic("t")
    viewer = Viewer(cluster.console(read_only=True))
    for address in ("topics", "topics/t", "topics/t/settings?edit=retention.ms", "brokers/0"):
        assert viewer.page(address).find(".//form[@data-action]") is None


def test_a_missing_right_empties_one_panel():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["eve"])) as cluster:
        for name in ("seen", "secret"):
            cluster.admin().create_topic(name)
        with cluster.producer() as producer:
            producer.send_many("seen", [b"tea"])
        cluster.allow("eve", "describe", topic="seen")
        with pabal.Console(**cluster.client_settings(user="eve")) as console:
            viewer = Viewer(console)
            page = viewer.page("topics", "No sizes from broker 0: not authorized")
            assert [row[:5] for row in rows_of(page, "topics")] == [
                ["seen", "in sync", "1", "1", "1"]
            ]
            viewer.page("topics/secret", "this user may not see it")
            for address in ("topics/seen/keys", "topics/seen/settings", "brokers/0"):
                viewer.page(address, "not authorized")
            assert rows_of(viewer.page("brokers", "not authorized"), "brokers")
            answer = viewer.site.act("delete_topic", {"topic": "seen", "confirm": "seen"})
            assert "not authorized" in answer["html"]


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_a_topic_is_emptied_after_its_name_was_typed(cluster, viewer, policy):
    topic = cluster.create_topic("full", partitions=1, config={"cleanup.policy": policy})
    topic.write(["tea"], keys=["ann"])
    page = viewer.page("topics/full", "Empty this topic")
    with pytest.raises(RefusedError, match="nothing was deleted"):
        viewer.press(page, "Empty", confirm="ful")
    assert topic.offsets() == ((0, 1),)
    viewer.press(page, "Empty", confirm="full")
    assert topic.offsets() == ((1, 1),)


def test_a_retention_without_effect_and_a_taken_name_are_explained(cluster, viewer):
    tree, settings = viewer.page("#/topics"), "cleanup.policy=compact\nretention.ms=86400000"
    assert "no effect" in viewer.press(tree, "Create", name="prices", settings=settings)["text"]
    with pytest.raises(RefusedError, match=r"already exists; choose another name$"):
        viewer.press(tree, "Create", name="prices")
    editor = viewer.page("#/topics/prices/settings?edit=retention.ms", "New value")
    assert "no effect" in viewer.press(editor, "Save", value="2d")["text"]
    viewer.page("#/topics/prices/settings", "2 d no effect")

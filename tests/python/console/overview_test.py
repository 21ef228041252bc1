"""The picture, the list of changes, and the test that clicks write."""

from dataclasses import replace

import pytest

import pabal
from pabal._base import real_time
from pabal._console.markup.elements import tag
from pabal._console.pages.picture import picture
from pabal._console.readings.changes import Changes, differences
from pabal._health.layout import Layout
from pabal._protocol.descriptions import BrokerNode, PartitionState, Reassignment, TopicDescription
from python.console.viewer import Viewer, text_of, with_class


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3, config={"broker.session.timeout.ms": 1000}) as cluster:
        with cluster.admin() as admin:
            admin.create_topic("orders", replicas=[[0, 1], [1, 2], [2, 0]])
        yield cluster


def tiles(tree):
    """The titles of the tiles of each broker."""
    found = {}
    for cell in tree.iterfind(".//tbody/tr/td[@data-key]"):
        titles = [tile.get("title") for tile in with_class(cell, "tile")]
        found.setdefault(int(cell.get("data-key")), []).extend(titles)
    return found


def press(viewer, broker, label):
    controls = viewer.page("#/").find(f".//div[@aria-label='Broker {broker}']")
    return viewer.press(controls, label)["text"]


def layout_of(topics, moves=None):
    brokers = tuple(BrokerNode(one, "host", 1, None, is_fenced=False) for one in range(2))
    described = {
        name: TopicDescription(name, name, False, states) for name, states in topics.items()
    }
    return Layout("id", 0, brokers, described, moves or {})


def state(index=0, isr=(0, 1), leader=0, epoch=0):
    return PartitionState(index, leader, epoch, (0, 1), isr)


def drawn(layout):
    return tag("div", picture(layout, {}, lambda broker: None))


def test_the_picture_follows_a_kill(viewer):
    assert tiles(viewer.page("#/"))[1] == ["orders-0: in sync", "orders-1: leader"]
    assert press(viewer, 1, "Kill") == "Killed broker 1. cluster.broker(1).kill()"
    page = viewer.page("#/", until=lambda tree: "orders-1: leader" in tiles(tree)[2])
    assert tiles(page)[1] == ["orders-0: offline", "orders-1: offline"]
    viewer.page("#/", until="Broker 2 took over orders-1")


def test_brokers_can_be_started_when_none_has_ever_answered(cluster):
    for broker in cluster.brokers:
        broker.kill()
    text = text_of(Viewer(cluster.console()).site.render("#/").tree)
    assert text.count("down Start all") == 3
    assert "no topics" not in text and "Topics 0" not in text


def test_the_last_picture_stays_with_its_age(cluster):
    with pabal.Console(cluster.bootstrap_servers) as console:
        viewer = Viewer(console)
        viewer.page("#/")
        for broker in cluster.brokers:
            broker.kill()
        page = viewer.page("#/", until="As of")
        assert len(tiles(page)[0]) == 2


def copied_test(viewer, until):
    """Runs the test of the clicks, once the page has this text, and returns it."""
    for _ in real_time.attempts(real_time.monotonic() + 30, 0.01, 0.05):
        if until in text_of(page := viewer.site.render("#/").tree):
            break
    assert until in text_of(page)
    (test,) = with_class(page, "test")
    program = {}
    exec(test.text, program)
    program["test_faults"]()
    return test.text


@pytest.mark.parametrize(
    ("clicks", "ending"),
    [
        ([(1, "Kill"), (1, "Start"), (2, "Stop")], "{0, 1})) assert"),
        ([(0, "Cut"), (None, "Heal"), (2, "Pause"), (2, "Resume")], "{0, 1, 2})) assert"),
        ([(0, "Kill"), (1, "Kill")], "had not recovered"),
        ([(0, "Kill"), (1, "Kill"), (2, "Kill"), (1, "Start all")], "{0, 1, 2})) assert"),
    ],
    ids=["restart", "network", "no majority", "all down"],
)
def test_the_copied_test_passes(cluster, viewer, clicks, ending):
    for broker, label in clicks:
        page = viewer.site.render("#/", 0.5).tree
        controls = page.find(f".//div[@aria-label='Broker {broker}']")
        viewer.press(page if broker is None else controls, label)
        if label in ("Start", "Heal", "Resume"):
            cluster.wait_until_in_sync()
    test = copied_test(viewer, ending)
    assert "admin.create_topic('orders', replicas=[[0, 1], [1, 2], [2, 0]])" in test


def test_a_fault_from_python_ends_the_test_and_opens_the_next(cluster, viewer):
    press(viewer, 1, "Kill")
    cluster.broker(1).start()
    cluster.add_broker()
    cluster.broker(2).kill()
    assert "broker(2)" not in copied_test(viewer, "The next click begins a new test")
    press(viewer, 2, "Start")
    assert "broker(1)" not in copied_test(viewer, "{0, 1, 2, 3})) assert")


@pytest.mark.parametrize("topics", [[], [("single", [[0], [1]])]], ids=["none", "one replica"])
def test_the_copied_test_always_writes(cluster, viewer, topics):
    with cluster.admin() as admin:
        admin.delete_topic("orders")
        for name, replicas in topics:
            admin.create_topic(name, replicas=replicas)
    viewer.page("#/", until=lambda tree: "orders-0: leader" not in tiles(tree).get(0, []))
    press(viewer, 1, "Kill")
    assert "create_topic(" in copied_test(viewer, "producer.send")


def test_a_broker_that_could_not_join_is_refused_at_once(cluster, viewer):
    with cluster.partition([0], [1, 2]):
        assert "Broker 0 cut off Kill Stop Pause Broker 1" in text_of(viewer.page("#/"))
    cluster.broker(0).kill()
    cluster.partition([0], [1, 2])
    assert "press Heal" in viewer.site.act("start", {"broker": "0"})["html"]
    cluster.broker(1).pause()
    assert "majority" in viewer.site.act("add_broker", {})["html"]
    assert len(cluster.brokers) == 3


def test_the_console_outlasts_the_broker_whose_address_it_was_given(cluster):
    with pabal.Console(cluster.broker(0).address) as console:
        viewer = Viewer(console)
        viewer.page("#/")
        cluster.broker(0).stop()
        viewer.page("#/security", until="no authorizer")


def test_a_click_that_fails_is_not_part_of_the_test(viewer):
    assert not viewer.site.act("kill", {"broker": "9"})["ok"]
    assert with_class(viewer.page("#/"), "test") == []


def test_each_state_of_a_replica_has_its_tile():
    states = (state(0, (0,)), state(1, (0,)), state(2, (0,), leader=-1))
    layout = layout_of({"t": states}, {("t", 1): Reassignment((0, 1), (1,), ())})
    assert tiles(drawn(layout))[1] == ["t-0: behind", "t-1: moving", "t-2: offline"]


def test_a_large_cluster_is_summed_up_with_its_failing_topics_first():
    topics = {f"t{one:04}": tuple(map(state, range(10))) for one in range(1000)}
    tree = drawn(layout_of(topics | {"z": (state(isr=(0,)),)}))
    names = [text_of(name) for name in tree.iterfind(".//tbody/tr/th")]
    assert (names[0], names[-1], len(names)) == ("z", "977 more topics", 25)
    assert sum(int(title.split()[0]) for title in tiles(tree)[1]) == 10_001


def test_a_fail_over_between_two_readings_is_noticed():
    before, after = layout_of({"t": (state(),)}), layout_of({"t": (state(epoch=2),)})
    assert list(differences(before, after)) == [
        ("info", "Broker 0 began a new leader epoch in t-0")
    ]


def test_a_topic_that_was_created_again_is_noticed():
    before = layout_of({"t": (state(),)})
    after = replace(before, topics={"t": replace(before.topics["t"], id="other")})
    assert [text for _, text in differences(before, after)] == ["Deleted t", "Created t"]


def test_a_removed_broker_is_not_called_down():
    before = layout_of({})
    after = replace(before, brokers=before.brokers[:1])
    assert list(differences(before, after)) == [("info", "Broker 1 has left")]


def test_a_controller_that_was_silent_for_a_moment_is_not_a_new_one():
    changes, layout = Changes(), layout_of({})
    for controller in (None, 0, None, 0, None, 1):
        changes.compare(replace(layout, controller=controller))
    assert [one.text for one in changes.latest] == ["Broker 1 is the active controller"]


def test_internal_topics_are_folded_and_readers_are_shown(cluster, viewer):
    for name in ("_schemas", "loyalty-program"):
        cluster.create_topic(name, partitions=1)
    cluster.group("billing").reset("orders", to="earliest")
    page = viewer.page("#/", until="billing lag 0")
    names = [one.text for one in page.iterfind(".//tbody/tr/th/a")]
    assert names == ["loyalty-program", "orders", "2 internal topics"]
    assert "Topics 2 + 2 internal Partitions 4 +" in text_of(page)
    assert "_schemas" in text_of(viewer.page("#/?internal=yes"))
    press(viewer, 1, "Kill")
    (test,) = with_class(viewer.site.render("#/").tree, "test")
    assert test.text.splitlines()[6].strip() == "cluster.broker(1).kill()"
    assert "_schemas" not in test.text

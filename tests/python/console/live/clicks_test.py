"""The live picture, clicked without a browser."""

import threading
from html.parser import HTMLParser

import pytest

import pabal
from pabal._console.live.news import THREAD_NAME
from python.console.live.experiences import EXPERIENCES
from python.console.live.learners import PageLearner


@pytest.fixture
def cluster(caplog):
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster
    assert THREAD_NAME not in [thread.name for thread in threading.enumerate()]
    assert [record for record in caplog.get_records("call") if record.exc_info] == []


@pytest.mark.parametrize("experience", EXPERIENCES)
def test_a_learner_sees(cluster, experience):
    experience(PageLearner(cluster.create_topic("orders").live()))


def test_the_same_click_with_acks_all_loses_nothing(cluster):
    topic = cluster.create_topic("orders")
    learner = PageLearner(topic.live())
    learner.send("ann", "Cut off its leader and send")
    learner.sees("All in-sync replicas have ann")
    assert topic.read().keys == ["ann"]
    assert "Lost" not in learner.text()


def test_closing_undoes_the_faults_of_the_buttons_and_no_others(cluster):
    learner = PageLearner(cluster.create_topic("orders").live("kitchen"))
    own = cluster.delay(0.001)
    learner.click("Add a consumer to kitchen")
    learner.sees("consumer 1 has partition 0")
    learner.click("4/s", within="keep sending")
    learner.click("Cut off broker 0")
    learner.click("Kill broker 1")
    learner.sees("The controllers have no majority")
    learner.click("Kill broker 2")
    learner.click("Close")
    assert cluster.faults() == [own]
    assert all(broker.is_running for broker in cluster.brokers)
    assert THREAD_NAME not in [thread.name for thread in threading.enumerate()]
    assert not list(learner.tree().iter("button"))


def test_all_brokers_can_be_killed_and_started_again(cluster):
    topic = cluster.create_topic("orders")
    topic.write(["tea"], keys=["ann"])
    learner = PageLearner(topic.live())
    for broker in range(3):
        learner.click(f"Kill broker {broker}")
    learner.sees("No broker is running.* broker 2 down Start partition 0 offline ann 0")
    learner.click("Start broker 2")
    learner.sees(r"cluster\.start\(\)")
    learner.leader()


def test_the_python_of_each_click_does_the_same(cluster, monkeypatch):
    def state(cluster):
        topic = cluster.topic("orders")
        running = [broker.is_running for broker in cluster.brokers]
        faults = list(map(str, cluster.faults()))
        return running, faults, topic.partitions, topic.replication_factor

    monkeypatch.setattr("__main__.kafka", cluster, raising=False)
    learner = PageLearner(cluster.create_topic("orders").live())
    clicks = ["Add a partition", "Add a broker", "2", "Kill broker 3", "Start broker 3"]
    with pabal.Cluster(brokers=3) as twin:
        twin.create_topic("orders")
        names = {"kafka": twin}
        learner.send("it's \\")
        exec(learner.tree().find(".//pre").text, names)
        assert twin.topic("orders").wait_for().keys == cluster.topic("orders").wait_for().keys
        for name in [*clicks, "Cut off broker 3", "Reconnect broker 3"]:
            before = state(cluster)
            assert learner.click(name), learner.text()
            exec(learner.tree().find(".//pre").text, names)
            cluster.wait_until(lambda before=before: state(twin) == state(cluster) != before)


def test_the_python_of_a_click_also_runs_after_that_click(cluster, monkeypatch):
    monkeypatch.setattr("__main__.kafka", cluster, raising=False)
    learner = PageLearner(cluster.create_topic("orders").live())
    faults = ["Kill broker 1", "Start broker 1", "Cut off broker 2", "Reconnect broker 2"]
    for name in ["Add a partition", "Add a group", "2", *faults]:
        assert learner.click(name), learner.text()
        exec(learner.tree().find(".//pre").text, {"kafka": cluster})
    assert cluster.topic("orders").partitions == 3


def test_a_key_goes_where_the_picture_says_after_a_cell_has_added_partitions(cluster):
    topic = cluster.create_topic("orders")
    learner = PageLearner(topic.live())
    learner.send("ann")
    learner.sees("ann: acknowledged")
    topic.add_partitions(total=5)
    learner.sees("5 partitions")
    key = next(key for key in "abcdef" if topic.partition_for(key))
    learner.send(key)
    learner.sees(f"{key}: acknowledged at partition {topic.partition_for(key)}")


def test_keys_and_groups_stay_text(cluster):
    markup = '"><img src=x onerror=alert(1)>\u202e'
    learner = PageLearner(cluster.create_topic("orders").live([markup]))
    learner.send(markup)
    learner.sees("acknowledged at partition 0")
    tags = []
    parser = HTMLParser()
    parser.handle_starttag = lambda name, attributes: tags.extend([name, *dict(attributes)])
    parser.feed(learner.html())
    assert "form" in tags
    assert not {"img", "onerror"} & set(tags)
    assert "\u202e" not in "".join(learner.tree().itertext())


def test_a_connected_cluster_is_only_watched(cluster):
    topic = cluster.create_topic("orders", 30)
    topic.write(["tea"], keys=["ann"], partition=0)
    cluster.group("kitchen").reset("orders", to="earliest")
    with pabal.Cluster.connect(cluster.bootstrap_servers) as connected:
        learner = PageLearner(connected.topic("orders").live())
        learner.sees("8 of 30 partitions.* group kitchen no consumer .* lag 0 - 0 1")
        assert [button.text for button in learner.tree().iter("button")] == ["Close"]
        for name, fields in [("send", {}), ("add_consumer", {"group": "kitchen"})]:
            assert not learner.session.act(name, fields)["ok"]
        with cluster.consumer("orders", group="kitchen", client_id="cook") as consumer:
            consumer.poll(30)
            consumer.commit()
            learner.sees("cook partition position commit lag 0 - 1 0")
        with pytest.raises(pabal.errors.GroupIdNotFoundError):
            connected.topic("orders").live("kitchne")
    assert learner.session.is_closed
    assert topic.count() == 1


def test_closing_warns_if_a_killed_broker_does_not_start(cluster, monkeypatch, caplog):
    def fail(cluster):
        raise TimeoutError("broker 1 did not start")

    learner = PageLearner(cluster.create_topic("orders").live())
    learner.click("Kill broker 1")
    learner.sees("Broker 1 is down")
    monkeypatch.setattr(type(cluster), "start", fail)
    learner.click("Close")
    assert "could not undo its faults: broker 1 did not start" in caplog.text


def test_closing_does_not_start_a_broker_that_a_cell_has_killed_since(cluster):
    learner = PageLearner(cluster.create_topic("orders").live())
    learner.click("Kill broker 1")
    learner.sees("Broker 1 is down")
    cluster.broker(1).start()
    learner.sees("Broker 1 is back")
    cluster.broker(1).kill()
    learner.click("Close")
    assert not cluster.broker(1).is_running


@pytest.mark.parametrize("is_replaced", [True, False])
def test_the_picture_ends_before_a_cell_deletes_its_topic(cluster, is_replaced):
    learner = PageLearner(cluster.create_topic("orders").live())
    learner.click("Add a consumer to readers")
    learner.click("4/s", within="keep sending")
    learner.sees("consumer 1 has partition 0")
    learner.click("Kill broker 1")
    cluster.create_topic("other", 1, 1, replace=True).delete()
    assert not learner.session.is_closed

    if is_replaced:
        cluster.create_topic("orders", replace=True)
    else:
        cluster.delete_topic("orders")

    assert THREAD_NAME not in [thread.name for thread in threading.enumerate()]
    assert cluster.broker(1).is_running
    counts = {name: topic.count() for name, topic in cluster.topics().items()}
    assert counts == ({"orders": 0} if is_replaced else {})


def test_the_picture_ends_when_another_client_replaces_its_topic(cluster):
    learner = PageLearner(cluster.create_topic("orders").live())
    learner.click("Add a consumer to readers")
    learner.sees("consumer 1 has partition 0")
    with pabal.Cluster.connect(cluster.bootstrap_servers) as connected:
        connected.create_topic("orders", replace=True)
    cluster.wait_until(lambda: learner.session.is_closed and not cluster.group("readers").members)


@pytest.mark.parametrize(
    "arguments", [{"groups": list("abc")}, {"groups": ""}, {"partitions": []}, {"partitions": [1]}]
)
def test_wrong_arguments_are_refused(pabal_cluster, arguments):
    with pytest.raises(ValueError, match=r"groups|partition"):
        pabal_cluster.create_topic("watched", 1, replace=True).live(**arguments)

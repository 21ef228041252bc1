"""Whatever was clicked, the picture's own buttons lead back to a healthy cluster."""

import json
import random

import pytest

import pabal
from python.console.live.learners import PATIENCE, PageLearner
from support.seed import SEED, seeds

REPAIRS = ("Start", "Reconnect", "Resume")


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster


def buttons(learner):
    """Yields the text, the action and the fields of each button."""
    for form in learner.tree().iter("form"):
        for button in form.iter("button"):
            fields = json.loads(form.get("data-arguments", "{}"))
            fields |= {button.get("name"): button.get("value")} if button.get("name") else {}
            yield button.text, form.get("data-action"), fields


def repair(cluster, learner, dice):
    def click_once():
        offered = [button for button in buttons(learner) if button[0] in REPAIRS]
        if offered:
            learner.session.act(*dice.choice(offered)[1:])
        is_whole = all(broker.is_running for broker in cluster.brokers) and not cluster.faults()
        return is_whole and not offered

    cluster.wait_until(click_once, timeout=2 * PATIENCE)
    cluster.wait_until_in_sync()
    learner.click("all", within="acks")
    learner.send("last")
    learner.sees("All in-sync replicas have last")


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2, of=20, first=SEED))
def test_random_clicks_can_be_undone_by_clicks(cluster, seed):
    dice, learner = random.Random(seed), PageLearner(cluster.create_topic("orders", 2).live())
    done = []
    for _ in range(25):
        offered = [button for button in buttons(learner) if button[0] != "Close"]
        weights = [5 if button[0] in ("Kill", "Cut off") else 1 for button in offered]
        ((text, *click),) = dice.choices(offered, weights)
        done += [text] * learner.session.act(*click)["ok"]
    assert {"Kill", "Cut off"} & set(done)
    repair(cluster, learner, dice)


def test_a_broker_that_was_cut_off_and_killed_starts(cluster):
    learner = PageLearner(cluster.create_topic("orders").live())
    learner.click("Cut off broker 1")
    learner.click("Kill broker 1")
    assert learner.click("Start broker 1")
    assert learner.tree().find(".//pre").text == "cluster.heal()\ncluster.broker(1).start()"
    assert cluster.broker(1).is_running


def test_a_leader_says_why_its_records_wait(cluster):
    learner = PageLearner(cluster.create_topic("orders", replication_factor=2).live())
    old = learner.leader()
    learner.click(f"Kill broker {old}")
    learner.sees("partition 0 wait, because of min.insync.replicas.* leader 1 in sync, 2 needed")
    learner.click(f"Start broker {old}")
    cluster.wait_until(lambda: "leader 1 in sync" not in learner.text())


def test_the_python_of_the_clients_ends_by_itself_and_leaves_no_member(cluster):
    topic = cluster.create_topic("orders", 2)
    learner, pasted = PageLearner(topic.live()), []
    for name, within in [
        ("0.2 s", "per record"),
        ("Add a consumer to readers", None),
        ("Crash consumer 1", None),
        ("Add a consumer to readers", None),
        ("Remove consumer 2", None),
        ("1", "acks"),
        ("4/s", "keep sending"),
        ("off", "keep sending"),
    ]:
        learner.click(name, within)
        pasted.append(learner.tree().find(".//pre").text)
    learner.click("Close")
    topic.write(range(100))
    for python in pasted:
        exec(python, {"pabal": pabal})
        assert not cluster.group("readers").members


def test_the_python_of_a_consumer_ends_if_no_partition_is_left(cluster, monkeypatch):
    monkeypatch.setattr("pabal._console.live.actions._PASTED_SECONDS", 0)
    learner = PageLearner(cluster.create_topic("orders").live())
    learner.click("Add a consumer to readers")
    learner.sees("consumer 1 has partition 0")
    exec(learner.tree().find(".//pre").text, {"pabal": pabal})
    assert len(cluster.group("readers").members) == 1


def test_two_pictures_of_a_group_name_their_consumers_differently(cluster):
    topic = cluster.create_topic("orders", 2)
    first, second = PageLearner(topic.live("readers")), PageLearner(topic.live("readers"))
    first.click("Add a consumer to readers")
    second.sees("consumer 1 has partitions 0 and 1")
    second.click("Add a consumer to readers")
    first.sees(r"consumer 1 has partition \d; consumer 2 has partition \d")

"""The Python of each action does to a second cluster what the action did to the first."""

from xml.etree.ElementTree import fromstring

import pytest

import pabal
from pabal._console.actions import ACTIONS
from python.console.services_test import Quiet

SETTING = {"kind": "topic", "owner": "orders", "name": "retention.ms", "back": "#/"}
OF_DATA = [
    ("create_topic", {"name": "orders", "partitions": "1", "settings": "segment.ms=600000"}),
    ("send_record", {"topic": "orders", "key": "it's", "value": "tea", "headers": "from: till"}),
    ("send_record", {"topic": "orders", "value": "cake"}),
    ("resend_record", {"topic": "orders", "partition": "0", "offset": "0"}),
    ("add_partitions", {"topic": "orders", "total": "2"}),
    ("change_setting", {**SETTING, "value": "30d"}),
    ("take_back_setting", SETTING),
    ("change_secret", {**SETTING, "value": "2d"}),
    ("reset_group", {"group": "billing", "plan": '[["orders", 0, 3, 1]]'}),
    ("delete_group", {"group": "billing", "confirm": "billing"}),
    ("clear_topic", {"topic": "orders", "confirm": "orders"}),
    ("delete_topic", {"topic": "orders", "confirm": "orders"}),
]
OF_FAULTS = [
    ("add_broker", {}),
    *((name, {"broker": "1"}) for name in ("kill", "start", "pause", "resume_broker", "cut")),
    ("heal", {}),
    ("stop", {"broker": "1"}),
    ("start_all", {}),
    ("delay", {"seconds": "0.001"}),
    ("advance_clock", {"minutes": "60"}),
]
OF_CONNECTORS = [
    *((f"{verb}_connector", {"name": "quiet"}) for verb in ("pause", "resume", "restart")),
    ("restart_task", {"name": "quiet", "task": "0"}),
]


def python_of(console, name, fields):
    answer = console._site.act(name, fields)
    assert answer["ok"], answer
    return fromstring(answer["html"]).find("pre").text


def data_of(cluster):
    groups = {name: cluster.admin().list_group_offsets(name) for name in cluster.groups()}
    topics = [
        (
            topic.partitions,
            dict(topic.config),
            [(r.key, r.value, r.headers) for r in topic.search()],
        )
        for topic in cluster.topics().values()
    ]
    return groups, topics


def faults_of(cluster):
    brokers = [(broker.is_running, broker.is_paused) for broker in cluster.brokers]
    return brokers, list(map(str, cluster.faults()))


def test_each_action_with_python_is_tried():
    tried = {name for name, _ in (*OF_DATA, *OF_FAULTS, *OF_CONNECTORS)}
    assert tried == {name for name, action in ACTIONS.items() if action.template}


@pytest.mark.parametrize(("steps", "state_of"), [(OF_DATA, data_of), (OF_FAULTS, faults_of)])
def test_it_does_the_same_under_the_name_of_the_variable(cluster, monkeypatch, steps, state_of):
    monkeypatch.setattr("__main__.kafka", cluster, raising=False)
    console = cluster.console()
    with pabal.Cluster() as twin:
        for name, fields in steps:
            for one in (cluster, twin) if name == "reset_group" else ():
                one.group("billing").reset("orders", to="latest")
            exec(python_of(console, name, fields), {"kafka": twin, "secret": "2d"})
            assert state_of(twin) == state_of(cluster), name


def test_without_a_variable_it_connects(cluster):
    cluster.create_topic("orders")
    worker, console = cluster.worker(), pabal.Console(cluster.bootstrap_servers)
    worker.create("quiet", Quiet(), topics=["orders"])
    with console:
        pause, *others = (python_of(console, *step) for step in OF_CONNECTORS)
        send, change = (python_of(console, *OF_DATA[index]) for index in (1, 5))
    del cluster.topic("orders").config["retention.ms"]
    for python in (*others, pause, send, change):
        exec(python, {"pabal": pabal})
    assert worker.status("quiet").target == "PAUSED"
    assert cluster.topic("orders").count() == 2
    assert int(cluster.topic("orders").config["retention.ms"]) == 30 * 86_400_000

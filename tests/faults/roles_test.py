"""Which clients the search takes for the application, wherever their code is."""

import pytest

import pabal
from pabal.faults.client_calls import Calls
from pabal.faults.roles import Activity, roles_of

CLIENTS = """
def send(servers, topic):
    with pabal.Producer(bootstrap_servers=servers, client_id="shop") as producer:
        producer.send(topic, b"tea")

def receive(servers, topic):
    with pabal.Consumer(topic, bootstrap_servers=servers, group=f"of-{topic}") as consumer:
        list(consumer.read())

def commit(servers, topic):
    with pabal.Consumer(topic, bootstrap_servers=servers, group=f"of-{topic}") as consumer:
        list(consumer.read())
        consumer.commit()
"""


@pytest.mark.pabal(fresh=True)
@pytest.mark.parametrize(
    ("story", "given", "expected"),
    [
        ("app.send.a test_it.receive.a", {}, "application test"),
        ("app.send.a helpers.commit.a", {}, "application test"),
        ("test_it.send.a app.receive.a", {}, "test application"),
        ("helpers.send.a test_it.receive.a", {}, "test application"),
        ("test_it.send.a conftest.receive.a", {}, "application test"),
        ("test_it.send.a test_it.commit.a", {}, "test application"),
        ("test_it.send.a test_it.receive.a", {}, "application unclear"),
        ("app.send.a app.receive.a", {}, "application application"),
        ("test_it.send.a app.receive.a", {"disturb": ["a"]}, "application application"),
        ("app.send.a app.receive.a", {"spare": ["of-*"]}, "application spared"),
        (
            "test_it.send.a app.commit.a app.send.b test_it.receive.b",
            {},
            "test application application test",
        ),
        (
            "app.send.a test_it.receive.a app.send.b test_it.receive.b",
            {},
            "application test application test",
        ),
    ],
)
def test_the_role_of_each_call(pabal_cluster, tmp_path, story, given, expected):
    calls, activities = Calls(tmp_path / "test_it.py"), []
    for module, function, topic in (one.split(".") for one in story.split()):
        names = {"pabal": pabal}
        exec(compile(CLIENTS, tmp_path / f"{module}.py", "exec"), names)
        with calls.watching():
            names[function](pabal_cluster.bootstrap_servers, topic)
        activities.append(Activity("writing" if function == "send" else "reading", topic))
    roles = roles_of(pabal_cluster.requests(), lambda: calls, **given)
    assert [roles[one] for one in activities] == expected.split()

"""Which clients the search takes for the application, by their requests alone."""

import os

import pytest

from pabal.cluster._faults.requests import TracedRequest
from pabal.cluster._faults.roles import Activity, roles_of


def requests_of(story, run):
    """Each word is ``ACTION.TOPIC``, with traits after further dots."""
    sent = {
        "send": ["Produce"],
        "read": ["Fetch"],
        "join": ["JoinGroup", "Fetch"],
        "check": ["JoinGroup", "Fetch", "OffsetCommit", "LeaveGroup"],
        "commit": ["JoinGroup", "Fetch", "OffsetCommit", "OffsetCommit"],
    }
    requests = []
    for action, topic, *traits in (word.split(".") for word in story.split()):
        for name in sent[action]:
            time, client = len(requests), "pabal" if "pabal" in traits else "shop"
            group = f"of-{topic}{run if 'random' in traits else ''}"
            groups = () if name in ("Produce", "Fetch") else (group,)
            subjects = ((topic,), groups, None, {(topic, 0): time})
            request = TracedRequest(name, 0, time, 0, 0, client, *subjects, 1, False, None, None)
            request.process = os.getpid() + ("child" in traits)
            request.is_idempotent = "idempotent" in traits
            request.delivered = (topic,) if name == "Fetch" and "empty" not in traits else ()
            requests.append(request)
    return requests


@pytest.mark.parametrize(
    ("story", "given", "expected"),
    [
        ("send.a", {}, "application"),
        ("send.a.child commit.a", {}, "application test"),
        ("send.a read.a.child", {}, "test application"),
        ("send.a.child read.a.child", {}, "application application"),
        ("send.a commit.a.random", {}, "test application"),
        ("send.a join.a", {}, "test application"),
        ("send.a.pabal.idempotent read.a", {}, "test application"),
        ("send.a read.a.pabal", {}, "application test"),
        ("send.a check.a.random", {}, "unclear unclear"),
        ("send.a.idempotent check.a", {}, "unclear unclear"),
        ("send.a read.a", {}, "fragile application"),
        ("send.a send.a read.a", {}, "unclear unclear application"),
        ("send.a commit.a", {"disturb": ["a"]}, "application application"),
        ("send.a.idempotent join.a", {"disturb": ["of-a"]}, "test application"),
        ("send.a.idempotent read.a", {"spare": ["a"]}, "spared application"),
        ("send.a join.a", {"spare": ["of-*"]}, "application spared"),
        ("send.a join.a send.b check.b", {}, "test application application test"),
        ("read.b.empty send.a commit.a", {}, "application test application"),
        ("send.a check.a.random send.b check.b.random", {}, "unclear unclear unclear unclear"),
    ],
)
def test_the_role_of_each_client(story, given, expected):
    roles = roles_of(requests_of(story, 1), requests_of(story, 2), **given)
    words = [word.split(".") for word in story.split()]
    activities = [
        Activity("writing" if word[0] == "send" else "reading", word[1]) for word in words
    ]
    assert [roles[activity] for activity in activities] == expected.split()

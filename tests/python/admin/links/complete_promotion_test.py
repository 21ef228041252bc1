"""A promotion leaves no topic and no offset behind, unless it is forced."""

import pytest

from pabal.admin._links import LinkError


@pytest.fixture
def orders(seoul):
    topic = seoul.topic("orders")
    topic.write(["tea", "rice", "soup"], partition=0)
    with seoul.admin() as admin:
        admin.alter_group_offsets("billing", {("orders", 0): 1})
    return topic


@pytest.mark.parametrize("in_shell", [False, True])
def test_groups_are_copied_by_default(seoul, tokyo, orders, run, in_shell):
    if in_shell:
        run(tokyo, f"create source --source {seoul.bootstrap_servers}")
    else:
        tokyo.link(seoul)
    tokyo.links()["source"].promote()
    assert tokyo.admin().list_group_offsets("billing") == {("orders", 0): 1}


@pytest.mark.parametrize("writers_stopped", [False, True])
@pytest.mark.parametrize(
    ("options", "left"),
    [
        ({"groups": []}, "group billing"),
        ({"groups": "audit.*"}, "group billing"),
        ({"topics": "orders"}, "_schemas"),
    ],
)
def test_a_refusal_changes_nothing(seoul, tokyo, orders, options, left, writers_stopped):
    seoul.create_topic("_schemas", compact=True)
    link = tokyo.link(seoul, **options)
    with pytest.raises(LinkError, match=f"(?s)--force.*{left}"):
        link.promote(writers_stopped=writers_stopped)
    assert orders.write(["jam"]) == 1
    assert tokyo.topic("orders").config["pabal.link.state"] == "copying"
    assert left in str(link.promote(writers_stopped=writers_stopped, force=True))


def test_a_deleted_copy_is_left_behind(seoul, tokyo, link, run):
    seoul.create_topic("payments")
    link.wait_until_in_sync()
    tokyo.delete_topic("payments")
    assert "topic payments" in run(tokyo, "promote source", 1)
    run(tokyo, "promote source --force")


def test_what_is_left_out_on_purpose_stays(seoul, tokyo, orders):
    seoul.create_topic("payments")
    assert tokyo.link(seoul, topics="orders", groups="^$").promote().topics == ("orders",)

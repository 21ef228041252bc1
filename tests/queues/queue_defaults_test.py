"""The delay and the dead letters that a new group gets without asking."""

import pytest

import pabal
from pabal import errors
from queues.queue_setup import drain, take
from support.clients_world import eventually, fresh

DELAY = "share.release.backoff.mode"
TOPIC = "errors.deadletterqueue.topic.name"


def plain_queue(office, **arguments):
    return office.queue(**{"retry_delay": None, **arguments})


def test_a_job_that_keeps_failing_is_delayed_and_then_kept(cluster, own_office):
    own_office.send("tea")
    queue = plain_queue(own_office)
    for delay in (1, 2, 4, 8, 0):
        take(queue)[0].release("the server is down")
        cluster.clock.advance(delay)
    assert own_office.settings()[DELAY] == "exponential"
    assert own_office.reasons(1) == {"tea": "the server is down"}


def test_an_existing_group_gets_no_defaults(cluster, own_office):
    cluster.group(own_office.group).reset(own_office.topic, to="earliest", share=True)
    plain_queue(own_office)
    assert own_office.settings() == {}
    assert f"dlq.{own_office.group}" not in own_office.admin.list_topics()


def test_a_group_that_was_set_up_without_them_stays_so(own_office):
    own_office.queue(retry_delay=0, dead_letters=False).close()
    plain_queue(own_office)
    assert own_office.settings() == {"share.auto.offset.reset": "earliest"}


@pytest.mark.parametrize(
    ("arguments", "name", "value"),
    [
        ({"retry_delay": 60}, DELAY, "fixed"),
        ({"retry_delay": 0}, DELAY, None),
        ({"dead_letters": "dlq.other"}, TOPIC, "dlq.other"),
        ({"dead_letters": False}, TOPIC, None),
    ],
)
def test_an_argument_replaces_a_default(own_office, caplog, arguments, name, value):
    assert drain(plain_queue(own_office)) == []
    plain_queue(own_office, **arguments)
    assert "for all workers" in caplog.text
    plain_queue(own_office)
    settings = own_office.settings()
    assert settings.get(name) == value
    assert all(other in settings for other in {DELAY, TOPIC} - {name})


def test_a_default_that_was_confirmed_or_changed_is_not_overruled(own_office):
    plain_queue(own_office)
    plain_queue(own_office, dead_letters=True)
    own_office.admin.alter_configs("group", own_office.group, {DELAY: "fixed"})
    eventually(lambda: own_office.settings()[DELAY] == "fixed")
    for arguments in ({"dead_letters": False}, {"retry_delay": 0}):
        with pytest.raises(errors.InvalidConfigError, match="conflicts"):
            plain_queue(own_office, **arguments)


def test_a_group_whose_name_fits_no_topic_says_what_it_lacks(cluster, own_office, caplog):
    cluster.queue(own_office.topic, group=f"{fresh()} and more").close()
    assert "has no dead letters" in caplog.text
    assert 'name a topic, as in dead_letters="dlq.jobs"' in caplog.text


def test_a_missing_topic_for_dead_letters_is_created_again(own_office):
    plain_queue(own_office).close()
    own_office.admin.delete_topic(topic := f"dlq.{own_office.group}")
    eventually(lambda: topic not in own_office.admin.list_topics())
    plain_queue(own_office)
    eventually(lambda: topic in own_office.admin.list_topics())


def test_a_user_without_the_rights_is_told_what_the_group_lacks(caplog):
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:

        def warnings_for(group, *operations):
            caplog.clear()
            for operation in operations:
                cluster.allow("ann", operation, group=group)
            cluster.queue("mails", group=group, user="ann").close()
            return caplog.text

        said = warnings_for("first", "read", "describe_configs")
        assert "without a delay, and has no dead letters" in said
        assert "ALTER_CONFIGS on group first" in said
        said = warnings_for("second", "read", "alter_configs")
        assert "has no dead letters" in said and "dlq.second" in said
        assert "without a delay" not in said

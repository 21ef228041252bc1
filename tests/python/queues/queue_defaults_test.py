"""The settings that a group gets without asking, and when a queue refuses to start."""

import pytest

import pabal
from pabal import errors
from pabal._queues import defaults
from python.queues.queue_setup import drain, take
from support.clients_world import eventually, fresh

DELAY = "share.release.backoff.mode"
ISOLATION = "share.isolation.level"
TOPIC = "errors.deadletterqueue.topic.name"
WAIVERS = {
    "since": "latest",
    "dead_letters": False,
    "isolation_level": "read_uncommitted",
    "retry_delay": 0,
}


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


@pytest.mark.parametrize("is_reset", [False, True])
def test_a_group_gets_no_aborted_jobs(cluster, own_office, is_reset):
    if is_reset:
        cluster.group(own_office.group).reset(own_office.topic, to="earliest", share=True)
    with cluster.producer(transactional_id=fresh()) as producer:
        producer.begin_transaction()
        producer.send(own_office.topic, "aborted").result()
        producer.abort_transaction()
    own_office.send("tea")
    assert drain(plain_queue(own_office)) == [("tea", 1)]


def test_an_existing_group_gets_only_what_keeps_its_jobs(cluster, own_office):
    own_office.send("tea")
    cluster.group(own_office.group).reset(own_office.topic, to="earliest", share=True)
    take(plain_queue(own_office))[0].reject("no address")
    assert own_office.reasons(1) == {"tea": "no address"}
    assert DELAY not in own_office.settings()


def test_a_group_that_was_set_up_without_them_stays_so(own_office):
    own_office.queue(retry_delay=0, dead_letters=False).close()
    plain_queue(own_office)
    assert (own_office.settings().get(DELAY), own_office.settings()[TOPIC]) == (None, "")
    assert f"dlq.{own_office.group}" not in own_office.admin.list_topics()


@pytest.mark.parametrize(
    ("arguments", "name", "value"),
    [
        ({"retry_delay": 60}, DELAY, "fixed"),
        ({"retry_delay": 0}, DELAY, None),
        ({"dead_letters": "dlq.other"}, TOPIC, "dlq.other"),
        ({"dead_letters": False}, TOPIC, ""),
        ({"isolation_level": "read_uncommitted"}, ISOLATION, "read_uncommitted"),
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


def test_a_group_whose_name_fits_no_topic_is_refused(cluster, own_office):
    group = f"{fresh()} and more"
    with pytest.raises(ValueError, match=r'dead_letters="dlq.jobs".* dead_letters=False'):
        cluster.queue(own_office.topic, group=group)
    cluster.queue(own_office.topic, group=group, dead_letters=False).close()


def test_a_missing_topic_for_dead_letters_is_created_again(own_office):
    plain_queue(own_office).close()
    own_office.admin.delete_topic(topic := f"dlq.{own_office.group}")
    eventually(lambda: topic not in own_office.admin.list_topics())
    plain_queue(own_office)
    eventually(lambda: topic in own_office.admin.list_topics())


def test_brokers_without_dead_letters_need_the_workers_consent():
    with pabal.Cluster(like_kafka="4.2") as cluster:
        cluster.create_topic("mails").write(["tea"])
        with pytest.raises(errors.UnsupportedVersionError, match=r"Kafka 4\.4.*dead_letters=False"):
            cluster.queue("mails", group="senders")
        with cluster.queue("mails", group="senders", dead_letters=False) as queue:
            assert drain(queue) == [("tea", 1)]


@pytest.fixture(scope="module")
def secured():
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        cluster.create_topic("mails").write(["tea"])
        cluster.allow("ann", "read", topic="mails")
        yield cluster


def group_with(cluster, *operations):
    group = fresh()
    for operation in ("read", *operations):
        cluster.allow("ann", operation, group=group)
    return group


@pytest.mark.parametrize(
    ("rights", "arguments", "message"),
    [
        ((), {}, "would skip .* DESCRIBE_CONFIGS on group"),
        ((), {"dead_letters": False}, "would skip .* DESCRIBE_CONFIGS on group"),
        (
            (),
            {**WAIVERS, "dead_letters": None},
            "would drop .* DESCRIBE_CONFIGS on group .* dead_letters=False",
        ),
        (("describe_configs",), {}, "would drop .* ALTER_CONFIGS on group .* dead_letters=False"),
        (("describe_configs",), {"dead_letters": False}, "would skip .* ALTER_CONFIGS on group"),
        *(
            (rights, WAIVERS | {name: None}, message)
            for rights in [(), ("describe_configs",)]
            for name, message in [
                ("isolation_level", 'would run .* aborted .* isolation_level="read_uncommitted"$'),
                ("retry_delay", "would retry .* retry_delay=0$"),
            ]
        ),
        (("alter_configs",), {}, r"would drop .* on topic dlq\..* dead_letters=False"),
    ],
)
def test_a_worker_that_would_skip_or_drop_jobs_is_refused(secured, rights, arguments, message):
    group = group_with(secured, *rights)
    with pytest.raises(errors.KafkaError, match=message):
        secured.queue("mails", group=group, user="ann", **arguments)
    assert f"dlq.{group}" not in secured.topics()


@pytest.mark.parametrize("rights", [(), ("describe_configs",)])
def test_a_worker_with_few_rights_starts_in_a_group_that_is_set_up(secured, rights):
    group = group_with(secured, *rights)
    secured.queue("mails", group=group).close()
    with secured.queue("mails", group=group, user="ann") as queue:
        take(queue)[0].reject()
    assert secured.topic(f"dlq.{group}").wait_for(1).values == ["tea"]


@pytest.mark.parametrize("rights", [(), ("describe_configs",)])
def test_a_worker_that_accepts_all_risks_needs_no_further_right(secured, rights):
    group = group_with(secured, *rights)
    with secured.queue("mails", group=group, user="ann", **WAIVERS) as queue:
        assert drain(queue) == []


def test_an_existing_group_does_not_skip_the_jobs_of_a_further_topic(secured):
    group = group_with(secured, "describe_configs")
    secured.group(group).reset(secured.create_topic(fresh()), to="earliest", share=True)
    with pytest.raises(errors.KafkaError, match=r"would skip .* ALTER_CONFIGS on group"):
        secured.queue("mails", group=group, user="ann", dead_letters=False)


def test_another_worker_may_set_the_group_up_during_the_start(own_office, monkeypatch):
    def after_another(*arguments, **options):
        monkeypatch.undo()
        plain_queue(own_office).close()
        return defaults.give(*arguments, **options)

    own_office.send("tea")
    monkeypatch.setattr(defaults, "give", after_another)
    assert take(plain_queue(own_office))[0].value == b"tea"

"""The arguments of a queue, and the settings that they give its group."""

import threading

import pytest

import pabal
from pabal import errors
from python.queues.queue_setup import Office, drain, take
from support.clients_world import PATIENCE, eventually


def test_a_new_group_gets_its_settings(office):
    office.queue(tries=3, dead_letters=True, retry_delay=0)
    assert office.settings() == {
        "share.auto.offset.reset": "earliest",
        "share.isolation.level": "read_committed",
        "share.delivery.count.limit": "3",
        "errors.deadletterqueue.topic.name": f"dlq.{office.group}",
        "errors.deadletterqueue.copy.record.enable": "true",
    }


@pytest.mark.parametrize(
    "arguments", [{"tries": 4}, {"dead_letters": False}, {"dead_letters": "dlq.other"}]
)
def test_a_setting_of_the_group_is_not_overruled(office, arguments):
    office.queue(tries=3, dead_letters=True)
    before = office.settings()
    with pytest.raises(
        errors.InvalidConfigError, match=r"conflicts with .* pabal config set group"
    ):
        office.queue(**arguments)
    assert office.settings() == before


def test_a_worker_without_arguments_follows_the_group(office):
    office.queue(tries=2, dead_letters=True)
    office.send("bad")
    office.queue().run(lambda job: job.release("again"), until_empty=True)
    assert office.reasons(1) == {"bad": "again"}


def test_adding_a_setting_to_an_existing_group_is_logged(office, caplog):
    office.send("tea")
    take(office.queue())
    office.queue(tries=7)
    assert "tries=7 sets share.delivery.count.limit=7 for all workers" in caplog.text


def test_a_running_worker_follows_new_tries_and_dead_letters(own_office):
    own_office.send("tea")
    queue = own_office.queue(tries=2, dead_letters=False)
    take(queue)[0].release()
    (job,) = take(queue)
    own_office.admin.alter_configs("group", own_office.group, {"share.delivery.count.limit": 3})
    own_office.queue(dead_letters=True)
    job.release()
    take(queue)[0].release("for the third time")
    assert own_office.reasons(1) == {"tea": "for the third time"}


def test_a_job_with_one_try_is_not_repeated(own_office):
    own_office.send(*"abcd")
    together = threading.Barrier(4, timeout=PATIENCE)

    def work(job):
        together.wait()
        job.release(f"try {job.delivery_count}")

    own_office.queue(tries=1).run(work, concurrency=4, until_empty=True)
    assert own_office.reasons(4) == dict.fromkeys("abcd", "try 1")


@pytest.mark.parametrize(("first", "second"), [(1, 3), (3, 1)])
def test_one_try_conflicts_with_several(own_office, first, second):
    own_office.queue(tries=first)
    with pytest.raises(errors.InvalidConfigError, match=f"tries={second} conflicts .*retries"):
        own_office.queue(tries=second)


def test_limits_of_the_brokers_are_reported(office):
    with pytest.raises(errors.InvalidConfigError, match=r"tries=11.*10"):
        office.queue(tries=11)
    assert office.settings() == {}


def test_the_name_of_a_consumer_group_is_refused(office):
    office.admin.alter_group_offsets(office.group, {(office.topic, 0): 0})
    with pytest.raises(errors.InvalidGroupIdError, match="a queue needs a share group"):
        office.queue(tries=3)
    assert office.settings() == {}


def test_a_topic_that_the_brokers_would_not_write_to_is_refused(office):
    with pytest.raises(errors.InvalidConfigError, match=r"dlq\."):
        office.queue(dead_letters="failed-mails")


@pytest.mark.reference
def test_apache_kafka_has_no_retry_delay(kafka_broker, caplog):
    with Office(kafka_broker.bootstrap_servers) as office:
        with pytest.raises(errors.UnsupportedVersionError, match="retry_delay=2 needs the group"):
            office.queue(retry_delay=2, dead_letters=True)
        assert office.settings() == {}
        office.send("tea")
        (job,) = take(office.queue(retry_delay=None))
        assert "retries failed jobs at once, without a delay" in caplog.text
        with pytest.raises(errors.UnsupportedVersionError, match="delay"):
            job.release(delay=5)
        job.reject("no address")
        assert office.reasons(1) == {"tea": "no address"}


@pytest.mark.parametrize(
    ("arguments", "error", "message"),
    [
        ({"group": ""}, ValueError, "group must not be empty"),
        ({"group": None}, TypeError, "group must be a str"),
        ({"tries": 0}, ValueError, "tries must be between"),
        ({"tries": "5"}, TypeError, "tries must be an integer"),
        ({"retry_delay": -1}, ValueError, "retry_delay must be 0 or more"),
        ({"retry_delay": float("inf")}, ValueError, "between 1 ms and 24 days"),
        ({"max_retry_delay": 5}, ValueError, "needs a retry_delay"),
        ({"retry_delay": 5, "max_retry_delay": 2}, ValueError, "at least retry_delay"),
        ({"job_timeout": 0}, ValueError, "job_timeout must be more than 0"),
        ({"dead_letters": 1}, TypeError, "dead_letters must be True, False or a topic"),
        ({"dead_letters": "mails"}, ValueError, "one of the queue's own topics"),
        ({"dead_letters": True, "group": "a b"}, ValueError, "name a topic"),
        ({"auto_offset_reset": "none"}, ValueError, "one of earliest, latest"),
        ({"isolation_level": "all"}, ValueError, "one of read_uncommitted"),
        ({"value_deserializer": "yaml"}, TypeError, "must be a callable"),
        ({"trys": 3}, TypeError, "no setting 'trys'; did you mean tries"),
    ],
)
def test_invalid_arguments_are_refused(cluster, arguments, error, message):
    with pytest.raises(error, match=message):
        cluster.queue("mails", **{"group": "senders", **arguments})


def test_a_worker_needs_only_the_right_to_read(caplog):
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        cluster.create_topic("mails")
        with cluster.producer() as producer:
            producer.send_many("mails", [b"good", b"bad"]).result()
        cluster.queue("mails", group="senders", dead_letters=True).close()
        cluster.allow("ann", "read", group="senders")
        with (
            cluster.queue("mails", group="senders", user="ann") as queue,
            pytest.raises(errors.TopicAuthorizationFailedError, match="on topic mails"),
        ):
            queue.poll(20)
        assert "DESCRIBE_CONFIGS on group senders" in caplog.text
        with pytest.raises(errors.GroupAuthorizationFailedError):
            cluster.queue("mails", group="senders", user="ann", tries=3)

        cluster.allow("ann", "read", topic="mails")
        with cluster.queue("mails", group="senders", user="ann") as queue:
            take(queue)[0].reject()
            assert drain(queue) == [("bad", 1)]
        eventually(lambda: cluster.topic("dlq.senders").offsets() == ((0, 1),))

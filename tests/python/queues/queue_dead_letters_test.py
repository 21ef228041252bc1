"""Bad jobs cost only themselves, and end in the dead letters, from where they can be sent back."""

import threading

import pytest

import pabal
from pabal.serializers import RegistryUnavailableError
from python.queues.queue_setup import drain, in_thread, take, tried
from support.clients_world import PATIENCE, eventually, fresh


def test_each_kind_of_bad_job_becomes_a_dead_letter_with_its_reason(office):
    office.send("1", "not a number", "2", "0", "3", "-1", "4")
    end, done = threading.Event(), []
    office.callback(end.set)

    def work(job):
        if job.value < 0:
            end.wait()
        done.append((12 // job.value, job.delivery_count))

    queue = office.queue(tries=2, dead_letters=True, job_timeout=0.5, value_deserializer=int)
    queue.run(work, until_empty=True)
    assert sorted(done) == [(3, 1), (4, 1), (6, 1), (12, 1)]
    reasons = office.reasons(3)
    assert "at offset 1 cannot be deserialized: ValueError: invalid" in reasons["not a number"]
    assert reasons["0"].startswith("ZeroDivisionError: ")
    assert reasons["-1"] == "it ran longer than job_timeout, 0.5 s"


def test_a_letter_has_the_same_headers_as_one_of_the_brokers(office):
    for value in (b"rejected", b"abandoned"):
        office.producer.send(office.topic, value, key=b"k", headers=[("trace", b"7")]).result()
    queue = office.queue(tries=2, dead_letters=True)
    rejected, abandoned = take(queue, 2)
    rejected.reject("no address")
    abandoned.release()
    queue.flush()
    take(queue)
    queue.close()
    own, brokers = office.letters(2)

    def headers(offset, count, message):
        facts = {"topic": office.topic, "partition": 0, "offset": offset, "group": office.group}
        facts |= {"delivery.count": count, "message": message}
        return {f"__dlq.errors.{name}": str(fact).encode() for name, fact in facts.items()}

    assert (own.key, own.value, brokers.key, brokers.value) == (
        b"k",
        b"rejected",
        b"k",
        b"abandoned",
    )
    assert dict(own.headers) == {"trace": b"7", **headers(0, 1, "no address")}
    exceeded = headers(1, 2, "Offset delivery count exceeded the threshold.")
    assert dict(brokers.headers).items() >= exceeded.items()

    queue = office.queue()
    assert (queue.redrive(), queue.redrive()) == (2, 0)
    again = take(queue, 2)
    assert tried(again) == [("rejected", 1), ("abandoned", 1)]
    assert [(job.key, job.headers) for job in again] == [(b"k", [("trace", b"7")])] * 2


def test_a_loop_that_hangs_gives_up_its_job_and_its_partitions(own_office, caplog):
    own_office.send("endless")
    (job,) = take(own_office.queue(job_timeout=0.1))
    eventually(lambda: not own_office.admin.describe_group(own_office.group).members)
    assert drain(own_office.queue()) == [("endless", 2)]
    job.accept()
    assert "could not be accepted: it ran longer than job_timeout, 0.1 s" in caplog.text


def test_a_worker_that_has_left_joins_again_when_it_polls(office):
    queue = office.queue(job_timeout=0.3)
    office.send("first")
    take(queue)[0].accept()
    eventually(lambda: not office.admin.describe_group(office.group).members)
    office.send("second")
    assert drain(queue) == [("second", 1)]


def test_a_queue_stops_at_a_job_that_is_too_large_for_a_letter(own_office):
    queue, topic = own_office.queue(), f"dlq.{own_office.group}"
    own_office.admin.alter_configs("topic", topic, {"max.message.bytes": 2000})
    own_office.send("tea " * 1000)
    with pytest.raises(pabal.errors.MessageTooLargeError, match=f"max.message.bytes of {topic}"):
        queue.run(lambda job: job.reject("no address"), until_empty=True)
    assert drain(own_office.queue()) == [("tea " * 1000, 1)]


def test_a_brokers_letter_says_that_its_job_was_too_large(own_office):
    queue, topic = own_office.queue(tries=1), f"dlq.{own_office.group}"
    own_office.admin.alter_configs("topic", topic, {"max.message.bytes": 2000})
    own_office.send("tea " * 1000)
    take(queue)
    queue.close()
    (letter,) = own_office.letters(1)
    assert (letter.key, letter.value) == (None, None)
    assert dict(letter.headers)["__dlq.errors.copy.omitted"] == b"too large"

    queue = own_office.queue()
    assert queue.redrive() == 1
    assert [(job.value, job.headers) for job in take(queue)] == [(b"tea " * 1000, [])]


def test_a_topic_that_is_deleted_while_a_worker_runs_is_created_again(own_office):
    own_office.send("tea", "mate")
    queue, topic = own_office.queue(), f"dlq.{own_office.group}"
    take(queue)[0].reject("first")
    queue.flush()
    own_office.admin.delete_topic(topic)
    take(queue)[0].reject("second")
    queue.flush()
    assert own_office.reasons(1) == {"mate": "second"}
    assert own_office.admin.describe_configs("topic", topic)["retention.ms"].value == "-1"


def test_a_job_as_large_as_its_topic_allows_fits_into_a_letter(office):
    office.send("x" * 1_048_400)
    queue = office.queue(dead_letters=True)
    take(queue)[0].reject("long " * 2000)
    (reason,) = office.reasons(1).values()
    assert reason.endswith("long ... (10,000 characters)")


def test_a_registry_that_is_down_costs_no_try(own_office):
    failures = [RegistryUnavailableError("no answer")]

    def deserialize(data):
        if failures:
            raise failures.pop()
        return data

    own_office.send("tea")
    queue = own_office.queue(dead_letters=True, value_deserializer=deserialize)
    with pytest.raises(RegistryUnavailableError):
        queue.poll(PATIENCE)
    assert drain(queue) == [("tea", 1)]


def test_groups_may_share_an_existing_topic_for_their_letters(office, caplog):
    letters = f"dlq.{office.group}"
    office.admin.create_topic(letters, 2)
    office.producer.send(letters, b"no letter").result()
    office.send("tea")
    with pabal.Queue(office.servers, office.topic, group=fresh(), dead_letters=letters) as other:
        take(other)[0].reject()
    queue = office.queue(dead_letters=True)
    take(queue)[0].reject()
    assert queue.redrive(all_groups=True) == 1
    assert "1 record without the headers of a dead letter" in caplog.text


def test_redrive_ends_although_the_jobs_fail_again(own_office):
    own_office.send(*["bad"] * 600)
    queue = own_office.queue(dead_letters=True)
    for job in take(queue, 600):
        job.reject()
    running = in_thread(own_office.queue().run, lambda job: job.reject(), concurrency=4)
    assert queue.redrive() == 600
    assert not running.done()


def test_redrive_reads_the_job_of_a_letter_without_a_copy(own_office, caplog):
    own_office.queue(dead_letters=True).close()
    no_copies = {"errors.deadletterqueue.copy.record.enable": False}
    own_office.admin.alter_configs("group", own_office.group, no_copies)
    eventually(lambda: "false" in own_office.settings().values())
    own_office.send("deleted", "secret")
    queue = own_office.queue()
    for job in take(queue, 2):
        job.reject()
    assert [letter.value for letter in own_office.letters(2)] == [None, None]
    own_office.admin.delete_records({(own_office.topic, 0): 1})
    assert queue.redrive() == 1
    assert "1 record without a copy of the original" in caplog.text
    assert drain(queue) == [("secret", 1)]

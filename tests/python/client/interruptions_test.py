"""After an interruption at any step, what a client says agrees with what the brokers have."""

import asyncio
import os
import pickle
import random
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import pytest

import pabal
from pabal import errors
from pabal._client.consuming.consumer import poller_of
from pabal._client.producing.producer import core_of
from support.clients_world import PATIENCE, eventually, fresh
from support.interrupting import TimeLimitError, at_every_step
from support.seed import SEED

KINDS = (KeyboardInterrupt, TimeLimitError)


@pytest.fixture(scope="module", params=[2, 0], ids=["current", "not_finalized"])
def any_cluster(request):
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        admin.update_features({"transaction.version": request.param}, downgrade="safe")
        yield cluster


@pytest.fixture
def alarm():
    """Return a function with which any thread makes a handler raise in the main thread."""

    def raise_limit(*_):
        raise TimeLimitError

    previous = signal.signal(signal.SIGUSR1, raise_limit)
    yield partial(os.kill, os.getpid(), signal.SIGUSR1)
    signal.signal(signal.SIGUSR1, previous)


@pytest.fixture
def ctrl_c():
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield partial(os.kill, os.getpid(), signal.SIGINT)
    signal.signal(signal.SIGINT, previous)


def visible(cluster, topic, last="end"):
    """Return the committed values before ``last``."""

    def values():
        with cluster.consumer(topic, isolation_level="read_committed") as reader:
            return [record.value.decode() for record in reader.read()]

    eventually(lambda: last in values())
    return values()[:-1]


def outcome_of(end):
    """Return whether a commit or an abort says that it is committed; None if it does not say."""
    try:
        end()
    except errors.InvalidTxnStateError:
        return end.__name__ == "abort_transaction"
    except RuntimeError as error:
        if "can only be aborted" in str(error):
            return outcome_of(end.__self__.abort_transaction)
        assert "no transaction is open" in str(error)
        return None
    return end.__name__ == "commit_transaction"


class Till:
    """Writes a record and an offset in each transaction, and keeps what it was told."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.name = cluster.create_topic(fresh(), partitions=1).name
        self.producer = cluster.producer(transactional_id=self.name, linger_ms=0)
        self.consumer = cluster.consumer(
            group=self.name, enable_auto_commit=False, isolation_level="read_committed"
        )
        self.last_complete = None  # The last transaction that has got its record and its offset.
        self.told = []  # For each transaction: the outcome, the group's offset, and the cause.
        with self.producer.transaction():
            self.producer.partitions_for(self.name)

    def work(self):
        number = len(self.told)
        self.producer.send(self.name, str(number))
        self.producer.send_offsets(self.consumer, {(self.name, 0): number + 1})
        self.last_complete = number

    def by_calls(self):
        self.producer.begin_transaction()
        self.work()
        self.producer.commit_transaction()

    def in_block(self):
        with self.producer.transaction():
            self.work()

    def note(self, outcome, cause):
        stored = self.consumer.committed((self.name, 0))
        self.told.append((outcome, stored and stored.offset, cause))

    def check(self):
        with self.producer, self.consumer, self.producer.transaction():
            self.producer.send(self.name, "end")
        values = visible(self.cluster, self.name)
        assert len(values) == len(set(values))
        for number, (outcome, offset, cause) in enumerate(self.told):
            assert (str(number) in values) == (offset == number + 1), cause
            assert outcome in (None, str(number) in values), cause
        assert {True, False} <= {outcome for outcome, _, _ in self.told}


def begin_and_abort(producer):
    producer.begin_transaction(PATIENCE)
    producer.abort_transaction()


@pytest.mark.parametrize("style", ["by_calls", "in_block"])
def test_a_transaction_that_is_interrupted_at_any_step(any_cluster, style):
    till, choices = Till(any_cluster), random.Random(SEED)
    ends = [till.producer.commit_transaction, till.producer.abort_transaction]
    with ThreadPoolExecutor(1) as other_thread:
        for interruption in at_every_step():
            interruption.kind = choices.choice(KINDS)
            try:
                with interruption.armed():
                    getattr(till, style)()
            except KINDS as error:
                assert type(error) is interruption.kind
                is_complete = till.last_complete == len(till.told)
                outcome = outcome_of(choices.choice(ends) if is_complete else ends[1])
            else:
                assert interruption.place is None, f"swallowed: {interruption}"
                outcome = True
            till.note(outcome, interruption)
            if style == "by_calls":  # An interruption can keep a block's exit from running.
                other_thread.submit(begin_and_abort, till.producer).result()
    till.check()


def test_an_abort_that_is_interrupted_too(any_cluster):
    till, choices = Till(any_cluster), random.Random(SEED)
    ends = [till.producer.commit_transaction, till.producer.abort_transaction]
    for has_arrived in False, True:
        for interruption in at_every_step():
            till.producer.begin_transaction()
            till.work()
            if has_arrived:
                fault = any_cluster.lose_response("EndTxn", times=None)
            else:
                fault = any_cluster.fail("EndTxn", error="ConcurrentTransactions")
            till.producer.flush()
            with fault:
                with pytest.raises(errors.KafkaError, match="outcome is unknown"):
                    till.producer.commit_transaction(0.01)
                fault.wait()  # On a busy machine, the request arrives after the call has ended.
            outcome = None
            with suppress(KeyboardInterrupt), interruption.armed():
                outcome = outcome_of(ends[1])
            if outcome is None and (outcome := outcome_of(choices.choice(ends))) is False:
                outcome_of(ends[1])
            till.note(outcome, interruption)
    till.check()


@pytest.mark.parametrize("request_name", ["Produce", "TxnOffsetCommit", "EndTxn"])
def test_a_signal_while_a_request_is_under_way(any_cluster, alarm, request_name):
    till = Till(any_cluster)
    till.in_block()
    till.note(True, "undisturbed")
    till.producer.begin_transaction()
    till.note(outcome_of(till.producer.abort_transaction), "empty")
    for hold in any_cluster.before, any_cluster.after:
        for work in till.by_calls, till.in_block:
            has_raised = threading.Event()

            def interrupt(has_raised=has_raised):
                alarm()
                has_raised.wait(0.2)  # A block waits for the answer before it raises.

            with hold(request_name, do=interrupt), pytest.raises(TimeLimitError):
                try:
                    work()
                finally:
                    has_raised.set()
            outcome = outcome_of(till.producer.abort_transaction)
            assert bool(outcome) == (request_name == "EndTxn")
            till.note(outcome, (hold, work))
    till.check()


def test_an_interrupted_first_begin_cannot_fence_the_next_transaction(cluster, alarm):
    name = cluster.create_topic(fresh(), partitions=1).name
    with cluster.producer(transactional_id=name, retry_backoff_ms=200) as producer:
        with (
            cluster.before("InitProducerId", do=alarm),
            cluster.fail("InitProducerId", error="ConcurrentTransactions", times=1) as refusal,
        ):
            with pytest.raises(TimeLimitError):
                producer.begin_transaction()
            refusal.wait()  # The call may end while the request is still held.
        with producer.transaction():
            producer.send(name, "tea").result()
            eventually(lambda: len(cluster.requests("InitProducerId", transactional_id=name)) > 2)
            producer.send(name, "end")
    assert visible(cluster, name) == ["tea"]


@pytest.mark.parametrize("is_open", [True, False])
def test_an_abort_in_an_except_block_keeps_ctrl_c(cluster, ctrl_c, is_open):
    name = cluster.create_topic(fresh(), partitions=1).name
    with (
        cluster.producer(transactional_id=name) as producer,
        pytest.raises(KeyboardInterrupt) as raised,
    ):
        try:
            if not is_open:
                raise KeyboardInterrupt
            producer.begin_transaction()
            producer.send(name, "tea")
            with cluster.delay_response("EndTxn", 0.2), cluster.after("EndTxn", do=ctrl_c):
                producer.commit_transaction()
        except BaseException:
            producer.abort_transaction()
            raise
    expected = errors.InvalidTxnStateError if is_open else RuntimeError
    assert isinstance(raised.value, expected)
    assert type(pickle.loads(pickle.dumps(raised.value))) is expected


def test_a_block_and_a_close_say_that_an_interrupted_commit_has_succeeded(cluster, alarm, caplog):
    name = cluster.create_topic(fresh(), partitions=1).name
    with cluster.producer(transactional_id=name) as producer, cluster.delay_response("EndTxn", 0.2):
        with (
            pytest.raises(TimeLimitError),
            cluster.after("EndTxn", do=alarm),
            producer.transaction(),
        ):
            producer.send(name, "tea")
        producer.begin_transaction()
        producer.send(name, "end")
        with pytest.raises(TimeLimitError), cluster.after("EndTxn", do=alarm):
            producer.commit_transaction()
    assert caplog.text.count("the transaction is committed") == 2
    assert visible(cluster, name) == ["tea"]


def test_fencing_does_not_deny_an_unanswered_commit(cluster):
    name = cluster.create_topic(fresh(), partitions=1).name
    with cluster.producer(transactional_id=name) as producer:
        producer.begin_transaction()
        producer.send(name, "tea").result()
        with cluster.lose_response("EndTxn", times=None):
            with pytest.raises(errors.KafkaError):
                producer.commit_transaction(0.3)
            eventually(lambda: cluster.requests("EndTxn", transactional_id=name))
        with cluster.producer(transactional_id=name) as heir, heir.transaction():
            heir.send(name, "end")
        for end in producer.commit_transaction, producer.abort_transaction:
            with pytest.raises(errors.KafkaError, match="may have been committed"):
                end()
    assert visible(cluster, name) == ["tea"]


@pytest.mark.parametrize("is_block", [False, True])
async def test_a_cancelled_task_learns_its_own_outcome(cluster, is_block):
    name, told = cluster.create_topic(fresh(), partitions=1).name, {}
    loop = asyncio.get_running_loop()
    begun = {"tea": asyncio.Event(), "end": asyncio.Event()}

    async def bill(value):
        try:
            if is_block:
                async with producer.transaction():
                    begun[value].set()
                    await producer.send(name, value)
            else:
                await producer.begin_transaction()
                begun[value].set()
                await producer.send(name, value)
                await producer.commit_transaction()
            told[value] = True
        except asyncio.CancelledError:
            await asyncio.wait_for(begun["end"].wait(), 30)
            with pytest.raises(errors.InvalidTxnStateError, match="succeeded after all"):
                await producer.abort_transaction()
            told[value] = "cancelled, but committed"

    async with cluster.aio.producer(transactional_id=name) as producer:
        first, second = (asyncio.create_task(bill(value)) for value in ("tea", "end"))
        cancel = partial(loop.call_soon_threadsafe, first.cancel)
        with cluster.delay_response("EndTxn", 0.1), cluster.before("EndTxn", do=cancel):
            await asyncio.gather(first, second)
    assert told == {"tea": "cancelled, but committed", "end": True}
    assert visible(cluster, name) == ["tea"]


def test_ctrl_c_in_asyncio_survives_an_abort(cluster, ctrl_c):
    name = cluster.create_topic(fresh(), partitions=1).name

    async def main():
        async with cluster.aio.producer(transactional_id=name) as producer:
            try:
                await producer.begin_transaction()
                await producer.send(name, "end")
                await producer.commit_transaction()
            except BaseException:
                await producer.abort_transaction()
                raise

    with (
        cluster.delay_response("EndTxn", 0.2),
        cluster.before("EndTxn", do=ctrl_c),
        pytest.raises(KeyboardInterrupt),
    ):
        asyncio.run(main())
    assert visible(cluster, name) == []


def test_a_look_up_does_not_overtake_an_interrupted_commit(cluster, alarm):
    name = cluster.create_topic(fresh(), partitions=1).name
    with cluster.consumer(group=name, retry_backoff_ms=300) as consumer:
        consumer.commit({(name, 0): 1})
        with (
            cluster.before("OffsetCommit", do=alarm),
            cluster.fail("OffsetCommit", error="CoordinatorLoadInProgress", times=1) as refusal,
        ):
            with pytest.raises(TimeLimitError):
                consumer.commit({(name, 0): 2})
            refusal.wait()  # The call may end while the request is still held.
        assert consumer.committed((name, 0)).offset == 2


@pytest.mark.parametrize("wait", [True, False])
def test_a_commit_that_is_interrupted_at_any_step_is_made_up_for_at_the_close(cluster, wait):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"] * 3)
    with cluster.admin() as admin:
        for interruption in at_every_step():
            with cluster.consumer(group=(group := fresh()), since="earliest") as consumer:
                consumer.assign([(topic.name, 0)])
                assert len(list(consumer.read())) == 3
                with suppress(KeyboardInterrupt), interruption.armed():
                    consumer.commit(wait=wait)
                consumer.poll()
            assert admin.list_group_offsets(group) == {(topic.name, 0): 3}, interruption


@pytest.mark.parametrize("share", [0.2, pytest.param(1, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("ending", ["close", "unsubscribe"])
def test_the_end_of_a_consumer_raises_every_interruption(cluster, ending, share):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"])
    for interruption in at_every_step([TimeLimitError], share=share):
        consumer = cluster.consumer(group=fresh(), since="earliest")
        consumer.assign([(topic.name, 0)])
        list(consumer.read())
        try:
            with interruption.armed():
                getattr(consumer, ending)()
            assert interruption.place is None, f"swallowed: {interruption}"
        except TimeLimitError:
            pass
        consumer.close()
        with pytest.raises(RuntimeError, match="closed"):
            poller_of(consumer).core.assignment()


def test_a_producer_is_closed_after_an_interruption_at_any_step(cluster):
    name = cluster.create_topic(fresh(), partitions=1).name
    for interruption in at_every_step(KINDS):
        producer = cluster.producer()
        producer.send(name, "tea")
        try:
            with interruption.armed():
                producer.close()
            assert interruption.place is None, f"swallowed: {interruption}"
        except KINDS as error:
            assert type(error) is interruption.kind, interruption
        producer.close()
        assert core_of(producer).stopped, interruption


def test_a_handler_may_close_a_consumer_during_its_run(cluster):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"] * 5)
    consumer = cluster.consumer(topic, group=topic.name, since="earliest")
    handled = []

    def handle(record):
        handled.append(record.offset)
        if record.offset == 4:
            os.kill(os.getpid(), signal.SIGUSR1)

    previous = signal.signal(signal.SIGUSR1, lambda *_: consumer.close())
    try:
        consumer.run(handle)
    finally:
        signal.signal(signal.SIGUSR1, previous)
    with cluster.admin() as admin:
        assert admin.list_group_offsets(topic.name) == {(topic.name, 0): len(handled)}
        assert not admin.describe_group(topic.name).members


def test_an_interrupted_write_does_not_deny_its_rows(cluster, alarm, caplog):
    topic = cluster.create_topic(fresh(), partitions=1)
    with (
        cluster.delay_response("Produce", 0.2),
        cluster.after("Produce", do=alarm),
        pytest.raises(TimeLimitError),
    ):
        topic.write(["tea"], client_id="till")
    assert "(after 1 row had been sent); every sent row has arrived" in caplog.text
    assert topic.read().values == ["tea"]


def test_an_unanswered_write_does_not_deny_its_rows(cluster):
    topic = cluster.create_topic(fresh(), partitions=1)
    with (
        cluster.lose_response("Produce", times=None),
        pytest.raises(errors.KafkaError, match="may have been written"),
    ):
        topic.write(["tea"], client_id="till", delivery_timeout_ms=3000, request_timeout_ms=2000)
    assert topic.read().values == ["tea"]


def test_a_refused_retry_does_not_deny_a_commit_without_an_answer(cluster):
    topic = cluster.create_topic(fresh()).name
    with cluster.consumer(group=(group := fresh()), enable_auto_commit=False) as consumer:
        consumer.assign([(topic, 0)])
        with (
            cluster.lose_response("OffsetCommit", group=group),
            cluster.fail("OffsetCommit", error=errors.GroupAuthorizationFailedError, group=group),
            pytest.raises(errors.GroupAuthorizationFailedError) as refusal,
        ):
            consumer.commit({(topic, 0): 7})
        assert consumer.committed((topic, 0)).offset == 7
    assert "an earlier attempt got no answer, and may have succeeded" in str(refusal.value)


def test_begin_names_the_failure_of_the_last_transaction(cluster):
    topic, name = cluster.create_topic(fresh()).name, fresh()
    with cluster.producer(transactional_id=name) as zombie:
        zombie.begin_transaction()
        zombie.send(topic, "old").result(PATIENCE)
        with cluster.producer(transactional_id=name) as newer:
            newer.begin_transaction()
        for end in zombie.commit_transaction, zombie.abort_transaction:
            with pytest.raises(errors.ProducerFencedError):
                end()
            with pytest.raises(RuntimeError, match=r"has failed.*create a new producer"):
                zombie.begin_transaction()


def test_tasks_may_share_the_object_of_a_transaction_block(cluster):
    topic = cluster.create_topic(fresh()).name

    async def main():
        async with cluster.aio.producer(transactional_id=fresh()) as producer:
            block = producer.transaction(PATIENCE)

            async def send(value):
                async with block:
                    await producer.send(topic, value)

            await asyncio.gather(*map(send, ["a", "b", "end"]))

    asyncio.run(main())
    assert visible(cluster, topic) == ["a", "b"]


def test_threads_may_share_the_object_of_a_transaction_block(cluster):
    topic = cluster.create_topic(fresh()).name
    with cluster.producer(transactional_id=fresh()) as producer, ThreadPoolExecutor(1) as pool:
        block = producer.transaction(PATIENCE)

        def send_last():
            with block:
                producer.send(topic, "end")

        with block:
            producer.send(topic, "a")
            waiting = pool.submit(send_last)
            eventually(lambda: len(producer._transactions.turns._line) == 2)
        waiting.result()
    assert visible(cluster, topic) == ["a"]

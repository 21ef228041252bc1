"""Random histories of a group whose consumers have the default settings, against a model.

Whatever happens, each committed record that still exists is handled, and no aborted one is.
"""

import asyncio
import itertools
import random
import sys
from contextlib import suppress

import pytest

from pabal._client.consuming.consumer import poller_of
from support.clients_world import PATIENCE, fresh
from support.seed import seeds

ENDINGS = ["break", "caught error", "retry", "error", "exit", "interrupt", "crash"]


class WorkError(Exception):
    pass


class CrashError(BaseException):
    pass


class History:
    """A topic, what was written to it, and what its group has handled."""

    def __init__(self, cluster, seed):
        self.cluster, self.dice = cluster, random.Random(seed)
        self.topic = cluster.create_topic(fresh(), partitions=1)
        self.producer = cluster.producer(transactional_id=self.topic.name)
        self.owed, self.aborted, self.handled = {}, set(), set()
        self.steps = []
        self._values = map(b"%d".__mod__, itertools.count())

    def write(self, is_committed=True):
        self.producer.begin_transaction()
        sent = {}
        for value in itertools.islice(self._values, self.dice.randrange(1, 8)):
            partition = self.dice.randrange(self.topic.partitions)
            sent[value] = self.producer.send(self.topic, value, partition=partition).result()
        if is_committed:
            self.producer.commit_transaction()
            self.owed |= sent
        else:
            self.producer.abort_transaction()
            self.aborted.update(sent)

    def abort(self):
        self.write(is_committed=False)

    def grow(self):
        self.topic.add_partitions(self.topic.partitions + 1)
        self.write()

    def expire(self):
        """Delete the records before one that the group has yet to handle, as retention does."""
        if unhandled := [at for value, at in self.owed.items() if value not in self.handled]:
            first = self.dice.choice(unhandled)
            with self.cluster.admin() as admin:
                admin.delete_records({(self.topic.name, first.partition): first.offset})
            self.owed = {
                value: at
                for value, at in self.owed.items()
                if at.partition != first.partition or at.offset >= first.offset
            }

    def consumer(self, clients):
        return clients.consumer(self.topic, group=self.topic.name)

    def worker(self, consumer, ending):
        """Return the work on a record, which says whether to go on. It ends at a random one."""
        left = self.dice.randrange(1, 4)

        def work(record):
            nonlocal left
            left -= 1
            if left or ending == "break":
                self.handled.add(record.value)
                return left > 0
            if ending == "exit":
                sys.exit(0)
            if ending == "crash":  # The group gets no last commit.
                poller_of(consumer).commits.are_automatic = False
            raise {"interrupt": KeyboardInterrupt, "crash": CrashError}.get(ending, WorkError)

        return work

    def serve(self):
        form = self.dice.choice([self._loop, self._read, self._polls, self._generator, self._task])
        ending = self.dice.choice(ENDINGS)
        self.steps.append(f"{form.__name__} with {ending}")
        for _ in range(6):  # A service that waits for records must find enough of them.
            if len(self.owed.keys() - self.handled) < 6:
                self.write()
        with suppress(WorkError, SystemExit, KeyboardInterrupt, CrashError):
            if form == self._task:
                asyncio.run(self._task(ending))
                return
            with self.consumer(self.cluster) as consumer:
                for attempt in ("caught error", "break") if ending == "retry" else (ending,):
                    with suppress(WorkError if attempt == "caught error" else ()):
                        form(consumer, self.worker(consumer, attempt))

    def _loop(self, records, work):
        for record in records:
            if not work(record):
                break

    def _read(self, consumer, work):
        self._loop(consumer.read(), work)

    def _generator(self, consumer, work):
        self._loop((record for record in consumer), work)

    def _polls(self, consumer, work):
        while True:
            for record in consumer.poll(PATIENCE):
                if not work(record):
                    return

    async def _task(self, ending):
        async with self.consumer(self.cluster.aio) as consumer:
            for attempt in ("caught error", "break") if ending == "retry" else (ending,):
                work = self.worker(consumer._blocking, attempt)
                with suppress(WorkError if attempt == "caught error" else ()):
                    async for record in consumer:
                        if not work(record):
                            break

    def check(self):
        with self.consumer(self.cluster) as consumer:
            consumer.run(lambda record: self.handled.add(record.value), until_empty=True)
        assert not self.owed.keys() - self.handled, self.steps
        assert not self.aborted & self.handled, self.steps


@pytest.mark.parametrize("seed", seeds(5, of=60))
def test_each_committed_record_is_handled_and_no_aborted_one(cluster, seed):
    history = History(cluster, seed)
    events = [history.write, history.abort, history.grow, history.expire]
    with history.producer:
        for _ in range(12):
            for event in history.dice.choices(events, k=2):
                history.steps.append(event.__name__)
                event()
            history.serve()
        history.check()

"""The schedule of a consumer's run, against a plain model."""

import random
from types import SimpleNamespace

import pytest

from pabal._client.consuming.feed import Chunk
from pabal._client.running.order import OrderedSchedule
from pabal._client.running.window import Batch
from support.seed import SEED

HANDLED = ("sending", "finished")


@pytest.fixture(autouse=True)
def large_batches(monkeypatch):
    monkeypatch.setattr("pabal._client.running.order.POLL_RECORDS", 3)


class History:
    """Keeps every record with its state, and finds the answers by searching them all."""

    def __init__(self, seed, order, size):
        self.random = random.Random(f"{SEED} {seed}")
        self.order, self.size, self.concurrency = order, size, self.random.choice([1, 2, 5])
        self.schedule = OrderedSchedule(order, self.concurrency, size)
        self.records, self.running, self.sending = [], [], []

    def before(self, record):
        """Returns the records that this one has to wait for."""
        has_key = self.order == "key" and record.key is not None
        return [
            earlier
            for earlier in self.records[: record.offset]
            if earlier.partition == record.partition
            and (self.order == "partition" or (has_key and earlier.key == record.key))
        ]

    def may_begin(self, record, batch=()):
        return record.state == "waiting" and all(
            earlier.state in HANDLED or earlier in batch for earlier in self.before(record)
        )

    def pick(self, items):
        return items.pop(self.random.randrange(len(items)))

    def add(self):
        partition, first = self.random.randrange(2), len(self.records)
        for offset in range(first, first + self.random.randint(1, 4)):
            record = SimpleNamespace(offset=offset, timestamp=0, leader_epoch=0, state="waiting")
            record.partition, record.key = partition, self.random.choice([None, b"", b"a"])
            self.records.append(record)
        self.schedule.add(Chunk(("t", partition), "id", self.records[first:], first), 0)

    def can_begin(self):
        for window in self.schedule.windows.values():
            self.schedule.offer_batches(window, 0)
        return self.schedule.can_begin()

    def begin(self):
        if self.can_begin() and (call := self.schedule.begin()):
            self.running.append(call)
            batch = records_of(call)
            assert all(self.may_begin(record, batch) for record in batch)
            assert 0 < len(batch) <= self.size
            mark(batch, "running")

    def begin_oldest(self):
        oldest = next(filter(self.may_begin, self.records), None)
        is_possible = oldest is not None and len(self.running) < self.concurrency
        count = len(self.running)
        self.begin()
        assert len(self.running) == count + is_possible
        assert not is_possible or oldest.state == "running"

    def walk(self):
        for call in self.running:
            if (record := next(call.later, None)) is not None:
                call.record.state, call.record = "finished", record
                assert self.may_begin(record)
                record.state = "running"

    def end(self, call, outcome, state):
        call.outcome = outcome
        mark(records_of(call), state)
        for _ in range(2):  # A call that was given up ends once more.
            self.schedule.end(call)

    def succeed(self):
        if self.running:
            call = self.pick(self.running)
            self.schedule.end_walk()
            self.sending.append((call.item, records_of(call)))
            self.end(call, "done", "sending")
            if self.size > 1:
                self.acknowledge()

    def fail(self):
        if self.running:
            call = self.pick(self.running)
            self.end(call, *(("split", "waiting") if call.item.count > 1 else ("delayed",) * 2))

    def retry(self):
        self.schedule.retry(0)
        mark([record for record in self.records if record.state == "delayed"], "waiting")

    def acknowledge(self):
        if self.sending:
            item, records = self.pick(self.sending)
            item.is_finished = True
            mark(records, "finished")

    def check_commits(self):
        self.schedule.end_walk()
        for (_, partition), window in self.schedule.windows.items():
            own = [record for record in self.records if record.partition == partition]
            first, ahead = window.advance(), window.finished() or ()
            unfinished = [record.offset for record in own if record.state != "finished"]
            assert ([first.offset] if first else []) == unfinished[:1]
            for record in own:
                may_skip = all(one.state == "finished" for one in [record, *self.before(record)])
                assert may_skip == (
                    not first or record.offset < first.offset or record.offset in ahead
                )

    def play(self):
        begin = self.begin_oldest if self.size == 1 else self.begin
        steps = [self.add, begin, self.succeed, self.acknowledge, self.fail, self.retry]
        for step in self.random.choices(steps, [4, 8, 6, 6, 3, 1], k=120):
            step()
            for _ in range(self.random.randrange(3)):
                self.random.choice([self.walk, self.walk, begin])()
            self.check_commits()

    def drain(self):
        while self.running or self.sending or self.can_begin():
            self.begin()
            self.succeed()
            self.acknowledge()
        self.check_commits()


def records_of(call):
    return call.item.records if isinstance(call.item, Batch) else [call.record]


def mark(records, state):
    for record in records:
        record.state = state


@pytest.mark.parametrize("size", [1, 4])
@pytest.mark.parametrize("order", ["key", "partition", None])
def test_only_free_records_begin_and_a_clean_end_leaves_no_gap(order, size):
    for seed in range(30):
        history = History(seed, order, size)
        history.play()
        history.retry()
        history.schedule.wind_down()
        history.add()
        history.drain()
        assert history.records[-1].state == "waiting", seed
        assert not any(window.finished() for window in history.schedule.windows.values()), seed


@pytest.mark.parametrize("size", [1, 4])
@pytest.mark.parametrize("order", ["key", "partition", None])
def test_a_retry_holds_up_only_the_records_that_follow_it_in_order(order, size):
    for seed in range(30, 45):
        history = History(seed, order, size)
        history.play()
        history.drain()
        assert not any(map(history.may_begin, history.records)), seed
        history.retry()
        history.drain()
        for window in history.schedule.windows.values():
            assert (window.size_bytes, window.record_count, window.last_of_key) == (0, 0, {}), seed


class HistoryWithOutages(History):
    """Its batches also wait for further tries as a whole."""

    def fail(self):
        if self.running and self.random.random() < 0.6:
            call = self.pick(self.running)
            call.delay(0)
            self.end(call, call.outcome, "delayed")
        else:
            super().fail()


@pytest.mark.parametrize("order", ["key", "partition", None])
def test_a_batch_that_waits_for_a_retry_keeps_the_order(order):
    for seed in range(30):
        history = HistoryWithOutages(seed, order, 4)
        history.play()
        history.retry()
        history.drain()
        assert {record.state for record in history.records} == {"finished"}, seed

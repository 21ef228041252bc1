"""The schedule of a consumer's run, against a plain model."""

import random
from types import SimpleNamespace

import pytest

from pabal._running.order import OrderedSchedule
from support.seed import SEED


class History:
    """Keeps every record with its state, and finds the answers by searching them all."""

    def __init__(self, seed, order):
        self.random = random.Random(f"{SEED} {seed}")
        self.order, self.concurrency = order, self.random.choice([1, 2, 5])
        self.schedule = OrderedSchedule(order, self.concurrency)
        self.records, self.running, self.delayed, self.sending = [], [], [], []

    def may_begin(self, record):
        def precedes(earlier):
            is_same_key = (
                self.order == "key" and record.key is not None and earlier.key == record.key
            )
            is_ordered = self.order == "partition" or is_same_key
            return earlier.partition == record.partition and is_ordered

        return record.state == "waiting" and not any(
            precedes(earlier) and earlier.state not in ("sending", "finished")
            for earlier in self.records[: record.offset]
        )

    def pick(self, items):
        return items.pop(self.random.randrange(len(items)))

    def add(self):
        record = SimpleNamespace(topic="t", offset=len(self.records), value=None, state="waiting")
        record.partition, record.key = (
            self.random.randrange(2),
            self.random.choice([None, b"", b"a"]),
        )
        self.records.append(record)
        self.schedule.add([record])

    def begin(self):
        oldest = next(filter(self.may_begin, self.records), None)
        is_possible = oldest is not None and len(self.running) < self.concurrency
        assert self.schedule.can_begin() == is_possible
        if is_possible:
            self.running.append(self.schedule.begin())
            assert self.running[-1].record is oldest
            oldest.state = "running"

    def succeed(self):
        if self.running:
            self.sending.append(item := self.pick(self.running))
            item.state, item.record.state = "done", "sending"
            self.schedule.end(item)

    def delay(self):
        if self.running:
            self.delayed.append(item := self.pick(self.running))
            item.state = item.record.state = "delayed"
            self.schedule.end(item)

    def retry(self):
        if self.delayed:
            self.schedule.retry(item := self.pick(self.delayed))
            item.record.state = "waiting"

    def acknowledge(self):
        if self.sending:
            item = self.pick(self.sending)
            item.is_finished, item.record.state = True, "finished"

    def play(self):
        steps = [self.add, self.begin, self.succeed, self.acknowledge, self.delay, self.retry]
        for step in self.random.choices(steps, [3, 4, 3, 3, 1, 1], k=120):
            step()
            assert self.schedule.advance() == {
                ("t", record.partition): record.offset
                for record in reversed(self.records)
                if record.state != "finished"
            }


@pytest.mark.parametrize("order", ["key", "partition", None])
def test_the_oldest_free_record_begins_and_a_clean_end_leaves_no_gap(order):
    for seed in range(100):
        history = History(seed, order)
        history.play()
        schedule = history.schedule
        while history.delayed:
            history.retry()
        schedule.wind_down()
        history.add()
        while history.running or history.sending or schedule.can_begin():
            if schedule.can_begin():
                history.running.append(schedule.begin())
            history.succeed()
            history.acknowledge()
        schedule.advance()
        assert history.records[-1].state == "waiting", seed
        assert schedule.drop(list(schedule.windows)) == 0, seed
        assert schedule.size_bytes == 0, seed

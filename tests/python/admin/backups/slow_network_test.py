"""Transfers take turns when the network is slow. The store's delays are simulated."""

import threading
from functools import partial

import pytest

from pabal._base.real_time import monotonic
from pabal._host.stores import StoreBusyError
from pabal.admin._backups import repository, transfers
from python.admin.backups.contents import PATIENCE

TIMEOUT = 4000


class SlowStore:
    """Holds a transfer until a second one has either joined it or begun to wait for its turn."""

    def __init__(self):
        self.skipped_seconds = 0
        self.second_has_come = threading.Event()
        self.has_overlap = False
        self._busy = threading.Lock()

    def now(self):
        return monotonic() + self.skipped_seconds

    def within(self, _seconds):
        return self

    def create(self, *_):
        if self._busy.acquire(blocking=False):
            assert self.second_has_come.wait(PATIENCE)
            self._busy.release()
        else:
            self.has_overlap = True
            self.second_has_come.set()
        return True

    def skip(self, seconds, *_):
        self.skipped_seconds += seconds
        return True


@pytest.fixture
def store(monkeypatch):
    store = SlowStore()

    class WatchedCondition(threading.Condition):
        def wait(self):
            store.second_has_come.set()
            return super().wait()

    class WatchedLock(threading.Semaphore):
        def __enter__(self):
            if not self.acquire(blocking=False):
                store.second_has_come.set()
                self.acquire()
            return True

    monkeypatch.setattr(transfers, "Condition", WatchedCondition)
    monkeypatch.setattr(repository, "Lock", WatchedLock)
    monkeypatch.setattr(transfers, "monotonic", store.now)
    monkeypatch.setattr(repository, "monotonic", store.now)
    return store


def write_two(backups, size_bytes):
    with backups.transfers() as threads:
        for name in "ab":
            threads.start(partial(backups.write_chunk, name, [bytes(size_bytes)]), size_bytes)
        threads.wait()


@pytest.mark.parametrize(("seconds", "overlap"), [(TIMEOUT / 10, False), (TIMEOUT / 100, True)])
def test_objects_share_the_network_only_if_all_would_arrive_in_time(
    store, monkeypatch, seconds, overlap
):
    backups = repository.Repository("s3://shop", store, TIMEOUT)
    with monkeypatch.context() as patch:
        patch.setattr(store, "create", partial(store.skip, seconds))
        backups.write_chunk("first", [bytes(900_000)])
    write_two(backups, 900_000)
    assert store.has_overlap == overlap


@pytest.mark.parametrize(("seconds", "overlap"), [(TIMEOUT / 2, False), (0, True)])
def test_objects_are_repeated_one_at_a_time_only_after_a_timeout(store, seconds, overlap):
    create, tried = store.create, set()
    both_are_sent = threading.Barrier(2, partial(store.skip, seconds), PATIENCE)

    def fail_once(name, content):
        if name in tried:
            return create(name, content)
        tried.add(name)
        both_are_sent.wait()
        raise StoreBusyError("no answer")

    store.create = fail_once
    write_two(repository.Repository("s3://shop", store, TIMEOUT), 10_000)
    assert store.has_overlap == overlap

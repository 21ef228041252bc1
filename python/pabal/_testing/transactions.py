"""Aborts the transactions that tests have abandoned, and spares those of fixtures' services.

An open transaction blocks committed reads. Aborting it fences its producer, which most clients
treat as a fatal error.
"""

import os
from collections.abc import Collection

from pabal import errors
from pabal._base.real_time import is_true_by, monotonic
from pabal._client import requests
from pabal._protocol.descriptions import TransactionListing
from pabal._testing.journal import Journal, listed
from pabal._testing.programs import Programs
from pabal.cluster._faults.requests import read_requests
from pabal.cluster._local_backend import LocalBackend

__all__ = ["Transactions"]

# Seconds in which a program that outlives the test may end its transaction itself.
_GRACE = 1.0
_GRACE_WITH_THREADS = 5.0  # If a wider fixture runs a thread, which may be that program.


class Transactions:
    """The transactions of one shared cluster."""

    def __init__(self, backend: LocalBackend, programs: Programs, journal: Journal) -> None:
        self._backend = backend
        self._programs = programs
        self._journal = journal
        # The producers that have worked between two tests, by the positions of their facts.
        self._working: set[int] = set()

    def ids(self) -> list[str]:
        """Return all transactional ids."""
        return [listing.id for listing in self._listed()]

    def abort_abandoned(self, of_fixtures: Collection[str], applications: Collection[int]) -> None:
        """Abort the open transactions, except those that belong to wider fixtures.

        Such fixtures have these transactional ids, and run applications with these process ids. A
        producer whose owner is unknown counts as a fixture's if it works between two tests.
        """
        if not (found := self._open(besides=of_fixtures)):
            return
        spared: set[str] = set()
        doubtful: dict[str, int] = {}
        guessed: set[str] = set()  # Those in this process whose owner is unknown.
        for producer in self._backend.clients.held(lambda fact: fact.kind == "transactional"):
            if producer.name in found:
                owner = self._programs.owner_of(producer.process, applications)
                if owner is None and producer.process == os.getpid():
                    guessed.add(producer.name)
                if owner == "fixture" or (owner is None and producer.position in self._working):
                    spared.add(producer.name)
                elif owner is None:
                    doubtful[producer.name] = producer.position
        still_open, active = self._watch({name: found[name] for name in found.keys() - spared})
        working = {name for name in doubtful if name in active or name not in still_open}
        self._working.update(doubtful[name] for name in working)
        for name in sorted(spared | (still_open & working)):
            step = f"left the transaction of {name} open for a wider fixture"
            if name in guessed and (threads := self._programs.threads):
                step += f", whose thread may run its producer: {listed(threads)}"
            self._journal.add_routine(step)
        for name in sorted(still_open - working):
            requests.transactions.fence(self._backend.admin(), name)
            self._journal.add(f"aborted the transaction of {name}, which fenced its producer")

    def _watch(self, found: dict[str, object]) -> tuple[set[str], set[str | None]]:
        """Wait for transactions to end; return the others, and the ids that got late requests."""
        file, still_open = self._backend.fault_table.file, set(found)
        grace = _GRACE_WITH_THREADS if self._programs.threads else _GRACE

        def have_ended() -> bool:
            now = self._open() if still_open else {}
            still_open.difference_update(name for name in found if now.get(name) != found[name])
            return not still_open

        # During the first half, the last records of an abandoned transaction may still arrive.
        is_true_by(monotonic() + grace / 2, have_ended)
        middle = file.log_end()
        is_true_by(monotonic() + grace / 2, have_ended)
        return still_open, {sent.transactional_id for sent in read_requests(file, middle)[0]}

    def _open(self, besides: Collection[str] = ()) -> dict[str, object]:
        """Return what tells each open transaction from the next one with the same id."""
        ongoing = [listing for listing in self._listed(["Ongoing"]) if listing.id not in besides]
        results = requests.transactions.describe_each(self._backend.admin(), ongoing)
        return {
            name: (transaction.producer_epoch, transaction.started)
            for name, transaction in results.all(errors.TransactionalIdNotFoundError).items()
            if transaction.state == "Ongoing"
        }

    def _listed(self, states: Collection[str] = ()) -> list[TransactionListing]:
        admin = self._backend.admin()
        if not requests.topics.describe_each(admin, [requests.transactions.STATE_TOPIC]).found:
            return []
        return requests.transactions.list_all(admin, states)

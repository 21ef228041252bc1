"""The mailers: a queue whose jobs are accepted out of order, released or rejected."""

import pabal
from pabal.admin._links import FailOver
from python.admin.links.shop.log import Log
from python.admin.links.shop.part import Losses, require, require_none
from python.admin.links.shop.readers import Worker
from python.admin.links.shop.sites import PATIENCE, Sites, records
from python.admin.links.shop.till import id_of

_DEAD_LETTERS = "dlq.mailers"


class Mailers(Worker):
    """Only the first worker sets the group up, so its settings have to move with it."""

    name = "mailers"

    def __init__(self, sites: Sites, mails: Log) -> None:
        super().__init__(mails)
        self._sites = sites
        self._rejected: set[int] = set()
        self._lost: set[int] = set()  # Dead letters that only the old source has.
        with self._queue(
            sites.home, tries=10, retry_delay=0, dead_letters=True, isolation_level="read_committed"
        ) as queue:
            queue.run(self._finish, until_empty=True)

    def _queue(self, cluster: pabal.Cluster, **settings: object) -> pabal.Queue:
        return cluster.queue("mails", group=self.name, **settings)

    def work(self, cluster: pabal.Cluster, count: int) -> None:
        """Takes some jobs, and releases a few of them while it finishes the others."""
        count, jobs = min(count, len(self.waiting())), []
        with self._queue(cluster) as queue:

            def has_all() -> bool:
                jobs.extend(queue.poll(0.1, count - len(jobs)) if len(jobs) < count else [])
                return len(jobs) == count

            cluster.wait_until(has_all, what=f"{count} jobs", timeout=PATIENCE)
            for job in jobs:
                if id_of(job.value) % 5 == 0 and job.delivery_count < 3:
                    job.release()
                else:
                    self._finish(job)
            require(queue.flush(PATIENCE), "the brokers have refused a decision about a job")
        self._await_dead_letters()

    def _finish(self, job: pabal.Job) -> None:
        order = id_of(job.value)
        self.handle(order)
        if order % 7 == 3:
            self._rejected.add(order)
            job.reject()
        else:
            job.accept()

    def _missing_dead_letters(self) -> set[int]:
        return self._rejected - {
            id_of(one.value) for one in records(self._sites.home, _DEAD_LETTERS)
        }

    def _await_dead_letters(self) -> None:
        self._sites.home.wait_until(
            lambda: not self._missing_dead_letters(), what="the dead letters", timeout=PATIENCE
        )

    def failed_over(self, report: FailOver) -> None:
        self._lost = self._missing_dead_letters()
        require_none(self._lost - self.recent, "the dead letters were in sync, but lack")
        self._rejected -= self._lost
        super().failed_over(report)

    def reversed(self, losses: Losses) -> None:
        listed = {id_of(one["value"]) for one in losses.of(_DEAD_LETTERS)}
        require_none(self._lost - listed, "the lost records do not include the dead letters")
        self._lost = set()

    def rehearse(self, cluster: pabal.Cluster) -> None:
        with self._queue(cluster) as queue:
            queue.run(lambda job: None, until_empty=True)

    def audit(self) -> None:
        jobs = []
        with self._queue(self._sites.home) as queue:
            queue.run(jobs.append, until_empty=True)
        for job in jobs:
            self.handle(id_of(job.value))
        require_none(self.waiting(), "the mailers have skipped the jobs")
        require_none(self._missing_dead_letters(), "the dead letters lack")

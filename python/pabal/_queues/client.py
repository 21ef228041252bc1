"""What `pabal.Queue` and `pabal.aio.Queue` share: the member of the group, and its jobs."""

import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import Any

from pabal import _core
from pabal._base.arguments import (
    INT32,
    GroupName,
    TopicName,
    either,
    named,
    short_text,
    topic_names,
    whole,
)
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address, is_connected_to, located, open_queues
from pabal._base.real_time import backoff, monotonic, time_until
from pabal._client.client_config import QUEUE, bootstrap_text, resolve
from pabal._client.client_security import ClientSecurity
from pabal._client.dead_letters.writer import LetterWriter
from pabal._client.metrics import Meter
from pabal._client.read_only import check_may_change
from pabal._client.running.runs import Runs
from pabal._client.running.work import time_limit
from pabal._client.serializing.serializers import (
    FORMATS,
    Deserializer,
    Format,
    RegistryUnavailableError,
    SerializationError,
    deserializer_of,
    record_deserializer,
)
from pabal._client.settings import QueueArguments, QueueSettings, Setting
from pabal._client.tracing import spans_of
from pabal._host import ending, greenlets
from pabal._queues import group_settings
from pabal._queues.held_jobs import HeldJobs
from pabal._queues.job import Job
from pabal._queues.rules import Rules
from pabal._queues.setting_names import DEAD_LETTER_TOPIC
from pabal.admin._internal_topics.clients import Clients

LONGEST_END = ending.LONGEST
BRIEF_END = 0.5  # Seconds that leaving the group gets in any case.

_SHORTEST_POLL = 0.005  # Seconds. Nothing is fetched ahead, so a poll needs time for a request.
_SLICE_SECONDS = 0.05  # Between two checks for Ctrl-C.
_LONGEST_ABSENCE = 300.0  # Seconds without a poll, after which an idle member leaves its group.
_LONGEST_OUTAGE = 3600.0  # Seconds for which a job can wait for the schema registry.
_FIRST_RETRY = 0.05
_LONGEST_RETRY = 5.0  # Also the time between two warnings of the outage.
# The settings, and the other arguments, so that a misspelt one gets a hint too.
_ARGUMENTS = QueueArguments.__annotations__.keys() - QueueSettings.__annotations__.keys()
_NAMES = dict.fromkeys(_ARGUMENTS, Setting("str", None)) | dict(QUEUE)

_log = logging.getLogger("pabal")


class QueueClient:
    """A member of a share group. It checks the arguments at once, and connects in `start`."""

    def __init__(
        self,
        servers: Address,
        topics: tuple[object, ...],
        *,
        group: GroupName,
        tries: int | None = None,
        retry_delay: Duration | None = None,
        max_retry_delay: Duration | None = None,
        dead_letters: bool | TopicName | None = None,
        job_timeout: Duration | None = 300.0,
        since: str | None = None,
        auto_offset_reset: str | None = None,
        isolation_level: str | None = None,
        key_deserializer: Deserializer | Format | None = None,
        value_deserializer: Deserializer | Format | None = None,
        tracing: bool = False,
        **config: Any,
    ) -> None:
        servers, config = located(servers, config)
        self.bootstrap = bootstrap_text(servers)
        self.topics = list(dict.fromkeys(topic_names(topics)))
        if not self.topics:
            raise TypeError('a queue needs a topic, as in Queue("host:9092", "mails", group="g")')
        self.group = group = short_text(group, "group")
        if not group.strip():
            raise ValueError("group must not be empty")
        self._wishes = group_settings.wishes_of(
            *(group, tries, retry_delay, max_retry_delay, named(dead_letters)),
            *(either(since=since, auto_offset_reset=auto_offset_reset), isolation_level),
        )
        if dead_letters and self._wishes[DEAD_LETTER_TOPIC].value in self.topics:
            raise ValueError("dead_letters must not be one of the queue's own topics")
        limit = time_limit(job_timeout)
        key_deserializer = deserializer_of(key_deserializer, "key_deserializer")
        value_deserializer = deserializer_of(value_deserializer, "value_deserializer")
        self._read_key = record_deserializer(key_deserializer, "key")
        self._read_value = record_deserializer(value_deserializer, "value")
        harmless = [None, *(deserializer for _, deserializer in FORMATS.values())]
        # Whether a deserializer may wait, for example for a schema registry.
        self.may_wait = key_deserializer not in harmless or value_deserializer not in harmless
        # Python enforces job_timeout. The core's limit is a backstop for a frozen interpreter, and
        # is longer because a job may first have to wait for its turn.
        longest_hold = 2 * limit + (_LONGEST_OUTAGE if self.may_wait else 0)
        options = resolve("Queue", _NAMES, config)
        check_may_change(config, f"a queue, which joins group {self.group},")
        self.spans = spans_of(tracing, self.bootstrap, options["client_id"], self.group)
        self._call_seconds: float = options["default_api_timeout_ms"] / 1000
        shared = {name: one for name, one in config.items() if name != "allow_auto_create_topics"}
        self._clients = partial(Clients, servers, shared)
        self._security = ClientSecurity(servers, config)
        options |= {
            "credentials": self._security.credentials,
            "reports_creation": is_connected_to(self.bootstrap),
            "group_id": group,
            "topics": self.topics,
            "longest_hold_ms": longest_hold * 1000,
            "max_poll_interval_ms": min(limit, _LONGEST_ABSENCE) * 1000,
        }
        self._core = _core.ShareConsumer(self.bootstrap, options)
        new_writer = partial(LetterWriter, self.bootstrap, options, is_for_queue=True)
        rules = Rules(partial(self._clients, self._call_seconds), new_writer, group)
        self.jobs = HeldJobs(self._core, rules, limit)
        self.group_settings: Mapping[str, str] | None = None  # None before `start`.
        self.is_stopped = False
        self.runs = Runs()
        self._meter = Meter(self._core.outages)
        self._closed = False
        self._refused_count = 0
        self._quiet_until = 0.0
        self._starting = threading.Lock()
        self._start_clients: Clients | None = None
        open_queues.add(self)
        ending.register(
            self, ending.Stage.CONSUMERS, lambda queue, _: queue.close(ending.time_left())
        )

    def start(self) -> None:
        """Set the group up, unless that is done."""
        with self._starting:
            if self.group_settings is not None:
                return
            self.check_open()
            with closing(self.connect()) as clients:
                self._start_clients = clients  # Closing them ends this wait.
                self.check_open()
                values = group_settings.agree(clients, self.group, self.topics, self._wishes)
            self.jobs.rules.follow(values)
            self.group_settings = values

    def connect(self, timeout: float | None = None) -> Clients:
        """Return further clients with the queue's settings, which the caller closes."""
        return self._clients(timeout or self._call_seconds)

    def check_open(self) -> None:
        """Raise an error if the queue is closed."""
        if self._closed:
            raise RuntimeError("the queue is closed")

    def poll(
        self, timeout: Duration, max_records: int, goes_on: Callable[[], bool] = lambda: True
    ) -> list[Job]:
        """Like `take`, but the jobs are deserialized. An outage of the registry is raised."""
        deadline = monotonic() + seconds(timeout, "timeout")
        while jobs := self.take(time_until(deadline), max_records, goes_on):
            try:
                for job in filter(self.jobs.is_open, jobs):
                    self._deserialize(job)
            except BaseException:  # Such as a registry that is down, which is no fault of the job.
                self.hand_back(jobs)
                raise
            if (ready := list(filter(self.jobs.restart, jobs))) or not time_until(deadline):
                return ready
        return []

    def poll_one(self, timeout: float, goes_on: Callable[[], bool] = lambda: True) -> list[Job]:
        """Return at most one job for a loop, which waits for the registry."""
        return [job for job in self.take(timeout, 1, goes_on) if self.prepare(job, goes_on)]

    def take(
        self, timeout: float, max_records: int, goes_on: Callable[[], bool], is_run: bool = False
    ) -> list[Job]:
        """Return the next jobs. The wait ends early if the queue stops, or ``goes_on`` says so."""
        most = whole(max_records, "limit or max_records", 1, INT32)
        deadline = monotonic() + timeout

        def is_wanted() -> bool:
            return not (self.is_stopped or self.jobs.failure) and goes_on()

        self._check_letters()
        if not is_wanted():
            return []
        jobs = self.jobs.take_kept(most)
        while not jobs:  # A delivery is no new job if this worker has begun it already.
            poll = partial(self._core.poll, Job, max(time_until(deadline), _SHORTEST_POLL), most)
            polled = greenlets.poll_aside(poll, is_wanted) if is_run else poll(is_wanted)
            is_empty = not polled
            jobs = self.jobs.add(polled, is_run)
            if is_empty or not (time_until(deadline) and is_wanted()):
                break
        self._log_warnings()
        if not jobs and is_wanted():
            self._core.outages.check_addresses(self._call_seconds)
        return jobs

    def _check_letters(self) -> None:
        if self.jobs.failure is not None:
            raise self.jobs.failure

    def prepare(self, job: Job, goes_on: Callable[[], bool]) -> bool:
        """Start a job's time limit, deserialize the job, and return whether to work on it.

        While the registry is down, it tries again until the queue stops or ``goes_on`` says so.
        """
        failures = 0
        try:
            while self.jobs.restart(job):
                try:
                    self._deserialize(job)
                    return job._outcome is None and job._lapse is None
                except RegistryUnavailableError as error:
                    self.jobs.pause(job)
                    failures += 1
                    if not self._await_retry(error, failures, goes_on):
                        self.hand_back([job])
                        break
        except BaseException:
            self.hand_back([job])
            raise
        return False

    def _await_retry(self, error: Exception, failures: int, goes_on: Callable[[], bool]) -> bool:
        if not time_until(self._quiet_until):
            self._quiet_until = monotonic() + _LONGEST_RETRY
            _log.warning("the jobs of group %s wait for the registry: %s", self.group, error)
        deadline = monotonic() + backoff(failures, _FIRST_RETRY, _LONGEST_RETRY)
        while not self.is_stopped and goes_on():
            if not (left := time_until(deadline)):
                return True
            time.sleep(min(left, _SLICE_SECONDS))
        return False

    def hand_back(self, jobs: Sequence[Job]) -> None:
        """Keep jobs that no caller has seen for the next poll, or give them back after a stop."""
        self.jobs.keep(jobs)
        if self.is_stopped:
            self.jobs.give_back_kept()

    def _deserialize(self, job: Job) -> None:
        try:
            if self._read_key is not None:
                job.key = self._read_key(job._sent_key, job.topic, job.partition, job.offset)
            if self._read_value is not None:
                job.value = self._read_value(job._sent_value, job.topic, job.partition, job.offset)
        except SerializationError as error:
            if self.spans is not None:
                self.spans.note_unreadable(job, error)
            job.reject(str(error))

    def _log_warnings(self) -> None:
        for warning in self._core.take_warnings():
            _log.warning("%s", warning)
        self._core.outages.warn()

    def settle(self, timeout: float, renews: bool = False) -> bool:
        """Wait until the brokers have answered all decisions; False if that takes too long."""
        deadline = monotonic() + timeout
        if renews:
            self._core.renew()
        try:
            if not self.jobs.await_letters(timeout):
                return False
            wish = self._core.last_wish()
            while not self._core.await_settled(wish, min(_SLICE_SECONDS, time_until(deadline))):
                if not time_until(deadline):
                    return False
            return True
        finally:
            self._log_warnings()

    def flush(self, timeout: Duration | None = None) -> bool:
        """See `pabal.Queue.flush`."""
        self.await_answers(timeout)
        return self.were_all_confirmed()

    def await_answers(self, timeout: Duration | None) -> None:
        """Wait for the answers to all decisions, and leave their outcome to a later call."""
        limit = self._call_seconds if timeout is None else seconds(timeout, "timeout")
        self.check_open()
        if not self.settle(limit):
            late = f"the brokers did not confirm all decisions within {limit:g} s"
            raise TimeoutError(self._core.outages.explain(late))
        self._check_letters()

    def were_all_confirmed(self) -> bool:
        """Return whether the brokers have confirmed all answered decisions since the last call."""
        before, self._refused_count = self._refused_count, self._core.refused_count()
        return before == self._refused_count

    def metrics(self) -> dict[str, float]:
        """See `pabal.Queue.metrics`."""
        counts = {"refused": self._core.refused_count(), **self.jobs.counts}
        return {**self._meter.read(**counts), "held_jobs": self.jobs.open_count}

    def redrive(self, *, all_groups: bool) -> int:
        """See `pabal.Queue.redrive`."""
        self.check_open()
        self.settle(self._call_seconds)
        with closing(self.connect()) as clients:
            return clients.admin.group(self.group).redrive(all_groups=all_groups)

    def close(self, timeout: Duration = LONGEST_END) -> None:
        """See `pabal.Queue.close`."""
        limit = seconds(timeout, "timeout")
        if self._closed:
            return
        deadline = monotonic() + limit
        try:
            self._closed = self.is_stopped = True
            self._log_warnings()  # Raises in the child of a fork, before any lock is taken.
            if self._start_clients is not None:
                self._start_clients.close()
            self.jobs.close(limit)
            self._end(deadline)
        except BaseException:  # Unlike `finally`, this also covers Ctrl-C within `_end`.
            if self._closed:
                self._end(min(deadline, monotonic() + ending.BRIEF))
            raise
        self._log_warnings()

    def _end(self, deadline: float) -> None:
        open_queues.discard(self)
        ending.unregister(self)
        with closing(self._security):
            self._core.stop(max(BRIEF_END, time_until(deadline)))

    def describe(self, name: str) -> str:
        """Return the ``repr`` of a queue of this class."""
        state = " closed" if self._closed else ""
        return f"<{name} {self.bootstrap} {', '.join(self.topics)} group={self.group!r}{state}>"

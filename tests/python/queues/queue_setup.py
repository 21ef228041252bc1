"""A topic and a share group of their own for one test, with the clients that it needs."""

import threading
import time
from concurrent.futures import Future
from contextlib import ExitStack

import pabal
from support.clients_world import PATIENCE, fresh, read

QUICK_ASSIGNMENT = "share.assignment.interval.ms"  # Kafka would let each worker wait for a second.


class Office(ExitStack):
    """Closes its clients at the end of the test."""

    def __init__(self, servers):
        super().__init__()
        self._first_arguments = {"retry_delay": 0}
        self.servers = servers
        self.group = fresh("senders")
        self.topic = fresh("mails")
        self.admin = self.enter_context(pabal.Admin(servers))
        self.producer = self.enter_context(pabal.Producer(servers, linger_ms=0))
        self.admin.create_topic(self.topic, 1)
        if QUICK_ASSIGNMENT in self.admin.describe_configs("group", self.group):
            self.admin.alter_configs("group", self.group, {QUICK_ASSIGNMENT: 0})

    def send(self, *values):
        self.producer.send_many(self.topic, [value.encode() for value in values]).result()

    def queue(self, **arguments):
        """A worker. Jobs are retried at once, unless the first worker names a delay."""
        arguments = self._first_arguments | arguments
        self._first_arguments = {}
        return self.enter_context(
            pabal.Queue(self.servers, self.topic, group=self.group, **arguments)
        )

    def settings(self):
        """Those that were set for the group."""
        entries = self.admin.describe_configs("group", self.group)
        entries.pop(QUICK_ASSIGNMENT, None)
        entries.pop("pabal.queue.defaults", None)
        return {name: entry.value for name, entry in entries.items() if entry.source == "group"}

    def letters(self, count):
        """Waits for this many dead letters, and returns all."""
        topic = f"dlq.{self.group}"
        with pabal.Consumer(
            topic, bootstrap_servers=self.servers, auto_offset_reset="earliest"
        ) as consumer:
            letters = read(consumer, count)
            assert sum(consumer.end_offsets().values()) == count
        return letters

    def reasons(self, count):
        """The reason of each dead letter, by its value."""
        return {
            letter.value.decode(): dict(letter.headers)["__dlq.errors.message"].decode()
            for letter in self.letters(count)
        }


def take(queue, count=1):
    """Returns the next jobs, without asking for more."""
    jobs = []
    deadline = time.monotonic() + PATIENCE
    while len(jobs) < count:
        assert time.monotonic() < deadline, f"only {jobs} arrived"
        jobs += queue.poll(max_records=count - len(jobs))
    return jobs


def tried(jobs):
    return [(job.value.decode(), job.delivery_count) for job in jobs]


def drain(queue, **arguments):
    """Accepts all jobs that are left, and returns their values and delivery counts."""
    jobs = []
    queue.run(jobs.append, until_empty=True, **arguments)
    return tried(jobs)


def in_thread(function, *arguments, **options):
    future = Future()

    def call():
        try:
            future.set_result(function(*arguments, **options))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=call, daemon=True).start()
    return future

"""Sends the dead letters of a share group back to their topics.

The consumer group ``TOPIC.redrive.GROUP`` keeps the position in the topic of the dead letters, so
that each is sent once, or again after a failure in between.
"""

from __future__ import annotations

import logging
from typing import NamedTuple

from pabal import errors
from pabal._core import DeliveryFuture
from pabal.consumer import Consumer, read_batches
from pabal.internal_topics.clients import Clients
from pabal.producer import Producer
from pabal.queues.dead_letters import HEADER_PREFIX
from pabal.queues.setting_names import DEAD_LETTER_TOPIC
from pabal.records import Record

# The reasons in the letters that brokers write. Those of Apache Kafka lack the jobs' headers.
_BROKER_REASONS = (b"Offset rejected by client.", b"Offset delivery count exceeded the threshold.")


class _Origin(NamedTuple):
    topic: str
    partition: int
    offset: int


def redrive(clients: Clients, group: str) -> int:
    """Send back the letters that the topic has now and that were not sent yet; return how many."""
    entry = clients.admin.describe_configs("group", group).get(DEAD_LETTER_TOPIC)
    if entry is None or not (topic := entry.value):
        raise errors.InvalidConfigError(f"group {group} has no topic for dead letters")
    sent: set[_Origin] = set()  # A dead letter may have been written twice.
    with (
        clients.consumer(group_id=f"{topic}.redrive.{group}") as letters,
        clients.consumer(isolation_level="read_uncommitted", max_poll_records=1) as jobs,
        clients.producer() as producer,
    ):
        letters.assign(clients.admin.list_offsets(topic))
        # It stops at the present end, or jobs that fail again would circle.
        for batch in filter(None, read_batches(letters, timeout=clients.timeout)):
            futures = []
            for letter in batch:
                origin = _origin_of(letter, group)
                if origin is None or origin in sent:
                    continue
                if (job := _job_of(letter, origin, jobs, clients)) is not None:
                    sent.add(origin)
                    futures.append(_send(producer, job, origin))
            for future in futures:
                future.result()
            letters.commit({(topic, letter.partition): letter.offset + 1 for letter in batch})
    return len(sent)


def _origin_of(letter: Record, group: str) -> _Origin | None:
    """None for a letter of another group that shares the topic, and for other records."""
    facts = {name: (value or b"").decode(errors="replace") for name, value in letter.headers}
    try:
        if facts[f"{HEADER_PREFIX}group"] != group:
            return None
        topic, partition, offset = (facts[HEADER_PREFIX + name] for name in _Origin._fields)
        return _Origin(topic, int(partition), int(offset))
    except (KeyError, ValueError):
        _warn(letter, f"is skipped: it lacks valid {HEADER_PREFIX}* headers")
        return None


def _job_of(letter: Record, origin: _Origin, jobs: Consumer, clients: Clients) -> Record | None:
    """The letter, or the job itself if the letter lacks a part of it."""
    is_empty = letter.key is None and letter.value is None
    is_by_broker = dict(letter.headers).get(f"{HEADER_PREFIX}message") in _BROKER_REASONS
    if _job_headers(letter) or not (is_empty or is_by_broker):
        return letter
    place = {(origin.topic, origin.partition): range(origin.offset, origin.offset + 1)}
    job = next(jobs.read(place, timeout=clients.timeout), None) if origin.offset >= 0 else None
    if job is not None and (is_empty or (job.key, job.value) == (letter.key, letter.value)):
        return job
    if is_empty:
        _warn(letter, f"is skipped: it has no copy of its job, and {origin.topic} has deleted it")
        return None
    _warn(letter, f"may lack the headers of its job, which {origin.topic} has deleted")
    return letter


def _warn(letter: Record, text: str) -> None:
    place = f"{letter.topic}-{letter.partition} at offset {letter.offset}"
    logging.getLogger("pabal").warning("the dead letter in %s %s", place, text)


def _job_headers(record: Record) -> list[tuple[str, bytes | None]]:
    return [header for header in record.headers if not header[0].startswith(HEADER_PREFIX)]


def _send(producer: Producer, job: Record, origin: _Origin) -> DeliveryFuture:
    return producer.send(
        origin.topic, job.value, key=job.key, partition=origin.partition, headers=_job_headers(job)
    )

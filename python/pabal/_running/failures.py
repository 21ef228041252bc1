"""What becomes of a record whose function has failed: further tries, and a dead letter."""

from __future__ import annotations

import threading
import traceback
from collections.abc import Mapping
from contextlib import closing, suppress
from functools import partial
from typing import Any, NamedTuple

from pabal import _core, errors
from pabal._base.arguments import INT32, text, topic_name, whole
from pabal._base.duration import Duration, seconds
from pabal._client.client_config import PRODUCER, resolve
from pabal._requests import topics
from pabal._requests.client import Client
from pabal._requests.topic_policy import create_as_allowed
from pabal.settings import ClientSettings, table_of

HEADER_PREFIX = "__dlq.errors."
# Large enough that the topic's max.message.bytes decides, also for a dead letter with its headers.
MAX_RECORD_BYTES = 16 << 20

_LONGEST_REASON = 4_000  # Characters.
_FIRST_DELAY, _LONGEST_DELAY = 1.0, 60.0


class Retries(NamedTuple):
    """How often a record is tried, and the seconds between two tries."""

    tries: int
    first_delay: float
    longest_delay: float

    @classmethod
    def of(cls, tries: int, delay: Duration | None, longest: Duration | None) -> Retries:
        """Check the arguments of ``run``, which mean what those of a queue do."""
        if whole(tries, "tries", 1, INT32) == 1 and (delay or longest):
            raise ValueError("retry_delay has no effect with tries=1: pass tries too")
        most = None if longest is None else seconds(longest, "max_retry_delay")
        if delay is None:
            return cls(tries, _FIRST_DELAY, _LONGEST_DELAY if most is None else most)
        first = seconds(delay, "retry_delay")
        if most is not None and most < first:
            raise ValueError("max_retry_delay must not be less than retry_delay")
        return cls(tries, first, first if most is None else most)

    def delay_after(self, tries: int) -> float:
        """Return the seconds to wait after this many failed tries."""
        return min(self.first_delay * 2.0 ** min(tries - 1, 64), self.longest_delay)


def reason_of(error: BaseException) -> str:
    """Return an exception as a log line or a dead letter shows it."""
    return "".join(traceback.format_exception_only(error)).strip()


def topic_of(group: str) -> str:
    """Return the name that the topic for a group's dead letters has by default."""
    try:
        return topic_name(f"dlq.{group}")
    except errors.InvalidTopicError as error:
        raise ValueError(f'{error}; name a topic, as in dead_letters="dlq.jobs"') from None


def letter_headers(
    origin: tuple[str, int, int], group: str, tries: int, reason: str
) -> list[tuple[str, bytes]]:
    """Return the headers of KIP-1191 for the record at a topic, partition and offset."""
    if len(reason) > _LONGEST_REASON:
        reason = f"{reason[:_LONGEST_REASON]}... ({len(reason):,} characters)"
    names = ("topic", "partition", "offset", "group", "delivery.count", "message")
    return [
        (HEADER_PREFIX + name, str(fact).encode(errors="backslashreplace"))
        for name, fact in zip(names, (*origin, group, tries, reason), strict=True)
    ]


class LetterWriter:
    """Writes a consumer's dead letters with its login. It connects when the first one is due."""

    def __init__(self, servers: str, options: Mapping[str, Any], wish: bool | str) -> None:
        self._servers = servers
        self._options = options
        self._group: str = options["group_id"] or ""
        if wish is True and not self._group:
            raise ValueError('a consumer without a group needs a topic: dead_letters="dlq.orders"')
        is_default = wish is True
        self.topic = topic_of(self._group) if is_default else topic_name(text(wish, "dead_letters"))
        self._connecting = threading.Lock()
        self._producer: _core.Producer | None = None

    def send(self, record: _core.Record, tries: int, reason: str) -> _core.Sends:
        """Send a letter with the record's key, value and headers."""
        if record.topic == self.topic:
            raise ValueError("dead_letters must not be one of the consumer's own topics")
        with self._connecting:
            producer = self._producer = self._producer or self._connect()
        origin = (record.topic, record.partition, record.offset)
        headers = [*record.headers, *letter_headers(origin, self._group, tries, reason)]
        token = _core.current_sends.set(sends := _core.Sends())
        try:
            producer.send(self.topic, record.value, key=record.key, headers=headers)
        finally:
            _core.current_sends.reset(token)
        return sends

    def close(self) -> None:
        """Close the connections."""
        if self._producer is not None:
            self._producer.stop()

    def _connect(self) -> _core.Producer:
        names = (table_of(ClientSettings).keys() | {"credentials"}) & self._options.keys()
        shared = {name: self._options[name] for name in names}
        client = Client(self._servers, shared["client_id"], credentials=shared["credentials"])
        with closing(client), suppress(errors.TopicAlreadyExistsError):
            patient = client.patient(client.timeout)
            if not topics.describe_each(patient, [self.topic]).found:
                config = {"max.message.bytes": MAX_RECORD_BYTES}
                create_as_allowed(partial(self._create, patient), self.topic, config)
        options = resolve("Producer", PRODUCER, {"max_request_size": MAX_RECORD_BYTES}) | shared
        options |= {"acks": -1, "enable_idempotence": True, "round_robin": False}
        return _core.Producer(self._servers, options)

    def _create(self, client: Client, config: Mapping[str, object]) -> None:
        texts = {name: str(value) for name, value in config.items()}
        topics.create(client, self.topic, 1, config=texts)

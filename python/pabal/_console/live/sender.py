"""The picture's producer, and what became of the records that it has sent."""

import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any, Literal, NamedTuple

from pabal._client.producing.producer import Producer
from pabal._console.live.news import THREAD_NAME, News, as_own_thread, spoken
from pabal._console.live.playlist import Playlist
from pabal._partitioning.key_counts import key_text
from pabal.errors import PabalError
from pabal.tables._playing.outlets import Outlet
from pabal.tables._playing.player import Player
from pabal.tables._playing.records import Outgoing
lazy from pabal._core import DeliveryFuture

__all__ = ["ACKS", "KEYS", "VALUE", "Sender", "Sent"]

ACKS = ("0", "1", "all")
KEYS = ("ann", "bob", "cy", "dan", "eve", "민수", "지우")
VALUE = "tea"
_MOST_KEPT = 64
# A learner should see within seconds that a record is retried elsewhere, or has failed.
_SETTINGS = {
    "client_id": "producer",
    "linger_ms": 0,
    "max_block_ms": 3000,
    "request_timeout_ms": 4000,
    "delivery_timeout_ms": 15_000,
}


class Sent(NamedTuple):
    """A record of the picture's producer. It has an offset once a broker has acknowledged it."""

    number: int
    key: str
    acks: str
    state: Literal["waiting", "sent", "acknowledged", "failed", "lost"] = "waiting"
    partition: int = -1
    offset: int = -1
    timestamp: int = -1


class Sender:
    """Sends single records, and a steady stream. There is a producer for each value of acks."""

    def __init__(
        self, connection: Mapping[str, Any], topic: str, news: News, playlist: Playlist | None
    ) -> None:
        self.acks = "all"
        self.rate = 0  # Records per second.
        # A new count needs new producers: an idle one does not notice added partitions.
        self.partition_count = 0
        self._connection, self._topic, self._news = connection, topic, news
        self._playlist = playlist
        self._numbers = count()
        self._is_failing = False
        self._lock = threading.Lock()  # Guards the rest.
        self._producers: dict[tuple[str, int], Producer] = {}
        self._sent: dict[int, Sent] = {}
        self._player: Player | None = None
        self._is_closed = False

    @property
    def sent(self) -> tuple[Sent, ...]:
        """The latest records, oldest first."""
        with self._lock:
            return tuple(self._sent.values())

    def send(
        self, outgoing: Outgoing, partition: int | None = None, *, is_announced: bool = True
    ) -> None:
        """Send a record, without waiting for the answer."""
        key, value, headers, _ = outgoing
        record = Sent(next(self._numbers), key_text(key), self.acks)
        delivery = self._producer(record.acks).send(
            self._topic, value, key=key, partition=partition, headers=list(headers)
        )
        with self._lock:
            self._sent[record.number] = record
            if len(self._sent) > _MOST_KEPT:
                del self._sent[next(iter(self._sent))]
        if is_announced:
            blind = " The producer never learns whether it arrives." * (record.acks == "0")
            self._news.add("plain", f"Sent {spoken(record.key)} with acks={record.acks}.{blind}")
        delivery.add_done_callback(partial(self._answered, record, is_announced))
        self._news.note_change()

    def set_rate(self, rate: int) -> None:
        """Send so many records a second from now on, with the rows or the keys in turn."""
        with self._lock:
            self.rate = rate
            if self._player is not None:
                self._player.rate = rate
            elif not self._is_closed:
                outlet = Outlet(self._send_quietly)
                self._player = Player(self._stream(), outlet, rate=rate, name=THREAD_NAME)

    def mark_lost(self, record: Sent) -> None:
        """Note that the leader lacks a record that was acknowledged."""
        self._update(record._replace(state="lost"))

    def close(self) -> None:
        """Stop sending, and drop the records that wait."""
        with self._lock:
            self._is_closed = True
            if self._player is not None:
                self._player.rate = 0
        for producer in self._producers.values():
            # The picture has shown each failure, which closing would log and raise.
            with as_own_thread(), suppress(PabalError, TimeoutError):
                producer.close(0)
        if self._player is not None:
            self._player.stop()

    def _producer(self, acks: str) -> Producer:
        with self._lock:
            if self._is_closed:
                raise PabalError("the picture is closed")
            if (kind := (acks, self.partition_count)) not in self._producers:
                settings: dict[str, Any] = {**self._connection, **_SETTINGS, "acks": acks}
                self._producers[kind] = Producer(**settings)
            return self._producers[kind]

    def _update(self, record: Sent) -> None:
        with self._lock:
            if record.number in self._sent:
                self._sent[record.number] = record
        self._news.note_change()

    def _answered(self, record: Sent, is_announced: bool, delivery: DeliveryFuture) -> None:
        if error := delivery.exception():
            self._update(record._replace(state="failed"))
            self._report(record.key, error, is_announced=is_announced)
            return
        self._is_failing = False
        _, partition, offset, timestamp = delivery.result()
        record = record._replace(partition=partition, offset=offset, timestamp=timestamp)
        self._update(record._replace(state="sent" if record.acks == "0" else "acknowledged"))
        if is_announced and record.acks != "0":
            who = "The leader has" if record.acks == "1" else "All in-sync replicas have"
            where = f"partition {partition}, offset {offset}"
            self._news.add("good", f"{who} {spoken(record.key)}: acknowledged at {where}.")

    def _stream(self) -> Iterator[Outgoing]:
        samples = [Outgoing(key, VALUE) for key in KEYS]
        for turn in count():
            records = self._playlist.records if self._playlist else samples
            yield records[turn % len(records)]

    def _send_quietly(self, outgoing: Outgoing) -> None:
        try:
            self.send(outgoing, is_announced=False)
        except (PabalError, RuntimeError, TimeoutError, ValueError) as error:
            self._report(key_text(outgoing.key), error, is_announced=False)

    def _report(self, key: str, error: Exception, *, is_announced: bool) -> None:
        """Of a stream's failures in a row, only the first is worth a sentence."""
        if not self._is_closed and (is_announced or not self._is_failing):
            self._news.add("bad", f"Sending {spoken(key)} has failed: {error}")
        self._is_failing = True

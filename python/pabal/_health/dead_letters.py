"""Counts the dead letters that have not been sent back."""

from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.dead_letters import topics
from pabal._client.dead_letters.headers import last_letter_in, receipt_of
from pabal._client.requests import Client
from pabal._health.finding import Finding, summed, unchecked
from pabal._health.lag import Groups
from pabal._health.layout import Layout, monitor
from pabal._health.offsets import offsets_at
from pabal.admin._admin import connection_of
from pabal.errors import KafkaError
from pabal.tables._search.topic_search import newest
lazy from pabal.admin._admin import Admin
lazy from pabal.tables._search.report import Found

__all__ = ["DeadLetters", "Waiting", "of_dead_letters", "of_waiting", "read_dead_letters"]

# Of the newest letters in a topic. A redrive sends all, so the older ones rarely wait alone.
_MOST_LETTERS, _MOST_BYTES = 10_000, 16 << 20


class Waiting(NamedTuple):
    """The letters of a group in a topic. The group is empty if their writer has not named one."""

    topic: str
    group: str
    letter_count: int
    is_exact: bool

    @property
    def text(self) -> str:
        """Such as ``at least 10,000 dead letters``."""
        count = counted(self.letter_count, "dead letter", commas=True)
        return count if self.is_exact else f"at least {count}"


class DeadLetters(NamedTuple):
    """The letters without a receipt, and the reasons why others may be missing.

    ``counts`` has them by the state of their topic, and ``read_bytes`` is what this reading took.
    """

    counts: Mapping[object, list[Waiting]]
    unknown: tuple[str, ...]
    read_bytes: int

    def waiting(self, group: str | None = None) -> list[Waiting]:
        """Return the letters of one group, or of all."""
        return [one for own in self.counts.values() for one in own if group in (None, one.group)]


def read_dead_letters(
    admin: Admin,
    layout: Layout,
    groups: Groups,
    timeout: float,
    previous: DeadLetters | None = None,
) -> DeadLetters:
    """Read the topics for dead letters, except those that are as in the ``previous`` reading."""
    client, unknown, read_bytes = monitor(admin, timeout), list[str](), 0
    counts: dict[object, list[Waiting]] = {}
    names = _topics_of(client, layout, groups)
    related = {*names, *map(topics.of_receipts, names)}
    leaders = {at: leader for at, leader in layout.leaders.items() if at.topic in related}
    offsets = offsets_at(client, leaders)
    unknown += offsets.unknown.values()

    def read(topic: str, limit: int | None) -> Found:
        nonlocal read_bytes
        found = newest(
            topic=topic, limit=limit, max_bytes=_MOST_BYTES, timeout=timeout, **connection_of(admin)
        )
        read_bytes += found.report.read_bytes
        if found.report.problems:
            raise KafkaError(found.report.notes[0])
        return found

    for name in names:
        receipts = topics.of_receipts(name)
        spans = {at: span for at, span in offsets.spans.items() if at.topic in (name, receipts)}
        if not any(span.end > span.start for at, span in spans.items() if at.topic == name):
            continue
        state = layout.topics[name].id, frozenset(spans.items())
        if previous and state in previous.counts:
            counts[state] = previous.counts[state]
            continue
        try:
            sent = read(receipts, None) if receipts in layout.topics else ()
            counts[state] = _waiting(name, read(name, _MOST_LETTERS), {one.key for one in sent})
        except KafkaError as error:
            unknown.append(str(error))
    return DeadLetters(counts, tuple(unknown), read_bytes)


def _topics_of(client: Client, layout: Layout, groups: Groups) -> list[str]:
    """Return the topics that have a default name for dead letters, or that a queue names."""
    queues = [name for name, one in groups.groups.items() if one.description.type == "share"]
    named: set[str | None] = set()
    if queues:  # Brokers without queues may lack the settings of groups.
        with suppress(KafkaError):  # A queue's topic nearly always has the default prefix.
            settings = requests.configs.values(client, "group", queues, [topics.GROUP_SETTING])
            named = {own.get(topics.GROUP_SETTING) for own in settings.found.values()}
    return [name for name in layout.topics if name in named or topics.has_default_name(name)]


def _waiting(topic: str, records: Found, receipts: set[bytes | None]) -> list[Waiting]:
    letters = ((record, last_letter_in(record)) for record in records)
    counts = Counter(
        letter.group
        for record, letter in letters
        if letter and not (letter.origin and receipt_of(record, letter) in receipts)
    )
    is_exact = records.report.is_complete
    return [Waiting(topic, group, count, is_exact) for group, count in sorted(counts.items())]


def of_dead_letters(letters: DeadLetters) -> Iterator[Finding]:
    """Yield the findings about the letters that wait."""
    yield from summed(
        list(map(of_waiting, letters.waiting())), "groups have dead letters, in these topics"
    )
    yield from unchecked("dead-letters", "some dead letters", "topic", letters.unknown)


def of_waiting(waiting: Waiting) -> Finding:
    """Return the finding about the letters of one group in one topic."""
    topic, group = waiting.topic, waiting.group
    text = f"Topic {topic} has {waiting.text}{f' of group {group}' if group else ''}."
    advice = (
        f"Read their reasons; then run {topics.redrive_command(group, topic)}, or empty the topic."
    )
    return Finding("warning", "dead-letters", text, advice, "topic", topic)

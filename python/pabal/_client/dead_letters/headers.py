"""The headers of dead letters, which follow those of the record.

Kafka has three sets of them, and pabal writes each where Kafka's tools expect it.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from pabal._core import Record

Header = tuple[str, bytes | None]

QUEUES = "__dlq.errors."  # KIP-1191. Services use it too.
PROGRAMS = "__streams.errors."  # KIP-1034. cpp/streams/stages/stage_drops.cc writes them.
CONNECTORS = "__connect.errors."  # KIP-298.

_LONGEST_REASON = 4_000  # Characters.
# The reasons in the letters that brokers write. Those of Apache Kafka lack the jobs' headers.
_BROKER_REASONS = ("Offset rejected by client.", "Offset delivery count exceeded the threshold.")
# A program's letters about offsets that were deleted, and about updates that a newer one replaces.
_NO_FAILURES = ("lost", "outdated")


class Origin(NamedTuple):
    """The place of a record that has failed."""

    topic: str
    partition: int
    offset: int


class Letter(NamedTuple):
    """What the headers of a dead letter say."""

    prefix: str
    group: str  # Empty if the writer has not named one.
    origin: Origin | None  # None if it stands for no record of a topic that could be handled again.
    headers: list[Header]  # Those of the record.
    is_copy: bool | None  # Whether it has the record's key and value; None if that is unknown.
    is_whole: bool  # Whether it has all that is sent back.
    is_partly_handled: bool  # Whether other steps of a program may have used the record.


def headers_of(prefix: str, facts: Mapping[str, object]) -> list[tuple[str, bytes]]:
    """Return a header for each fact that is not None."""
    return [
        (prefix + name, str(fact).encode(errors="backslashreplace"))
        for name, fact in facts.items()
        if fact is not None
    ]


def failure_headers(origin: Origin, group: str, tries: int, reason: str) -> list[tuple[str, bytes]]:
    """Return the headers for a record of a service, or a job of a queue."""
    if len(reason) > _LONGEST_REASON:
        reason = f"{reason[:_LONGEST_REASON]}... ({len(reason):,} characters)"
    facts = {**origin._asdict(), "group": group, "delivery.count": tries, "message": reason}
    return headers_of(QUEUES, facts)


def letters_in(record: Record) -> list[Letter]:
    """Return a letter for each set of headers. A dead letter that has failed again has several."""
    return [
        letter
        for prefix in (QUEUES, PROGRAMS, CONNECTORS)
        if (letter := _letter_in(record, prefix)) is not None
    ]


def last_letter_in(record: Record) -> Letter | None:
    """Return the letter about a record's last failure; None if it is no dead letter."""
    letters = {f"{letter.prefix}topic": letter for letter in letters_in(record)}
    return next((letters[name] for name, _ in reversed(record.headers) if name in letters), None)


def receipt_of(record: Record, letter: Letter) -> bytes:
    """Return the key of the receipt which says that a letter with an origin was sent back."""
    return "/".join(map(str, (*(letter.origin or ()), record.timestamp, letter.group))).encode()


def _letter_in(record: Record, prefix: str) -> Letter | None:
    facts, headers = _split(record.headers, prefix)
    if "topic" not in facts:
        return None
    group = facts.get("group", "")
    if "connector.name" in facts:
        group = f"connect-{facts['connector.name']}"
    is_bare = record.key is None and record.value is None and not headers
    is_copy: bool | None = not (is_bare or "copy.omitted" in facts)
    if is_copy and prefix == PROGRAMS and not group:
        is_copy = None  # It may be a row that a step has computed.
    lacks_headers = not headers and facts.get("message") in _BROKER_REASONS
    lacks_time = prefix == PROGRAMS  # A program takes the timestamp for the time of the event.
    is_whole = bool(is_copy) and not (lacks_headers or lacks_time)
    origin = _origin_in(facts)
    return Letter(prefix, group, origin, headers, is_copy, is_whole, "partly.handled" in facts)


def _split(headers: Sequence[Header], prefix: str) -> tuple[dict[str, str], list[Header]]:
    """Take the last header of each name with this prefix, and leave the others to the record."""
    facts: dict[str, str] = {}
    others = []
    for name, value in reversed(headers):
        if name.startswith(prefix) and (fact := name.removeprefix(prefix)) not in facts:
            facts[fact] = (value or b"").decode(errors="replace")
        else:
            others.append((name, value))
    return facts, others[::-1]


def _origin_in(facts: Mapping[str, str]) -> Origin | None:
    partition, offset = facts.get("partition", ""), facts.get("offset", "")
    if partition.isdecimal() and offset.isdecimal() and facts.get("reason") not in _NO_FAILURES:
        return Origin(facts["topic"], int(partition), int(offset))
    return None

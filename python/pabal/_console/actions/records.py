"""Sending records, downloading them, and ending a search."""

import json
import shlex
from dataclasses import replace

from pabal._base.plurals import counted
from pabal._client.dead_letters.headers import last_letter_in
from pabal._client.dead_letters.topics import redrive_command
from pabal._client.producing.producer import Producer
from pabal._console.actions.action import Outcome, action, on_topic
from pabal._console.markup.record_fields import Header, has_damaged_name, headers_of
from pabal._console.markup.record_views import View, view_of
from pabal._console.page_request import address
from pabal._console.readings.conventions import Draft, encoded, key_remark
from pabal._console.readings.envelopes import Lens
from pabal._console.readings.query import Query
from pabal._console.readings.searches import Searches, all_matches, records_at
from pabal._console.source import TIMEOUT, Source
from pabal._protocol.records import Record, json_of_bytes, json_of_record
from pabal._rows.registry_formats import PARTS

__all__ = [
    "cancel_search",
    "download_record",
    "export_records",
    "resend_record",
    "send_record",
    "why_no_resend",
]

_LARGEST_REQUEST = 100 << 20  # The topic's own limit decides.
_LONGEST_PYTHON = 2000
_PRODUCER = "with {cluster}.producer() as producer:\n    "


@action(_PRODUCER + "producer.send({topic}, {value}, key={key}, headers={headers})")
def send_record(
    source: Source,
    topic: str,
    key: str,
    value: str,
    headers: str,
    key_as: str = "text",
    value_as: str = "text",
    partition: int | None = None,
) -> Outcome:
    """Send what a form holds. An empty text is no key, but it is a value."""
    has_key = key or key_as in ("escapes", "hex")
    key_bytes = encoded(source, topic, "key", Draft(key_as, key)) if has_key else None
    value_bytes = encoded(source, topic, "value", Draft(value_as, value))
    parts = key_bytes, value_bytes, headers_of(headers)
    return _send(source, topic, partition, *parts, is_text=key_as == "text")


@action(
    "r = {cluster}.topic({topic}).search(start={{{partition}: {offset}}}, limit=1)[0]\n"
    + _PRODUCER
    + "producer.send({topic}, r.value, key=r.key, headers=r.headers, partition={partition})",
    needs=on_topic("write"),
)
def resend_record(source: Source, topic: str, partition: int, offset: int) -> Outcome:
    """Append a copy of a record to its partition, with the time of now."""
    record = _record(source, topic, partition, offset)
    if refusal := why_no_resend(record):
        raise ValueError(f"nothing was sent: this {refusal}")
    if has_damaged_name(record.headers):
        raise ValueError("a header's name is not UTF-8, so the record cannot be copied exactly")
    return _send(source, topic, partition, record.key, record.value, record.headers)


def why_no_resend(record: Record) -> str | None:
    """Return what a dead letter is, whose copy would only be another one; None for any other."""
    if (letter := last_letter_in(record)) is None:
        return None
    if letter.origin is None:
        return "is a dead letter, but not of a record in a topic, so it cannot be sent back"
    topic, partition, offset = letter.origin
    return (
        f"is the dead letter of offset {offset} in {topic}-{partition}. To have the group's dead "
        f"letters handled again, run {redrive_command(letter.group, record.topic)}"
    )


@action("", writes=False)
def download_record(source: Source, topic: str, partition: int, offset: int, part: str) -> Outcome:
    """Download the bytes of a key or a value, or the whole record as a line of JSON."""
    record = _record(source, topic, partition, offset)
    name = f"{topic}-{partition}-{offset}"
    if part not in ("key", "value"):
        return _exported(source, [record], topic, name, "Exported 1 record")
    data = getattr(record, part) or b""
    message = f"Downloaded {counted(len(data), 'byte', commas=True)}."
    return Outcome(message, file=(f"{name}.{part}", data))


@action("", writes=False)
def export_records(source: Source, search: int, decodes: int = 0) -> Outcome:
    """Download the matches of all pages of a search, in the order in which they were appended."""
    _, shown = source.kept(Searches).find(search)
    records, lack = all_matches(source, shown)
    topic, done = shown.query.topic, f"Exported {counted(len(records), 'record', commas=True)}"
    if decodes:
        outcome = _decoded(source, shown.query, records, done + lack)
    else:
        outcome = _exported(source, records, topic, topic, done + lack)
    return replace(outcome, is_partial=outcome.is_partial or bool(lack))


@action("", writes=False)
def cancel_search(source: Source, search: int) -> str:
    """End a search, and keep what it has found."""
    source.kept(Searches).find(search)[0].cancel()
    return "Stopped the search."


def _record(source: Source, topic: str, partition: int, offset: int) -> Record:
    for record in records_at(source, topic, partition, offset, order="oldest", limit=1):
        if record.offset == offset:
            return record
    raise ValueError(f"{topic}-{partition} has no record at offset {offset}")


def _decoded(source: Source, query: Query, records: list[Record], done: str) -> Outcome:
    """Write the records as the table shows them."""
    lens, lines, problems = Lens(query.topic, source.registry, query.changes), [], []
    for record in records:
        shown = lens.shown(record)
        key, value = (view_of(shown, part, "", lens.decoder) for part in PARTS)
        place = f"offset {record.offset} of partition {record.partition}"
        for part, view in zip(PARTS, (key, value), strict=True):
            if view.lacks_registry:
                reason = f"because of the {part} at {place}. {view.problem}"
                raise ValueError(f"nothing was exported, {reason}")
        if problem := value.problem or key.problem:
            problems.append(f"{place}. {problem}")
        lines.append(
            f'{{"partition": {record.partition}, "offset": {record.offset}, '
            f'"timestamp": {record.timestamp}, "key": {_key_json(key)}, "value": {_json(value)}}}\n'
        )
    message = f"{done}."
    if problems and len(problems) == len(records):
        raise ValueError(f"nothing was exported, because no record can be decoded: {problems[0]}")
    if problems:
        message += f" Not decoded: {len(problems):,}, such as {problems[0]}"
    file = f"{query.topic}-decoded.jsonl", "".join(lines).encode()
    return Outcome(message, file=file, is_partial=bool(problems))


def _key_json(key: View) -> str:
    """A key such as ``1234`` or ``true`` is a text, unless a schema says otherwise."""
    is_bare = not (key.data or b"").lstrip().startswith((b"{", b"[", b'"'))
    return _json(View(key.data) if key.label == "JSON" and is_bare else key)


def _json(view: View) -> str:
    if view.kind == "json" or (view.kind == "number" and view.label != "uuid"):
        return view.one_line()
    return json.dumps(json_of_bytes(view.data), ensure_ascii=False)


def _exported(source: Source, records: list[Record], topic: str, name: str, done: str) -> Outcome:
    lines = "".join(f"{json.dumps(json_of_record(one), ensure_ascii=False)}\n" for one in records)
    is_changed = any(has_damaged_name(record.headers) for record in records)
    change = ", with \N{REPLACEMENT CHARACTER} where a header's name is not UTF-8" * is_changed
    return Outcome(
        f"{done}{change}. This command sends them again:",
        python=f"pabal produce {topic} {name}.jsonl --format json -b {shlex.quote(source.servers)}",
        file=(f"{name}.jsonl", lines.encode()),
    )


def _send(
    source: Source,
    topic: str,
    partition: int | None,
    key: bytes | None,
    value: bytes | None,
    headers: list[Header],
    *,
    is_text: bool = False,
) -> Outcome:
    with source.admin() as admin:
        described = admin.describe_topic(topic, timeout=TIMEOUT)  # Creates none.
    count, reason = len(described.partitions), ""
    if partition is not None and not 0 <= partition < count:
        raise ValueError(f"{topic} has no partition {partition}; it has {count}")
    if key:
        reason = key_remark(source, described, key, is_text=is_text, partition=partition)
    patience_ms = int(TIMEOUT * 1000)
    with Producer(
        **source.connection,
        linger_ms=0,
        max_block_ms=patience_ms,
        request_timeout_ms=patience_ms,
        delivery_timeout_ms=patience_ms,
        max_request_size=_LARGEST_REQUEST,
    ) as producer:
        sent = producer.send(topic, value, key=key, headers=headers, partition=partition).result()
    source.kept(Searches).change_count += 1
    given = {"key": key, "headers": headers or None, "partition": partition}
    options = "".join(f", {name}={one!r}" for name, one in given.items() if one is not None)
    python = _PRODUCER.format(cluster=source.python())
    python += f"producer.send({topic!r}, {value!r}{options})"
    return Outcome(
        f"Sent to partition {sent.partition} at offset {sent.offset}. {reason}".strip(),
        python=python if len(python) <= _LONGEST_PYTHON else "",
        go=address("topics", topic, "records", sent.partition, sent.offset),
    )

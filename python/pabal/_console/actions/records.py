"""Sending records, downloading them, and ending a search."""

from __future__ import annotations

import json
import shlex

from pabal._base.plurals import counted
from pabal._client.producing.producer import Producer
from pabal._console.actions.action import Outcome, action
from pabal._console.markup.record_fields import Header, has_damaged_name, headers_of
from pabal._console.markup.record_views import View, view_of
from pabal._console.page_request import address
from pabal._console.readings.conventions import Draft, encoded, partition_of
from pabal._console.readings.searches import Searches, all_matches, records_at
from pabal._console.source import TIMEOUT, Source
from pabal._protocol.records import Record, json_of_bytes, json_of_record
from pabal.tables._search.decoding import decoder_for

__all__ = ["cancel_search", "download_record", "export_records", "resend_record", "send_record"]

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
    return _send(source, topic, partition, key_bytes, value_bytes, headers_of(headers))


@action(
    "r = {cluster}.topic({topic}).search(start={{{partition}: {offset}}}, limit=1)[0]\n"
    + _PRODUCER
    + "producer.send({topic}, r.value, key=r.key, headers=r.headers, partition={partition})"
)
def resend_record(source: Source, topic: str, partition: int, offset: int) -> Outcome:
    """Append a copy of a record to its partition, with the time of now."""
    record = _record(source, topic, partition, offset)
    if has_damaged_name(record.headers):
        raise ValueError("a header's name is not UTF-8, so the record cannot be copied exactly")
    return _send(source, topic, partition, record.key, record.value, record.headers)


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
    if not decodes:
        return _exported(source, records, topic, topic, done + lack)
    decoder = decoder_for(topic, source.registry)
    lines = "".join(
        f'{{"partition": {one.partition}, "offset": {one.offset}, "timestamp": {one.timestamp}, '
        f'"key": {_json(view_of(one, "key", "", decoder))}, '
        f'"value": {_json(view_of(one, "value", "", decoder))}}}\n'
        for one in records
    )
    return Outcome(f"{done}{lack}.", file=(f"{topic}-decoded.jsonl", lines.encode()))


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


def _json(view: View) -> str:
    if view.kind == "json":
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
) -> Outcome:
    with source.admin() as admin:
        described = admin.describe_topic(topic, timeout=TIMEOUT)  # Creates none.
    count, reason = len(described.partitions), ""
    if partition is not None and not 0 <= partition < count:
        raise ValueError(f"{topic} has no partition {partition}; it has {count}")
    if key is not None and count > 1:
        usual, reason = partition_of(source, described, key)
        if partition is None:
            partition = usual
        elif usual in (None, partition):
            reason = ""
        else:
            reason = f"By its key, it would have gone to partition {usual}."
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

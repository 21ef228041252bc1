"""Logs when a result from change records may be incomplete, and which option corrects it."""

from collections import Counter
from collections.abc import Container, Iterable, Sequence
from contextlib import suppress

from pabal._base.notices import log_once
from pabal._protocol.records import Record
from pabal._rows.changes import COLUMNS, OPERATION, UNCHANGED, Headers, names_in
from pabal._rows.decoding import is_envelope
from pabal._rows.registry_formats import framed

_MOST_NAMES = 20


def log_envelopes(topic: str, columns: Iterable[str]) -> None:
    """Point to ``unwrap=True`` if a frame has the columns of an envelope."""
    if is_envelope(columns):
        log_once(
            f"the records of {topic} are in envelopes of Debezium or JsonConverter: unwrap=True "
            "gives the table's rows with their types, for SQL as scan_polars(unwrap=True)"
        )


def log_limits(record: Record, *, lacks_deletes: bool) -> None:
    """Say if an unwrapped record suggests that types or deletes are missing."""
    headers = dict(record.headers)
    if COLUMNS not in headers and not framed(record, "value"):
        log_once(
            f"the records of {record.topic} have no schemas, so their types are unknown: Debezium "
            "may have sent dates and times as numbers, and decimals as base64"
        )
    if lacks_deletes and OPERATION not in headers:
        log_once(
            f"latest=True found no delete in {record.topic}: if ExtractNewRecordState drops "
            "deletes, the result still has the deleted rows"
        )


def log_altered_columns(
    topic: str, column_lists: Sequence[Sequence[str]], used: Container[str] | None
) -> None:
    """Name the used columns that only some of the current rows have. None stands for all."""
    counts = Counter(name for columns in column_lists for name in dict.fromkeys(columns))
    names = [
        repr(name)
        for name, count in counts.items()
        if count < len(column_lists) and (used is None or name in used)
    ]
    if len(names) > _MOST_NAMES:
        names[_MOST_NAMES:] = [f"and {len(names) - _MOST_NAMES} more"]
    if names:
        log_once(
            f"only some current rows of {topic} have {', '.join(names)}. If the table was altered, "
            "the rows that have not changed since then still have its old columns: take a new "
            "snapshot"
        )


def log_unchanged(topic: str, headers: Headers, columns: Container[str]) -> None:
    """Point to ``latest=True`` if these headers show that updates left a column out."""
    for header, value in headers:
        with suppress(ValueError):  # Other producers have headers of this name too.
            for name in names_in({header: value}, UNCHANGED):
                if name in columns:
                    log_once(
                        f"column {name!r} of {topic} is null where an update has left its large "
                        "value unchanged: latest=True gives the current values"
                    )

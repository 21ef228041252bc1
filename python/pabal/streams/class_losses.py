"""Warns if a class gives a copied column another type than the frame in its topic has."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress

from pabal import errors
from pabal.rows import topic_types
from pabal.rows.changes import POSITION
from pabal.rows.column_types import Type
from pabal.rows.json_values import from_json
from pabal.rows.layout import PANDAS, layout_of
from pabal.streams.expressions.expr import column
from pabal.streams.lineage import origin_of
from pabal.streams.live.clients import Clients
from pabal.streams.steps import Step

__all__ = ["class_warnings", "hasty", "written_types"]

_TIMEOUT_MS = 2000  # A warning must not hold up the start while a partition has no leader.


def class_warnings(steps: Iterable[Step], clients: Clients) -> Iterator[str]:
    """Yield one warning for each source whose columns lose something on their way to a result."""
    for source, copied in _copied_columns(steps).items():
        topic = source.options["topic"]
        *_, newest = {}, *_headers(clients, topic)
        names = sorted(copied.intersection(_changed_columns(source, newest)))
        if names:
            yield (
                f"the results have {', '.join(names)} as the class of {topic} declares: without "
                "the frame's width, categories or index, and with times in UTC. To keep the "
                "frame's types, leave the class out; for the index, call set_index() on the results"
            )


def _copied_columns(steps: Iterable[Step]) -> dict[Step, set[str]]:
    """Return for each source with a class the columns that reach a sink."""
    copied = defaultdict[Step, set[str]](set)
    for rows in (step.inputs[0] for step in steps if step.kind == "sink"):
        for origin in (origin_of(rows, column(name)) for name in rows.names):
            translation = origin.step.options.get("key_translator")
            if translation and translation.class_fields and not origin.is_computed:
                copied[origin.step].add(origin.name)
    return copied


def written_types(clients: Clients, topic: str) -> Mapping[str, Type]:
    """Return the types that a topic's newest records declare, except for those of a database."""
    sample = (headers for headers in _headers(clients, topic) if POSITION not in headers)
    return {name: kind for headers in sample for name, kind in layout_of(headers).columns.items()}


@contextmanager
def hasty(clients: Clients) -> Iterator[Clients]:
    """Give clients for a look that only serves a warning. An error just ends the block."""
    settings = {**clients.given, "default_api_timeout_ms": _TIMEOUT_MS}
    with (
        suppress(errors.PabalError, TimeoutError, ValueError),
        Clients(clients.servers, settings) as readers,
    ):
        yield readers


def _headers(clients: Clients, topic: str) -> list[dict[str, bytes | None]]:
    """Return those of a topic's newest records, unless they are malformed."""
    found = []
    with hasty(clients) as readers:
        for record in topic_types.describe(readers, topic).sample:
            layout_of(record.headers)
            found.append(dict(record.headers))
    return found


def _changed_columns(source: Step, headers: dict[str, bytes | None]) -> Iterator[str]:
    if (layout := layout_of(headers)).is_complete:
        return  # These are the types of a database or a program.
    for field in source.shape.schema:
        if _loses(field.type, layout.columns.get(field.name, field.type)):
            yield field.name
    with suppress(ValueError):
        match from_json(headers.get(PANDAS) or b"{}"):
            case {"index": dict(index)} | {"repeated_index": dict(index)}:
                yield from index


def _loses(own: Type, written: Type) -> bool:
    is_narrow = written.kind == "integer" and bool(written.storage)
    return written.is_category or is_narrow or written.form not in ("usual", own.form)

"""Warns if a class gives a copied column another type than the frame in its topic has."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress

from pabal import errors
from pabal.rows import topic_types
from pabal.rows.column_types import Type
from pabal.rows.json_values import from_json
from pabal.rows.layout import PANDAS, layout_of
from pabal.streams.expressions.expr import column
from pabal.streams.lineage import origin_of
from pabal.streams.live.clients import Clients
from pabal.streams.steps import Step

__all__ = ["class_warnings"]

_TIMEOUT_MS = 2000  # A warning must not hold up the start while a partition has no leader.


def class_warnings(steps: Iterable[Step], clients: Clients) -> Iterator[str]:
    """Yield one warning for each source whose columns lose something on their way to a result."""
    for source, copied in _copied_columns(steps).items():
        topic, hasty = source.options["topic"], {"default_api_timeout_ms": _TIMEOUT_MS}
        names: list[str] = []
        with (
            suppress(errors.PabalError, TimeoutError, ValueError),
            Clients(clients.servers, {**clients.given, **hasty}) as readers,
        ):
            names = sorted(copied.intersection(_changed_columns(source, readers)))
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


def _changed_columns(source: Step, clients: Clients) -> Iterator[str]:
    for record in topic_types.describe(clients, source.options["topic"]).sample[-1:]:
        if (layout := layout_of(record.headers)).is_complete:
            return  # These are the types of a database or a program.
        for field in source.shape.schema:
            if _loses(field.type, layout.columns.get(field.name, field.type)):
                yield field.name
        match from_json(dict(record.headers).get(PANDAS) or b"{}"):
            case {"index": dict(index)} | {"repeated_index": dict(index)}:
                yield from index


def _loses(own: Type, written: Type) -> bool:
    is_narrow = written.kind == "integer" and bool(written.storage)
    return written.is_category or is_narrow or written.form not in ("usual", own.form)

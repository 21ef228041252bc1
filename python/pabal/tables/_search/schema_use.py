"""Tells from its newest record whether a topic has a schema, when no registry can be asked."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from uuid import UUID

from pabal._rows.registry_formats import framed
from pabal.errors import PabalError
from pabal.tables._search.topic_search import newest

__all__ = ["names_a_schema"]

_SECONDS = 2.0
_USUAL_IDS = range(1, 1 << 24)  # Binary numbers may start with a zero too.


def names_a_schema(topic: str, login: Mapping[str, Any]) -> bool:
    """Return whether the newest value of a topic is seen to name a schema."""
    with suppress(PabalError, TimeoutError):  # A writer need not be allowed to read.
        for record in newest(topic=topic, limit=1, timeout=_SECONDS, **login):
            if frame := framed(record, "value"):
                return isinstance(frame[0], UUID) or frame[0] in _USUAL_IDS
    return False

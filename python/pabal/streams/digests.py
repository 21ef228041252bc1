"""Digests of what a program's steps compute, by which a start notices an edit."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any, cast

from pabal.rows.column_types import Field
from pabal.streams.steps import Step

__all__ = ["digests_of"]

# These options change no row of a table. Those with functions have no text that lasts.
_IGNORED = frozenset(
    {"history", "idle", "repartitions", "row_key", "translation", "needs_plain_keys", "checks"}
    | {"translator", "key_translator", "registry_of_values", "inferred", "detailed_types"}
    | {"unused_times", "exact_columns", "needs_all_members"}
)


def digests_of(steps: Mapping[Step, list[int]]) -> list[str]:
    """Return for each of `Steps.ordered` a digest of the step and of all steps that it reads."""
    digests: list[str] = []
    for step, inputs in steps.items():
        options = sorted(one for one in step.options.items() if one[0] not in _IGNORED)
        call = (step.call.label, getattr(step.call, "code", "")) if step.call else ()
        parts = (step.kind, step.name, options, step.shape.schema, call)
        text = _text([*parts, [digests[index] for index in inputs]])
        digests.append(hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()[:16])
    return digests


def _text(value: object) -> str:
    if isinstance(value, Field):
        return repr((value.name, str(value.type), value.default_json))
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_text, cast('list[Any]', value)))}]"
    return repr(value)

"""Short ways to write schemas and expected refusals."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from pabal.registry._server.comparison import Incompatible
from pabal.registry._server.compatibility import Parsed
from pabal.registry_client import RegistryError


def record(name: str = "Order", /, **fields: Any) -> dict[str, Any]:
    """Returns an Avro record. A field is a type, or a tuple of a type and a default."""
    listed = [
        {"name": field, "type": kind[0], "default": kind[1]}
        if isinstance(kind, tuple)
        else {"name": field, "type": kind}
        for field, kind in fields.items()
    ]
    return {"type": "record", "name": name, "fields": listed}


def closed(**properties: Any) -> dict[str, Any]:
    """Returns the JSON Schema of an object that has no other properties."""
    return {"type": "object", "properties": properties, "additionalProperties": False}


def verdict(reader: Parsed, writer: Parsed) -> str:
    """Returns "compatible", or why the reader cannot read the writer's data."""
    try:
        reader.check_reads(writer)
    except Incompatible as reason:
        return str(reason)
    return "compatible"


@contextmanager
def refused(code: int, match: str | None = None) -> Iterator[None]:
    with pytest.raises(RegistryError, match=match) as caught:
        yield
    assert (caught.value.code, caught.value.status) == (code, int(str(code)[:3]))

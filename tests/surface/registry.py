"""Lists the REST interface of the schema registry."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pabal
from pabal.registry.catalog import LEVELS, MODES
from pabal.registry.refusals import Code
from surface.routes import Interface

ITEM = {"schema": json.dumps({"type": "record", "name": "Item", "fields": []})}
ORDER = {
    "schema": json.dumps(
        {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "Item"}]}
    ),
    "references": [{"name": "Item", "subject": "item", "version": 1}],
}
NOTE = {"schema": 'syntax = "proto3"; message Note {}', "schemaType": "PROTOBUF"}


def registry_lines(cluster: pabal.Cluster) -> Iterator[str]:
    """Yields the routes, the values of the settings and the error codes."""
    rest = Interface("registry")
    with rest.watching(), cluster.registry():
        _register(rest)
        _read(rest)
        yield from _configure(rest)
        rest.send("DELETE /subjects/order/versions/1")
        rest.send("DELETE /subjects/item")
        for kind in rest.send("GET /schemas/types"):
            yield f"setting registry schemaType accepts {kind}"
    yield from rest.lines
    yield from (f"error registry {code.value}" for code in Code)


def _register(rest: Interface) -> None:
    for subject, schema in (("item", ITEM), ("order", ORDER), ("note", NOTE)):
        rest.send(f"POST /subjects/{subject}/versions", schema)
        rest.send(f"POST /subjects/{subject}", schema)
    rest.send("POST /compatibility/subjects/order/versions?verbose=true", ORDER)
    rest.send("POST /compatibility/subjects/order/versions/latest?verbose=true", ORDER)


def _read(rest: Interface) -> None:
    for path in ("/", "/contexts", "/schemas", "/subjects", "/subjects/order/versions"):
        rest.send(f"GET {path}")
    for subject in ("order", "note"):
        path = f"/subjects/{subject}/versions/1"
        version = rest.send(f"GET {path}")
        rest.send(f"GET {path}/schema", is_listing=True)
        rest.send(f"GET {path}/referencedby")
        rest.send(f"GET /schemas/guids/{version['guid']}?fetchMaxId=true")
        path = f"/schemas/ids/{version['id']}"
        rest.send(f"GET {path}?fetchMaxId=true")
        rest.send(f"GET {path}/schema", is_listing=True)
        rest.send(f"GET {path}/subjects")
        rest.send(f"GET {path}/versions")


def _configure(rest: Interface) -> Iterator[str]:
    for path, name, values in (("/config", "compatibility", LEVELS), ("/mode", "mode", MODES)):
        rest.send(f"GET {path}/order?defaultToGlobal=true")
        for scope in (f"{path}/order", path):
            rest.send(f"PUT {scope}", {name: "FULL" if name == "compatibility" else "READWRITE"})
            rest.send(f"GET {scope}")
            rest.send(f"DELETE {scope}")
        yield from (f"setting registry {name} accepts {value}" for value in values)

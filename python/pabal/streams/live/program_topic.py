"""The compacted topic in which a program lists its stores, its internal topics and its instances.

A key is ``store/NAME``, ``topic/NAME`` or ``instance/HOST:FOLDER``, and a value is a JSON object.
Stores and topics of earlier versions stay listed, so that a reset finds them. All this is in the
first partition; the second one is the program's `commit_log`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any

from pabal import _core
from pabal.errors import PabalError
from pabal.internal_topics.table import Table
from pabal.streams.changes import FieldHistory, StoreDescription
from pabal.streams.live.clients import Clients

# Small segments, because the active one is not compacted and every start reads it.
TOPIC_CONFIG = {"cleanup.policy": "compact", "segment.bytes": 1 << 20}
PARTITIONS = 2

Entries = Mapping[str, dict[str, Any] | None]


class ProgramTopic:
    """The entries of that topic, as they were when this object was created."""

    def __init__(self, clients: Clients, program_id: str, existing: set[str]) -> None:
        self.name = f"{program_id}-program"
        self._clients = clients
        self._entries: Entries = {}
        if self.name in existing:
            table = Table[Entries](clients, self.name, {}, self._replay, partition_count=1)
            with closing(table):
                self._entries = table.read(clients.timeout)

    @property
    def stores(self) -> list[StoreDescription]:
        """The stores of all earlier versions, each as it was used last."""
        return [_description(name, entry) for name, entry in self._listed("store").items()]

    @property
    def topics(self) -> list[str]:
        """The internal topics of all earlier versions."""
        return list(self._listed("topic"))

    @property
    def urls(self) -> list[str]:
        """The addresses of the instances, including those that were killed."""
        return sorted({entry["url"] for entry in self._listed("instance").values()})

    def add_plan(self, plan: _core.Plan, described: Sequence[StoreDescription]) -> None:
        """List the stores and the internal topics of a plan."""
        stores = {f"store/{store.name}": _entry(store) for store in described}
        topics = {f"topic/{one.name}": {"kind": one.kind} for one in internal_topics(plan)}
        self._write({**stores, **topics}, self._clients.timeout)

    def set_instance(self, name: str, url: str | None, timeout: float) -> None:
        """List an instance, or with None remove it."""
        self._write({f"instance/{name}": None if url is None else {"url": url}}, timeout)

    def _listed(self, kind: str) -> dict[str, dict[str, Any]]:
        return {
            key.partition("/")[2]: entry
            for key, entry in self._entries.items()
            if entry is not None and key.startswith(f"{kind}/")
        }

    def _write(self, entries: Entries, timeout: float) -> None:
        changed = {key: entry for key, entry in entries.items() if entry != self._entries.get(key)}
        if not changed:
            return
        settings = {"enable_idempotence": False, "linger_ms": 0, "max_block_ms": timeout * 1000}
        with self._clients.producer(**settings) as producer:
            for key, entry in changed.items():
                value = None if entry is None else json.dumps(entry).encode()
                producer.send(self.name, value, key=key.encode(), partition=0)
            producer.flush(timeout)
        self._entries = {**self._entries, **changed}

    def _replay(self, entries: Entries, records: Sequence[_core.Record]) -> Entries:
        return {**entries, **dict(map(self._parsed, records))}

    def _parsed(self, record: _core.Record) -> tuple[str, dict[str, Any] | None]:
        members = {"store": {"definition", "fields"}, "topic": {"kind"}, "instance": {"url"}}
        try:
            key = record.key.decode()
            entry = None if record.value is None else json.loads(record.value)
            if entry is None or entry.keys() >= members.get(key.partition("/")[0], set()):
                return key, entry
        except (AttributeError, ValueError):
            pass
        raise PabalError(
            f"the topic {self.name} has a record at offset {record.offset} that describes no "
            "program: delete the topic, or give the program another id"
        )


def _entry(store: StoreDescription) -> dict[str, Any]:
    return {
        "definition": store.definition,
        "fields": store.fields,
        "key_spellings": store.key_spellings,
        "history": {
            name: {"is_added": one.is_added, "definitions": list(one.definitions)}
            for name, one in store.history.items()
        },
    }


def _description(name: str, entry: Mapping[str, Any]) -> StoreDescription:
    history = {
        field: FieldHistory(one["is_added"], tuple(one["definitions"]))
        for field, one in entry.get("history", {}).items()
    }
    spellings = entry.get("key_spellings")
    return StoreDescription(name, entry["definition"], entry["fields"], spellings, history)


def internal_topics(plan: _core.Plan) -> list[_core.PlanTopic]:
    """Return the topics that only this program reads and writes."""
    return [topic for topic in plan.topics if topic.kind in ("repartition", "changelog")]

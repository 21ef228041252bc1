"""Connectors and their tasks as a group of workers has agreed on them, and their records.

Keys and JSON values are Kafka Connect's. What pabal adds to a configuration is under ``"pabal"``.
"""

import dataclasses
import itertools
import json
import logging
import uuid
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from pabal.connect._api import Part
from pabal.connect._offsets import compact_json
from pabal.connect._repair.table_topics import SnapshotRequest
from pabal.connect._status import State

_log = logging.getLogger("pabal.connect")


@dataclass(frozen=True)
class PlannedTask:
    """A task that some worker has to run."""

    part: Part | None  # None: the task finds out the parts of its source.
    slot: int  # Its partition of the tasks topic.
    run: str = field(default_factory=lambda: uuid.uuid4().hex)  # A new one restarts the task.


@dataclass
class Entry:
    """A connector as it is stored."""

    properties: dict[str, Any]
    type: str
    owner: str | None  # The only worker that runs it; None in a group.
    has_parts: bool  # Its source defines partitions().
    can_set_offsets: bool
    topics: str  # A pattern of the topics that a sink reads.
    target: State = "RUNNING"
    tasks: list[PlannedTask] = field(default_factory=list)
    # Requests to the tasks, which are made by counting up.
    catch_up: int = 0
    topics_reset: int = 0
    snapshots: list[SnapshotRequest] = field(default_factory=list)


def plan(entries: Mapping[str, Entry], name: str, parts: Sequence[Part | None]) -> None:
    """Give a connector new tasks, in the lowest slots that are free."""
    taken = {task.slot for other in entries if other != name for task in entries[other].tasks}
    free = (slot for slot in itertools.count() if slot not in taken)
    entries[name].tasks = [PlannedTask(part, next(free)) for part in parts]


def entries_in(values: Mapping[bytes, bytes], topic: str) -> dict[str, Entry]:
    """Return the connectors that the values of a topic describe, by name."""
    entries = {}
    for key in sorted(key for key in values if key.startswith(b"connector-")):
        name = key.removeprefix(b"connector-")
        try:
            stored = json.loads(values[key])
            target = json.loads(values.get(b"target-state-" + name, "{}")).get("state.v2")
            entry = Entry(stored["properties"], **stored["pabal"])
            entry.tasks = [PlannedTask(**task) for task in stored["pabal"]["tasks"]]
            entry.target = target if target in ("PAUSED", "STOPPED") else "RUNNING"
            requests = json.loads(values.get(b"snapshots-" + name, "[]"))
            entry.snapshots = [SnapshotRequest(**request) for request in requests]
            entries[name.decode()] = entry
        except ValueError, KeyError, TypeError, AttributeError:
            _log.warning("%s: skipping %r, which pabal did not write", topic, key)
    return entries


def records_of(entries: Mapping[str, Entry]) -> Iterator[tuple[bytes, bytes]]:
    """Undo `entries_in`."""
    for name, entry in entries.items():
        own = dataclasses.asdict(entry)
        properties, target = own.pop("properties"), own.pop("target").replace("RUNNING", "STARTED")
        states = {"state": target.replace("STOPPED", "PAUSED"), "state.v2": target}
        if requests := own.pop("snapshots"):  # A record of their own, which older workers skip.
            yield f"snapshots-{name}".encode(), compact_json(requests)
        yield f"target-state-{name}".encode(), compact_json(states)
        yield f"connector-{name}".encode(), compact_json({"properties": properties, "pabal": own})

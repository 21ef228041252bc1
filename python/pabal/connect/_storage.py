"""The compacted topics of a group of workers: configurations, source offsets and states."""

from __future__ import annotations

import contextlib
import dataclasses
import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from pabal._base.real_time import since_1970
from pabal._client.producing.producer import Producer
from pabal.admin._internal_topics.clients import Clients
from pabal.admin._internal_topics.table import Table, Values, Writes, latest_values
from pabal.connect._api import Part
from pabal.connect._entries import Entry, entries_in, records_of
from pabal.connect._offsets import OwnedPart, compact_json, source_offset
from pabal.connect._status import TaskStatus, without_worker

# Workers without a group keep their state under this name.
STANDALONE = "standalone"
REPORT_SECONDS = 3.0

_REPORT_EXPIRY_SECONDS = 5 * REPORT_SECONDS
# What a broker takes by default, so that the topic's max.message.bytes decides.
_LARGEST_REQUEST = 99 << 20
# Small segments, because the active one is not compacted and every start reads it.
_TOPIC_CONFIG = {"segment.bytes": 4 << 20}


class Storage:
    """Reads and writes the topics of one group."""

    def __init__(
        self, clients: Clients, group: str, offsets_topic: str | None, timeout: float
    ) -> None:
        self.clients = clients
        self.timeout = timeout
        self._prefix = f"connect-{group}"
        self.tasks_topic = f"{self._prefix}-tasks"
        self._configs = self._table(f"{self._prefix}-configs")
        self._offsets = self._table(offsets_topic or f"{self._prefix}-offsets")
        self._states = self._table(f"{self._prefix}-status")
        self._tables = (self._offsets, self._states, self._configs)
        self.topics = [self.tasks_topic, *(table.topic for table in self._tables)]
        self._was_found = False
        self._followed: tuple[Values, dict[str, Entry]] = ({}, {})

    def _table(self, topic: str) -> Table[Values]:
        return Table(self.clients, topic, {}, latest_values)

    def create(self) -> None:
        """Create the topics that are missing, and read the configurations."""
        for table in self._tables:
            table.prepare(_TOPIC_CONFIG, writer=self._configs.topic)
        self._was_found = True
        self.entries()

    def close(self) -> None:
        """Close the clients."""
        for table in self._tables:
            table.close()
        self.clients.close()

    def _exists(self) -> bool:
        self._was_found = self._was_found or self._configs.topic in self.clients.admin.list_topics()
        return self._was_found

    def entries(self) -> dict[str, Entry]:
        """Return all connectors by name."""
        values = self._configs.read(self.timeout) if self._exists() else {}
        return entries_in(values, self._configs.topic)

    def followed_entries(self) -> Mapping[str, Entry]:
        """Like `entries`, but without asking the brokers: the latest changes may be missing."""
        followed = self._followed  # Another thread may replace it by an older one.
        if (values := self._configs.follow()) is not followed[0]:
            followed = self._followed = values, entries_in(values, self._configs.topic)
        return followed[1]

    def change(self, edit: Callable[[dict[str, Entry]], object]) -> None:
        """Let ``edit`` change the connectors, and store the difference; see `Table.change`."""

        def difference(values: Values) -> Writes:
            entries = entries_in(values, self._configs.topic)
            before = dict(records_of(entries))
            edit(entries)
            after = dict(records_of(entries))
            changed = [key for key in after | before if before.get(key) != after.get(key)]
            return [(key, after.get(key)) for key in changed]

        if self._exists():
            self._configs.change(self._configs.topic, difference, self.timeout)
        else:
            edit({})  # Only a worker adds connectors, and it has created the topics.

    def offsets(self, name: str) -> list[tuple[bytes, Part, Any]]:
        """Return key, part and offset for each part of a source that has an offset."""
        found = []
        for key, value in self._offsets.read(self.timeout).items():
            try:
                connector, part = json.loads(key)
            except (ValueError, TypeError):
                continue  # Kafka Connect skips such keys, too.
            if connector == name:
                found.append((key, part, source_offset(json.loads(value))))
        return found

    @contextlib.contextmanager
    def own(self, name: str, part: Part) -> Iterator[OwnedPart]:
        """Fence the last owner of a source's part, and only then read its offset."""
        identity = json.dumps(part, sort_keys=True, separators=(",", ":"))
        owner = f"{self._prefix}/{name}/{identity}"
        with self.clients.producer(
            transactional_id=owner, max_request_size=_LARGEST_REQUEST, buffer_memory=100 << 20
        ) as producer:
            producer.begin_transaction(self.timeout)
            # A key that Kafka Connect wrote is kept: its bytes choose the partition.
            stored = [(key, offset) for key, other, offset in self.offsets(name) if other == part]
            key, offset = stored[0] if stored else (compact_json([name, part]), None)
            yield OwnedPart(producer, self._offsets.topic, key, offset)

    def report(
        self, producer: Producer, name: str, run: str, status: TaskStatus, *, is_last: bool = False
    ) -> None:
        """Publish the state of a task. The last report has expired, like that of a dead worker."""
        time = 0 if is_last else since_1970()
        value = {**dataclasses.asdict(status), "generation": 0, "run": run, "time": time}
        producer.send(self._states.topic, json.dumps(value), key=f"status-task-{name}-{status.id}")

    def withdraw(self, producer: Producer, name: str, task: int) -> None:
        """Remove the state of a task that has ended."""
        producer.send(self._states.topic, None, key=f"status-task-{name}-{task}")

    def reports(self) -> dict[str, TaskStatus]:
        """Return the states of tasks by their runs. Of dead workers, only the failures are left."""
        names = [field.name for field in dataclasses.fields(TaskStatus)]
        reports = {}
        for value in self._states.read(self.timeout).values():
            with contextlib.suppress(ValueError, KeyError, TypeError):  # Not written by pabal.
                stored = json.loads(value)
                status = TaskStatus(**{name: stored[name] for name in names if name in stored})
                if since_1970() - stored["time"] < _REPORT_EXPIRY_SECONDS:
                    reports[stored["run"]] = status
                elif failure := without_worker(status):
                    reports[stored["run"]] = failure
        return reports

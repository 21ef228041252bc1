"""Inspection and control of connectors through their topics, from any process."""

from __future__ import annotations

import contextlib
import json
import math
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Literal, Self

from pabal import errors
from pabal._base.arguments import (
    Connected,
    TopicName,
    named,
    offset,
    topic_partition,
    whole,
)
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address, located
from pabal._base.plurals import counted
from pabal._base.real_time import attempts, monotonic, since_1970
from pabal._protocol.records import OffsetAndMetadata, TopicPartition
from pabal._rows.json_values import to_json
from pabal.admin._internal_topics.clients import Clients
from pabal.connect._api import ConfigError, Part
from pabal.connect._claims import Claims
from pabal.connect._config.client_settings import check_settings
from pabal.connect._config.definition import Definition, checked_name, define
from pabal.connect._config.kafka_config import suggestion
from pabal.connect._config.secrets import Secrets
from pabal.connect._entries import Entry, PlannedTask, plan
from pabal.connect._offsets import OFFSET_SET, sink_group, source_offset, stored_offset
from pabal.connect._repair.table_topics import SnapshotRequest
from pabal.connect._status import (
    ConnectorFailed,
    ConnectorStatus,
    State,
    TaskStatus,
    UnknownConnector,
    prometheus_text,
)
from pabal.connect._storage import STANDALONE, Storage
from pabal.connect._verify.report import Verification
lazy from pabal.connect._verify.verifier import Verifier

_LONGEST_KEYS = 200_000  # Bytes. All requests of a connector share one record.
_READ_SECONDS = 1.0  # How often a wait asks the brokers, to notice that they are gone.


class Connectors(Connected):
    """The connectors of a group, wherever they run. Unlike a `Worker`, it runs none itself.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
        ``host:port`` of some brokers of the cluster.
    group : str, optional
        The group of workers; by default, the workers that run alone.
    secret_folders : iterable of path
        The folders whose files ``${file:PATH}`` may read.
    secret_variables : str, optional
        A regular expression for the whole names that ``${env:NAME}`` may read; by default all.
    offsets_topic : str, optional
        Where sources keep their offsets, e.g. Kafka Connect's ``offset.storage.topic``.
    timeout : timedelta or float
        How long a call waits for brokers or tasks, in seconds.
    **settings
        Settings of the producers, consumers and admin clients.

    Examples
    --------
    >>> with Connectors(cluster.bootstrap_servers, group="shop") as connectors:
    ...     connectors.statuses()
    {}
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        *,
        group: str | None = None,
        secret_folders: Iterable[str | os.PathLike[str]] = (),
        secret_variables: str | None = None,
        offsets_topic: TopicName | None = None,
        timeout: Duration = 30.0,
        **settings: Any,
    ) -> None:
        if group is not None and checked_name(group, "group") == STANDALONE:
            raise ConfigError(
                f"the group name {STANDALONE} is reserved for workers without a group"
            )
        if isinstance(secret_folders, str | os.PathLike):
            raise TypeError("secret_folders must be a list of folders")
        self.group = group
        self._new_secrets = partial(Secrets, list(secret_folders), secret_variables)
        self._timeout = seconds(timeout, "timeout")
        self._closed = False
        # The counts at the last wait, by run and worker.
        self._rejected: dict[tuple[str, str], int] = {}
        self._lost: dict[tuple[str, str], int] = {}
        settings = self._new_secrets().resolve(settings)
        check_settings(settings)
        self._clients = Clients(*located(bootstrap_servers, settings), self._timeout)
        offsets_topic = named(offsets_topic)
        self._storage = Storage(self._clients, group or STANDALONE, offsets_topic, self._timeout)

    def statuses(self) -> dict[str, ConnectorStatus]:
        """Return the states of all connectors by name."""
        return self._statuses(self._entries())

    def status(self, name: str) -> ConnectorStatus:
        """Return the state of a connector. Figures of other workers are a few seconds old."""
        return self._statuses({name: self._entry(name)})[name]

    def config(self, name: str) -> dict[str, Any]:
        """Return the settings of a connector, without its secrets."""
        return Secrets().conceal(self._entry(name).properties)

    def metrics(self) -> str:
        """Return the figures of all tasks in Prometheus' text format."""
        return prometheus_text(self.statuses().values())

    def pause(self, name: str) -> None:
        """Have a connector copy nothing until `resume`, also after restarts. It stays open."""
        self._set_target(name, "PAUSED", left=("RUNNING", "RETRYING", "STOPPED"))

    def stop(self, name: str) -> None:
        """Like `pause`, but the connector is closed, and its offsets can be changed."""
        self._set_target(name, "STOPPED", left=("RUNNING", "RETRYING", "PAUSED", "FAILED"))

    def resume(self, name: str) -> None:
        """Let a paused or stopped connector go on."""
        self._set_target(name, "RUNNING", left=("PAUSED", "STOPPED"))

    def restart(self, name: str, task: int | None = None) -> None:
        """Start all tasks of a connector again, or one; also after they have failed."""

        def renew(entries: dict[str, Entry]) -> None:
            entry = self._entry(name, entries)
            if task is None:
                plan(entries, name, [None] if entry.has_parts else [{}] * len(entry.tasks))
            elif task in range(len(entry.tasks)):
                entry.tasks[task] = PlannedTask(entry.tasks[task].part, entry.tasks[task].slot)
            else:
                raise UnknownConnector(f"connector {name} has no task {task}")

        self._change(renew)

    def delete(self, name: str, *, release: bool | Mapping[str, Any] = False) -> None:
        """Remove a connector. Its offsets stay, so a new one of this name goes on from there.

        Parameters
        ----------
        release : bool or mapping
            Also forget the offsets, and remove what a source keeps in the other system, such as a
            replication slot. Pass the connector's configuration if the stored one lacks a secret.
        """
        entry = self._entry(name)
        if release and entry.type == "source":
            if isinstance(release, Mapping):
                definition = define(name, release, {}, self._new_secrets())
            else:
                definition = self._define(name, entry)
            self.stop(name)
            definition.release(claims=Claims(self._storage, name))
            self.reset_offsets(name)
        elif release:
            self.stop(name)
            with contextlib.suppress(errors.GroupIdNotFoundError):
                self._clients.admin.delete_group(sink_group(name))
        self._change(lambda entries: entries.pop(name, None))

    def snapshot(
        self, name: str, table: str, keys: Iterable[Mapping[str, Any]] | None = None
    ) -> None:
        """Have a database source send a table again, and delete the rows that it no longer has.

        The other tables go on meanwhile. This returns when the source has accepted the request, or
        at once if it does not run; `wait_until_caught_up` waits for the rows.

        Parameters
        ----------
        table : str
            Such as ``orders`` or ``sales.orders``.
        keys : iterable of mapping, optional
            Send only the rows with these keys, spelled as in the topic: ``[{"id": 7}]``.
        """
        self._request_snapshot(name, table, keys, is_verified=False)

    def _request_snapshot(
        self, name: str, table: str, keys: Iterable[Mapping[str, Any]] | None, *, is_verified: bool
    ) -> None:
        if self._entry(name).type != "source":
            raise ConfigError(f"connector {name} is a sink: name the source of table {table}")
        listed = None if keys is None else to_json([dict(key) for key in keys])
        offsets = [one for *_, one in self._storage.offsets(name) if isinstance(one, dict)]
        done = max((one.get("request", 0) for one in offsets), default=0)
        number = 0

        def request(entries: dict[str, Entry]) -> None:
            nonlocal number
            entry = self._entry(name, entries)
            pending = [one for one in entry.snapshots if one.id > done]
            number = max(int(since_1970() * 1000), done + 1, *(one.id + 1 for one in pending))
            is_few = listed is not None and len(listed) + len(str(pending)) <= _LONGEST_KEYS
            chosen = json.loads(listed) if listed and is_few else None
            entry.snapshots = [*pending, SnapshotRequest(number, table, chosen, is_verified)]

        def is_answered(status: ConnectorStatus) -> bool:
            for task in status.tasks:
                if error := task.answers.get(str(number)):
                    raise ConfigError(f"connector {name}: {error}")
            is_known = all(str(number) in task.answers for task in status.tasks)
            return is_known or status.state != "RUNNING"

        self._change(request)
        with contextlib.suppress(TimeoutError):  # The request stays for a source that is busy.
            self._wait([name], is_answered, monotonic() + self._timeout, "answering")

    def reset_topics(self, name: str) -> None:
        """Empty the lists of topics that the tasks of a connector have used (KIP-558)."""

        def request(entries: dict[str, Entry]) -> None:
            self._entry(name, entries).topics_reset += 1

        self._change(request)

    def offsets(self, name: str) -> list[dict[str, Any]]:
        """Return where a connector stands, as ``{"partition": ..., "offset": ...}`` (KIP-875).

        A source offset that is no mapping is shown as ``{"value": offset}``.
        """
        if self._entry(name).type == "source":
            return [
                {"partition": part, "offset": stored_offset(at)}
                for _, part, at in self._storage.offsets(name)
            ]
        try:
            committed = self._clients.admin.list_group_offsets(sink_group(name))
        except errors.GroupIdNotFoundError:
            return []
        return [
            {"partition": _sink_part(partition), "offset": {"kafka_offset": at}}
            for partition, at in sorted(committed.items())
        ]

    def set_offsets(self, name: str, offsets: Sequence[Mapping[str, Any]]) -> None:
        """Change offsets of a stopped connector, given as `offsets` returns them.

        An offset of None starts its partition from the beginning.
        """
        entry = self._entry(name)
        if entry.target != "STOPPED" or self.status(name).state != "STOPPED":
            raise ConfigError(f"connector {name} must be stopped before its offsets are changed")
        if not entry.can_set_offsets:
            raise ConfigError(
                f"connector {name} keeps its offsets in its target and cannot change them: "
                "use a new target to start over"
            )
        try:
            changes = [(dict(item["partition"]), item["offset"]) for item in offsets]
        except (TypeError, ValueError, KeyError):
            raise ConfigError(
                'invalid offsets: expected [{"partition": {...}, "offset": {...}}, ...]'
            ) from None
        if entry.type == "sink":
            self._set_sink_offsets(name, changes)
            return
        parts = [task.part for task in entry.tasks]
        known = parts + [part for _, part, _ in self._storage.offsets(name)]
        for part, _ in changes:
            if part not in known and None not in parts:
                raise ConfigError(f"connector {name} has no partition {part}, but {parts}")
        for part, new in changes:
            with self._storage.own(name, part) as owned:
                owned.commit(source_offset(new))

    def reset_offsets(self, name: str) -> None:
        """Have a stopped connector start from the beginning when it is resumed."""
        entry, admin = self._entry(name), self._clients.admin
        if entry.type == "source":
            parts = [part for _, part, _ in self._storage.offsets(name)]
        else:  # The target may have offsets that the group lacks.
            topics = [topic for topic in admin.list_topics() if re.fullmatch(entry.topics, topic)]
            parts = [_sink_part(at) for topic in topics for at in admin.list_offsets(topic)]
        self.set_offsets(name, [{"partition": part, "offset": None} for part in parts])

    def _set_sink_offsets(self, name: str, changes: Sequence[tuple[Part, Any]]) -> None:
        try:
            wanted = {
                TopicPartition(*topic_partition((part["kafka_topic"], part["kafka_partition"]))): (
                    None if new is None else offset(new["kafka_offset"])
                )
                for part, new in changes
            }
        except (TypeError, ValueError, KeyError):
            raise ConfigError(
                'invalid offsets of a sink: expected {"partition": {"kafka_topic": "orders", '
                '"kafka_partition": 0}, "offset": {"kafka_offset": 0}}'
            ) from None
        starts = self._clients.admin.list_offsets(wanted, "earliest")
        ends = self._clients.admin.list_offsets(wanted)
        commits: dict[tuple[str, int], OffsetAndMetadata] = {}
        for at, new in wanted.items():
            if new is not None and new > (ends[at] or 0):
                raise ConfigError(f"{at.topic}-{at.partition} ends at {ends[at]}, before {new}")
            commits[at] = OffsetAndMetadata(max(new or 0, starts[at] or 0), OFFSET_SET)
        with self._clients.consumer(group_id=sink_group(name)) as consumer:
            consumer.assign(commits)
            consumer.commit(commits)

    def wait_until_caught_up(
        self,
        *names: str,
        timeout: Duration | None = 60.0,
        retries: int | None = None,
        on_error: Literal["raise", "skip"] = "raise",
    ) -> None:
        """Return when sources have sent what they have now, and then sinks have written it.

        Sinks write their batches without waiting for more.

        Parameters
        ----------
        *names : str
            By default, all connectors that are neither paused nor stopped.
        timeout : timedelta, float or None
            How long it may take, in seconds.
        retries : int, optional
            Give up when a task has been retried in vain this many times in a row.
        on_error : {"raise", "skip"}
            With "skip", the wait also succeeds if records have become dead letters, or were
            deleted before a sink read them.

        Raises
        ------
        ConnectorFailed
            If a connector has failed, or is paused or stopped. Or, after all the rest is copied,
            if one has `ConnectorStatus.problems`, or has rejected or missed records since the
            last wait.
        TimeoutError
            If it takes too long. The message has the state and the last error.
        """
        if on_error not in ("raise", "skip"):
            raise ValueError(f'on_error must be "raise" or "skip", not {on_error!r}')
        deadline = math.inf if timeout is None else monotonic() + seconds(timeout, "timeout")
        entries = self._entries()
        chosen = names or [name for name in self._own(entries) if entries[name].target == "RUNNING"]
        for kind in ("source", "sink"):
            if some := [name for name in chosen if self._entry(name, entries).type == kind]:
                self._catch_up(some, deadline, math.inf if retries is None else retries)
        entries = self._entries()
        statuses = self._statuses({name: self._entry(name, entries) for name in chosen})
        problems = [
            f"connector {status.name} has a problem with {what}: {reason}"
            for status in statuses.values()
            for what, reason in status.problems.items()
        ]
        omissions = [
            omission
            for name, status in statuses.items()
            for omission in self._new_omissions(status, entries[name])
        ]
        if on_error == "raise":
            problems += [f'{one}; in Python, on_error="skip" accepts that' for one in omissions]
        if problems:
            raise ConnectorFailed("\n".join(problems))

    def _new_omissions(self, status: ConnectorStatus, entry: Entry) -> Iterator[str]:
        """Describe the records that a connector has not copied, and that no wait has reported."""
        rejected = lost = 0
        for planned, task in zip(entry.tasks, status.tasks, strict=True):
            place = planned.run, task.worker_id
            rejected += _growth(self._rejected, place, task.rejected)
            lost += _growth(self._lost, place, task.details.get("lost_offsets", 0))
        if rejected:
            yield (
                f"connector {status.name} has rejected {counted(rejected, 'record')}: see "
                f"{self._dead_letters(status.name, entry)}"
            )
        if lost:
            yield (
                f"connector {status.name} has missed up to {counted(lost, 'record')}, deleted "
                "before it read them: see its log for the topics, and check their retention"
            )

    def _dead_letters(self, name: str, entry: Entry) -> str:
        try:
            return f"topic {self._define(name, entry).dead_letter_topic}"
        except ConfigError:  # Only its worker may have the connector's class and secrets.
            return "its dead letters"

    def verify(
        self,
        *names: str,
        repair: bool = False,
        configs: Mapping[str, Mapping[str, Any]] | None = None,
        limit: int = 20,
        timeout: Duration = 600.0,
        progress: Callable[[str], None] | None = None,
    ) -> Verification:
        """Compare the tables of database sources with their copies, while both are in use.

        Parameters
        ----------
        *names : str
            Only these sources, sinks and tables.
        repair : bool
            Have the rows that differ sent again, and compare once more.
        configs : mapping, optional
            The configurations of connectors by name, if the stored ones lack a secret.
        limit : int
            How many rows the result names for each table.
        timeout : timedelta or float
            How long a connector may take to catch up, in seconds.
        progress : callable, optional
            Gets a line of text for every few rows that are read.
        """
        limits = whole(limit, "limit"), seconds(timeout, "timeout")
        entries = self._entries()
        defined = {name: partial(self._define, name, entry) for name, entry in entries.items()}
        for name, config in (configs or {}).items():
            defined[name] = partial(define, name, config, {}, self._new_secrets())
            defined[name]()  # A mistake in a file concerns the whole call.
        verifier = Verifier(self, self._clients, repair, *limits, progress or (lambda _: None))
        return verifier.run(names, defined)

    def _catch_up(self, names: Sequence[str], deadline: float, retries: float) -> None:
        requests = {}

        def request(entries: dict[str, Entry]) -> None:
            for name in names:
                self._entry(name, entries).catch_up += 1
                requests[name] = entries[name].catch_up

        def is_done(status: ConnectorStatus) -> bool:
            if status.target != "RUNNING":
                raise ConnectorFailed(
                    f"connector {status.name} is {status.target.lower()}: resume it first"
                )
            for task in status.tasks:
                # The next worker tries a task again that has failed in an earlier one.
                has_failed = task.state == "FAILED" and task.worker_id
                if has_failed or (task.state == "RETRYING" and task.failures > retries):
                    raise ConnectorFailed(f"connector {status.name} failed: {task.error}")
            return all(task.caught_up >= requests[status.name] for task in status.tasks)

        self._change(request)
        self._wait(names, is_done, deadline, "caught up")

    def _set_target(self, name: str, target: State, left: Sequence[State]) -> None:
        """Store a target state, and wait until no task is in one of the states to be ``left``."""

        def store(entries: dict[str, Entry]) -> None:
            self._entry(name, entries).target = target

        def is_done(status: ConnectorStatus) -> bool:
            return all(task.state not in left for task in status.tasks)

        self._change(store)
        self._wait([name], is_done, monotonic() + self._timeout, target.lower())

    def _wait(
        self,
        names: Sequence[str],
        is_done: Callable[[ConnectorStatus], bool],
        deadline: float,
        goal: str,
    ) -> None:
        """Wait for the effect of a `_change`, which has read the entries."""
        statuses: dict[str, ConnectorStatus] = {}
        next_read = monotonic() + _READ_SECONDS
        for _ in attempts(deadline, 0.005, 0.05):
            self._check_open()
            if monotonic() >= next_read:
                self._entries()
                next_read = monotonic() + _READ_SECONDS
            entries = self._storage.followed_entries()
            statuses = self._statuses({name: self._entry(name, entries) for name in names})
            if not (names := [name for name in names if not is_done(statuses[name])]):
                return
        late = statuses[names[0]]
        state = late.state.lower() + (f" after {late.error}" if late.error else "")
        state += f", and waits for {late.waiting_for}" if late.waiting_for else ""
        raise TimeoutError(f"connector {late.name} is not {goal} yet: it is {state}")

    def _entries(self) -> dict[str, Entry]:
        self._check_open()
        return self._storage.entries()

    def _entry(self, name: str, entries: Mapping[str, Entry] | None = None) -> Entry:
        entries = self._entries() if entries is None else entries
        if name not in entries:
            where = "outside groups" if self.group is None else f"in group {self.group}"
            hint = suggestion(str(name), entries)
            raise UnknownConnector(f"there is no connector {name} {where}{hint}")
        return entries[name]

    def _statuses(self, entries: Mapping[str, Entry]) -> dict[str, ConnectorStatus]:
        reports = self._local_reports()
        if any(task.run not in reports for entry in entries.values() for task in entry.tasks):
            reports = {**self._storage.reports(), **reports}

        def tasks_of(entry: Entry) -> list[TaskStatus]:
            found = [reports.get(task.run, TaskStatus(at)) for at, task in enumerate(entry.tasks)]
            if entry.target == "STOPPED":  # That ends a failure, also without a worker.
                return [one if one.worker_id else TaskStatus(one.id) for one in found]
            return found

        return {
            name: ConnectorStatus(name, entry.type, entry.target, tasks_of(entry))
            for name, entry in entries.items()
        }

    def _check_open(self) -> None:
        if self._closed:
            raise RuntimeError(f"this {type(self).__name__} is closed")

    # A worker overrides the next four, as it has tasks and connector objects of its own.

    def _change(self, edit: Callable[[dict[str, Entry]], object]) -> None:
        self._check_open()
        self._storage.change(edit)

    def _define(self, name: str, entry: Entry) -> Definition:
        return define(name, entry.properties, {}, self._new_secrets())

    def _local_reports(self) -> dict[str, TaskStatus]:
        return {}

    def _own(self, entries: Mapping[str, Entry]) -> list[str]:
        return list(entries)

    def close(self) -> None:
        """Close the connections. Closing again has no effect."""
        self._closed = True
        self._storage.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        group = "alone" if self.group is None else f"group={self.group!r}"
        return f"<pabal.connect.{type(self).__name__} {group}{' closed' if self._closed else ''}>"


def _growth[K](seen: dict[K, int], place: K, count: int) -> int:
    """Note a task's count, and return how much it has grown. It starts at 0 after a restart."""
    before, seen[place] = seen.get(place, 0), count
    return count - before if count >= before else count


def _sink_part(at: TopicPartition) -> Part:
    return {"kafka_topic": at.topic, "kafka_partition": at.partition}

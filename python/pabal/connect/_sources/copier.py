"""Keeps the topics of a `LogSource` equal to their tables, by snapshots of single tables.

The log lacks much of what a change of the schema does to rows. So a table gets a new snapshot when
its `Shape` changes, or when the source finds a reason in the log. The snapshot is read between the
transactions of the log, and the worker sends only its difference to the topic.

A table that keeps its key is *live* meanwhile: its changes are sent, and the snapshot spares their
rows. The changes of any other table are dropped up to the snapshot, and held until it is sent.

The copier's fields of an offset are:

- ``tables``: the ids of the tables whose changes are sent, and ``shapes``, their shapes.
- ``stale``: those of them that need a snapshot, and ``resend``, the tables whose next snapshot is
  sent whole.
- ``doubts``: why a table's copies may differ although it was repaired as far as possible.
- ``request``: the last `SnapshotRequest` that was taken.
"""

from collections.abc import Generator, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pabal._base.real_time import monotonic
from pabal.connect._api import ConfigError, Offset, SourceBatch, SourceItem, SourceRecord
from pabal.connect._config.kafka_config import suggestion
from pabal.connect._repair.table_topics import (
    ALL_ROWS,
    Replacement,
    SnapshotRequest,
    TableTopics,
    stamped,
)
from pabal.connect._sources import possible_differences
from pabal.connect._sources.database_source import DatabaseSource, Items, Snapshot
from pabal.connect._sources.held_changes import HeldChanges
from pabal.connect._sources.rows import Encoder, Table, TableId
from pabal.connect._sources.schema_checksums import Shape
from pabal.connect._sources.snapshot_schedule import ALTERED, PATIENCE, Agenda, Need, Postponed

_TURN_SECONDS = 0.2  # That a snapshot gets at a time.
_LOG_TURN_SECONDS = 0.08  # That the log gets in between.
_DISCOVERY_SECONDS = 1.0, 5.0  # Between two looks at the catalog; longer if they are slow.
_TABLES_PER_SNAPSHOT = 200
_TO_THE_LOG = Offset[Any](None)  # Ends a turn.


class Route(NamedTuple):
    """Where the changes of a table go."""

    table: Table
    encoder: Encoder | None = None  # None: nowhere.
    held: HeldChanges | None = None  # None: to the topic.
    needs_whole_rows: bool = False  # A snapshot spares them, so it adds no missing value.


@dataclass
class _Copy:
    """A table of the snapshot that is under way."""

    table: Table
    need: Need
    began: float = field(default_factory=monotonic)
    live: Replacement | None = None
    held: HeldChanges | None = None
    is_outdated: bool = False


class Copier:
    """The snapshots of one call of `LogSource.read`."""

    def __init__(self, source: DatabaseSource) -> None:
        self.next_turn = 0.0
        self._source = source
        self._agenda = Agenda()
        self._tables: Mapping[TableId, Table] = {}  # As of the last discovery.
        self._is_current = False  # No later DDL is known.
        self._discovery = 0.0, 0.0  # When the last one ended, and how long it took.
        self._routes: dict[TableId, Route] = {}
        self._copies: dict[TableId, _Copy] = {}
        self._round: Items | None = None
        self._goal: int | None = None
        self._listed: object = None  # The offset's ``tables`` that `_followed` was made from.
        self._followed: frozenset[TableId] = frozenset()

    @property
    def _offset(self) -> dict[str, Any]:
        return self._source._offset

    @property
    def _topics(self) -> TableTopics:
        return self._source.context._topics

    def _store(self, **fields: object) -> None:
        """Change the offset. Its lists are never changed in place, as records share them."""
        offset = self._offset
        offset.update(fields)
        followed = set(offset.get("tables", ()))
        offset["stale"] = [each for each in dict(self._agenda) if each in followed]
        offset["resend"] = list({each: None for each, need in self._agenda if need.request})
        for name in ("stale", "resend", "doubts", "request"):
            if not offset.get(name):
                offset.pop(name, None)

    def _store_entry(self, name: str, table: TableId, value: str | None) -> None:
        """Set or remove a table's entry in ``shapes`` or ``doubts``."""
        entries = self._offset.get(name, {}) | {str(table): value}
        self._store(**{name: {each: one for each, one in entries.items() if one}})

    def _known_shape(self, table: TableId) -> Shape | None:
        text = self._offset["shapes"].get(str(table))
        return Shape.parse(text) if text else None

    def _unfollow(self, table: TableId) -> None:
        """Drop a table's changes until it has a snapshot."""
        self._routes.pop(table, None)
        self._store(tables=[each for each in self._offset["tables"] if each != table])

    def start(self) -> Items:
        """Copy all tables if there is no offset. Otherwise take up what it says."""
        source = self._source
        if not self._offset:
            yield from self._copy_all()
            return
        tables = self._tables = source._usable(source._find_tables())
        self._offset.pop("copying", None)
        followed = self._offset.setdefault("tables", list(tables))
        if "shapes" not in self._offset:
            self._store(
                shapes=self._shapes({one: tables[one] for one in followed if one in tables})
            )
        resend = self._offset.get("resend", ())
        for each in dict.fromkeys([*resend, *self._offset.get("stale", ())]):
            request = ALL_ROWS if each in resend else None
            self._agenda.add(each, "was being copied at the last stop", request)
        for each in followed if self._topics.refused else ():
            if each not in tables:  # Its changes are dropped from now on.
                self._agenda.add(each, "has a topic that refused a record")
        self._store()

    def _shapes(self, tables: Mapping[TableId, Table]) -> dict[str, str]:
        return {str(each): str(self._source._shape(table)) for each, table in tables.items()}

    def close(self) -> None:
        """Abandon the snapshot that is under way."""
        if self._round:
            self._round.close()

    # What the source asks and tells.

    def route(self, each: TableId, table: Table) -> Route:
        """Return the way for the changes of a table, as the log describes it."""
        route = self._routes.get(each)
        if route is None or route.table is not table:
            route = self._routes[each] = self._new_route(each, table)
        return route

    def _new_route(self, each: TableId, table: Table) -> Route:
        if not self.follows(each):
            return Route(table)
        copy, known = self._copies.get(each), self._known_shape(each)
        shape = self._source._shape(table)
        if known and not shape.has_columns_of(known):
            reason, is_same = shape.difference(known), shape.has_identity_of(known)
            if shape.name != known.name or (not is_same and (copy or self._can_repair(table))):
                if copy:
                    copy.is_outdated = True
                self._schedule(each, reason)
                self._unfollow(each)
                return Route(table)
            self.mark_stale(each, reason, keeps_rows=is_same)
        encoder = self._source._change_encoder(table)
        if copy is None:
            return Route(table, encoder)
        return Route(table, encoder, copy.held, needs_whole_rows=copy.live is not None)

    def follows(self, table: TableId) -> bool:
        """Return whether the changes of a table may be needed."""
        listed = self._offset["tables"]
        if listed is not self._listed:  # MySQL's source asks for each statement.
            self._listed, self._followed = listed, frozenset(listed)
        copy = self._copies.get(table)
        return table in self._followed or bool(copy and not copy.is_outdated)

    def mark_stale(self, each: TableId, reason: str, *, keeps_rows: bool = False) -> bool:
        """Note that rows have changed without the log, and return whether they will be repaired."""
        if not self.follows(each):
            return False
        table = self._tables.get(each)
        if table is None or each not in self._offset["tables"] or self._can_repair(table):
            self._schedule(each, reason, keeps_rows=keeps_rows)
            return True
        if self._source._repairs:
            self._store_entry("doubts", each, possible_differences.without_key(reason))
        else:
            self._source.context._warn(
                f"table {table} {reason}, so its copies may differ: run pabal connect snapshot"
            )
        return False

    def _schedule(self, each: TableId, reason: str, *, keeps_rows: bool = False) -> None:
        if each not in self._agenda:
            self._is_current = False
        self._agenda.add(each, reason, keeps_rows=keeps_rows)
        if each not in self._offset.get("stale", ()):
            self._store()

    def _can_repair(self, table: Table) -> bool:
        """Without a key, the rows of a copy are known only from all records of the topic."""
        source = self._source
        return source._repairs and (bool(table.key) or self._topics.is_whole(source._topic(table)))

    def hurry(self) -> None:
        """Begin to catch up with the database as it is now."""
        self.next_turn, self._is_current, self._goal = 0.0, False, None
        self._agenda.hurry()

    def has_caught_up(self) -> bool:
        """Return whether the snapshots are sent that were needed at the first call."""
        if self._goal is None and self._is_current:
            self._goal = self._agenda.serial
        return self._goal is not None and self._agenda.is_done_up_to(self._goal)

    def facts(self) -> dict[str, Any]:
        """Return the part of `Source.status` that is about snapshots."""
        names = {str(each): str(table) for each, table in self._tables.items()}
        needs = {names[str(each)]: need for each, need in self._agenda if str(each) in names}
        problems = {name: need.error for name, need in needs.items() if need.is_problem}
        for each, doubt in self._offset.get("doubts", {}).items():
            if each in names and names[each] not in needs:
                problems[names[each]] = possible_differences.as_problem(doubt)
        waits = [
            f"{need.error}, to take a snapshot of {name}"
            for name, need in needs.items()
            if need.failures >= PATIENCE and not need.is_problem
        ]
        return {
            "phase": "snapshot" if self._copies or not self._offset else "log",
            "pending_snapshots": len(needs),
            "problems": problems,
            "waiting_for": "; ".join(waits[:3]),
        }

    # Turns.

    def take_turn(self) -> Items:
        """Do a share of the work. The log has to be between two transactions."""
        if self._is_discovery_due():
            self._discover()
            self._take_requests()
        now = monotonic()
        if self._round is None and self._is_current and self._agenda.due(now):
            self._round = self._copy_some()
        for item in self._round or ():
            if item is _TO_THE_LOG:
                break
            yield item
            if monotonic() >= now + _TURN_SECONDS:
                break
        else:
            self._round = None
        self.next_turn = monotonic() + _LOG_TURN_SECONDS

    def _is_discovery_due(self) -> bool:
        """With thousands of tables, discoveries could leave no time for the log."""
        (ended, took), (shortest, longest) = self._discovery, _DISCOVERY_SECONDS
        pause = 3 * took
        if self._is_current and not self._has_new_requests():
            pause = max(pause, min(max(50 * took, shortest), longest))
        return monotonic() >= ended + pause

    def _discover(self) -> None:
        source, began = self._source, monotonic()
        tables = self._tables = source._usable(source._prepare_tables())
        source._announce(tables)
        followed = set(self._offset["tables"])
        for each in followed - tables.keys():
            self._agenda.add(each, "is gone")
        for each, table in tables.items():  # Invariant: copy-equal-or-said.
            shape, known = source._shape(table), self._known_shape(each)
            is_followed = each in followed or self.follows(each)
            if known is None or shape.name != known.name or not is_followed:
                self._agenda.add(each, shape.difference(known) if known else "is new")
            elif shape != known and not self.mark_stale(
                each, shape.difference(known), keeps_rows=shape.has_rows_of(known)
            ):
                self._store_entry("shapes", each, str(shape))  # The user has been told.
        self._is_current, self._discovery = True, (monotonic(), monotonic() - began)

    def _has_new_requests(self) -> bool:
        requests = self._topics.requests()
        return bool(requests) and requests[-1].id > self._offset.get("request", 0)

    def _take_requests(self) -> None:
        for request in self._topics.requests():
            if request.id <= self._offset.get("request", 0):
                continue
            try:
                self._take(request)
            except ConfigError as error:
                self._topics.answer(request, str(error))
            else:
                self._topics.answer(request, None)
            self._store(request=request.id)

    def _take(self, request: SnapshotRequest) -> None:
        each = _named(self._tables, request.table)
        table = self._tables[each]
        for key in request.keys or ():
            if set(key) != set(table.key) and not request.is_verified:
                columns = ", ".join(table.key) or "no columns"
                raise ConfigError(f"the key of {table} has {columns}, not {', '.join(key)}")
        if possible_differences.is_ended_by(request):
            self._store_entry("doubts", each, None)
        if request.keys is None or request.keys:
            chosen = request if table.key else ALL_ROWS
            self._agenda.add(each, "was asked for", chosen, keeps_rows=True)
            self._agenda.hurry()

    # Snapshots.

    def _copy_all(self) -> Items:
        """Take the first snapshot. What it cannot copy is left to the later ones."""
        source = self._source
        tables = self._tables = source._usable(source._prepare_tables())
        with ExitStack() as stack:
            snapshot = yield from source._open_snapshot(tables, stack)
            self._store(tables=[] if source.snapshot else list(tables), shapes=self._shapes(tables))
            stack.callback(self._end_round)
            if source.snapshot:
                yield from self._send_all(snapshot)
        yield Offset(self._offset.copy())

    def _send_all(self, snapshot: Snapshot) -> Items:
        self._take_requests()  # This snapshot serves those that were made so far.
        for each, table in self._tables.items():
            is_empty = self._topics.is_empty(self._source._topic(table))
            self._agenda.add(each, "is copied anew", None if is_empty else ALL_ROWS)
            self._copies[each] = _Copy(table, self._agenda.begin(each))
        self._store()
        for each, copy in list(self._copies.items()):
            try:
                for item in self._send(snapshot, each):
                    yield item
                    if self._has_new_requests():
                        self._take_requests()
            except (Postponed, ConfigError) as error:
                self._agenda.fail(each, error, copy.began, monotonic())
                return

    def _copy_some(self) -> Items:
        """Take one snapshot of the tables that need it, and drop those that are gone."""
        source, tables = self._source, self._tables
        chosen = self._agenda.due(monotonic())[:_TABLES_PER_SNAPSHOT]
        # From here on, the log has the tables as the catalog has them, or newer.
        yield from self._follow_up_to(source._log_end())
        yield None  # Commits the changes, which a replacement may look for in the topic.
        with ExitStack() as stack:
            stack.callback(self._end_round)
            for each in chosen:
                is_back = each in self._tables and each not in tables
                if not is_back:  # Otherwise its need stays for the next round, and is awaited.
                    self._begin(each, tables.get(each), stack)
            if not self._copies:
                yield Offset(self._offset.copy())
                return
            current = list(self._copies)
            try:
                wanted = {each: copy.table for each, copy in self._copies.items()}
                snapshot = yield from source._open_snapshot(wanted, stack)
                yield from self._follow_up_to(snapshot.transaction.position)
                for each in wanted:
                    current = [each]
                    yield from self._send(snapshot, each)
            except Exception as error:
                source.context.log.info("a snapshot is put off: %s", error)
                for each in current:
                    self._agenda.fail(each, error, self._copies[each].began, monotonic())
                self._is_current = False

    def _follow_up_to(self, position: str) -> Generator[SourceItem[Any]]:
        while not self._source._includes(self._offset, position):
            yield _TO_THE_LOG

    def _begin(self, each: TableId, table: Table | None, stack: ExitStack) -> None:
        need, known = self._agenda.begin(each), self._known_shape(each)
        self._routes.pop(each, None)
        if table is None:
            self._agenda.finish(each, 0.0, 0.0)
            self._unfollow(each)
            self._store_entry("shapes", each, None)
            self._store_entry("doubts", each, None)
            return
        self._source.context.log.info("taking a snapshot of %s, which %s", table, need.reason)
        copy = self._copies[each] = _Copy(table, need)
        shape = self._source._shape(table)
        is_kept = known is not None and known.has_identity_of(shape)
        if table.key and is_kept and each in self._offset["tables"]:
            origin = self._source._encoder(table).origin
            copy.live = self._topics.replacement(origin, is_live=True, request=need.request)
            stack.callback(copy.live.close)
        else:
            copy.held = stack.enter_context(closing(HeldChanges()))
            self._unfollow(each)
        self._store_entry("shapes", each, str(shape))

    def _end_round(self) -> None:
        self._agenda.give_back()
        for each in self._copies:
            self._routes.pop(each, None)
        self._copies = {}

    def _send(self, snapshot: Snapshot, each: TableId) -> Items:
        """Send one table of a snapshot, and let its changes go to the topic from then on."""
        copy, found, shape = self._copies[each], snapshot.tables.get(each), self._source._shape
        copy.began = monotonic()
        copy.is_outdated |= not (found and shape(found).has_columns_of(shape(copy.table)))
        with closing(self._records(snapshot, each, copy)) as items:
            while not copy.is_outdated:
                try:
                    yield next(items)
                except StopIteration:
                    break
            else:
                raise Postponed(ALTERED)
        self._agenda.finish(each, copy.began, monotonic())
        del self._copies[each]
        self._routes.pop(each, None)
        self._store(tables=list(dict.fromkeys([*self._offset["tables"], each])))
        yield Offset(self._offset.copy())

    def _records(self, snapshot: Snapshot, each: TableId, copy: _Copy) -> Items:
        encoder = self._source._encoder(snapshot.tables[each])
        position = snapshot.transaction.position
        replacement = copy.live or self._topics.replacement(
            encoder.origin, is_live=False, request=copy.need.request
        )
        with closing(replacement):
            yield from stamped(replacement.begin(), self._offset.copy)
            with closing(snapshot.read(each)) as batches:
                for batch in batches:
                    if batch is None:
                        yield None
                        continue
                    keys, values, headers = encoder.snapshot(batch, snapshot.transaction)
                    offset = self._offset.copy()
                    rows = SourceBatch(encoder.topic, values, keys, offset=offset, headers=headers)
                    yield replacement.add(rows) or Offset(offset)
            yield from stamped(replacement.finish(position), self._offset.copy)
        if replacement.doubt:
            self._note_doubt(each, copy, replacement.doubt)
        for at, messages in copy.held or ():
            if not self._source._is_before(at, position):
                for key, value, headers in messages:
                    offset = self._offset.copy()
                    yield SourceRecord(encoder.topic, value, key, offset=offset, headers=headers)

    def _note_doubt(self, each: TableId, copy: _Copy, cause: str) -> None:
        """Say that rows may have left a table for which no deletes could be sent."""
        request, remedy = copy.need.request, possible_differences.REMEDY
        if not copy.need.keeps_rows:
            self._store_entry(
                "doubts", each, possible_differences.of_deletes(copy.need.reason, cause)
            )
        elif request and request.keys is None:
            self._source.context._warn(
                f"{cause}, so deletes of {copy.table} may be missing: {remedy}"
            )


def _named(tables: Mapping[TableId, Table], name: str) -> TableId:
    """Return the table that a person means by a name, with or without its schema."""
    found = [each for each, table in tables.items() if str(table) == name]
    found = found or [each for each, table in tables.items() if table.name == name]
    if len(found) > 1:
        raise ConfigError(f"several tables are named {name}: add the schema")
    if not found:
        names = [spelling for table in tables.values() for spelling in (str(table), table.name)]
        raise ConfigError(f"it copies no table {name}{suggestion(name, names)}")
    return found[0]

"""What PostgreSQL's catalog says about tables, types and replication slots."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Any, NamedTuple

from pabal.connect._drivers.postgres import Connection
from pabal.connect._sources.postgres.pgoutput import Relation
from pabal.connect._sources.postgres.table_listing import Listing, find_listings, find_publication
from pabal.connect._sources.rows import Column, Table, in_key_order

_TYPES = {
    "bool": "boolean",
    "int2": "int16",
    "int4": "int32",
    "int8": "int64",
    "oid": "int64",
    "float4": "float32",
    "float8": "float64",
    "numeric": "decimal",
    "bytea": "bytes",
    "jsonb": "json",
    **{name: name for name in ("date", "time", "timestamp", "timestamptz", "uuid", "json")},
}
_FIRST_USER_OID = 16384
LOG_END = """
    case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end
"""
_COLUMNS = """
    select attrelid, attname, atttypid, atttypmod, not attnotnull, array_position((
        select indkey[0:indnkeyatts - 1] from pg_index
        where indrelid = attrelid and indimmediate and (indisreplident or indisprimary)
        order by indisreplident desc limit 1)::int2[], attnum), attnum
    from pg_attribute
    where attrelid = any(%s::oid[]) and attnum > 0 and not attisdropped
    order by attrelid, attnum
"""
_TYPE = """
    select case typtype when 'b' then typname when 'e' then 'enum' else '' end,
        typbasetype, typtypmod,
        case when typoutput = 'array_out'::regproc and typdelim = ',' then typelem end
    from pg_type where oid = %s
"""
# A renamed label of an enum, or a new field of a composite type, changes values in all tables.
_TYPE_VERSIONS = """
    with recursive parts (root, part) as (
        select oid, oid from pg_type where oid = any(%s::oid[])
        union select root, inner_part from parts join pg_type t on t.oid = part, lateral (
            values (typbasetype), (typelem)
            union select atttypid from pg_attribute where attrelid = typrelid and attnum > 0
            union select rngsubtype from pg_range where t.oid in (rngtypid, rngmultitypid)
        ) as inner_parts (inner_part) where inner_part <> 0)
    select root, string_agg(concat(
        array(select xmin::text from pg_enum where enumtypid = part order by oid),
        array(select attnum from pg_attribute where attrelid = typrelid and attnum > 0
            and not attisdropped order by attnum)), '' order by part)
    from parts join pg_type on pg_type.oid = part group by root
"""
# Enums whose order is not that of their labels.
_RANKED = """
    select attrelid, attname from pg_attribute join pg_type t on t.oid = atttypid
    where attrelid = any(%s::oid[]) and attnum > 0 and (
        select array_agg(enumlabel order by enumsortorder)
            <> array_agg(enumlabel order by enumlabel)
        from pg_enum where enumtypid in (atttypid, typbasetype))
"""
# The locales C and POSIX, and the provider `builtin`, order texts by their bytes. Version 14 has no
# `datlocprovider`.
_COLLATIONS = """
    select attrelid, attname,
        case when is_loose then 'loose' when is_padded then 'padded' else 'sorting' end
    from pg_attribute join pg_type t on t.oid = atttypid join pg_collation c on c.oid = attcollation
        join pg_database d on datname = current_database(), lateral (select
            not collisdeterministic or typoutput::text ~ 'citextout$',
            typoutput::text = 'bpcharout',
            case collprovider when 'd' then coalesce(to_jsonb(d) ->> 'datlocprovider', 'c')
                else collprovider::text end,
            case collprovider when 'd' then datcollate else collcollate end
        ) as rules (is_loose, is_padded, provider, locale)
    where attrelid = any(%s::oid[]) and attnum > 0 and (is_loose or is_padded
        or provider = 'i' or (provider = 'c' and locale !~ '^(C|POSIX)($|[.])'))
"""
_OLDEST_WRITER = """
    select format('the end of a transaction of process %s in database %s, open since %s',
        pid, datname, coalesce(date_trunc('second', xact_start)::text, 'an unknown time')),
        age(backend_xid)
    from pg_stat_activity where backend_xid is not null
    union all select format('the end of prepared transaction %L', gid), age(transaction)
    from pg_prepared_xacts order by 2 desc limit 1
"""
_HAS_RELATION = """exists (select from pg_class join pg_namespace n on n.oid = relnamespace
    where nspname || '.' || relname = any(%s::text[]))"""
_HEIRS = """
    with recursive heirs (parent, child) as (
        select inhparent, inhrelid from pg_inherits join pg_class on oid = inhrelid
        where not relispartition and relkind in ('r', 'f') and relpersistence <> 't'
        union select parent, inhrelid from heirs join pg_inherits on inhparent = child)
    select parent, nspname, relname
    from heirs join pg_class c on c.oid = child join pg_namespace n on n.oid = relnamespace
    where relpersistence <> 't' order by nspname, relname
"""
# Versions before 17 have neither `invalidation_reason` nor `failover`.
_SLOT = f"""
    select (confirmed_flush_lsn - '0/0')::int8, coalesce({LOG_END} - restart_lsn, 0)::int8,
        coalesce(to_jsonb(s) ->> 'invalidation_reason',
            case wal_status when 'lost' then 'wal_removed' end),
        active, database = current_database() and plugin = 'pgoutput',
        to_jsonb(s) ->> 'failover' = 'false' and not pg_is_in_recovery()
    from pg_replication_slots s where slot_name = %s
"""


class Slot(NamedTuple):
    """A replication slot."""

    confirmed: int
    held_bytes: int
    invalidation_reason: str | None
    is_active: bool
    is_suitable: bool
    lacks_failover: bool | None


class Catalog:
    """The catalog as one connection sees it."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self._types: dict[int, tuple[str, int, int, int | None]] = {}

    def value(self, expression: str, *parameters: object) -> Any:
        """Return the value of an expression of SQL."""
        return self.connection.execute(f"select {expression}".encode(), parameters).fetchall()[0][0]

    def slot(self, name: str) -> Slot | None:
        """Return a replication slot, or None if it does not exist."""
        row = self.connection.execute(_SLOT, [name]).fetchone()
        return Slot(*row) if row else None

    def has_relation(self, names: list[str]) -> bool:
        """Return whether a relation of any kind has one of these names, which have a schema."""
        return bool(self.value(_HAS_RELATION, names))

    def heirs(self) -> dict[int, list[tuple[str, str]]]:
        """Return schema and name of the tables that inherit from each table, also indirectly."""
        heirs: dict[int, list[tuple[str, str]]] = {}
        for parent, schema, name in self.connection.execute(_HEIRS):
            heirs.setdefault(parent, []).append((schema, name))
        return heirs

    def oldest_writer(self) -> str | None:
        """Describe the transaction that the creation of a slot waits for longest."""
        row = self.connection.execute(_OLDEST_WRITER).fetchone()
        return row[0] if row else None

    def listings(self, publication: str, only: Collection[int] = ()) -> list[Listing]:
        """Return all tables that can be published, or those of some families."""
        return find_listings(self.connection, find_publication(self.connection, publication), only)

    def tables(self, listings: Iterable[Listing]) -> dict[int | str, Table]:
        """Return the tables with their published columns, by oid."""
        by_oid = {listing.oid: listing for listing in listings}
        columns: dict[int, list[Column]] = {oid: [] for oid in by_oid}
        keys: dict[int, dict[int, str]] = {oid: {} for oid in by_oid}
        rows = self.connection.execute(_COLUMNS, [list(by_oid)]).fetchall()
        own_types = list({row[2] for row in rows if row[2] >= _FIRST_USER_OID})
        type_versions: dict[int, str] = {}
        if own_types:
            type_versions.update(self.connection.execute(_TYPE_VERSIONS, [own_types]).fetchall())
        ranked = self.connection.execute(_RANKED, [list(by_oid)])
        collated = self.connection.execute(_COLLATIONS, [list(by_oid)])
        collations: dict[Any, Any] = dict.fromkeys(ranked, "sorting")  # Enums have no collation.
        collations |= {(oid, name): kind for oid, name, kind in collated}
        for oid, name, type_oid, modifier, nullable, place, number in rows:
            if name not in by_oid[oid].unsent_columns:
                column = self._column(name, type_oid, modifier, nullable)
                version = f"{number} {type_oid} {type_versions.get(type_oid)}"
                collation = collations.get((oid, name))
                columns[oid].append(replace(column, version=version, collation=collation))
                if place is not None:
                    keys[oid][place] = name
        return {
            oid: Table(
                listing.schema,
                listing.name,
                tuple(columns[oid]),
                in_key_order(keys[oid]),
                listing.version,
            )
            for oid, listing in by_oid.items()
            if columns[oid]
        }

    def table_of(self, relation: Relation, last_seen: Table | None) -> Table:
        """Return a table as the log describes it. Today's catalog adds what the log lacks."""
        current = self.connection.execute(_COLUMNS, [[relation.oid]]).fetchall()
        required = {name for _, name, _, _, nullable, *_ in current if not nullable}
        columns = [self._column(*column, column[0] not in required) for column in relation.columns]
        key = in_key_order({place: name for _, name, *_, place, _ in current if place is not None})
        if not current and last_seen:  # The table was dropped.
            key = last_seen.key
        if relation.identity is not None and set(relation.identity) != set(key):
            key = relation.identity
        elif not {column.name for column in columns}.issuperset(key):
            key = ()
        return Table(relation.schema, relation.name, tuple(columns), key)

    def _column(self, name: str, type_oid: int, modifier: int, nullable: bool) -> Column:
        if type_oid not in self._types:
            row = self.connection.execute(_TYPE, [type_oid]).fetchone()
            self._types[type_oid] = row or ("", 0, -1, None)  # The type may have been dropped.
        declared, base, base_modifier, element = self._types[type_oid]
        if base:
            return self._column(name, base, base_modifier, nullable)
        if element:
            inner = self._column(name, element, modifier, nullable)
            return Column(name, f"{inner.type}[]", inner.declared, inner.precision, nullable)
        kind = _TYPES.get(declared, "text")
        if kind == "decimal" and modifier >= 0:
            digits, scale = divmod(modifier - 4, 1 << 16)
            if scale <= digits:
                kind = f"decimal({digits},{scale})"
        precision = modifier if kind.startswith("time") and modifier >= 0 else 6
        return Column(name, kind, declared, precision, nullable)

"""The tables of a database: whether a publication has them, and whether their log is usable.

The queries take no locks on tables, so they neither wait for DDL nor hold it up.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pabal.connect._drivers import quoted
from pabal.connect._drivers.postgres import Connection

_PUBLICATION = """
    select oid, xmin::text, puballtables, pubviaroot, to_jsonb(p) ->> 'pubgencols' = 's',
        array_remove(array[case when not pubinsert then 'insert' end,
            case when not pubupdate then 'update' end, case when not pubdelete then 'delete' end],
            null)
    from pg_publication p where pubname = %s
"""
_IN_SCHEMA = """(select oid from pg_publication_namespace
    where pnpubid = %(publication)s::oid and pnnspid = relnamespace)"""
_RELATIONS = """
    select c.oid, nspname, relname, relkind, relpersistence = 'p', relreplident, inhparent,
        concat_ws(' ', c.oid, relfilenode, relreplident, i.xmin, inhdetachpending, array(
            select indexrelid from pg_index
            where indrelid = c.oid and (indisreplident or indisprimary) order by 1)),
        has_any_column_privilege(c.oid, 'select'), row_security_active(c.oid),
        pg_has_role(relowner, 'usage'), to_jsonb(member), {in_schema},
        array(select attname::text from pg_attribute where attrelid = c.oid and attnum = any((
            select indkey[0:indnkeyatts - 1] from pg_index
            where indrelid = c.oid and indimmediate and (indisreplident or indisprimary)
            order by indisreplident desc limit 1)::int2[]) order by attname),
        exists (select from pg_index where indrelid = c.oid and indisreplident),
        (select coalesce(jsonb_object_agg(attname, jsonb_build_array(attnum, attgenerated)), '{{}}')
            from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped
                and (attgenerated <> '' or to_jsonb(member) ->> 'prattrs' is not null))
    from pg_class c join pg_namespace n on n.oid = relnamespace
        left join pg_inherits i on inhrelid = c.oid and relispartition
        left join pg_publication_rel member on (prpubid, prrelid) = (%(publication)s::oid, c.oid)
    where (relkind in ('r', 'p') or relkind = 'f' and relispartition) and relpersistence <> 't'
        and nspname not in ('pg_catalog', 'information_schema') {only}
    order by nspname, relname
"""


class Publication(NamedTuple):
    """The options of a publication."""

    oid: int  # 0 if it does not exist yet.
    version: str
    has_all_tables: bool
    is_via_root: bool  # It sends the rows of a partition under the name of its root.
    has_generated: bool | None  # None before PostgreSQL 18.
    left_out: Sequence[str]  # Of insert, update and delete.


class _Relation(NamedTuple):
    oid: int
    schema: str
    name: str
    kind: str
    is_logged: bool
    identity: str  # pg_class.relreplident
    parent: int | None
    version: str
    is_readable: bool
    has_row_security: bool
    is_owned: bool
    member: Mapping[str, Any] | None  # Its row of pg_publication_rel.
    schema_member: int | None
    key: list[str]
    has_identity_index: bool
    special_columns: Mapping[str, tuple[int, str]]  # The number and `attgenerated` of some.

    @property
    def quoted(self) -> str:
        return quoted(self.schema, self.name)

    def set_identity(self, identity: str) -> str:
        return f"ALTER TABLE {self.quoted} REPLICA IDENTITY {identity}"

    @property
    def has_identity(self) -> bool:
        is_default = self.identity == "d" and bool(self.key)
        return self.identity == "f" or is_default or self.has_identity_index


@dataclass
class Listing:
    """A table that a publication has or could have."""

    oid: int
    schema: str
    name: str
    is_partitioned: bool
    is_logged: bool
    is_readable: bool
    is_owned: bool
    is_published: bool
    is_member: bool  # The publication names this very table.
    has_filter: bool
    family: list[int]  # Itself, its partitions, and the tables of which it is one.
    version: str
    unsent_columns: set[str] = field(default_factory=set)
    harm: str | None = None  # Why PostgreSQL refuses to update it while it is published.
    flaw: str | None = None  # Why else its changes cannot be followed.


def find_publication(connection: Connection, name: str) -> Publication:
    """Return a publication, or the one that a source would create."""
    row = connection.execute(_PUBLICATION, [name]).fetchone()
    has_generated = connection.info.server_version >= 18_0000 or None
    return Publication(*row) if row else Publication(0, "", False, True, has_generated, [])


def find_listings(
    connection: Connection, publication: Publication, only: Collection[int] = ()
) -> list[Listing]:
    """Return the tables whose changes a publication would send under their own name."""
    query = _RELATIONS.format(
        in_schema=_IN_SCHEMA if connection.info.server_version >= 15_0000 else "null",
        only="and c.oid = any(%(only)s::oid[])" if only else "",
    )
    rows = connection.execute(query.encode(), {"publication": publication.oid, "only": list(only)})
    relations = {row[0]: _Relation(*row) for row in rows}

    def ancestors(relation: _Relation) -> Iterator[_Relation]:
        while relation.parent in relations:
            yield (relation := relations[relation.parent])

    partitions: dict[int, list[_Relation]] = {}
    for relation in relations.values():
        for ancestor in ancestors(relation):
            partitions.setdefault(ancestor.oid, []).append(relation)
    return [
        _listing(one, list(ancestors(one)), partitions.get(one.oid, []), publication)
        for one in relations.values()
        if (one.parent is None if publication.is_via_root else one.kind == "r")
    ]


def _listing(
    table: _Relation,
    ancestors: Sequence[_Relation],
    partitions: Sequence[_Relation],
    publication: Publication,
) -> Listing:
    entries = [(one.member, one.schema_member) for one in (table, *ancestors)]
    member = table.member or {}
    is_excepted = any((one or {}).get("prexcept") for one, _ in entries)  # FOR ALL TABLES EXCEPT
    versions = sorted(one.version for one in (table, *partitions))
    listing = Listing(
        table.oid,
        table.schema,
        table.name,
        is_partitioned=table.kind == "p",
        is_logged=table.is_logged,
        is_readable=table.is_readable,
        is_owned=table.is_owned,
        is_published=not is_excepted and (publication.has_all_tables or any(map(any, entries))),
        is_member=bool(member) and not is_excepted,
        has_filter=bool(member.get("prqual")) and not table.schema_member,
        family=[one.oid for one in (table, *partitions, *ancestors)],
        version=repr((publication.version, entries, versions)),
    )
    for name, (number, generated) in table.special_columns.items():
        if member.get("prattrs"):
            is_sent = number in member["prattrs"]
        else:
            is_sent = generated == "s" and bool(publication.has_generated)
        if not is_sent:
            listing.unsent_columns.add(name)
    leaves = [one for one in (table, *partitions) if one.kind != "p"]
    listing.harm = next(_harms(table, leaves, listing.unsent_columns, publication), None)
    listing.flaw = next(_flaws(table, leaves, listing.unsent_columns), None)
    if is_excepted:
        listing.flaw = "is in the EXCEPT list of the publication: take it out of that list"
    return listing


def _harms(
    table: _Relation, leaves: Sequence[_Relation], unsent: set[str], publication: Publication
) -> Iterator[str]:
    refusal = "so PostgreSQL would refuse to update it once it is published"
    for leaf in leaves:
        if leaf.kind == "r" and not leaf.has_identity:
            yield (
                f"has no primary key that identifies its rows, {refusal}: add one, or run "
                f"{leaf.set_identity('FULL')}"
            )
        for name in sorted(unsent if leaf.identity == "f" else unsent.intersection(leaf.key)):
            generated = table.special_columns[name][1]
            if generated and publication.has_generated is None:
                continue
            remedy = {
                "v": f"give it a primary key, and run {leaf.set_identity('DEFAULT')}",
                "s": "run ALTER PUBLICATION … SET (publish_generated_columns = stored)",
            }.get(generated, "add it to the publication's columns")
            yield f"has the unpublished column {name} in its replica identity, {refusal}: {remedy}"


def _flaws(table: _Relation, leaves: Sequence[_Relation], unsent: set[str]) -> Iterator[str]:
    if table.has_row_security:
        yield "hides rows from this role by row-level security: run ALTER ROLE … BYPASSRLS"
    for name in sorted(unsent.intersection(table.key)):
        yield (
            f"has the column {name} in its key, which is not in the log (a generated one is only "
            f"from PostgreSQL 18 on): run {table.set_identity('USING INDEX')} with another index"
        )
    for leaf in leaves:
        if leaf.kind == "f":
            yield f"has the foreign partition {leaf.name}, whose changes are not in the log"
        elif not leaf.is_logged:
            yield f"is not logged: run ALTER TABLE {leaf.quoted} SET LOGGED"
        elif leaf.identity != "f" and leaf.key != table.key:
            yield (
                f"has another key than its partition {leaf.name}: give it that primary key, or "
                f"run {leaf.set_identity('FULL')}, and the same for its other partitions"
            )

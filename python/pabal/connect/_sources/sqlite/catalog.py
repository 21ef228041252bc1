"""What `SqliteSource` has to know about the tables of a database."""

import re
import sqlite3
from contextlib import closing
from dataclasses import dataclass
from itertools import pairwise

from pabal._rows.announced_columns import Collation
from pabal.connect._drivers import quoted
from pabal.connect._drivers.sqlite import affinity

_TOKEN = re.compile(
    r"""--[^\n]*|/\*.*?(?:\*/|$)|x?(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^]]*]"""
    r"|\.?\d[\w.]*(?:[+-]\d+)?|[\w$]+|[<>=!|-]*[<>=|]|\S",
    re.DOTALL | re.IGNORECASE,
)
_BUILT_IN_MODULE = re.compile(r"\busing\s+(fts[345]|rtree|geopoly)", re.IGNORECASE)
_SHADOWS = "config|content|data|docsize|idx|node|parent|rowid|segdir|segments|stat"
_CONSTANT = re.compile(r"-?\d+(\.\d+)?|('[^']*')+")
_MAX_COLUMNS = 1995  # SQLite allows 2000, and a change has five more than its row.


@dataclass(frozen=True)
class UniqueIndex:
    """An index on which ``INSERT OR REPLACE`` can remove rows."""

    terms: list[tuple[str, str]]  # Each column or expression in SQL, and its collation.
    condition: str = "1"


@dataclass(frozen=True)
class SqliteTable:
    """A table as it is now."""

    name: str
    types: dict[str, str]
    key: list[str]
    key_collations: dict[str, str]  # Empty if the key is the rowid.
    unique: list[UniqueIndex]  # Without a key that is the rowid.
    substitutes: dict[str, str]  # The constant defaults that ``OR REPLACE`` stores for a null.
    definition: str
    early_writers: list[str]  # The BEFORE triggers that update rows of the table itself.


def table_names(database: sqlite3.Connection) -> tuple[list[str], list[str]]:
    """Return the tables of the application, and those that belong to its virtual tables."""
    listed = database.execute(
        "select name, rootpage, sql from sqlite_master where type = 'table'"
    ).fetchall()
    virtual = "|".join(
        rf"{re.escape(name)}(_({_SHADOWS if _BUILT_IN_MODULE.search(sql) else '.*'}))?"
        for name, page, sql in listed
        if not page
    )
    names = [name for name, _, _ in listed if not name.startswith(("sqlite_", "_pabal_"))]
    others = [name for name in names if virtual and re.fullmatch(virtual, name)]
    return [name for name in names if name not in others], others


def describe(database: sqlite3.Connection, name: str) -> SqliteTable:
    """Return a table that exists."""
    columns = database.execute("select name, type, pk from pragma_table_xinfo(?)", [name])
    described = columns.fetchall()
    key = [column for column, _, is_key in described if is_key]
    select = "select name, sql from sqlite_master where type = ? and tbl_name = ? collate nocase"
    tables, indexes, triggers = (
        dict(database.execute(select, [kind, name])) for kind in ("table", "index", "trigger")
    )
    unique, key_collations, has_rowid = [], dict[str, str](), not key
    listed = 'select name, origin from pragma_index_list(?) where "unique" order by name'
    for index, origin in database.execute(listed, [name]).fetchall():
        parts = database.execute("select name, coll, key from pragma_index_xinfo(?)", [index])
        terms = parts.fetchall()
        expressions, condition = _index_parts(indexes.get(index) or "")
        own = [
            (expressions[place] if column is None else quoted(column), collation)
            for place, (column, collation, is_term) in enumerate(terms)
            if is_term
        ]
        unique.append(UniqueIndex(own, condition))
        if origin == "pk":
            key_collations = {column: collation for column, collation, is_term in terms if is_term}
            has_rowid = terms[-1][0] is None
    if has_rowid:
        unique.append(UniqueIndex([("_pabal_row._rowid_", "binary")]))
    types = {column: affinity(declared) for column, declared, _ in described}
    foreign = [trigger for trigger in triggers if not trigger.startswith("_pabal_")]
    writers = [trigger for trigger in foreign if _updates_early(triggers[trigger], name)]
    required = 'select name, dflt_value from pragma_table_info(?) where "notnull"'
    defaults = database.execute(required, [name]).fetchall()
    substitutes = {column: sql for column, sql in defaults if _CONSTANT.fullmatch(sql or "")}
    return SqliteTable(name, types, key, key_collations, unique, substitutes, tables[name], writers)


def obstacle(database: sqlite3.Connection, table: SqliteTable) -> str:
    """Return why triggers cannot keep a copy equal, and what to do; or nothing."""
    if table.early_writers and not table.key:
        return (
            f"the BEFORE trigger {table.early_writers[0]} updates this table without a key, so old "
            "rows are not known: use AFTER, or add a primary key"
        )
    if not table.key and "_rowid_" in map(str.lower, table.types):
        return "its column _rowid_ hides the rowid: rename it, or add a primary key"
    if len(table.types) > _MAX_COLUMNS:
        return f"it has more than {_MAX_COLUMNS} columns: leave it out"
    try:
        database.execute(f"select * from {quoted(table.name)} limit 0")
    except sqlite3.OperationalError as error:
        if "locked" in str(error):
            raise
        return f"it needs a function or collation of the application ({error}): leave it out"
    return ""


def collations(database: sqlite3.Connection, table: SqliteTable) -> dict[str, Collation]:
    """Return the columns that are not compared by their bytes, which no pragma tells."""
    if "collate" not in table.definition.lower():
        return {}
    return {name: "loose" for name in table.types if _is_loose(database, table.name, name)}


def _is_loose(database: sqlite3.Connection, table: str, column: str) -> bool:
    """A union compares its rows by the collation of its first query."""
    texts = ["a", "A", "a "]
    first = f"select {quoted(column)} from {quoted(table)} where 0"
    try:
        rows = database.execute(first + " union select ?" * len(texts), texts)
    except sqlite3.OperationalError as error:
        if "collation" not in str(error):
            raise
        return True  # The application defines it.
    return len(rows.fetchall()) < len(texts)


def has_equal_keys(database: sqlite3.Connection, table: SqliteTable) -> bool:
    """SQLite allows null in most primary keys, and then several rows with the same key."""
    if not table.key:
        return False
    nulls = " or ".join(f"{quoted(name)} is null" for name in table.key)
    key = ", ".join(f"{quoted(name)} collate binary" for name in table.key)
    select = f"select 1 from {quoted(table.name)} where {nulls} group by {key} having count(*) > 1"
    return bool(database.execute(f"{select} limit 1").fetchall())


def last_addable_column(database: sqlite3.Connection, table: str) -> tuple[str, object] | None:
    """Return the last stored column, and the value that ``ADD COLUMN`` would give it in each row.

    Return None if that statement cannot add such a column to a table with rows.
    """
    select = 'select name, type, "notnull", dflt_value, pk from pragma_table_info(?)'
    name, declared, is_required, default, is_key = database.execute(select, [table]).fetchall()[-1]
    if is_key:
        return None
    column = f"added {quoted(declared) if declared else ''} {'not null' if is_required else ''}"
    if default:  # The pragma leaves out the parentheses around an expression.
        column += f" default {default}" if len(_tokens(default)) == 1 else f" default ({default})"
    with closing(sqlite3.connect(":memory:")) as trial:
        trial.execute("create table trial as select 1")
        try:
            trial.execute(f"alter table trial add {column}")
        except sqlite3.OperationalError:
            return None
        return name, trial.execute("select added from trial").fetchall()[0][0]


def _tokens(sql: str) -> list[str]:
    """Return the words of a statement, without comments and what qualifies a name."""
    tokens: list[str] = []
    for token in _TOKEN.findall(sql):
        if token == ".":
            tokens.pop()
        elif not token.startswith(("--", "/*")):
            tokens.append(token)
    return tokens


def _index_parts(sql: str) -> tuple[list[str], str]:
    """Return the terms and the condition of ``CREATE INDEX``, which no pragma tells."""
    tokens = iter(_tokens(sql))
    terms: list[list[str]] = []
    depth = 0
    for token in tokens:
        depth += (token == "(") - (token == ")")
        if depth == 0 and terms:
            break
        if depth == 1 and token in ("(", ","):
            terms.append([])
        elif depth > 1 or (depth == 1 and token.lower() not in ("asc", "desc")):
            terms[-1].append(token)
    return [" ".join(term) for term in terms], " ".join(list(tokens)[1:]) or "1"


def _updates_early(trigger: str, table: str) -> bool:
    words = [token.strip("\"'`[]").lower() for token in _tokens(trigger)]
    if not {"after", "insert"}.isdisjoint(words[: words.index("on")]):
        return False
    return (table.lower(), "set") in pairwise(words)

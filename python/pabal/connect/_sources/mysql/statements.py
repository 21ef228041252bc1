"""Which tables a statement may have changed that the log has as text, without its rows.

This is no parser. In doubt it names a table too many, which costs a snapshot that sends nothing.
"""

import itertools
import re
from collections.abc import Iterator
from typing import NamedTuple

from pabal.connect._sources.mysql.binlog import Statement

_TOKEN = re.compile(
    r"""
    /\*M?!\d* | \*/  # The server runs what is between these.
    | /\*.*?\*/ | (?:\#|--\s)[^\n]* | '(?:[^'\\]+|\\.)*'?
    | (?P<quoted> `(?:[^`]+|``)*` | "(?:[^"]+|"")*" )
    | (?P<word> [\w$\x80-\U0010ffff]+ | [.,] )
    """,
    re.VERBOSE | re.DOTALL,
)
_CHANGING_ROWS = {"insert", "update", "delete", "replace", "load", "select", "with", "do", "call"}
_CHANGING_TABLES = {"alter", "create", "rename", "repair", "truncate"}
_MODIFIERS = {"or", "replace", "online", "ignore", "local", "no_write_to_binlog"}
# With these, ALTER TABLE can remove rows or change their keys.
_NOT_PLAIN = {"ignore", "partition", "tablespace", "convert", "primary", "versioning"}
_BEFORE_TABLE = {"table", "tables", "truncate", "exists", "rename", "to", "as"}


class _Name(NamedTuple):
    """A name with its qualifiers, or a keyword; in lower case."""

    parts: tuple[str, ...]
    keyword: str  # Empty if it has quotes or a qualifier.


class Effect:
    """What a statement may have changed.

    Attributes
    ----------
    words : set of str
        Its names and keywords, in lower case.
    is_plain : bool
        Whether it keeps all rows of a table, and their keys unless it names one of those columns.
    keeps_foreign_keys : bool
        Whether it is plain, and neither drops nor renames anything.

    Examples
    --------
    >>> effect = Effect(Statement("RENAME /* swap */ TABLE a TO old, x.`new` TO A", "shop"))
    >>> [effect.changes(*name.split(".")) for name in ("shop.a", "x.new", "x.a")]
    [True, True, False]
    """

    def __init__(self, statement: Statement) -> None:
        self._databases: set[str] = set()
        self._tables: set[tuple[str, ...]] = set()
        self._indexed: set[tuple[str, ...]] = set()
        names, default = list(_names(statement.text)), statement.database.lower()
        keywords = [name.keyword for name in names]
        if keywords[:2] == ["set", "statement"] and "for" in keywords:
            start = keywords.index("for") + 1
            names, keywords = names[start:], keywords[start:]
        verb, *rest = keywords or [""]
        if verb == "analyze" and "table" not in rest[:2]:  # MariaDB runs what it analyzes.
            verb = "update"
        self.verb = verb.upper()
        subject = next(itertools.dropwhile(_MODIFIERS.__contains__, rest), "")
        if verb in _CHANGING_ROWS:  # Triggers, views and functions hide the tables that it changes.
            self._databases = {default, *(name.parts[0] for name in names if name.parts[1:])}
        elif verb == "truncate" or (verb in _CHANGING_TABLES and subject in ("table", "tables")):
            before = _BEFORE_TABLE | {","} if verb in ("rename", "repair") else _BEFORE_TABLE
            self._tables = {
                (default, *name.parts)[-2:]
                for previous, name in itertools.pairwise(names)
                if previous.keyword in before
            }
        elif verb in ("create", "drop") and subject in ("index", "unique"):  # It may be the key.
            pairs = itertools.pairwise(names)
            self._indexed = {(default, *b.parts)[-2:] for a, b in pairs if a.keyword == "on"}
        self.words = {name.parts[-1] for name in names}
        renamed = {after for word, after in itertools.pairwise(keywords) if word == "rename"}
        self.is_plain = (
            verb == "alter"
            and _NOT_PLAIN.isdisjoint(keywords)
            and renamed <= {"column", "index", "key"}
        )
        self.keeps_foreign_keys = self.is_plain and {"drop", "rename", "change"}.isdisjoint(
            keywords
        )
        # A name in another encoding than UTF-8 could be any that is not ASCII.
        self._has_foreign_name = not all(
            part.isprintable() for name in (self._databases, *self._tables) for part in name
        )

    def redefines(self, database: str, table: str) -> bool:
        """Return whether columns, keys or foreign keys of a table may have changed."""
        is_indexed = (database.lower(), table.lower()) in self._indexed
        return is_indexed or (not self._databases and self.changes(database, table))

    def changes(self, database: str, table: str) -> bool:
        """Return whether rows of a table may have changed."""
        schema, name = database.lower(), table.lower()
        return (
            schema in self._databases
            or (schema, name) in self._tables
            or (self._has_foreign_name and not (schema + name).isascii())
        )


def _names(text: str) -> Iterator[_Name]:
    parts: list[str] = []
    keyword, is_continued = "", False
    for token in _TOKEN.finditer(text):
        word, quoted = token["word"], token["quoted"]
        if word == ".":
            is_continued = True
        elif word or quoted:
            if parts and not is_continued:
                yield _Name(tuple(parts), keyword)
                parts = []
            keyword = word.lower() if word and not parts else ""
            parts.append((word or quoted[1:-1].replace(quoted[0] * 2, quoted[0])).lower())
            is_continued = False
    if parts:
        yield _Name(tuple(parts), keyword)

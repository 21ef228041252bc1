"""Reads the key of a plain record as the columns that identify its row in a SQL table."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from decimal import Decimal

from pabal._keys.values import parsed_key
from pabal._rows.changes import Change
from pabal._rows.json_values import spelled, to_text
from pabal.connect._sinks.database import Table
from pabal.connect._sinks.row_changes import Message

_KEY = ("_key",)  # The column for the keys of a compacted topic that name no fields.
_CHOOSE = "name the columns that identify a row in the setting key"


class WrongKey(ValueError):
    """A record would leave a table with other rows than its topic has, so its partition stops."""


def name_keys(
    messages: Sequence[Message], table: Table | None, is_compacted: Callable[[], bool | None]
) -> None:
    """Let records find their rows by their keys, where no source or program names these.

    The first row decides what identifies the rows of a new table. Later, its primary key does.
    """
    names, types = (tuple(table.key), table.types) if table else (None, {})
    may_be_by_key = table is None or (table.is_ours and table.key)
    for message in messages:
        is_named = message.is_of_program or (message.key is not None and message.has_row)
        for change in message.changes:
            if change.row_key == [] and may_be_by_key and is_compacted():
                change.row_key = None  # The topic keeps one row for each key all the same.
            is_plain = not is_named and change.key is not None and change.row_key is None
            if names is None:
                if change.row is not None:
                    if is_plain and (change.identifying_columns() or _is_known(is_compacted())):
                        _name_key(change, _names(change))
                    names, types = tuple(change.identifying_columns()), {**change.types}
            elif not is_plain:
                continue
            elif table and not table.is_ours:
                _name_key_for_users_table(change, table, is_compacted)
            elif names:
                key, row = change.key, change.row
                is_usual = row is not None and isinstance(key, dict) and key.items() <= row.items()
                if is_usual and tuple(key) == names and not change.layout.key:
                    continue  # It needs nothing, and this test is quick.
                is_bare = isinstance(key, str) and not (change.key_type or names[1:])
                if is_bare and types.get(names[0]) == "bytes":
                    change.key = spelled(message.key_bytes)
                _name_key(change, names)
            elif change.is_bare_tombstone or (change.row and change.identifying_columns()):
                raise appended_rows(change)


def _name_key_for_users_table(
    change: Change, table: Table, is_compacted: Callable[[], bool | None]
) -> None:
    """The keys of other topics than compacted ones may only have chosen their partitions."""
    if (own := change.identifying_columns()) and (not table.key or table.has_key(own)):
        return
    if not table.key and _is_known(is_compacted()):
        raise WrongKey(
            f"it is compacted, but table {table} has no primary key; add one, or set key, or keep "
            "all rows with key_from='none'"
        )
    if is_compacted() or (change.row is None and table.key[1:] and not change.key_fields()):
        _name_key(change, _names(change) or tuple(table.key))


def _is_known(is_compacted: bool | None) -> bool:
    if is_compacted is None:
        raise WrongKey(
            "cannot tell whether it is compacted, and so has one row for each key; allow "
            "describe_configs on it, or set key, or key_from='none' to keep all rows"
        )
    return is_compacted


def _names(change: Change) -> tuple[str, ...]:
    """Return the names that a record gives the fields of its key, if any."""
    return tuple(change.key_fields() or change.layout.key)


def _name_key(change: Change, names: tuple[str, ...]) -> None:
    """Let a change identify its row by these columns, however its key is spelled."""
    names, own, key = names or _KEY, _names(change), change.key
    if names == _KEY and len(change.key_fields()) < 2:
        (key,) = change.key_fields().values() or [parsed_key(key)]
        change.key = {_KEY[0]: to_text(key).replace("\0", r"\x00")}  # PostgreSQL takes no NUL.
    elif own and own != names and set(map(str.lower, own)) != set(map(str.lower, names)):
        if change.row is None and isinstance(key, dict) and names != _KEY:
            return  # A source deletes the rows of its former key.
        raise WrongKey(
            f"its keys have different columns: ({', '.join(names)}) and ({', '.join(own)}); copy "
            f"the current rows to a new topic and a new table, or {_CHOOSE}"
        )
    elif not isinstance(key, dict):
        values = parsed_key(key) if names[1:] else [key]
        if not isinstance(values, list) or len(values) != len(names):
            raise WrongKey(f"the key {key} lacks the columns ({', '.join(names)}); {_CHOOSE}")
        change.key = dict(zip(own or names, values, strict=True))
    require_equal_key(change)
    change.row_key = list(change.key)


def require_equal_key(change: Change) -> None:
    """Refuse a row that has another value than its key in a column, as its delete would miss it."""
    row = change.row or {}
    for name, value in change.key.items():
        if row.get(name, value) == value:
            continue
        old, new, kind = to_text(value), to_text(row[name]), change.types.get(name, "")
        is_respelled = kind.startswith(("time", "variant", "bytes")) or kind.endswith("[]")
        if old == new or is_respelled or not old.isprintable():
            continue  # A key spells these in its own way.
        with suppress(ArithmeticError):
            is_number = kind.startswith(("decimal", "float")) or not isinstance(row[name], str)
            if is_number and Decimal(old) == Decimal(new):
                continue
        reason = f"column {name} is {new} in the row but {old} in its key"
        if change.has_named_key:
            raise ValueError(f"{reason}; give the computed column another name, or group by it")
        raise WrongKey(f"{reason}; {_CHOOSE}")


def appended_rows(change: Change) -> WrongKey:
    """Return the error for a change that would delete or replace rows which have no key."""
    what = "a tombstone" if change.row is None else "a key that identifies a row"
    return WrongKey(
        f"it has {what}, but its rows are appended, with no key to find them by; set "
        f"key={list(_names(change)) or '[...]'} and copy the topic to a new table, or keep all "
        "rows with key_from='none' and deletes=False"
    )

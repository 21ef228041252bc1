"""Tables that a user creates for reports, with keys, collations and foreign keys of their own."""

import sqlite3
from collections.abc import Iterator, Mapping
from random import Random

import psycopg

from python.connect.seeded.application import DATE, DECIMAL, INTEGER, TEXT
from python.connect.seeded.reports import Report

_IGNORE_CASE = (
    "create collation if not exists nocase "
    "(provider = icu, locale = 'und-u-ks-level2', deterministic = false)"
)


def own_tables(target: object, reports: Mapping[str, Report], random: Random) -> Iterator[str]:
    """Yields the statements that create them. A second report refers to the first."""
    text = "varchar(40)"  # MySQL's default collation ignores case.
    if isinstance(target, psycopg.Connection | sqlite3.Connection) and random.random() < 0.5:
        text += " collate nocase"
        yield from [_IGNORE_CASE] if isinstance(target, psycopg.Connection) else []
    types = {INTEGER: "bigint", DECIMAL: "decimal(30, 4)", TEXT: text, DATE: "date"}
    parent = None
    for name, report in reports.items():
        parts = [f"{column} {types[kind or TEXT]}" for column, kind in report.kinds.items()]
        first, key = report.groups[0], ", ".join(report.groups)
        keys = [f"primary key ({key})", f"unique ({key})", f"unique ({key})"]
        if len(reports) == 1:
            keys += [f"primary key ({first})", "note integer default 7"]
        parts.append(random.choice(keys))
        if parent:
            rule = random.choice(["", " on delete cascade"])
            parts.append(f"foreign key ({first}) references {parent} ({first}){rule}")
        yield f"create table {name} ({', '.join(parts)})"
        parent = name

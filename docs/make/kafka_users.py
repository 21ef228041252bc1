"""Writes the tables of docs/reference/kafka-users.md from the schema.

`python docs/make/kafka_users.py` updates the page; a test compares it with a running broker.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/reference/kafka-users.md"
SCHEMA = ROOT / "cpp" / "schema"


def defaults_table() -> str:
    rows = [
        f"| `{row.name}` | {row.ours} | {row.default} | {sentence(row.reason)} |"
        for row in rows_of_configs()
        if row.ours is not None and row.scope == "broker"
    ]
    head = ["| setting | pabal | Kafka | reason |", "| --- | --- | --- | --- |"]
    return "\n".join([*head, *sorted(rows)])


def refused_table() -> str:
    rows = [
        f"| `{row.name}={value}` | {sentence(reason)} |"
        for row in rows_of_configs()
        for value, reason in row.refused
    ]
    return "\n".join(["| setting | reason |", "| --- | --- |", *sorted(rows)])


def rows_of_configs() -> list[Any]:
    """The rows of configs.table, read by the schema's generator."""
    sys.path.insert(0, str(SCHEMA / "gen"))
    import configs

    rows, _ = configs.read(SCHEMA / "configs.table")
    return rows


def sentence(text: str) -> str:
    return text[:1].upper() + text[1:].rstrip(".") + "."


TABLES = {
    "defaults": defaults_table,
    "refused": refused_table,
}


def renewed(page: str) -> str:
    """Returns the page with its tables replaced."""
    for name, make in TABLES.items():
        pattern = rf"(<!-- {name} -->\n).*?(<!-- end of {name} -->)"
        page, count = re.subn(
            pattern,
            lambda found, make=make: found[1] + make() + "\n" + found[2],
            page,
            flags=re.DOTALL,
        )
        if count != 1:
            raise SystemExit(f"{PAGE} has no table {name}")
    return page


def table(page: str, name: str) -> list[list[str]]:
    """The cells of a table of the page, without its header."""
    found = re.search(rf"<!-- {name} -->\n(.*?)<!-- end of {name} -->", page, re.DOTALL)
    if found is None:
        raise ValueError(f"the page has no table {name}")
    lines = found[1].strip().splitlines()[2:]
    return [[cell.strip() for cell in line.strip("|").split(" | ")] for line in lines]


if __name__ == "__main__":
    PAGE.write_text(renewed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")

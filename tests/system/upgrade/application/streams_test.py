"""Checks that a stream program goes on with the state of an earlier release.

The expected results are those of the stored and the new input together, so a record that is
processed twice, or state that is lost, changes them.
"""

import json
import re
import shutil
from collections import Counter
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any

import pytest

import pabal
from pabal.streams import IncompatibleProgramError
from system.upgrade.application.program import order, program, send
from system.upgrade.application.stored import ARCHIVES, format_of, name_of, opened, records

NEW = {
    "customers": [
        (15, "cyd", {"country": "DE"}),
        (30, "ben", {"country": "FR"}),
        (45, "ida", {"country": "DE"}),
    ],
    "menu": [(15, "mate", "drink")],
    "orders": [
        order(6, 14, "ben", "cake", "4.10"),
        order(7, 2, "ann", "tea", "2.60"),  # It is late only if the stored time is known.
        order(8, 16, "cyd", "mate", "3.00"),
        order(9, 40, "ann", "tea", "2.75"),
    ],
    "payments": [(15, "ben", {"order": 4, "paid": "11.00"})],
}
# The values of each row's columns.
TABLES: dict[str, list[tuple[Any, ...]]] = {
    # Item; count, len, sum, mean, min, max; first, last; std, var; any, all; n_unique, large.
    "items": [
        ("tea", 6, 6, 28, 28 / 6, 1, 9, "2.50", "2.75", 3.011091, 9.066667, True, False, 2, 25),
        ("cake", 2, 2, 9, 4.5, 3, 6, "4.10", "4.10", 2.12132, 4.5, False, True, 2, 6),
        ("mate", 1, 1, 8, 8.0, 8, 8, "3.00", "3.00", None, None, False, True, 1, 8),
    ],
    "prices": [
        *(("tea", "2.50", 8), ("tea", "2.60", 7), ("tea", "2.75", 13)),
        *(("cake", "4.10", 9), ("mate", "3.00", 8)),
    ],
    "spent": [("ann", "70.25"), ("ben", "40.60"), ("cyd", "24.00")],
    "spent-by-country": [("ann", "70.25", "FR"), ("ben", "40.60", "FR"), ("cyd", "24.00", "DE")],
    "countries": [("DE", 2), ("FR", 2)],
    "customers": [("ann", "FR"), ("ben", "FR"), ("cyd", "DE"), ("ida", "DE")],
    "menu": [("tea", "drink"), ("cake", "food"), ("mate", "drink")],
    "last-payments": [("ann", "12.30"), ("ben", "11.00")],
}
CARD = {
    "credit": "12345678901234567890.10",
    "is_gold": True,
    "rate": 0.25,
    "code": b"\x00\xff",
    "issued": datetime(2024, 2, 29, 12, 0, 0, 1, UTC),
    "valid_for": timedelta(days=1),
    "tags": ["tea", "käse"],
    "address": {"town": "Ulm", "floor": None},
    "notes": {"seen": [1, 2]},
    "phone": None,
}
TOPICS: dict[str, list[Any]] = {
    # The key, the minute at which the window starts, and the cups.
    "tumbling": [("tea", 0, 3), ("tea", 10, 9), ("cake", 10, 9), ("mate", 15, 8), ("tea", 40, 9)],
    "hopping": [
        *(("tea", 50, 3), ("tea", 0, 19), ("tea", 10, 9), ("tea", 30, 9), ("tea", 40, 9)),
        *(("cake", 0, 9), ("cake", 10, 9), ("mate", 0, 8), ("mate", 10, 8)),
    ],
    "sessions": [
        *(("ann", 0, 1), ("ann", 11, 8), ("ann", 40, 9)),
        *(("ben", 1, 2), ("ben", 12, 10), ("cyd", 16, 8)),
    ],
    "hourly": [("tea", "73.95"), ("cake", "36.90"), ("mate", "24.00")],
    "late-orders": [(7, "ann", "tea", 7, "2.60")],
    "first-orders": [(1,), (2,), (3,), (6,), (8,)],
    "bills": [
        "ann owes 2.50 for [1] at 10:10",
        "ben owes 5.00 for [2] at 10:11",
        "ann owes 43.00 for [3, 5, 7] at 10:12",
        "ben owes 35.60 for [4, 6] at 10:24",
        "cyd owes 24.00 for [8] at 10:26",
        "ann owes 24.75 for [9] at 10:50",
    ],
    "orders-by-country": [
        *((1, "2.50", "DE"), (2, "2.50", "DE"), (3, "4.10", "FR"), (4, "2.75", "DE")),
        *((5, "2.50", "FR"), (6, "4.10", "DE"), (7, "2.60", "DE"), (8, "3.00", "DE")),
        (9, "2.75", "FR"),
    ],
    "calls-by-country": [("hello", "FR")],
    "orders-by-card": [(number, CARD["credit"]) for number in (1, 3, 5, 7, 9)],
    "orders-by-kind": [
        (number, "food" if number in (3, 6) else "drink") for number in range(1, 10)
    ],
    "orders-paid": [
        *((1, "2.50", "2.50"), (3, "4.10", "12.30"), (4, "2.75", "11.00"), (6, "4.10", "24.60")),
        *((2, "2.50", None), (5, "2.50", None), (8, "3.00", None), (9, "2.75", None)),
    ],
}


def row_of(record: pabal.Record) -> object:
    text = record.value.decode()
    return tuple(json.loads(text).values()) if text.startswith("{") else text


def with_digits(row: dict[str, Any]) -> tuple[Any, ...]:
    """A key of format 2 has no trailing zeros."""
    return tuple(f"{value:.2f}" if isinstance(value, Decimal) else value for value in row.values())


def restored_count(running: pabal.streams.Running) -> int:
    pattern = r"^pabal_streams_restored_records_total\S* (\S+)"
    return int(sum(map(float, re.findall(pattern, running.metrics(), re.MULTILINE))))


@pytest.mark.parametrize(
    ("unpacked", "origin", "lacked_grace"),
    [
        pytest.param(
            path,
            origin,
            format_of(path) < 9,
            id=f"{name_of(path)}-{origin}",
            marks=pytest.mark.exhaustive if origin == "changelogs" and path != ARCHIVES[0] else (),
        )
        for path in ARCHIVES
        for origin in ("state directory", "changelogs")
    ],
    indirect=["unpacked"],
)
def test_a_program_goes_on_with_its_state(origin: str, lacked_grace: bool) -> None:
    if origin == "changelogs":
        shutil.rmtree("state")
    shop = program()
    with opened() as cluster:
        topics = set(cluster.topics())
        if lacked_grace:
            with pytest.raises(IncompatibleProgramError, match=r"(pass grace=0 to .*){4}"):
                program(grace=None).start(cluster, state_dir="state")
        send(cluster, NEW)
        with shop.start(cluster, state_dir="state") as running:
            assert {change.kind for change in running.changes} == {"kept"}
            assert [change for change in running.changes if change.added or change.dropped] == []
            running.wait_until_caught_up()
            assert (restored_count(running) > 0) == (origin == "changelogs")
            for name, expected in TABLES.items():
                rows = running.table(name).scan().to_pylist()
                assert Counter(map(with_digits, rows)) == Counter(expected), name
            assert running.table("prices")["tea", "2.75"] == {"cups": 13}
            assert running.table("prices")["tea", Decimal("2.50")] == {"cups": 8}
            assert running.table("cards")["ann"] == {**CARD, "credit": Decimal(str(CARD["credit"]))}
        shop.run(cluster, state_dir="state", until="end")  # Closes the remaining windows.
        results = records(cluster, *TOPICS)
        assert set(cluster.topics()) == {*topics, "shop-dead-letters"}
    assert {topic: Counter(map(row_of, found)) for topic, found in results.items()} == {
        topic: Counter(expected) for topic, expected in TOPICS.items()
    }

"""Samples of the state of `process` and `fold`: as columns up to format 8, and with tags since."""

import math
from collections import defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal

import pytest

from pabal._rows.row_types import row_type
from pabal.streams._functions.keyed import fold_call, process_call


@dataclass
class Habits:
    recent: deque[int] = field(default_factory=lambda: deque(maxlen=2))
    by_cups: dict[int, deque[int]] = field(
        default_factory=lambda: defaultdict(lambda: deque(maxlen=3))
    )
    lowest: dict[str, float] = field(default_factory=dict)
    total: Decimal = Decimal(0)
    last: datetime | None = None

    def on_record(self, row: int) -> int:
        return row


COLUMNS = (
    b'{"recent":[3,4],"by_cups":{"1":[5]},"lowest":{"tea":"Infinity"},"total":"9.50",'
    b'"last":"2026-01-01T00:00:00Z"}'
)
TAGGED = (
    b'{"$":["object","Habits",{"recent":{"$":["declared",[3,4]]},"by_cups":{"$":["declared",'
    b'{"$":["entries",[1],[{"$":["declared",[5]]}]]}]},"lowest":{"tea":Infinity},'
    b'"total":{"$":["Decimal","9.50"]},"last":{"$":["datetime","2026-01-01T00:00:00+00:00"]}}]}'
)
PROCESS = process_call(Habits, row_type(int), ()).open()
FOLD = fold_call(Habits(), lambda total, _: total, row_type(int)).open()


@pytest.mark.parametrize(
    ("runner", "stored"),
    [
        (PROCESS, b'{"fields":%b,"timers":[7]}' % COLUMNS),
        (PROCESS, b'{"state":%b,"timers":[7]}' % TAGGED),
        (FOLD, COLUMNS),
        (FOLD, COLUMNS + b"\0" + TAGGED),
    ],
)
def test_a_state_opens_with_its_types_and_containers(runner, stored):
    slot = runner.decode(stored)
    state, new_year = slot.value, datetime(2026, 1, 1, tzinfo=UTC)
    lowest, total = {"tea": math.inf}, Decimal("9.50")
    assert state == Habits(deque([3, 4]), {1: deque([5])}, lowest, total, new_year)
    assert (state.recent.maxlen, state.by_cups[1].maxlen) == (2, 3)
    assert TAGGED in runner.encode(slot)
    assert state.by_cups[2].maxlen == 3
    assert slot.timers == ([7] if runner is PROCESS else [])

"""A notebook survives the changes that it invites, and its later cells follow them.

Each case makes several changes at once, because a run takes seconds. The notebook's own checks are
about its own values, so a case brings its own.
"""

import re
from typing import NamedTuple

import nbformat
import pytest

from support.notebooks import code_cells, read, run, shown


class Case(NamedTuple):
    notebook: str
    changes: dict[str, str]  # Each text stands in one cell.
    shows: tuple[str, ...] = ()
    checks: tuple[str, ...] = ()  # They run after the last cell.
    last: str = ""  # A text of the last cell that the changes can affect.


FEW_FLIGHTS = {"usecols=": "nrows=5000, usecols="}
OWN_FRAME = (
    "pd.DataFrame({'shop': [n % 7 * (n % 3) for n in range(900)], 'till': range(900), 'ms': 2})  #"
)
CASES = {
    # Four brokers leave one without a copy of each partition, as after "Add a broker".
    "more brokers": Case(
        "01-first-cluster",
        {
            "Cluster(brokers=3)": "Cluster(brokers=4)",
            "partitions=3, replace=True)\nguests": "partitions=4, replace=True)\nguests",
            "= 0\n": "= (n := next(at.index for at in orders.describe() if 0 not in at.replicas))\n"
            "orders.write(['tea'], partition=n)\n",
        },
        shows=(r"orders-\d: \['0+\.log'\]",),
        last="read_batches",
    ),
    "own keys": Case(
        "02-partitioning",
        FEW_FLIGHTS
        | {
            '"ann", "bob", "cy", "dan", "민수", "지우"]': '"eve", "철수", "Oslo"]',
            '"growing", partitions=2': '"growing", partitions=5',
            "by_key = explore.spread(flights.carrier,": "print(explore.spread(flights.origin, 6))\n"
            "by_key = explore.spread(flights.tailnum,",
        },
        shows=("eve's orders are read as", "cannot shrink to 5", "key: origin", "key: tailnum"),
        checks=("assert by_key.skew < 1.25",),
        last="by_key =",
    ),
    "another group": Case(
        "03-consumer-groups",
        {'new_parcels(), "couriers"': 'new_parcels(), "riders"'},
        checks=("assert after == cities[3:] and commits.count(of_team) > 0",),
        last="commits.tail",
    ),
    "a larger cluster": Case(
        "05b-running-a-cluster",
        {"Cluster(brokers=3)": "Cluster(brokers=4)"},
        checks=("assert sorted(state.leader for state in orders.describe()) == [0, 1, 2, 3, 4]",),
        last="add_broker",
    ),
    "another menu": Case(
        "07-connectors",
        {'{"tea": 300,': '{"soup": 500,'},
        shows=("soup of the day is not on the menu", "agrees with the shop: True"),
        checks=("assert cups.keys() == CENTS.keys()",),
    ),
    "a job that succeeds": Case(
        "09-queues",
        {"range(48)": "range(4)", '["to nobody"]': '["to ann"]'},
        shows=(r"try 1\n\{'sent': \[b'to ann'\], 'dead letters': \[\]\}",),
    ),
    "own file": Case(
        "10-choosing-a-key",
        FEW_FLIGHTS
        | {
            '"carrier", "tailnum", "time_hour", ["origin", "dest"]]': '"dest", "flight"]',
            'duration="2s"': 'duration="0.2s"',
            "data = flights.head(20_000)": 'data = "a.csv"; flights.to_csv(data, index=False)',
            'data, time="departure",': 'data, rate=0.01, order="tailnum",',
        },
        shows=("Use the key tailnum",),
    ),
    "more partitions": Case(
        "11-clients-that-disagree",
        {"partitions = 6": "partitions = 7"},
        checks=("assert split == sorted(comparison.differing) and mixed.partitions == 7",),
        last="split =",
    ),
    "other keys and racks": Case(
        "14-a-study-of-partitioning",
        FEW_FLIGHTS
        | {
            'tenant = "carrier"': 'tenant = "origin"',
            '"partitions": 24, "consumers": 8': '"partitions": 3, "consumers": 2',
            'key = [tenant, "flight"]': 'key = "dest"',
            '6, "racks": ["east", "west", "north"]': '4, "racks": ["a", "b", "c", "d"]',
        },
        checks=(
            "assert by_cost.counts == today.counts and list(apart.causes) == ['hash']",
            "assert joined.is_co_partitioned and proof.predicted.equals(proof.real)",
            "assert 'Without rack a' in report.read_text('utf-8')",
        ),
    ),
    "own frame": Case(
        "14-a-study-of-partitioning",
        {
            "pd.read_csv(": OWN_FRAME,
            'tenant = "carrier"': 'tenant = "shop"',
            '"distance", **': '"ms", **',
            '[tenant, "flight"]': '[tenant, "till"]',
            ', "racks": ["east", "west", "north"]': "",
        },
        checks=(
            "assert set(split) == large and proof.predicted.equals(proof.real)",
            "assert 'Without broker 0' in report.read_text('utf-8')",
        ),
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_the_later_cells_follow_a_change(case, tmp_path):
    notebook = read(case.notebook)
    cells = code_cells(notebook)
    for old, new in case.changes.items():
        (cell,) = [cell for cell in cells if old in cell.source]
        cell.source = cell.source.replace(old, new)
    last = max(index for index, cell in enumerate(cells) if case.last in cell.source)
    sources = [cell.source for cell in cells[: last + 1]]
    notebook.cells = list(map(nbformat.v4.new_code_cell, [*sources, *case.checks]))

    text = "\n".join(map(shown, run(notebook, tmp_path, "--timeout", "60").cells))

    for pattern in case.shows:
        assert re.search(pattern, text), text

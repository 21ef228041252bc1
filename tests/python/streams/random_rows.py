"""Random rows, and a run of a program on them with random batches, commits and crashes."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from random import Random

import polars

from pabal.streams import Streams, TestDriver

START = datetime(2026, 3, 20, tzinfo=UTC)


@dataclass
class Row:
    id: int
    key: str | None
    at: datetime
    n: int | None
    x: float | None
    word: str


def rows_of(seed, count=300, steps=(0, 1, 1, 2, 40)):
    """The rows are in the order of their times, which are `steps` seconds apart."""
    draw, at, rows = Random(seed), START, []
    for number in range(count):
        at += timedelta(seconds=draw.choice(steps))
        n = None if draw.random() < 0.1 else draw.randrange(-50, 50)
        x = None if draw.random() < 0.1 else draw.randrange(4000) / 8
        # Some sets of these words are too large for one entry of the state.
        word = str(draw.randrange(60)) * draw.choice((1, 20))
        rows.append(Row(number, draw.choice(["a", "a", "a", "b", "", None]), at, n, x, word))
    return rows


def frame_of(rows):
    return polars.DataFrame([vars(row) for row in rows], infer_schema_length=None)


def results(build, rows, seed):
    """Send the rows to one partition of a program that `build` makes of their stream."""
    program = Streams("random")
    result = build(program.stream("in", Row, time="at"))
    result.to("out")
    test = TestDriver(program, seed=seed, crashes=True, now="2030-01-01T00:00")
    for first in range(0, len(rows), 70):
        test.send("in", *rows[first : first + 70])
    test.finish()
    if hasattr(result, "to_stream"):
        newest = {record.key: record.value for record in test.read_records("out")}
        return [row for row in newest.values() if row is not None]
    return test.read("out")


def assert_same(found, expected, *order):
    """Compare with a frame of Polars. Floats may differ in their last digits."""
    from polars.testing import assert_frame_equal

    actual = polars.DataFrame(found, schema=expected.schema)
    assert_frame_equal(actual.sort(*order), expected.sort(*order), abs_tol=1e-5)

"""When the rows arrive: by columns of times, at a rate, or all at once."""

import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from pabal._base.plurals import counted
from pabal._partitioning.dataset import Dataset, decoded, is_text
from pabal._protocol.positions import OTHER_UNITS, parse_time
from pabal._rows.arrow_types import pa, pc
from pabal.explore._advising.model import SECOND, np
from pabal.explore._advising.results import Columns, key_name, wait_text

_MISSING = 2**63 - 1  # Sorts last.
_UNITS = {"seconds": 1, "milliseconds": 10**3, "microseconds": 10**6, "nanoseconds": 10**9}
_MOST_YEARS = 200  # The model is exact for 285.
_LIKE_A_TIME = re.compile(r"(?i)time|date|epoch|(^|_)(ts|at)$")
_UTC = pa.timestamp("us", "UTC")


@dataclass(frozen=True)
class Arrivals:
    """Rising microseconds since the first record."""

    times: Any
    notes: tuple[str, ...]
    columns: Columns = ()
    rows: Any = None  # The row of each record; None if the rows are in order.
    start: datetime | None = None  # In UTC if the column has a zone.
    is_guessed: bool = False
    rate: float | None = None  # If the rows are a sample to draw from.

    def ordered(self, by_row: Any) -> Any:
        """Return an array with an item for each row in the order of arrival."""
        return by_row if self.rows is None else by_row[self.rows]

    def rows_of(self, records: Any) -> Any:
        """Return the rows of the records with these indexes."""
        return records if self.rows is None else self.rows[records]

    def moment(self, time: float) -> str:
        """Return a time for people to read."""
        if self.start is None:
            return wait_text(time / SECOND)
        return f"{self.start + timedelta(microseconds=float(time)):%Y-%m-%d %H:%M:%S %Z}".strip()


def arrivals_of(data: Dataset, time: Columns | None, rate: float | None) -> Arrivals:
    """Return the arrivals for these arguments of `advise`."""
    if rate is not None:
        if time is not None:
            raise TypeError("give either time or rate; growth= multiplies the traffic of the times")
        note = (
            f"Records are drawn from the rows, {rate:,g} in a second, at random moments and "
            "without peaks. A key that only one row has is a new key each time."
        )
        shuffled = np.random.RandomState(0).permutation(len(data))
        return Arrivals(random_times(len(data), rate), (note,), rows=shuffled, rate=rate)
    if not (names := time or _likeliest(data)):
        note = "No column has times, so the waits are those of one backlog with all records."
        return Arrivals(np.zeros(len(data), np.int64), (note,))
    if names[2:]:
        raise ValueError(f"time takes one column, or a date and a time of day, not {list(names)}")
    name, times = key_name(names), np.empty(len(data), np.int64)
    try:
        unit = _unit(data.sampled(names[0]))
        for at, batch in data.batches(names):
            moments = _microseconds(decoded(batch[0]), unit)
            if names[1:]:
                moments = pc.add(moments, _time_of_day(decoded(batch[1])))
            times[at] = moments.fill_null(_MISSING).to_numpy()
    except (TypeError, ValueError) as error:
        raise ValueError(f"cannot read column {name!r} as times: {error}") from None
    reading = f", as {unit} since 1970" if unit else ""
    notes = [
        "Records arrive at the times in "
        f"{name!r}{reading}{'; time= names another column' * (time is None)}."
    ]
    if (missing := int((times == _MISSING).sum())) == len(times):
        raise ValueError(f"column {name!r} has no times: name another one, or pass rate=")
    if missing:
        notes.append(f"Left out {counted(missing, 'row', commas=True)} without a time.")
    rows = None
    if missing or (times[1:] < times[:-1]).any():
        rows = times.argsort(kind="stable")[: len(times) - missing]
        rows = rows.astype(np.min_scalar_type(len(times)))
        times = times[rows]
    if int(times[-1]) - int(times[0]) > _MOST_YEARS * 365 * 86_400 * SECOND:
        raise ValueError(
            f"the times in {name!r} lie over {_MOST_YEARS} years apart: "
            "replace placeholders such as 9999-12-31 with nulls"
        )
    start = _start(int(times[0]), decoded(data.sampled(names[0])))
    times -= int(times[0])
    return Arrivals(times, tuple(notes), names, rows, start, time is None and not data.live)


def random_times(count: int, rate: float) -> Any:
    """Return the times of independent arrivals, which are the same in each run."""
    moments = np.random.RandomState(0).exponential(size=count).cumsum()
    return ((moments - moments[0]) * (count * SECOND / rate / moments[-1])).astype(np.int64)


def _likeliest(data: Dataset) -> Columns:
    """Return the only column of times, if there is one."""
    if data.live:
        return (data.live.timestamp,)
    names = [name for name in data.sample.column_names if has_times(data.sample[name])]
    for name in filter(_LIKE_A_TIME.search, data.sample.column_names):
        with suppress(ValueError):
            if data.sample[name].null_count < len(data.sample) and _unit(data.sample[name]):
                names.append(name)
    names = [name for name in names if name not in data.unusable]
    if names[1:]:
        raise ValueError(
            f"several columns have times ({', '.join(names)}): name that of the arrival as time="
        )
    return tuple(names)


def has_times(column: Any) -> bool:
    """Return whether a column has times or dates, also as text."""
    if is_text((column := decoded(column)).type):
        return bool(
            pc.all(pc.match_substring_regex(column, r"^\d{4}-\d\d-\d\d($|[T ]\d\d:)")).as_py()
        )
    return bool(pa.types.is_timestamp(column.type) or pa.types.is_date(column.type))


def _unit(sample: Any) -> str | None:
    """Return what the numbers of a column count since 1970; None if it has no numbers."""
    is_number = (pa.types.is_integer, pa.types.is_floating, pa.types.is_decimal)
    if not any(test(sample.type) for test in is_number):
        return None
    usual = pc.approximate_median(sample.cast(pa.float64(), safe=False)).as_py()
    dates = OTHER_UNITS["seconds"]
    for unit, per_second in _UNITS.items():
        if usual is None or dates.start <= usual / per_second < dates.stop:
            return unit
    raise ValueError(
        f"numbers around {usual:.0f} are no times since 1970 of this century; convert them to "
        "datetimes or durations"
    )


def _microseconds(column: Any, unit: str | None) -> Any:
    kind = column.type
    if unit:
        numbers = column.cast(pa.float64(), safe=False).to_numpy(zero_copy_only=False)
        return pa.array((numbers * (SECOND / _UNITS[unit])).round(), from_pandas=True).cast(
            pa.int64()
        )
    if pa.types.is_timestamp(kind) or pa.types.is_date(kind) or pa.types.is_null(kind):
        return column.cast(_UTC, safe=False).cast(pa.int64())
    if pa.types.is_duration(kind):
        return column.cast(pa.duration("us"), safe=False).cast(pa.int64())
    if not is_text(kind):
        raise TypeError(f"it has the type {kind}; convert it to datetimes or durations")
    coded = column.dictionary_encode()
    texts = pc.replace_substring_regex(coded.dictionary, r"^(\d{4})[./](\d\d)[./]", r"\1-\2-")
    for target in (_UTC, pa.timestamp("us")):
        with suppress(ValueError):
            return texts.cast(target).cast(pa.int64()).take(coded.indices)
    times = [parse_time(text, UTC) if text else None for text in texts.to_pylist()]
    return pa.array(times, _UTC).cast(pa.int64()).take(coded.indices)


def _time_of_day(column: Any) -> Any:
    if pa.types.is_duration(column.type):
        return _microseconds(column, None)
    if pa.types.is_time(column.type):
        return column.cast(pa.time64("us"), safe=False).cast(pa.int64())
    if not is_text(column.type):
        raise TypeError(f"the second column must have times of day, not {column.type}")
    for pattern, replacement in ((",", "."), (r"^\d:", r"0\0"), ("^.+", r"1970-01-01T\0")):
        column = pc.replace_substring_regex(column, pattern, replacement)
    return _microseconds(column, None)


def _start(time: int, sample: Any) -> datetime | None:
    if pa.types.is_duration(kind := sample.type):
        return None
    if is_text(kind):
        has_zone = pc.any(pc.match_substring_regex(sample, ":.*[Z+-]")).as_py()
    else:
        has_zone = getattr(kind, "tz", not pa.types.is_date(kind))
    zone = UTC if has_zone else None
    return datetime(1970, 1, 1, tzinfo=zone) + timedelta(microseconds=time)

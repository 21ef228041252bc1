"""Times and durations as people write them, wherever a command line names a position."""

from __future__ import annotations

from datetime import datetime, timedelta, timezone

import pytest

from pabal._base.arguments import timestamp
from pabal._base.duration import parse_duration
from pabal._protocol.positions import parse_time
from pabal.admin._reset import parse_place

NOON = datetime(2026, 1, 5, 12, tzinfo=timezone.utc)


@pytest.mark.parametrize(
    "text",
    [
        "2026-01-05T12:00:00.000Z",
        "2026-01-05T12:00:00Z",
        "2026-01-05t12:00z",
        "2026-01-05T12:00",
        "2026-01-05 12:00:00",
        "2026-01-05 12:00:00 +0000",
        "2026-01-05 12:00:00.000 +0000",
        "2026-01-05 12:00 ",
        "2026-01-05T12:00:00,0",
        "2026-01-05T12:00:00.000000000Z",
        "2026-01-05T17:00:00.000+05",
        "2026-01-05T17:00:00.000+05:00",
        "2026-01-05T17:30:00.000+0530",
        "2026-01-05T06:30:00.000-05:30",
    ],
)
def test_a_time_has_any_form_of_iso_8601(text: str) -> None:
    assert parse_time(text, timezone.utc) == NOON


def test_a_time_without_a_zone_is_local() -> None:
    for text in ("2026-07-05T12:00:00.5", "2026-07-05 12:00:00.500000"):
        assert parse_place(text) == datetime(2026, 7, 5, 12, 0, 0, 500_000)
    assert parse_place("2026-07-05") == datetime(2026, 7, 5)


@pytest.mark.parametrize(
    "text",
    [
        *("", "noon", "2026-13-05T12:00", "2026-01-05T12:00+99", "2026-01-05 +0100"),
        *("12:00", "T12:00Z", "PT", "P"),
    ],
)
def test_other_texts_are_no_position(text: str) -> None:
    with pytest.raises(ValueError, match="invalid position"):
        parse_place(text)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("PT10S", 10),
        ("pt1h30m", 5400),
        ("P2D", 172_800),
        ("P1DT1S", 86_401),
        ("PT0.25S", 0.25),
        ("PT1,5S", 1.5),
        ("-PT1M", -60),
        ("PT-6H+3M", -21_420),
        ("PT0S", 0),
    ],
)
def test_a_duration_has_any_form_that_java_reads(text: str, seconds: float) -> None:
    assert parse_duration(text) == timedelta(seconds=seconds)


@pytest.mark.parametrize("text", ["P", "PT", "P1DT", "1h", "P1Y", "PT1", "PT1S1M", "P9999999999D"])
def test_other_texts_are_no_duration(text: str) -> None:
    with pytest.raises(ValueError, match="invalid duration"):
        parse_duration(text)


def test_a_time_keeps_its_millisecond() -> None:
    # As a float, this number of seconds times 1000 is below the integer.
    milliseconds = 1_077_522_481_906
    moment = datetime(1970, 1, 1, tzinfo=timezone.utc) + timedelta(milliseconds=milliseconds)
    assert timestamp(moment) == milliseconds

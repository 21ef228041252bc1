"""Every time zone gives the times that zoneinfo gives, wherever its file comes from."""

import os
import subprocess
import sys
import zoneinfo
from bisect import bisect_left
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest

from pabal import streams

YEARS = (1890, 1946, 1996, 2001, 2010, 2018, 2023, 2045, 2398, 2409, 9000)
FORMAT = "%Y-%m-%d %H:%M:%S %Z"
DAY = 86_400
# Zones with odd rules: negative or short summer time, changes at 24:00 and later, a skipped day.
ODD = {
    *("Africa/Cairo", "Africa/Casablanca", "America/Ciudad_Juarez", "America/Nuuk"),
    *("America/Ojinaga", "America/Santiago", "America/Sao_Paulo", "Antarctica/Troll", "Asia/Gaza"),
    *("Asia/Jerusalem", "Asia/Kathmandu", "Australia/Lord_Howe", "Europe/Berlin", "Europe/Dublin"),
    *("Pacific/Apia", "Pacific/Chatham", "UTC"),
}

strides = pytest.mark.parametrize("stride", [12, pytest.param(1, marks=pytest.mark.exhaustive)])


@dataclass
class Row:
    at: datetime


def moments(zone):
    """The middle of some years, and the seconds around each change of the clocks in them."""

    def offset(second):
        return datetime.fromtimestamp(second, zone).utcoffset()

    for year in YEARS:
        first = int(datetime(year, 1, 1, tzinfo=UTC).timestamp())
        for half in (range(start, start + 183 * DAY) for start in (first, first + 183 * DAY)):
            yield half.start
            if (earlier := offset(half[0])) != offset(half[-1]):
                change = half[bisect_left(half, True, key=lambda one: offset(one) != earlier)]
                yield from (change - 1, change, change + 3600)


def compare(zone):
    program = streams.Streams("zones")
    local = streams.col("at").dt.convert_time_zone(zone.key)
    back = local.dt.replace_time_zone(None).dt.replace_time_zone(zone.key, ambiguous="earliest")
    columns = {"text": local.dt.strftime(FORMAT), "back": back.dt.epoch("s")}
    program.stream("in", Row).select(**columns).to("out")
    driver = streams.TestDriver(program)
    times = [datetime.fromtimestamp(second, zone) for second in moments(zone)]
    driver.send("in", *(Row(one.astimezone(UTC)) for one in times))
    for time, row in zip(times, driver.read("out"), strict=True):
        expected = {"text": time.strftime(FORMAT), "back": time.replace(fold=0).timestamp()}
        assert row == expected, (zone, row, expected)


def compare_zones(stride):
    names = sorted(name for name in zoneinfo.available_timezones() if name[0].isupper())
    assert len(names) > 400
    for name in sorted(ODD.union(names[::stride])):
        compare(zoneinfo.ZoneInfo(name))


@strides
def test_the_slim_files_of_pythons_tzdata_serve_a_system_without_zones(tmp_path, stride):
    environment = os.environ | {"TZDIR": str(tmp_path), "PYTHONTZPATH": ""}
    subprocess.run([sys.executable, __file__, str(stride)], env=environment, check=True)


@strides
def test_the_files_of_the_system(stride):
    compare_zones(stride)


if __name__ == "__main__":
    compare_zones(int(sys.argv[1]))

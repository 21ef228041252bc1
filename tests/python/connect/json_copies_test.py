"""A value of a user's connector comes back as it was stored, or storing it fails."""

from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal

import pytest

from pabal.connect import ConfigError, ConnectorFailed, Source, SourceRecord


@pytest.mark.parametrize(
    "offset",
    [(1, "a"), {"shards": {1: 5}}, {"at": [5, 0.5, None]}, {datetime(2026, 1, 1), Decimal("1.0")}],
)
def test_an_offset_comes_back_after_a_restart(cluster, offset):
    given, committed = [], []

    class Once(Source):
        def read(self, stored):
            given.append(stored)
            if stored is None:
                yield SourceRecord("orders", "tea", offset=offset)

        def committed(self, stored):
            committed.append(stored)

    for _ in range(2):
        with cluster.worker() as worker:
            worker.create("in", Once())
            worker.wait_until_caught_up(retries=0)
    assert given[-1] == committed[-1] == offset
    assert len(cluster.topic("orders")) == 1


def test_an_offset_that_is_changed_in_place_skips_no_record(cluster, worker):
    class Pages(Source):
        def read(self, offset):
            offset = {"page": 1}
            yield SourceRecord("orders", "tea", offset=offset)
            offset["page"] += 1
            raise ConfigError("there is no second page")

    worker.create("in", Pages())
    with pytest.raises(ConnectorFailed, match="no second page"):
        worker.wait_until_caught_up(retries=0)
    assert [one["offset"] for one in worker.offsets("in")] == [{"page": 1}]


def test_an_offset_that_cannot_be_stored_names_its_field(worker):
    class Foreign(Source):
        def read(self, offset):
            yield SourceRecord("orders", "tea", offset={"cursor": object()})

    worker.create("in", Foreign())
    with pytest.raises(ConnectorFailed, match=r"offset\['cursor'\]: an object of the class object"):
        worker.wait_until_caught_up(retries=0)


def test_a_part_that_would_change_is_refused(worker):
    class Ranges(Source):
        def partitions(self):
            return [{"range": (0, 9)}, {"range": (10, 19)}]

        def read(self, offset):
            yield from ()

    worker.create("in", Ranges())
    with pytest.raises(ConnectorFailed, match="would come back changed from JSON"):
        worker.wait_until_caught_up(retries=0)


@dataclass
class Routes(Source):
    typed: dict[int, str] = field(default_factory=dict)
    untyped: dict = field(default_factory=dict)
    pause: float = 0.0

    def read(self, offset):
        yield from ()


def test_a_setting_that_would_change_in_a_group_is_refused(cluster):
    with cluster.worker(group="workers") as worker:
        worker.create("in", Routes({1: "a"}, {"1": "a"}, 2))
        with pytest.raises(ConfigError, match="would get the setting untyped changed"):
            worker.create("other", Routes({1: "a"}, {1: "a"}))

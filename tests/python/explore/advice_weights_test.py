"""`advise` gives each record a work in proportion to its weight."""

import random

import pandas as pd
import pytest

from pabal import explore

NEEDS = {"work": "20ms", "max_wait": "1s"}


def traffic(seed, count=600):
    chance = random.Random(seed)
    return pd.DataFrame(
        {
            "tenant": [f"t{int(chance.paretovariate(0.6)) % 30}" for _ in range(count)],
            "at": pd.to_datetime([chance.randrange(8000) for _ in range(count)], unit="ms"),
            "cost": chance.sample([1, 1, 4] * (count // 3), count),
        }
    )


@pytest.mark.parametrize("seed", range(3))
def test_a_heavy_record_equals_several_light_ones_that_arrive_together(seed):
    rows = traffic(seed)
    weighted = explore.advise(rows, key="tenant", weight="cost", partitions=6, **NEEDS)
    copies = rows.loc[rows.index.repeat(rows.cost)]
    plain = explore.advise(copies, key="tenant", partitions=6, work="10ms", max_wait="1s")
    for partitions in (1, 6, 300):
        found, expected = (one.option("tenant", partitions) for one in (weighted, plain))
        for name in ("longest_wait", "grown_wait", "busy", "busy_at_peak", "busy_on_backlog"):
            assert getattr(found, name) == pytest.approx(getattr(expected, name)), name
        assert found.load == pytest.approx(expected.load, rel=0.01)
        assert sum(found.counts) == len(rows)


@pytest.mark.parametrize("more", [{}, {"rate": 80}, {"new_keys": True}])
def test_equal_weights_change_nothing(more):
    rows, needs = traffic(0), {"key": "tenant", "partitions": [2, 8, 24], **NEEDS, **more}
    weighted = explore.advise(rows, weight=[7] * len(rows), **needs)
    assert weighted.options == explore.advise(rows, **needs).options


@pytest.mark.parametrize("partitioner", ["java", lambda topic, key, value, count: key[0] % count])
def test_a_rare_but_costly_key_is_hot_in_each_form_of_the_data(partitioner, tmp_path):
    rows = pd.DataFrame({"tenant": ["whale"] * 10 + [chr(65 + n % 25) * 3 for n in range(990)]})
    rows["cost"] = [99] * 10 + [1] * 990
    rows.to_csv(path := tmp_path / "rows.csv", index=False)
    needs = {"rate": 50, "partitions": 4, "partitioner": partitioner}
    loads = explore.spread(rows, 4, key="tenant", weight="cost", partitioner=partitioner).loads
    for advice in (
        explore.advise(path, key="tenant", weight="cost", **needs),
        explore.advise(rows.tenant, weight=rows.cost, **needs),
    ):
        assert advice.option(partitions=4).busy_on_backlog == pytest.approx(sum(loads) / max(loads))
        assert "whale is hot (50%)" in repr(advice)
        assert "total weight 1,980" in advice._report_html()


def test_a_replay_sleeps_for_the_work_of_each_record():
    rows = pd.DataFrame({"tenant": ["a"] * 50 + ["d"] * 50, "cost": [9] * 50 + [1] * 50})
    advice = explore.advise(rows, key="tenant", weight="cost", work="2ms", partitions=2)
    replay = advice.replay(partitions=2, duration="0.3s")
    assert replay.measured.counts == replay.predicted.counts == (50, 50)
    assert replay.predicted.work_off == pytest.approx(0.18)
    assert replay.measured.work_off > 0.17  # A sleep can only take longer.


def test_weights_that_say_nothing_are_refused():
    with pytest.raises(ValueError, match="all weights are 0"):
        explore.advise(["a", "b"], weight=[0, None])

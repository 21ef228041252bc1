"""`spread` and `advise` agree on who falls behind."""

import random

import pytest

from pabal import explore


def draw_rows(seed, count=2000):
    chance = random.Random(seed)
    return [
        {"tenant": f"t{int(chance.paretovariate(0.3)) % 200}", "cost": chance.randint(1, 9)}
        for _ in range(count)
    ]


def test_a_plan_names_the_member_that_falls_behind():
    counts = {"AA": 60, "DL": 30, "B6": 10}  # In the partitions 3, 5 and 0.
    plan = explore.spread(counts, 6, consumers=3, rate=500, work="10ms")
    assert plan.lag_growth == pytest.approx({"consumer 2": 200, "consumer 3": 50})
    assert plan.highest_rate == pytest.approx(100 / 0.6)
    for text in (str(plan), plan.svg):
        assert "Consumer 2 falls behind by 200 records a second" in text
    assert "the group can bear 166 records a second" in str(plan)
    limit = explore.spread(counts, 6, consumers=3, rate=plan.highest_rate, work="10ms")
    assert limit.lag_growth == {}
    assert "keeps up" in str(limit)
    assert "can bear 166" in explore.spread(counts, 6, consumers=3, work="10ms").svg


def test_the_lag_counts_records_whatever_they_cost():
    plan = explore.spread(["AA", "B6"], 6, weight=[3, 1], consumers=2, rate=200, work="10ms")
    # AA gets 100 records a second, and handles one in 15 ms.
    assert plan.lag_growth == pytest.approx({"consumer 2": 100 - 1000 / 15})


def test_a_rate_for_consumers_needs_no_size_of_records():
    plan = explore.spread(["AA", "B6"], 6, consumers=2, brokers=3, rate=900, work="10ms")
    assert plan.lag_growth
    assert plan.brokers[0].incoming is None
    assert explore.spread([], 6, consumers=2, rate=9, work=1).lag_growth == {}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"rate": 5}, "work= and consumers="),
        ({"work": "1ms"}, "consumers="),
        ({"work": 0, "consumers": 1}, "above 0"),
        ({"work": "1ms", "consumers": 1}, "has no lag"),
        ({"work": "1ms", "consumers": 1, "rate": 1, "retention": "1d"}, "brokers="),
    ],
)
def test_a_missing_argument_is_named(options, message):
    with pytest.raises((TypeError, ValueError), match=message):
        _ = explore.spread(["AA"], 2, **options).lag_growth


@pytest.mark.parametrize(("seed", "assignor"), list(enumerate(["range", "roundrobin", "uniform"])))
@pytest.mark.parametrize("weight", [None, "cost"])
def test_advice_has_the_load_and_the_lag_of_the_plan(seed, assignor, weight):
    # Each key comes twice, because advice takes a single row for a new key each time.
    rows, group = draw_rows(seed) * 2, {"consumers": 3 + seed, "assignor": assignor}
    options = {"key": "tenant", "weight": weight, "rate": 1000, "work": "10ms", **group}
    advice = explore.advise(rows, growth=1, partitions=14, **options)
    plan, option = explore.spread(rows, 14, **options), advice.option()
    assert option.counts == plan.counts
    assert option.load == pytest.approx(1000 / plan.highest_rate)
    (name, growth), *_ = plan.lag_growth.items()
    assert f"{name.capitalize()} falls behind by {growth:,.0f} records" in advice.recommendation
    # The queues run for 100 seconds, and the last record waits for all the work that is left.
    assert option.grown_wait == pytest.approx(100 * (option.load - 1), rel=0.05)


def test_advice_for_a_group_has_a_multiple_of_its_size():
    rows = [{"guest": number % 1000} for number in range(5000)]
    needs = {"order": "guest", "rate": 200, "work": "10ms"}
    enough, few = (explore.advise(rows, consumers=count, **needs) for count in (7, 3))
    assert (enough.partitions, enough.option().is_enough) == (7, True)
    assert (few.partitions, few.option().is_enough) == (3, False)
    assert not few.option(partitions=240).is_enough
    assert few.recommendation.startswith("No option meets the goal with 3 consumers.")
    assert "at least 5 consumers" in few.recommendation
    assert "lag of a consumer" in few.plot().svg


def test_a_replay_runs_the_group_that_was_named():
    rows = draw_rows(0, 200)
    advice = explore.advise(rows, key="tenant", rate=500, work="20ms", consumers=2, partitions=5)
    found = advice.replay(duration="0.5s")
    assert found.title.endswith("5 partitions and 2 consumers")
    assert found.agrees is not False, found


def test_the_line_of_code_meets_the_goal_if_any_number_does():
    counts = {f"k{number}": 1 for number in range(4)}
    for seed in range(20):
        keys = {f"{key}-{seed}": 100 for key in counts}
        advice = explore.advise(keys, rate=100, work="10ms", max_wait="5s")
        enough = [one.partitions for one in advice.options if one.is_enough]
        if enough and not advice.option().is_enough:
            assert int(advice.code.split("=")[1].split(")")[0]) in enough
            return
    pytest.fail("no case had a larger number that meets the goal")

"""Real groups fall behind as a plan says, and keep up below its highest rate.

The work is slow and the members sleep for it, so a busy machine costs them hardly a record.
"""

import json
import random
from collections import Counter
from contextlib import ExitStack

import pytest

from pabal import explore
from support.seed import seeds

WORK = 0.1  # Seconds.
RECORDS = 120
SLACK = 4  # The records that are on their way, or that arrive in a row by chance.


class Experiment:
    """Plays the rows once to a group, and counts the records that its members begin."""

    def __init__(self, stack, cluster, name, partitions, consumers, assignor):
        self.topic = cluster.create_topic(name, partitions=partitions)
        self.begun = []
        settings = {"partition_assignment_strategy": assignor, "heartbeat_interval_ms": 100}
        group = explore.TrialGroup(
            cluster, name, name, members=consumers, work=self.work, **settings
        )
        self.group = stack.enter_context(group)

    def work(self, record):
        self.begun.append(record.partition)
        return json.loads(record.value)["seconds"]

    def backlogs(self, plan):
        """Returns the records that wait for each member of the plan, which the group must have."""
        begun, readers = Counter(self.begun), list(self.group.assignment.values())
        assert len({readers[one.partitions[0]] for one in plan.members}) == len(plan.members)
        assert all(len({readers[at] for at in one.partitions}) == 1 for one in plan.members)
        return {
            one.name: sum(plan.counts[at] - begun[at] for at in one.partitions)
            for one in plan.members
        }


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2, of=8))
def test_a_group_falls_behind_as_its_plan_says(pabal_cluster, seed):
    chance = random.Random(seed)
    tenants = chance.choices(range(12), [1 / rank for rank in range(1, 13)], k=RECORDS)
    costs = [chance.uniform(0.5, 1.5) if seed % 2 else 1 for _ in tenants]
    rows = [
        {"tenant": f"{seed}-{tenant}", "seconds": WORK * cost * RECORDS / sum(costs)}
        for tenant, cost in zip(tenants, costs, strict=True)
    ]
    partitions, assignor = chance.randint(4, 8), ["range", "roundrobin"][seed % 2]
    group = {"consumers": chance.randint(2, 4), "assignor": assignor}
    options = {"key": "tenant", "weight": "seconds", "work": WORK, **group}
    highest = explore.spread(rows, partitions, **options).highest_rate
    rates = {"above": 1.8 * highest, "below": 0.8 * highest}

    with ExitStack() as stack:
        experiments = {
            name: Experiment(stack, pabal_cluster, f"{name}-{seed}", partitions, **group)
            for name in rates
        }
        players = {
            name: experiments[name].topic.play(rows, key="tenant", rate=rate, repeat=False)
            for name, rate in rates.items()
        }
        for name, rate in rates.items():
            plan = explore.spread(rows, partitions, rate=rate, **options)
            players[name].wait(60)
            backlogs = experiments[name].backlogs(plan)

            assert bool(plan.lag_growth) == (name == "above")
            expected = {one: plan.lag_growth.get(one, 0) * RECORDS / rate for one in backlogs}
            assert backlogs == {
                one: pytest.approx(lag, abs=SLACK + 0.15 * lag) for one, lag in expected.items()
            }
            advice = explore.advise(rows, rate=rate, growth=1, partitions=partitions, **options)
            assert advice.option().load == pytest.approx(rate / highest, rel=0.1)

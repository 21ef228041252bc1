"""A hash prevails if it has placed most keys, and hardly ever by chance."""

import random

import pytest

from pabal import explore
from pabal._keys.placement import HASHES, explain
from support.seed import SEED


def placed(keys, count, partitioner):
    return list(
        zip(keys, explore.partitions_for(keys, count, partitioner=partitioner), strict=True)
    )


def some_keys(dice, count):
    return [b"user-%d" % number for number in dice.sample(range(10**6), count)]


@pytest.mark.parametrize("name", HASHES)
@pytest.mark.parametrize("counts", [[2], [3], [12], [200], [1, 4], [3, 6], [2, 3, 8]])
def test_a_hash_prevails_over_growth_and_strays(name, counts):
    dice = random.Random(1)
    places = [place for count in counts for place in placed(some_keys(dice, 80), count, name)]
    assert explain(places, counts[-1]).growth == (name, counts, True)
    strays = [(key, dice.randrange(counts[-1])) for key in some_keys(dice, 8)]
    assert explain(sorted(places + strays), counts[-1]).prevailing == name


@pytest.mark.parametrize("count", [2, 4, 12])
def test_two_equal_hashes_do_not_prevail(count):
    dice = random.Random(2)
    places = [
        place for name in list(HASHES)[:2] for place in placed(some_keys(dice, 100), count, name)
    ]
    assert explain(sorted(places), count).prevailing is None


def test_another_hash_seldom_prevails_by_chance():
    dice, found = random.Random(SEED), []
    for _ in range(600):
        count, keys = dice.randint(2, 12), some_keys(dice, dice.choice([2, 4, 8, 30, 100]))
        skewed = [(key, dice.randrange(count) * (dice.random() < 0.1)) for key in keys]
        anywhere = [(key, dice.randrange(count)) for key in keys]
        places = dice.choice([skewed, anywhere, placed(keys, dice.randint(1, count), "java")])
        found.append(explain(places, count).prevailing)
    assert sum(name not in (None, "java") for name in found) <= 6

"""The sentences of a picture are true of all the data, and a report says what it shows."""

import base64
import random
import re
from collections import Counter

import pandas as pd
import pytest
from matplotlib.figure import Figure

from pabal import explore


def words(svg):
    return " ".join(re.findall(r">([^<>]+)</t(?:ext|span)>", svg))


def countries(seed):
    """One huge key, thirty around the threshold for hot keys, and many small ones."""
    chance = random.Random(seed)
    counts = {"huge": 1500} | {f"k{number}": chance.randint(60, 200) for number in range(30)}
    return counts | {f"s{number}": chance.randint(1, 20) for number in range(300)}


def other_hot_keys(svg):
    return int(re.search(r"(\d+) other keys are hot", words(svg))[1])


@pytest.mark.parametrize("seed", range(3))
def test_hot_keys_are_counted_in_all_partitions(seed):
    counts = countries(seed)
    expected = sum(count * 96 > sum(counts.values()) for count in counts.values()) - 1
    rows = pd.DataFrame({"country": list(Counter(counts).elements())})
    advice = explore.advise(rows, key="country", rate=1, partitions=96)
    for found in (
        explore.spread(counts, 96),
        explore.spread(counts, 96, consumers=8),
        explore.sketch(counts, 96),
        explore.examine(counts, 96),
        explore.add_partitions(counts, 96, 97),
        advice._keys_chart(),
    ):
        assert other_hot_keys(found.svg) == expected > 12


@pytest.mark.pabal_topic(partitions=48)
def test_the_picture_of_a_topic_counts_them_too(pabal_topic):
    counts = {"huge": 900} | {f"k{number}": 100 for number in range(36)}
    keys = list(Counter(counts).elements())
    pabal_topic.write(keys, keys=keys)
    homes = explore.partitions_for(list(counts), 48)
    assert len(set(homes)) > 24
    for picture in (pabal_topic.plot(), pabal_topic.plot(partitions=homes[:1])):
        assert other_hot_keys(picture.svg) == 36


@pytest.mark.parametrize("seed", range(5))
def test_the_largest_key_is_the_first_of_the_hottest(seed):
    chance = random.Random(seed)
    counts = {f"p{number}": chance.randint(1, 25) for number in range(5000)}
    for found in (explore.spread(counts, 24, consumers=4), explore.spread(counts, 60)):
        key, _, partition = found.hottest[0]
        assert re.search(rf"largest key is {key} \(\S+\), in partition {partition}\.", found.svg)


ROWS = [{"franchise": f"f{number % 30}", "runs": number} for number in range(1000)]
NAMES = {"topic": "batting", "key": "franchise", "partitioner": "confluent-kafka"}


def test_each_plan_names_its_topic_key_and_partitioner(tmp_path):
    plan = explore.spread(ROWS, 12, consumers=5, brokers=3, **NAMES)
    for result in (
        plan,
        plan.without(broker=1),
        explore.add_partitions(ROWS, 6, 12, **NAMES),
        explore.sketch(ROWS, 6, **NAMES),
        explore.compare(plan, explore.spread(ROWS, 12, key="runs")),
        explore.advise(ROWS, rate=10, **NAMES),
    ):
        page = result.save(tmp_path / "study.html").read_text("utf-8")
        assert "topic: batting · key: franchise · partitioner: confluent-kafka" in page
    assert "key: franchise" in str(explore.spread(pd.DataFrame(ROWS).franchise, 3))


@pytest.mark.pabal_topic(partitions=6)
def test_the_plan_of_a_topic_names_the_hash_that_fits(pabal_topic):
    pabal_topic.write(ROWS, key="franchise", partitioner="confluent-kafka")
    assert f"topic: {pabal_topic.name} " in (text := str(explore.spread(pabal_topic)))
    assert "(fits CRC-32)" in text


def test_charts_are_embedded(tmp_path):
    figure = Figure()
    rows = figure.subplots(2)
    lines = rows[0].plot([1, 3, 2])
    parts = ("# <Charts>", figure, rows, rows[0], lines, pd.DataFrame({"figure": [7]}))
    page = explore.spread(["a"], 2).save(tmp_path / "study.html", *parts).read_text("utf-8")
    images = re.findall(r'<img [^>]*src="data:image/svg\+xml;base64,([^"]+)"', page)
    assert [b"line2d" in base64.b64decode(image) for image in images] == [True] * 4
    assert "<h2>&lt;Charts&gt;</h2>" in page
    assert "<td>7</td>" in page


def test_a_loss_draws_only_the_brokers():
    racks = ["eu-central-1a", "eu-central-1b", "eu-central-1c"]
    plan = explore.spread(ROWS, 12, key="franchise", consumers=5, brokers=6, racks=racks)
    assert plan.svg.count('class="partition"') == 12
    after = plan.without(rack=racks[0]).without(broker=1)
    assert "Without rack eu-central-1a and broker 1" in words(after.svg)
    assert ">eu-central-1c<" in after.svg
    assert re.findall(r'<g class="(\w+)"', after.svg) == ["broker"] * 3
    assert "consumer" not in str(after) + after._repr_html_()
    assert after.members == plan.members


@pytest.mark.parametrize("seed", range(4))
def test_a_plan_has_the_bounds_of_the_busiest_broker_on_kafka(seed):
    chance = random.Random(seed)
    counts = {f"k{number}": int(chance.paretovariate(1)) for number in range(60)}
    plan = explore.spread(counts, chance.randint(5, 9), brokers=3)
    least, most = re.search(r"vary there.*may lead (\d+)% to (\d+)%", str(plan)).groups()
    shares = []
    for _ in range(300):  # Each round of three partitions gets the brokers in a new order.
        leaders, loads = [one for _ in range(3) for one in chance.sample(range(3), 3)], [0] * 3
        for leader, count in zip(leaders, plan.counts, strict=False):
            loads[leader] += count
        shares.append(round(100 * max(loads) / plan.records))
    assert int(least) <= min(shares) <= max(shares) == int(most)

"""Each view of partitioning draws the counts and shares that a Counter of the keys has."""

import copy
import dataclasses
import pickle
import random
import re
import uuid
from collections import Counter
from xml.etree import ElementTree

import pytest

from pabal import explore
from pabal.serializers import long_serializer
from support.key_drawings import check_exact, rows_of, words_of
from support.seed import SEED, seeds


def random_keys(dice, count):
    names = [
        f"{dice.choice(['k', '고객-', 'Guest No. '])}{at}"
        for at in range(dice.choice([1, 5, 40, 3000]))
    ]
    power = dice.choice([0, 0.7, 1, 2])
    return dice.choices(names, [(rank + 1) ** -power for rank in range(len(names))], k=count)


def placed(keys, partitions):
    return Counter(zip(explore.partitions_for(keys, partitions), keys, strict=True))


def drawing_in(html):
    return re.search("<svg.*</svg>", html)[0]


@pytest.mark.parametrize("seed", seeds(12, of=200, first=SEED))
def test_each_count_and_share_is_that_of_a_counter(seed):
    dice = random.Random(seed)
    keys, count = random_keys(dice, dice.choice([500, 5000])), dice.choice([1, 2, 6, 24, 25, 1000])
    missing = [None] * dice.choice([0, 30])
    spread = explore.spread(keys + missing, count)
    sizes = check_exact(
        drawing_in(spread._repr_html_()), placed(keys, count), scattered=len(missing)
    )
    assert sizes == sorted(spread.counts, reverse=True)[: len(sizes)]
    if count > len(sizes):
        assert f"{len(keys) - sum(sizes):,} {count - len(sizes):,} partitions" in words_of(
            spread.svg
        )
    if max(spread.counts) > 100:
        check_exact(explore.sketch(keys, count, consumers=2).svg, placed(keys, count))


@pytest.mark.parametrize("seed", seeds(6, of=100, first=SEED))
def test_added_partitions_are_drawn_before_and_after_with_the_keys_that_move(seed):
    dice = random.Random(seed)
    keys, before = random_keys(dice, 2000), dice.randint(1, 8)
    after = before + dice.randint(1, 8)
    rows = rows_of(explore.add_partitions(keys, before, after).svg)
    for own, count, other, arrow in (
        (rows[:before], before, after, "→"),
        (rows[before:], after, before, "←"),
    ):
        check_exact(None, placed(keys, count), own)
        for row in own:
            for part in (part for part in row.parts if part.color != "currentColor"):
                elsewhere = explore.partition_for(part.name, other)
                assert part.is_hatched == (elsewhere != row.partition)
                assert part.move == f"{arrow} {elsewhere}" * part.is_hatched


def test_an_examination_draws_keys_where_they_really_lie(pabal_cluster):
    dice, topic = random.Random(SEED), pabal_cluster.create_topic("examined", 3, replace=True)
    for total in (5, 6):
        keys = [*random_keys(dice, 500), *[None] * 50]
        topic.write(range(len(keys)), keys=keys)
        topic.add_partitions(total=total)
    records = Counter((row.partition, row.key or "(no key)") for row in topic.read())
    for found in explore.examine(topic), explore.examine(topic, 8):
        check_exact(drawing_in(found._repr_html_()), records)


def test_an_advice_draws_its_option_and_says_first_that_it_misses_the_goal():
    keys = random.Random(SEED).choices(["US", "UK", "FR", "KR", None], [20, 3, 2, 1, 1], k=2000)
    rows = [{"country": key, "film": f"f{at % 700}"} for at, key in enumerate(keys)]
    advice = explore.advise(rows, order="country", rate=200, work="20ms")
    assert re.match("No option .*meets the goal", advice.recommendation)
    assert "Use the key" not in str(advice)
    known = list(filter(None, keys))
    drawing = drawing_in(advice._repr_html_())
    check_exact(drawing, placed(known, advice.partitions), scattered=keys.count(None))
    assert explore.advise(rows, "film", rate=200).recommendation.startswith("Use the key film")


def test_without_times_an_advice_has_neither_a_table_nor_a_drawing():
    advice = explore.advise([{"id": number % 50} for number in range(500)], "id")
    assert str(advice).startswith("No recommendation")
    assert "PARTITIONS" not in str(advice)
    assert "<svg" not in advice._repr_html_()


@pytest.mark.parametrize(
    ("busy", "verdict"),
    [
        ({"ann": 6000}, "The hot key ann fills partition 2 It has 60% of all records."),
        (
            {"ann": 1000, "eve": 1000},
            "2 busy keys collide in partition 2 They are ann (17%) and eve",
        ),
        ({"ann": 12000, "eve": 4000}, "The hot key ann fills partition 2"),
        ({}, "The records are spread evenly"),
        ({None: 6000}, "For 60% of the records, no key chooses the partition"),
    ],
)
def test_the_heading_says_why_a_partition_is_full(busy, verdict):
    assert verdict in words_of(
        explore.spread(Counter(map(str, range(4000))) + Counter(busy), 3).svg
    )


@pytest.mark.parametrize(
    ("key", "label"),
    [
        ("서울특별시 종로구", "서울특별시 종로구"),
        ({"from": "JFK", "to": "LAX"}, "JFK · LAX"),
        ('{"schema":{"type":"struct"},"payload":{"id":7}}', "id 7"),
        (uuid.UUID(int=2**127 + 10).bytes, "0x8000000000000…000000000000000a"),
        (b"\0\0\0\0\1\x0eguest-7", "…guest-7"),
        ("", "(empty)"),
        (" ", '" "'),
        ('<b a="1">&\u202e', '<b a="1">&\\u202e'),
        ("https://example.org/" + "a/" * 10**5 + "shoes", "https://example…/a/a/a/a/a/shoes"),
    ],
    ids=range(9),
)
def test_a_key_has_a_label_that_a_person_recognizes(key, label):
    assert rows_of(explore.spread([key] * 3, 1).svg)[0].texts == [label, "100%"]


@pytest.mark.parametrize("name", ["{}", "customer number {}", "고객 번호 {}"])
def test_the_keys_that_collide_are_named_in_their_bar(name):
    keys = [name.format(number) for number in range(3000)]
    busy = [key for key in keys if explore.partition_for(key, 5) == 3][:3]
    counts = Counter(keys) + Counter(dict(zip(busy, (700, 350, 300), strict=True)))
    drawing = explore.sketch(counts, 5, consumers=2).svg
    assert "3 busy keys collide in partition 3" in words_of(drawing)
    assert [part.name for part in rows_of(drawing)[0].parts[:3]] == busy


def test_keys_with_the_same_values_keep_labels_of_their_own():
    keys = [{"a": 1, "b": 2}, {"a": "1", "b": "2"}, {"x": 1, "y": 2}] * 9
    assert len({part.name for part in rows_of(explore.spread(keys, 1).svg)[0].parts}) == 3


def test_a_sketch_serializes_each_key_once_and_names_it_as_it_was_given():
    calls = []
    picture = explore.sketch([7] * 200, 2, key_serializer=lambda key: calls.append(key) or b"\0\7")
    assert (len(calls), rows_of(picture.svg)[0].parts[0].name) == (1, "7")


def test_keys_that_end_alike_keep_labels_of_their_own():
    for keys in (
        ["United States", "United Kingdom, United States"],
        ["s-1-temperature", "s-11-temperature"],
    ):
        boxes = ElementTree.fromstring(explore.sketch(keys * 6, 1).svg).findall(".//{*}g[{*}title]")
        labels = {box[0].text: "".join(box.find("{*}text").itertext()) for box in boxes}
        assert len(set(labels.values())) == 2
        assert all(re.search(r"\w", label) for label in labels.values())


def test_a_key_has_one_color_in_all_pictures(pabal_cluster):
    topic = pabal_cluster.create_topic("colored", 2, replace=True)
    topic.write(range(200), keys=[7] * 200, key_serializer=long_serializer)
    views = (
        topic.plot(),
        explore.examine(topic),
        explore.spread([7] * 9, 5, key_serializer=long_serializer),
    )
    assert len({rows_of(view.svg)[0].parts[0].color for view in views}) == 1
    record = ElementTree.fromstring(explore.sketch(["cy"], 1).svg).find(".//{*}g[{*}title]")
    assert rows_of(explore.spread(["cy", "cy"], 4).svg)[0].parts[0].color == record[1].get("fill")


def test_the_drawing_is_no_part_of_a_result_s_value():
    spread = explore.spread(["ann", "ann", "bob"], 2)
    plain = explore.Spread(**dataclasses.asdict(spread))
    assert (plain, hash(plain), vars(plain)) == (spread, hash(spread), vars(spread))
    assert pickle.loads(pickle.dumps(spread)).svg == copy.copy(spread).svg == spread.svg
    assert rows_of(plain.svg) == rows_of(spread.svg)

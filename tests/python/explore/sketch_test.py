"""Sketches, their sliders, counted keys and exercises, all without a broker."""

import pickle
import random
from collections import Counter
from datetime import date
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from pabal import explore
from pabal.serializers import long_serializer

KEYS = random.Random(1).choices(["ann", "bob", "cy", "서울", "부산", "dan", "eve"], k=90)


def texts(picture: explore.Picture, tag: str = "text") -> list[str]:
    found = ElementTree.fromstring(picture.svg).findall(f".//{{*}}{tag}")
    return ["".join(one.itertext()) for one in found]


@pytest.mark.parametrize("key", [None, "a", "customer-1234567", "서울특별시 종로구"])
def test_each_of_ten_records_is_drawn_with_its_offset(key: str | None) -> None:
    picture = explore.sketch([key] * 10, 1)
    assert texts(picture, "title") == [key or "(no key)"] * 10
    assert set("0123456789") <= set(texts(picture))


def test_keys_stay_text() -> None:
    picture = explore.sketch(['<b a="1">&', b"\0\xff", "", "a\nb"], 1)
    assert texts(picture, "title") == ['<b a="1">&', r"\x00\xff", "(empty)", r"a\nb"]


def test_of_many_partitions_the_fullest_are_drawn() -> None:
    keys = [*map(str, range(20_000)), *["hot"] * 500]
    picture = explore.sketch(keys, 5000)
    assert picture.skew == explore.spread(keys, 5000).skew
    assert explore.partition_for("hot", 5000) in picture.shown
    assert "Showing 24 of 5,000 partitions." in texts(picture)
    assert len(picture.svg) < 200_000


@pytest.mark.parametrize("read", [0, 1, 17, 40, 1000])
def test_each_consumer_reads_as_much_as_it_can(read: int) -> None:
    for consumers in range(1, 8):
        picture = explore.sketch(KEYS, 5, consumers=consumers, read=read)
        assert len(picture.idle_members) == max(consumers - 5, 0)
        for readers in {lane.readers for lane in picture.lanes}:
            own = [lane for lane in picture.lanes if lane.readers == readers]
            unread = max(sum(lane.records for lane in own) - read, 0)
            assert sum(lane.lag for lane in own) == unread


def test_a_picture_is_saved_only_as_svg(tmp_path: Path) -> None:
    picture = explore.sketch([], 2)
    assert picture.save(tmp_path / "a.svg").read_text("utf-8") == picture.svg
    with pytest.raises(ValueError, match=r"ending in \.svg"):
        picture.save(tmp_path / "a.png")


def test_each_slider_redraws_the_picture() -> None:
    playground = explore.Playground(iter(KEYS))
    values: dict[str, Any] = {"partitions": 3, "consumers": 2}
    for name, value in {
        "partitions": 7,
        "partitioner": "sarama",
        "consumers": 9,
        "read": 4,
    }.items():
        playground.sliders[name].value = values[name] = value
        assert playground._drawing.value == explore.sketch(KEYS, **values).svg
    playground.sliders["consumers"].value = 0
    assert playground.picture.group is None
    with pytest.raises(ValueError, match="partitions"):
        explore.Playground(KEYS, 0)


def test_a_failing_partitioner_replaces_the_picture() -> None:
    playground = explore.Playground(KEYS, partitioner=lambda *_: 2)
    playground.sliders["partitions"].value = 2
    assert playground._drawing.value.startswith("ValueError: the partitioner")


def test_counted_keys_stand_for_their_records() -> None:
    keys = [*KEYS, b"ann", None]
    counted = Counter({**Counter(keys), "unused": 0})
    assert explore.spread(counted, 4) == explore.spread(keys, 4)
    assert explore.compare(counted, 4) == explore.compare(keys, 4)
    assert explore.add_partitions(counted, 4, 6) == explore.add_partitions(keys, 4, 6)
    assert explore.sketch(counted, 4).counts == explore.sketch(keys, 4).counts
    assert explore.spread(Counter({7: 10**12}), 1, key_serializer=long_serializer).records == 10**12
    with pytest.raises(ValueError, match="the count of 'a'"):
        explore.spread(Counter(a=-1), 3)
    assert explore.spread(dict(counted), 4) == explore.spread(keys, 4)


def test_an_exercise_never_raises() -> None:
    verdicts = [explore.check(one, lambda n: n > 2) for one in (..., 2, 3, "three")]
    assert [one.is_correct for one in verdicts] == [None, False, True, False]
    assert "TypeError: &#x27;&gt;" in verdicts[3]._repr_html_()


def test_a_crowded_sketch_takes_any_keys_and_buffers() -> None:
    class Customer:
        pass

    keys = [Customer()] * 101
    picture = explore.sketch(keys, 3, key_serializer=lambda _: bytearray(b"ann"))
    assert sorted(picture.counts) == [0, 0, 101]
    assert pickle.loads(pickle.dumps(picture)) == picture


def test_a_crowded_sketch_names_dates_as_they_were_given() -> None:
    days = [date(2026, 1, 31)] * 101
    picture = explore.sketch(days, 2, key_serializer=lambda day: day.toordinal().to_bytes(4, "big"))
    assert "2026-01-31" in picture.svg

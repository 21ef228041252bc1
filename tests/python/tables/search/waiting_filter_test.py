"""When the waits of a topic raise the errors of their filters."""

import asyncio

import polars as pl
import pytest

from pabal.search import FilterError
from pabal.serializers import SerializationError
from pabal.tables._reading.arrivals import Arrivals

FOREVER = 3600


@pytest.mark.parametrize("where", ["id > 1", pl.col("id") > 1], ids=["text", "polars"])
@pytest.mark.parametrize("bad", ["not json", {"id": "one"}])
def test_a_wait_returns_its_matches_beside_a_bad_record(pabal_topic, where, bad):
    pabal_topic.write([{"id": 1}, bad, {"id": 2}], partition=0)
    with pytest.warns(RuntimeWarning, match="(?i)skipped 1 record"):
        assert pabal_topic.wait_for(where=where).values == [{"id": 2}]


def test_a_bad_record_is_raised_at_the_timeout_of_a_wait_and_at_once_by_a_count(pabal_topic):
    pabal_topic.write([{"id": 1}, "not json"], partition=0)
    with pytest.raises(SerializationError, match="offset 1") as caught:
        pabal_topic.wait_for(where="id == 2", timeout=0)
    assert "did not get 1 matching record" in str(caught.value.__context__)
    with pytest.raises(SerializationError, match="offset 1"):
        pabal_topic.assert_count(1, where="id == 2", timeout=FOREVER)


@pytest.mark.parametrize("wait", ["wait_for", "assert_count"])
def test_a_field_may_arrive_during_a_wait(pabal_topic, monkeypatch, wait):
    pabal_topic.write([{"errors": 0}])
    late = [{"error": "timeout"}]

    def write_after_a_look(arrivals, client):
        if late:
            pabal_topic.write([late.pop()])

    monkeypatch.setattr(Arrivals, "_note_open_transactions", write_after_a_look)
    assert len(getattr(pabal_topic, wait)(1, where="error == 'timeout'")) == 1


def test_a_match_does_not_wait_for_the_fields_of_other_matches(pabal_topic):
    pabal_topic.write([{"celsius": 35}])
    assert len(pabal_topic.wait_for(where="celsius > 30 or fahrenheit > 86")) == 1


@pytest.mark.parametrize(
    "where", ["state == 'a'", "state != 'a'", "not state == 'a'", "status != a", "not done"]
)
def test_a_wrong_name_passes_no_wait(pabal_topic, where):
    pabal_topic.write([{"status": "a"}])
    with pytest.raises(FilterError, match="no record that was read has the field"):
        pabal_topic.wait_for(where=where, timeout=0)
    for count in (0, 1):
        with pytest.raises(FilterError, match="no record that was read has the field"):
            asyncio.run(pabal_topic.aio.assert_count(count, where, timeout=0))

"""The updates of sessions leave one row for each session in a table."""

import random
from dataclasses import dataclass

import pytest

from pabal.streams import Streams, TestDriver, col, session
from python.connect.sinks.targets import SQL, Target, record
from support.seed import SEED


@dataclass
class Click:
    user: str | None
    page: int


def clicks_into(emit: str, keys: list[str]) -> TestDriver:
    site = Streams("site")
    windows = site.stream("clicks", Click).group_by(*keys).window(session(10), grace=999, emit=emit)
    windows.agg(n=col("page").len()).rename({"window_start": "since"}).to("out")
    return TestDriver(site)


@pytest.mark.parametrize("keys", [["user"], ["user", "page"]])
@pytest.mark.parametrize("kind", [*SQL, "delta"])
def test_a_merged_session_is_deleted(target: Target, kind: str, keys: list[str]) -> None:
    chance, task = random.Random(SEED), target.task(mode="upsert")
    updates, final = clicks_into("updates", keys), clicks_into("final", keys)
    for _ in range(2):
        for _ in range(20):
            click, at = Click(chance.choice(["ann", None]), 1), chance.randrange(150_000)
            for test in (updates, final):
                test.send("clicks", click, at=at)
        written = updates.read_records("out")
        assert None in [one.data for one in written]
        task.write(*(record(one.data, one.key, **one.headers) for one in written))
    final.finish()
    rows = sorted(str((row["user"], row["n"])) for row in target.read())
    assert rows == sorted(str((row["user"], row["n"])) for row in final.read("out"))
    assert task.rejected == {}

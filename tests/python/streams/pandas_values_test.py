"""A function for pandas gets the values that were sent."""

from dataclasses import asdict, dataclass

import pandas as pd
import pytest

from pabal.streams import Streams

LONG = 1234567890123456789


@dataclass
class Author:
    id: int | None


@dataclass
class Post:
    reply_to: int | None = None
    mentions: list[int | None] | None = None
    author: Author | None = None
    editors: list[Author] | None = None


def unchanged(frame: pd.DataFrame) -> pd.DataFrame:
    return frame


def program_with(function):
    program = Streams("posts")
    program.stream("posts", Post).map_batches(function).to("out")
    return program


@pytest.mark.parametrize("number", [LONG, -LONG, 2**53 + 1, 7])
@pytest.mark.parametrize("other", [Post(), Post(1, [None], Author(None), [Author(None)])])
def test_an_integer_beside_a_null_keeps_its_digits(number, other):
    posts = [Post(number, [number], Author(number), [Author(number)]), other]
    assert program_with(unchanged).apply(posts=posts)["out"] == list(map(asdict, posts))


def test_apply_returns_long_integers():
    frame = pd.DataFrame({"reply_to": pd.array([LONG, None], "Int64")})
    assert program_with(unchanged).apply(posts=frame)["out"]["reply_to"].equals(frame["reply_to"])


def test_small_integers_beside_a_null_are_floats():
    dtypes = []

    def look(frame: pd.DataFrame) -> pd.DataFrame:
        dtypes.append(frame["reply_to"].dtype)
        return frame

    program_with(look).apply(posts=[Post(7), Post()])
    assert dtypes == ["float64"]

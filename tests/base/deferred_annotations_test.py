"""A user's annotations may name classes that are imported only for type checkers."""

import runpy
import sys

import pytest

from pabal._client.partitioners import check_partitioner
from pabal.rows.class_fields import class_fields
from pabal.streams.functions.signatures import UNKNOWN, Signature

PROGRAM = """
import dataclasses, typing

def choose(topic, key: Key, value, partitions): ...
def price(cups: int, context: Context): ...

@dataclasses.dataclass
class Order:
    guest: Guest

class Bill(typing.TypedDict):
    guest: Guest

class Visit(typing.NamedTuple):
    guest: Guest
"""


@pytest.fixture
def program(tmp_path):
    future = "" if sys.version_info >= (3, 14) else "from __future__ import annotations"
    (tmp_path / "program.py").write_text(future + PROGRAM)
    return runpy.run_path(str(tmp_path / "program.py"))


def test_a_partitioner_is_judged_by_its_arguments(program):
    check_partitioner(program["choose"])
    with pytest.raises(TypeError, match="four arguments"):
        check_partitioner(program["price"])


def test_the_other_annotations_of_a_step_still_count(program):
    step = Signature("map", program["price"])
    assert (step.parameter(0), step.takes_context) == (int, True)
    assert Signature("map", program["choose"]).parameter(1) is UNKNOWN


@pytest.mark.parametrize("name", ["Order", "Bill", "Visit"])
def test_a_class_has_its_fields(program, name):
    assert [field.column for field in class_fields(program[name]).fields] == ["guest"]

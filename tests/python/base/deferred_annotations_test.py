"""A user's annotations may name classes that are imported only for type checkers."""

import runpy
from typing import Any

import pytest

from pabal._client.producing.partitioners import check_partitioner
from pabal._rows.class_fields import class_fields
from pabal.connect._config.fields import type_of
from pabal.streams._functions.signatures import UNKNOWN, Signature

PROGRAM = """
import dataclasses, functools, multiprocessing, typing, xml

def choose(topic, key: UNUSABLE, value, partitions): ...
def price(cups: int, context: Context): ...

@functools.wraps(choose)
def wrapped(*arguments): ...

@dataclasses.dataclass
class Order:
    guest: UNUSABLE

class Bill(typing.TypedDict):
    guest: UNUSABLE

class Visit(typing.NamedTuple):
    guest: UNUSABLE
"""


# A missing name, a submodule that is not imported, and a class that is generic only in its stub.
@pytest.fixture(params=["Guest", "xml.guests.Guest", "multiprocessing.Queue[int]"])
def program(request, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM.replace("UNUSABLE", request.param))
    return runpy.run_path(str(tmp_path / "program.py"))


def test_a_partitioner_is_judged_by_its_arguments(program):
    check_partitioner(program["choose"])
    check_partitioner(program["wrapped"])
    with pytest.raises(TypeError, match="four arguments"):
        check_partitioner(program["price"])


def test_the_other_annotations_of_a_step_still_count(program):
    step = Signature("map", program["price"])
    assert (step.parameter(0), step.takes_context) == (int, True)
    assert Signature("map", program["choose"]).parameter(1) is UNKNOWN


@pytest.mark.parametrize("name", ["Order", "Bill", "Visit"])
def test_a_class_has_its_fields(program, name):
    assert [field.column for field in class_fields(program[name]).fields] == ["guest"]


def test_such_a_setting_of_a_connector_takes_any_value(program):
    assert type_of(program["Order"], "guest") is Any

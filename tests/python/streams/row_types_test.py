"""Python types as columns, and their objects as records."""

from __future__ import annotations

import enum
import json
import pickle
import re
from collections import Counter, deque
from dataclasses import dataclass, field, make_dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Annotated, Any, Literal, NamedTuple, NewType, NotRequired, Optional, TypedDict
from uuid import UUID, uuid4

import numpy
import pydantic
import pytest

from pabal._rows.row_types import RowType, row_type, typed, untyped

UTC = timezone.utc
Name = NewType("Name", str)


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


@dataclass(frozen=True)
class Item:
    name: str
    cups: int = 1


def holder(annotation: object) -> RowType:
    return row_type(make_dataclass("Row", [("x", annotation)]))


def columns(rows: RowType) -> dict[str, str]:
    return {each.name: str(each.type) for each in rows.schema}


@pytest.mark.parametrize(
    ("annotation", "column", "value", "as_json"),
    [
        (bool, "bool", True, True),
        (int, "int", -(2**63), -(2**63)),
        (float, "float", 0.1, 0.1),
        (int | float, "float", 0.5, 0.5),
        (str, "str", "tèa \U0001f375", "tèa \U0001f375"),
        (Name, "str", "tea", "tea"),
        (Annotated[int, "cups"], "int", 2, 2),
        (bytes, "bytes", b"\0\xff", "AP8="),
        (Optional[int], "int", None, None),  # noqa: UP045 - the older spelling
        (datetime, "datetime", datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC), "2026-01-02T03:04:05Z"),
        (datetime, "datetime", datetime(1, 1, 1, 0, 0, 0, 1, UTC), "0001-01-01T00:00:00.000001Z"),
        (timedelta, "timedelta", timedelta(seconds=-1.25), -1.25),
        (date, "date", date(2026, 1, 2), "2026-01-02"),
        (time, "time", time(3, 4), "03:04:00"),
        (Decimal, "Decimal", Decimal("1.10"), "1.10"),
        (UUID, "str", UUID(int=1), "00000000-0000-0000-0000-000000000001"),
        (Size, "str", Size.LARGE, "l"),
        (Literal[1, 2], "int", 2, 2),
        (list[int | None], "list[int]", [1, None], [1, None]),
        (list[list[str]], "list[list[str]]", [["a"], []], [["a"], []]),
        (tuple[int, ...], "list[int]", (1, 2), [1, 2]),
        (set[str], "list[str]", {"c", "a", "b"}, ["a", "b", "c"]),
        (deque[int], "list[int]", deque([1]), [1]),
        (Item, "{name: str, cups: int}", Item("tea"), {"name": "tea", "cups": 1}),
        (Item | None, "{name: str, cups: int}", None, None),
        (dict, "Any", {"a": [1, None]}, {"a": [1, None]}),
        (Any, "Any", "text", "text"),
        (int | str, "Any", 3, 3),
        (dict[int, Item], "Any", {7: Item("tea")}, {"7": {"name": "tea", "cups": 1}}),
        (Counter[str], "Any", Counter("aab"), {"a": 2, "b": 1}),
    ],
)
def test_a_value_comes_back_from_its_record(
    annotation: object, column: str, value: object, as_json: object
) -> None:
    rows = holder(annotation)
    assert columns(rows) == {"x": column}
    (record,) = rows.encode([rows.annotation(value)])
    assert json.loads(record or "") == {"x": as_json}
    (row,) = rows.decode([record])
    assert (row.x, type(row.x)) == (value, type(value))


def test_the_four_kinds_of_classes_may_be_local_and_name_each_other() -> None:
    class Address(NamedTuple):
        city: str = "Kiel"

    class Contact(TypedDict):
        address: Address
        phone: NotRequired[str]

    class Customer(pydantic.BaseModel):
        full_name: str = pydantic.Field(alias="fullName")
        visits: int = pydantic.Field(default=1, gt=0)

    @dataclass(kw_only=True, slots=True)
    class Order:
        customer: Customer
        contact: Contact
        tags: list[str] = field(default_factory=list)

    rows = row_type(Order)
    order = Order(customer=Customer(fullName="Ada"), contact={"address": Address()})
    assert rows.decode([b'{"customer": {"fullName": "Ada"}, "contact": {"address": {}}}']) == [
        order
    ]
    assert rows.decode(rows.encode([order, None])) == [order, None]
    with pytest.raises(TypeError, match=r"(?s)field customer: .*greater than 0"):
        rows.decode([b'{"customer": {"fullName": "", "visits": 0}, "contact": {"address": {}}}'])


def test_a_field_that_the_constructor_does_not_take_is_kept() -> None:
    @dataclass
    class Tally:
        seen: int = field(default=0, init=False)

    assert row_type(Tally).decode([b'{"seen": 3}'])[0].seen == 3


def test_a_default_that_differs_each_time_is_not_filled_in_for_records() -> None:
    @dataclass
    class Event:
        id: UUID = field(default_factory=uuid4)

    with pytest.raises(ValueError, match=r"cannot be decoded: field 'id'"):
        row_type(Event).decode([b"{}"])


@pytest.mark.parametrize(
    ("annotation", "value", "record"),
    [(str, "tea", b"tea"), (bytes, b"\xff", b"\xff"), (int, 7, b"7"), (dict, {"a": 1}, b'{"a":1}')],
)
def test_other_types_are_bare_values(annotation: type, value: object, record: bytes) -> None:
    rows = row_type(annotation)
    assert (list(columns(rows)), rows.format) == (["value"], "plain")
    assert rows.encode([value]) == [record]
    assert rows.decode([record]) == [value]


def test_times_are_converted_to_utc() -> None:
    rows = row_type(datetime)
    berlin = datetime(2026, 1, 1, 11, tzinfo=timezone(timedelta(hours=1)))
    naive = berlin.replace(hour=10, tzinfo=None)
    back = rows.decode(rows.encode([berlin, naive, "2026-01-01T10:00"]))
    assert [(each, each.tzinfo) for each in back] == [(berlin, UTC)] * 3


def test_numbers_of_numpy_count_as_numbers() -> None:
    for annotation, value in [(int, numpy.int8(1)), (float, numpy.float32(1)), (bool, numpy.True_)]:
        assert row_type(annotation).frame([value]).column("value") == [1]


def test_a_dict_stands_for_an_object() -> None:
    assert row_type(Item).encode([{"name": "tea"}]) == [b'{"name":"tea","cups":1}']


@pytest.mark.parametrize(
    ("annotation", "value", "message"),
    [
        (int, 1.5, "field x: expected int, got float"),
        (int, None, "field x: expected int, got None"),
        (int, 2**63, "field x: the int does not fit in 64 bits"),
        (bool, 1, "field x: expected bool, got int"),
        (str, "\ud800", "field x: 'utf-8' codec can't encode"),
        (timedelta, timedelta.max, "field x: the timedelta does not fit"),
        (list[str], "tea", "field x: expected list[str], got str"),
        (list[Item], [Item("a"), {"name": 5}], "field x.name: expected str, got int"),
        (Item, 5, "field x.name: expected Item, got int"),
        (Item, {}, "field x.name: expected str, but the field is missing"),
        (Size, "m", "field x: 'm' is not a valid Size"),
        (Literal["a"], "b", "field x: expected one of 'a', got 'b'"),
        (Decimal, 1.5, "field x: expected Decimal, got float"),
        (Decimal, "much", "field x: 'much' is not a valid Decimal"),
        (dict, {"a": object()}, "object cannot be written as JSON"),
        (dict[int, int], [1], "field x: expected dict[int, int], got list"),
    ],
)
def test_a_wrong_value_names_its_field(annotation: object, value: object, message: str) -> None:
    with pytest.raises(TypeError, match=re.escape(message)):
        holder(annotation).encode([{"x": value}])


@pytest.mark.parametrize(
    ("annotation", "message"),
    [
        (complex, "the type complex is not supported: use a number"),
        (tuple[int, complex], "the type complex is not supported"),
        (Item | int, "is not supported"),
        (Literal[1, "a"], "must all be of one type"),
        (dict[float, int], "must be texts, integers or times"),
        ("Unheard", "the annotation 'Unheard' cannot be resolved"),
    ],
)
def test_an_unsupported_annotation_names_class_and_field(annotation: object, message: str) -> None:
    with pytest.raises(TypeError, match=rf"^Row\.x: .*{re.escape(message)}"):
        holder(annotation)


def test_a_class_cannot_contain_itself_or_have_a_wrong_default() -> None:
    @dataclass
    class Tree:
        children: list[Tree]

    with pytest.raises(TypeError, match=r"Tree\.children: Tree contains itself"):
        row_type(Tree)
    with pytest.raises(TypeError, match=r"Row\.x: its default is invalid: expected int, got str"):
        row_type(make_dataclass("Row", [("x", int, "one")]))


def test_typed_rows_take_their_fields_from_more_columns() -> None:
    wide = row_type(make_dataclass("Wide", [("other", str), ("price", int)]))
    narrow = typed(make_dataclass("Narrow", [("price", float)]), wide.schema, "orders")
    (row,) = narrow.decode([b'{"other": "", "price": 3}'])
    assert repr(row) == "Narrow(price=3.0)"
    assert untyped(wide.schema).decode([b'{"other": "", "price": 3}']) == [
        {"other": "", "price": 3}
    ]


@pytest.mark.parametrize(
    ("annotation", "message"),
    [
        (make_dataclass("A", [("nmae", str)]), "there is no column 'nmae'; did you mean 'name'?"),
        (make_dataclass("A", [("cups", str)]), "column 'cups' has the type int; expected str"),
        (str, "rows of str need the single column 'value', but items has name, cups"),
    ],
)
def test_typed_checks_the_columns(annotation: type, message: str) -> None:
    with pytest.raises(TypeError, match=re.escape(message)):
        typed(annotation, row_type(Item).schema, "items")


def test_a_frame_shows_its_rows_and_can_be_pickled() -> None:
    frame = pickle.loads(pickle.dumps(row_type(Item).frame([Item("tea"), Item("<b>", 2)])))
    assert frame.take([1]).to_pylist() == [{"name": "<b>", "cups": 2}]
    assert repr(frame) == "<pabal.Frame of 2 rows {name: str, cups: int}>"
    assert "<td>&lt;b&gt;</td><td>2</td>" in frame._repr_html_()
    with pytest.raises(KeyError, match="no column 'size': the frame has name, cups"):
        frame.column("size")
    with pytest.raises(IndexError, match="no such row"):
        frame.take([2])
    with pytest.raises(ValueError, match="different columns"):
        frame.concatenate([frame, row_type(str).frame([])])

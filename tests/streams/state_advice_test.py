"""Each warning about a state is followed to the letter, in a program that has stored that state."""

import pickle
import re
from collections import OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import numpy as np
import pydantic
import pytest

from pabal.streams import FailedRecordError, Streams, TestDriver, col
from streams.orders import Order, orders
from streams.random_states import NOON, NamedPoint, Point, Rank

BEFORE, AFTER = (1, 2), (3, 1, 2)


def state_class(on_record, **fields):
    declared = [(name, kind, field(default_factory=make)) for name, (kind, make) in fields.items()]
    return make_dataclass("State", declared, namespace={"on_record": on_record})


def program_with(processor):
    program = Streams("shop")
    program.stream("in", Order).group_by("item").process(processor, name="s", returns=str).to("out")
    return program


def results_of(test, amounts):
    for order in orders(*amounts):
        test.send("in", order)
    return test.read("out")


def by_python(processor):
    return list(map(processor().on_record, orders(*BEFORE, *AFTER)))


def deployed(processor, caplog):
    """Return a test that has stored a state, and the advice that it got."""
    test = TestDriver(program_with(processor))
    results_of(test, BEFORE[:1])
    (warning,) = caplog.messages
    caplog.clear()
    return test, warning.partition("To mend this, ")[2]


def check_mended(test, mended, wanted, caplog):
    test.upgrade(program_with(mended))
    assert results_of(test, (*BEFORE[1:], *AFTER)) == wanted[1:]
    assert not caplog.messages


def keeping(change):
    def on_record(self, order):
        self.x = change(self.x, order.amount)
        return repr(self.x)

    return on_record


@pytest.mark.parametrize(
    ("annotation", "make", "change"),
    [
        (dict, dict, lambda x, n: x | {n: x.get(n, 0) + 1}),
        (dict, dict, lambda x, n: x | {str(n): Decimal(n)}),
        (dict, dict, lambda x, n: x | {str(n): (NOON, n / 2)}),
        (dict[str, list], dict, lambda x, n: x | {str(n): [Point(n)]}),
        (dict[str, Any], dict, lambda x, n: x | {str(n): NOON}),
        (list, list, lambda x, n: [*x, (NOON, n)]),
        (list[dict], list, lambda x, n: [*x, {n: 0.5}]),
        (Any, lambda: None, lambda x, n: (x or {}) | {n: n}),
    ],
)
def test_an_annotation_that_fits_the_stored_state(annotation, make, change, caplog):
    old = state_class(keeping(change), x=(annotation, make))
    test, advice = deployed(old, caplog)
    advised = eval(re.fullmatch(r"annotate State\.x as ([^.]*)", advice)[1])
    check_mended(test, state_class(keeping(change), x=(advised, make)), by_python(old), caplog)


@pytest.mark.parametrize(
    ("item", "converted"),
    [
        (lambda n: ("a", n), tuple),
        (lambda n: NOON + timedelta(n), datetime.fromisoformat),
        (Point, lambda old: Point(**old)),
    ],
)
def test_an_annotation_that_needs_a_new_field(item, converted, caplog):
    def on_record(self, order):
        self.y += map(converted, self.x)
        self.x, self.y = [], [*self.y, item(order.amount)]
        return repr(self.y)

    old = state_class(keeping(lambda x, n: [*x, item(n)]), x=(list, list))
    test, advice = deployed(old, caplog)
    advised = re.match(r"annotate State\.x as ([^;]*); .* add a field with a new name", advice)[1]
    mended = state_class(on_record, x=(list, list), y=(eval(advised), list))
    check_mended(test, mended, by_python(old), caplog)


def test_a_set_that_cannot_be_read_back_becomes_a_list(caplog):
    def with_set(self, order):
        self.x.add(("a", order.amount))
        return repr(sorted(self.x))

    def on_record(self, order):
        self.x, self.y = [], {*self.y, *map(tuple, self.x), ("a", order.amount)}
        return repr(sorted(self.y))

    test, advice = deployed(old := state_class(with_set, x=(set, set)), caplog)
    assert re.match(r"annotate State.x as set\[tuple\].* make it a list instead, and add", advice)
    mended = state_class(on_record, x=(list, list), y=(set[tuple], set))
    check_mended(test, mended, by_python(old), caplog)


def test_a_fold_stores_its_items_as_they_come_back(caplog):
    def program(item):
        made = Streams("shop")
        by_item = made.stream("in", Order).group_by("item")
        by_item.fold([], lambda x, order: [*x, item(order.amount)], name="s").table("totals")
        return made

    test = TestDriver(program(lambda n: ("a", n)))
    test.send("in", *orders(1))
    test.upgrade(program(lambda n: ["a", n]))
    assert "deployed, store it in the form in which it comes back" in caplog.text
    caplog.clear()
    test.send("in", *orders(2))
    assert test.table("totals")["tea"] == {"value": [["a", 1], ["a", 2]]}
    assert not caplog.messages


SEOUL = ZoneInfo("Asia/Seoul")


def counting(x, n):
    x = defaultdict(int, x)
    x[n] += 1
    return x


@pytest.mark.parametrize(
    ("words", "old", "new", "shown"),
    [
        (
            "in the form in which it comes back",
            (Point, lambda: Point(0), lambda x, n: NamedPoint(x.x + n)),
            (Point, lambda: Point(0), lambda x, n: Point(x.x + n)),
            lambda x: x.x,
        ),
        (
            "in the form in which it comes back",
            (float, float, lambda x, n: Decimal(x) + n),
            (float, float, lambda x, n: float(Decimal(x) + n)),
            float,
        ),
        (
            "declare the one that you store",
            (dict[int, int], dict, counting),
            (dict[int, int], lambda: defaultdict(int), counting),
            dict,
        ),
        (
            "a default of that type that has no maxlen",
            (deque[int], lambda: deque(maxlen=2), lambda x, n: deque([*x, n])),
            (deque[int], deque, lambda x, n: deque([*x, n])),
            list,
        ),
        (
            "store a copy",
            (list[list[int]], list, lambda x, n: [*x, *[[n]] * 2]),
            (list[list[int]], list, lambda x, n: [*x, [n], [n]]),
            list,
        ),
        (
            "store the time in UTC",
            (datetime, lambda: NOON, lambda x, n: (x + timedelta(n)).astimezone(SEOUL)),
            (datetime, lambda: NOON, lambda x, n: (x + timedelta(n)).astimezone(timezone.utc)),
            lambda x: x.astimezone(SEOUL),
        ),
        (
            "a fixed number of decimal places",
            (Decimal, Decimal, lambda x, n: (x + 100 * n).normalize()),
            (Decimal, Decimal, lambda x, n: (x + 100 * n).quantize(Decimal("0.01"))),
            int,
        ),
    ],
)
def test_advice_that_keeps_the_annotation(words, old, new, shown, caplog):
    def processor(annotation, make, change):
        def on_record(self, order):
            self.x = change(self.x, order.amount)
            return repr(shown(self.x))

        return state_class(on_record, x=(annotation, make))

    test, advice = deployed(processor(*old), caplog)
    assert words in advice
    check_mended(test, processor(*new), by_python(processor(*old)), caplog)


def test_a_constructor_takes_its_values_unchanged(caplog):
    class Stripped(pydantic.BaseModel, str_strip_whitespace=True):
        text: str = ""

        def on_record(self, order):
            self.text += f"{order.amount} "
            return self.text.replace(" ", "")

    class Kept(Stripped, str_strip_whitespace=False):
        pass

    test, advice = deployed(Stripped, caplog)
    assert "take the values unchanged" in advice
    check_mended(test, Kept, by_python(Stripped), caplog)


class Model:
    def __init__(self):
        self.seen = 0


def test_an_attribute_becomes_a_field_and_a_model_is_pickled(caplog):
    def with_attribute(self, order):
        self.model = getattr(self, "model", Model())
        self.total += order.amount
        return str(self.total)

    def with_field(self, order):
        model = pickle.loads(self.model) if self.model else Model()
        model.seen += 1
        self.model, self.total = pickle.dumps(model), self.total + order.amount
        return f"{self.total} {model.seen}"

    test, advice = deployed(state_class(with_attribute, total=(int, int)), caplog)
    assert "pickle an object such as a model into a field of bytes" in advice
    mended = state_class(with_field, total=(int, int), model=(bytes, bytes))
    check_mended(test, mended, ["1", "3 1", "6 2", "7 3", "9 4"], caplog)


NUMBERS = [
    (float, 0),
    (float, True),
    (float, np.float64(0.1)),
    (float, np.float32(0.1)),
    (float, np.float64("nan")),
    (float, np.int64(3)),
    (int, np.int64(3)),
    (int, True),
    (bool, np.True_),
    (str, np.str_("a")),
    (Decimal, 0),
    (int | float, 1),
    (Any, np.float64(0.5)),
    (list[float], [0, np.float64(1)]),
    (dict[str, float], {"a": np.float64(1)}),
    (dict[int, float], {np.int64(1): 0}),
    (tuple[float, str], (0, "a")),
]


@pytest.mark.parametrize(("annotation", "value"), NUMBERS)
def test_a_number_that_comes_back_equal_gets_no_warning(annotation, value, caplog):
    processor = state_class(keeping(lambda *_: value), x=(annotation, lambda: None))
    results_of(TestDriver(program_with(processor)), BEFORE)
    program_with(processor).apply(**{"in": orders(*BEFORE)})
    assert not caplog.messages


@pytest.mark.parametrize("late", [Decimal("0.5"), Rank.HIGH])
def test_equal_numbers_do_not_hide_a_later_change(late, caplog):
    processor = state_class(keeping(lambda _, n: late if n == 1234 else 0), x=(float, float))
    program_with(processor).apply(**{"in": orders(*range(1235))})
    (warning,) = caplog.messages
    assert f"State.x has the type {type(late).__name__}" in warning


def bump(x, n):
    x[str(n)] += n
    return x


def nest(x, n):
    x.setdefault("a", defaultdict(list))[n].append(n)
    return x


def touch(x, n):
    x[str(n)] = n
    x.move_to_end(str(n), last=n != 2)
    return x


@pytest.mark.parametrize("style", ["dataclass", "pydantic", "fold"])
@pytest.mark.parametrize(
    ("annotation", "make", "change"),
    [
        (tuple[float, float], lambda: (0.0, float("inf")), lambda x, n: (x[0] + n / 3, x[1])),
        (tuple[str, Point | None], lambda: ("", None), lambda x, n: (x[0] + "a", Point(n))),
        (list[tuple[float, str]], list, lambda x, n: sorted([*x, (float("inf") / n, str(n))])),
        (set[tuple[int, str]], set, lambda x, n: {*x, (1, "a")}),
        (
            deque[tuple[datetime, float]],
            lambda: deque(maxlen=2),
            lambda x, n: x.append((NOON + timedelta(n, microseconds=n), n / 3)) or x,
        ),
        (dict[str, tuple[int, Decimal]], dict, lambda x, n: x | {str(n): (n, Decimal("1.50"))}),
        (defaultdict[str, int], lambda: defaultdict(int), bump),
        (defaultdict[str, float], lambda: defaultdict(lambda: 0.5), bump),
        (defaultdict, lambda: defaultdict(int), bump),
        (dict[str, defaultdict[int, list[int]]], dict, nest),
        (OrderedDict[str, int], OrderedDict, touch),
    ],
)
def test_natural_annotations_come_back(annotation, make, change, style, caplog):
    def text(x):
        return re.sub(r" at 0x\w+", "", repr(x))

    def on_record(self, order):
        self.x = change(self.x, order.amount)
        return text(self.x)

    def add(total, order):
        results.append(text(total := change(total, order.amount)))
        return total

    processor, results = state_class(on_record, x=(annotation, make)), []
    if style == "fold":
        program = Streams("shop")
        program.stream("in", Order).group_by("item").fold(make(), add, returns=annotation).to("out")
        results_of(TestDriver(program), (*BEFORE, *AFTER))
    elif style == "pydantic" and annotation is not defaultdict:  # Pydantic refuses that one.
        model = pydantic.create_model("State", x=(annotation, pydantic.Field(default_factory=make)))
        model.on_record = on_record
        results = results_of(TestDriver(program_with(model)), (*BEFORE, *AFTER))
    else:
        results = results_of(TestDriver(program_with(processor)), (*BEFORE, *AFTER))
    assert results == by_python(processor)
    assert not caplog.messages


@dataclass
class Visit:
    position: tuple[float, float]
    tag: tuple[str, int] = ("", 0)


def test_a_tuple_in_a_row_is_a_json_array_of_its_length():
    program = Streams("visits")
    program.stream("in", Visit).with_columns(east=col("position").list.get(1)).to("out")
    test = TestDriver(program)
    test.send("in", b'{"position":[1,2.5],"tag":["a",1]}')
    assert test.read("out") == [{"position": [1, 2.5], "tag": ["a", 1], "east": 2.5}]
    for wrong in (b'{"position":[1]}', b'{"position":[1,2],"tag":[1,"a"]}'):
        with pytest.raises(FailedRecordError, match=r"position|tag"):
            test.send("in", wrong)

"""A function sees the state that its last call left, or that call fails."""

import copy
import itertools
import math
import re
import threading
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from fractions import Fraction
from random import Random
from typing import Literal
from uuid import UUID
from zoneinfo import ZoneInfo

import numpy as np
import pydantic
import pytest

from pabal._rows.row_types import row_type
from pabal.streams import FailedRecordError, Failure, Streams, TestDriver, col, tumbling
from python.streams import random_states
from python.streams.orders import Order, Run, orders
from python.streams.random_states import NOON, Kind, Point, Rank, described
from support.seed import SEED, seeds

LOOK = -1  # The amount of an order that changes no state.
AMOUNTS = (1, 2, 1, 2, 1, 3)


def program_of(kind: Kind, step: str, failures: list[Failure]) -> Streams:
    """Each result describes the state that a call was given."""
    program = Streams("shop", on_error=failures.append)
    by_item = program.stream("in", Order).group_by("item")

    def on_record(self, order):
        seen = described(self)
        if order.amount != LOOK:
            kind.update(self, order.amount)
        return f"{order.item} {seen}"

    def add(total, order):
        seen.append(f"{order.item} {described(total)}")
        return total if order.amount == LOOK else kind.update(total, order.amount)

    if step == "process":
        kind.annotation.on_record = on_record
        by_item.process(kind.annotation, returns=str).to("out")
    else:
        seen = program.seen = []
        by_item.fold(kind.first(), add, returns=kind.annotation).to("out")
    return program


def in_python(kind: Kind, rows: list[Order]) -> list[str]:
    states, results = defaultdict(kind.first), []
    for order in rows:
        results.append(f"{order.item} {described(states[order.item])}")
        if order.amount != LOOK:
            states[order.item] = kind.update(states[order.item], order.amount)
    return results


def is_text(annotation: object) -> bool:
    rows = row_type(annotation)
    return rows.format == "plain" and rows.schema[0].type.kind in ("text", "bytes")


def outcome_of(random: Random, step: str) -> str:
    rows = [Order(random.choice("ab"), random.randrange(7)) for _ in range(10)]
    rows += [Order("a", LOOK), Order("b", LOOK)]
    failures: list[Failure] = []
    try:
        if step == "process":
            kind = random_states.structure(random, 2, ["dataclass", "slots", "pydantic"])
        else:
            kind = random_states.kind(random, 2)
        program = program_of(kind, step, failures)
    except TypeError, pydantic.PydanticUserError:
        return "refused"
    wanted, test, sent = in_python(kind, rows), TestDriver(program), 0
    while sent < len(rows):
        count = random.choice([1, 1, 2, 12])
        test.send("in", *rows[sent : sent + count])
        sent += count
        if step == "process" and random.random() < 0.2:
            test.crash()
    results = test.read("out")
    if step == "fold":
        results = [*program.seen]
    if failures:
        assert failures[0].exception == "TypeError", failures[0]
        assert "in update" not in failures[0].trace.rpartition("Traceback")[2]
        return "failed"
    if step == "fold" and results[0] != wanted[0]:
        assert results[0].split()[1].partition("(")[0] != wanted[0].split()[1].partition("(")[0]
        return "converted"  # The annotation decides the type of the initial value.
    if step == "fold" and is_text(kind.annotation):
        return "text"  # It is stored as its record alone.
    assert results == wanted, kind.annotation
    return "equal"


@pytest.mark.parametrize("seed", seeds(1, of=20, first=SEED))
@pytest.mark.parametrize("step", ["process", "fold"])
def test_random_states_equal_those_of_python_or_fail(step, seed):
    outcomes = Counter(outcome_of(Random(f"{seed} {n}"), step) for n in range(100))
    assert outcomes["equal"] >= 40, outcomes
    assert outcomes["converted"] <= 15, outcomes


def state_class(annotation, default_factory, change, **namespace):
    def on_record(self, order):
        return str(change(self.x, order.amount))

    fields = [("x", annotation, field(default_factory=default_factory))]
    return make_dataclass("State", fields, namespace={"on_record": on_record, **namespace})


def program_with(processor: type) -> Streams:
    program = Streams("shop")
    program.stream("in", Order).group_by("item").process(processor, returns=str).to("out")
    return program


def one_by_one(processor: type) -> list[str]:
    test = TestDriver(program_with(processor))
    for order in orders(*AMOUNTS):
        test.send("in", order)
    return test.read("out")


def by_python(processor: type) -> list[str]:
    return list(map(processor().on_record, orders(*AMOUNTS)))


def append(items, n):
    items.append(n)
    return items


def count(counts, n):
    counts[n] = counts.get(n, 0) + 1
    return counts


class Newest(OrderedDict):
    def __init__(self, size=128):
        super().__init__()
        self.size = size

    def __setitem__(self, key, value):
        super().__setitem__(key, value)
        if len(self) > self.size:
            self.popitem(last=False)


@dataclass
class Window:
    recent: deque[int] = field(default_factory=lambda: deque(maxlen=2))


def tree():
    return defaultdict(tree)


def local_tree():
    def branch():
        return defaultdict(branch)

    return branch()


@pytest.mark.parametrize(
    ("annotation", "factory", "change"),
    [
        (deque[int], lambda: deque(maxlen=3), append),
        (dict[int, int], lambda: Newest(2), count),
        (dict[int, int], Counter, lambda x, n: x.update([n]) or x.most_common()),
        (
            dict[int, deque[int]],
            lambda: defaultdict(lambda: deque(maxlen=2)),
            lambda x, n: append(x[n], n),
        ),
        (dict[int, Window], dict, lambda x, n: append(x.setdefault(n, Window()).recent, n)),
        (dict[str, float], lambda: {"low": math.inf}, lambda x, n: x["low"] > n),
        (dict, tree, lambda x, n: len(x[str(n)]["a"][str(len(x))]) + len(x)),
        (dict, local_tree, lambda x, n: len(x[str(n)]["a"]) + len(x)),
    ],
)
def test_declared_containers_come_back(annotation, factory, change):
    processor = state_class(annotation, factory, change)
    assert one_by_one(processor) == by_python(processor)


SEOUL = NOON.astimezone(ZoneInfo("Asia/Seoul"))


# The total of a fold is a result too, so JSON must be able to show it.
SHOWN = [
    {1: 2, 3: {4}, "$": ["tuple", (1,)]},
    [Decimal("1E+2"), Decimal("-0.0"), math.inf, 2**70, b"\0", "\0é"],
    [0.1, 1e22, 5e-324, -0.0, 1.0, -(2**70), deque([1], maxlen=2)],
    [SEOUL, NOON, NOON.replace(tzinfo=None), NOON.replace(fold=1), NOON.date(), NOON - SEOUL],
    [UUID(int=1), Point(1), Rank.HIGH, defaultdict(list), Counter("aab"), OrderedDict(b=1, a=2)],
]
OTHERS = [{(1, "a"): {3}, None: frozenset([(1,)])}, ["\ud800", SEOUL.timetz()]]


@pytest.mark.parametrize(
    ("step", "value"),
    [*itertools.product(["process", "fold"], SHOWN), *itertools.product(["process"], OTHERS)],
)
def test_a_bare_dict_holds_pythons_own_types(step, value):
    def update(state, n):
        (state if step == "fold" else state.x)[n] = value
        return state

    made = dict if step == "fold" else state_class(dict, dict, None)
    kind, rows, failures = Kind(made, made, update), orders(1, LOOK), []
    program = program_of(kind, step, failures)
    test = TestDriver(program)
    for order in rows:
        test.send("in", order)
        results = test.read("out")
    assert not failures
    assert (program.seen if step == "fold" else results)[-1] == in_python(kind, rows)[-1]


def test_one_object_in_two_places_stays_one():
    def change(x, n):
        if not x:
            x["all"] = [x.setdefault("open", [])]
        return append(x["open"], n) and x

    processor = state_class(dict, dict, change)
    assert one_by_one(processor) == by_python(processor)


def test_an_address_of_pydantic_comes_back():
    def change(x, n):
        return append(x, pydantic.HttpUrl(f"https://example.com/{n}"))

    processor = state_class(list[pydantic.HttpUrl], list, change)
    assert one_by_one(processor) == by_python(processor)


def test_a_number_of_numpy_comes_back_as_pythons():
    processor = state_class(list, list, lambda x, n: append(x, np.int64(n))[:-1])
    assert one_by_one(processor)[-1] == str(list(AMOUNTS[:-1]))


@dataclass
class Unannotated:
    calls = 0

    def on_record(self, order):
        self.calls += 1
        return str(self.calls)


class Private(pydantic.BaseModel, str_strip_whitespace=True):
    text: str = ""
    _calls: int = 0

    def on_record(self, order):
        self._calls += 1
        self.text += " "
        return f"{self._calls}{self.text}"


@dataclass
class OwnConstructor:
    calls: int = 0

    def __init__(self):
        self.calls, self.limit = 0, 3

    def on_record(self, order):
        self.calls += 1
        self.limit -= order.amount == 2
        return str(vars(self))


@pytest.mark.parametrize("processor", [Unannotated, Private, OwnConstructor])
def test_attributes_come_back_whatever_the_class_declares(processor):
    assert one_by_one(processor) == by_python(processor)


def test_a_container_that_all_keys_would_share_is_refused():
    with pytest.raises(TypeError, match="seen has no annotation"):
        program_with(state_class(int, int, max, seen=set()))


def local_object():
    return make_dataclass("Local", [])()


@pytest.mark.parametrize(
    ("make", "words"),
    [
        (lambda x: Fraction(1, 3), "class Fraction cannot be stored"),
        (lambda x: defaultdict(lambda: 1), "the function of this defaultdict"),
        (lambda x: local_object(), "would not find the class Local"),
        (lambda x: x, "contains itself"),
    ],
)
def test_what_would_not_come_back_fails_its_row(make, words):
    processor = state_class(list, list, lambda x, n: append(x, make(x)) and n)
    with pytest.raises(FailedRecordError, match=words):
        one_by_one(processor)


def test_attributes_that_the_constructor_makes_again_need_not_be_stored():
    lock = threading.Lock()

    def set_up(self):
        self.pattern, self.lock, self.items = re.compile("a"), lock, self.x

    processor = state_class(list[int], list, append, __post_init__=set_up)
    assert one_by_one(processor) == by_python(processor)


def test_a_constructor_does_not_run_for_each_record():
    made = []

    def set_up(self):
        self.limit = 3
        made.append(self)

    processor = state_class(int, int, max, __post_init__=set_up)
    program_with(processor).apply(**{"in": orders(*range(1000))})
    assert len(made) < 50


def test_the_factory_of_a_defaultdict_of_numbers_is_not_tried():
    ids = itertools.count()
    processor = state_class(dict[int, int], lambda: defaultdict(ids.__next__), lambda x, n: x[n])
    assert one_by_one(processor) == ["0", "1", "0", "1", "0", "2"]


def test_a_function_may_replace_its_deque_with_a_longer_one():
    def on_record(self, order):
        self.recent = deque([*self.recent, order.amount], maxlen=4)
        return sum(self.recent)

    program, state = Streams("shop"), type("Longer", (Window,), {"on_record": on_record})
    program.stream("in", Order).group_by("item").process(dataclass(state), returns=int).to("out")
    test = TestDriver(program)
    test.send("in", *orders(1, 2, 3, 4, 5, 6))
    assert test.read("out") == [1, 3, 6, 10, 14, 18]


def test_a_stored_container_follows_an_edit_of_its_default():
    test = TestDriver(program_with(state_class(deque[int], deque, append)))
    test.send("in", *orders(1, 2, 3, 4))
    test.upgrade(program_with(state_class(deque[int], lambda: deque(maxlen=2), append)))
    test.send("in", *orders(5))
    assert test.read("out")[-1] == "deque([4, 5], maxlen=2)"


def test_a_window_starts_with_the_container_of_the_initial_value(caplog):
    initial = deque([0], maxlen=2)
    unchanged = copy.copy(initial)

    def build(rows):
        windows = rows.group_by("item").window(tumbling(minutes=1), grace=0)
        return windows.fold(initial, lambda x, o: append(x, o.amount), returns=deque[int])

    run = Run(build)
    run.send("in", *orders(1, 2))
    run.send("in", Order("tea", 3), Order("cup", 4))
    run.finish()
    assert sorted(row["value"] for row in run.read("out")) == [[0, 4], [2, 3]]
    assert (initial, caplog.messages) == (unchanged, [])


@pytest.mark.parametrize(
    ("initial", "returns", "first"),
    [(0, float, 0.0), ([], set[int], set()), ([(1, 2)], list, [(1, 2)]), ({1: 2}, None, {1: 2})],
)
def test_the_annotation_converts_an_initial_value_of_another_class(initial, returns, first):
    seen = []

    def add(total, order):
        seen.append(repr(total))
        return total

    run = Run(lambda rows: rows.group_by("item").fold(initial, add, returns=returns))
    run.results(Order("tea", 1))
    assert seen == [repr(first)]


def test_a_fold_over_a_union_restores_each_class(caplog):
    @dataclass
    class Idle:
        mode: Literal["idle"] = "idle"

    @dataclass
    class Busy(Window):
        mode: Literal["busy"] = "busy"

    def add(state, order):
        state = state if isinstance(state, Busy) else Busy()
        state.recent.append(order.amount)
        return state

    run = Run(lambda rows: rows.group_by("item").fold(Idle(), add, returns=Idle | Busy))
    assert [run.results(order)[0]["recent"] for order in orders(1, 2, 3)] == [[1], [1, 2], [2, 3]]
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


@pytest.mark.parametrize(
    ("initial", "total"), [(UUID(int=0), str(UUID(int=1))), (b"", bytearray(b"a"))]
)
def test_a_total_of_text_fails_if_it_would_come_back_changed(initial, total):
    program = Streams("totals")
    program.stream("numbers", int).group_by(n="value").fold(initial, lambda *_: total).to("out")
    with pytest.raises(FailedRecordError, match="would come back as"):
        program.apply(numbers=[1])


@dataclass
class Item:
    n: object


@dataclass
class Items:
    items: list[Item] = field(default_factory=lambda: [Item(0), Item(0)])
    other: Item | None = None

    def on_record(self, step: str) -> str:
        first = self.items[0]
        first.n += 1
        if step == "twice":
            self.items.append(first)
        elif step == "elsewhere":
            self.other = first
        elif step == "attribute":
            first.more = 1
        elif step == "tuple":
            self.items[1].n = (1,)
        return f"{self} {vars(first)}"


@pytest.mark.parametrize("step", ["twice", "elsewhere", "attribute", "tuple"])
def test_a_list_of_flat_objects_comes_back(step):
    program, model, steps = Streams("items"), Items(), ["", step, "", ""]
    program.stream("steps", str).group_by(key=col("value").is_null()).process(Items).to("out")
    test = TestDriver(program)
    for one in steps:
        test.send("steps", one)
    assert test.read("out") == list(map(model.on_record, steps))

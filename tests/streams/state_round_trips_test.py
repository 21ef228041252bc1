"""A function sees the state that its last call left, or the log says why it cannot."""

from __future__ import annotations

import copy
import functools
import itertools
import math
import re
import threading
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime
from decimal import Decimal
from random import Random
from typing import Any, Literal

import numpy as np
import pydantic
import pytest

from pabal.streams import Failure, Streams, TestDriver, tumbling
from pabal.streams.functions import state_checks
from streams import random_states
from streams.orders import Order, Run, orders
from streams.random_states import NOON, Kind, Point, described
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


def with_plain_numbers(result: str) -> str:
    """Spell whole numbers alike, since those that come back equal need no warning."""
    whole = r"(?:int|float) (-?\d+)(?:\.0)?(?![.\d])|Decimal Decimal\('(\d+)'\)"
    result = result.replace("bool True", "int 1").replace("bool False", "int 0")
    return re.sub(whole, lambda match: f"number {match[1] or match[2]}", result)


def outcome_of(random: Random, step: str, caplog: pytest.LogCaptureFixture) -> str:
    caplog.clear()
    rows = [Order(random.choice("ab"), random.randrange(7)) for _ in range(10)]
    rows += [Order("a", LOOK), Order("b", LOOK)]
    failures: list[Failure] = []
    try:
        if step == "process":
            kind = random_states.structure(random, 2, ["dataclass", "slots", "pydantic"])
        else:
            kind = random_states.kind(random, 2)
        program = program_of(kind, step, failures)
    except (TypeError, pydantic.PydanticUserError):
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
    warnings = [line for line in caplog.messages if "To mend this" in line]
    if failures:
        # Without a warning, only a value that cannot be stored at all may cost a row.
        assert warnings or failures[0].exception == "TypeError", failures[0]
        assert warnings or "in update" not in failures[0].trace.rpartition("Traceback")[2]
        return "failed"
    if step == "fold" and results[0] != wanted[0] and not warnings:
        return "converted"  # The annotation decides the type of the initial value.
    is_changed = list(map(with_plain_numbers, results)) != list(map(with_plain_numbers, wanted))
    assert bool(warnings) == is_changed, (kind.annotation, warnings, results, wanted)
    assert len(set(warnings)) == len(warnings)
    if step == "process":
        one_by_one = TestDriver(program)
        for order in rows:
            one_by_one.send("in", order)
        assert one_by_one.read("out") == results
    caplog.clear()
    program.apply(**{"in": rows})
    assert bool(caplog.messages) == bool(warnings)
    return "warned" if warnings else "equal"


@pytest.mark.parametrize("seed", seeds(1, of=20, first=SEED))
@pytest.mark.parametrize("step", ["process", "fold"])
def test_random_states_equal_those_of_python_or_cause_a_warning(step, seed, caplog, monkeypatch):
    monkeypatch.setattr(state_checks, "FIRST_STATES", 0)  # They would hide a mistake of a form.
    monkeypatch.setattr(state_checks, "SMALL_BYTES", math.inf)  # `apply` then sees every state.
    outcomes = Counter(outcome_of(Random(f"{seed} {n}"), step, caplog) for n in range(100))
    assert min(outcomes["equal"], outcomes["warned"]) >= 10, outcomes
    assert outcomes["converted"] <= 10, outcomes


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
def test_declared_containers_come_back(annotation, factory, change, caplog):
    processor = state_class(annotation, factory, change)
    assert one_by_one(processor) == by_python(processor)
    assert not caplog.messages


@pytest.mark.parametrize(
    ("annotation", "change", "advice"),
    [
        (dict, count, "dict[int, int]"),
        (dict, lambda x, n: x.setdefault("a", (n, n)), "dict[str, tuple[int, ...]]"),
        (dict, lambda x, n: x.setdefault("a", math.nan), "dict[str, float]"),
        (list, lambda x, n: append(x, ("a", n)), "list[tuple]"),
        (list, lambda x, n: append(x, Point(n)), "list[Point]"),
        (list, lambda x, n: append(x, NOON), "list[datetime]"),
        (list, lambda x, n: append(x, (NOON, n)), "list[tuple[datetime, int]]"),
        (set, lambda x, n: x.add((n, n)) or len(x), "set[tuple[int, ...]]"),
    ],
)
def test_the_first_record_names_the_annotation_that_mends_the_state(
    annotation, change, advice, caplog
):
    factory = getattr(annotation, "__origin__", annotation)
    program_with(state_class(annotation, factory, change)).apply(**{"in": orders(1)})
    (warning,) = caplog.messages
    assert f"annotate State.x as {advice};" in f"{warning};"
    mended = state_class(eval(advice), factory, change)  # From the list above.
    assert one_by_one(mended) == by_python(mended)
    assert len(caplog.messages) == 1


SHARED: list[int] = []


@dataclass
class Unannotated:
    calls = 0

    def on_record(self, order):
        self.calls += 1


@dataclass
class SharedByMistake:
    seen = set()  # noqa: RUF012 - the mistake

    def on_record(self, order):
        self.seen.add(order.amount)


class Private(pydantic.BaseModel):
    _calls: int = 0

    def on_record(self, order):
        self._calls += 1


class Stripped(pydantic.BaseModel, str_strip_whitespace=True):
    text: str = ""

    def on_record(self, order):
        self.text += " "


@dataclass
class OwnConstructor:
    calls: int = 0

    def __init__(self):
        self.calls = 0

    def on_record(self, order):
        self.calls += 1


@pytest.mark.parametrize(
    ("processor", "words"),
    [
        (Unannotated, "Unannotated.calls is not a field"),
        (SharedByMistake, "SharedByMistake.seen is a class variable"),
        (Private, "Private._calls is not a field"),
        (Stripped, "Stripped.text comes back with another value"),
        (OwnConstructor, "OwnConstructor cannot be read back"),
        (state_class(list[int], lambda: SHARED, lambda x, n: n), "the default of every other key"),
        (state_class(list[list], lambda: [[]] * 2, lambda x, n: n), "the same object as State.x"),
        (state_class(float, lambda: Decimal(1), max), "in the form in which it comes back"),
        (state_class(datetime, lambda: datetime(2026, 1, 1), lambda x, n: n), "has no time zone"),
        (
            state_class(
                dict[int, int],
                lambda: defaultdict(itertools.count().__next__),
                lambda x, n: x[n],
            ),
            "another default_factory",
        ),
    ],
)
def test_what_no_annotation_mends_is_explained(processor, words, caplog):
    program_with(processor).apply(**{"in": orders(1, 2)})
    (warning,) = caplog.messages
    assert words in warning


def test_attributes_that_the_constructor_makes_again_cause_no_warning(caplog):
    lock = threading.Lock()

    def set_up(self):
        self.pattern, self.lock, self.items = re.compile("a"), lock, self.x

    processor = state_class(list[int], list, append, __post_init__=set_up)
    assert one_by_one(processor) == by_python(processor)
    assert not caplog.messages


def test_only_the_test_driver_gives_up_a_right_result(caplog):
    processor = state_class(dict, dict, count)
    assert program_with(processor).apply(**{"in": orders(*AMOUNTS)})["out"] == by_python(processor)
    test = TestDriver(program_with(processor))
    test.send("in", *orders(*AMOUNTS))
    assert test.read("out") == one_by_one(processor) != by_python(processor)
    assert len(caplog.messages) == 3


def test_each_field_is_reported_once_however_late_it_changes(caplog):
    @dataclass
    class Late:
        pairs: list = field(default_factory=list)
        last: Any = None

        def on_record(self, order: Order) -> None:
            self.pairs = [(order.item, order.amount)]
            self.last = NOON if order.amount == 1234 else None

    program_with(Late).apply(**{"in": orders(*range(1300))})
    assert [re.search(r"Late\.\w+", line)[0] for line in caplog.messages] == [
        "Late.pairs",
        "Late.last",
    ]


@dataclass
class Limited:
    last: Any = None

    def __post_init__(self):
        self.limit = 3


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (lambda state: setattr(state, "last", (1, 2)), "State.last has the type tuple"),
        (lambda state: setattr(state, "limit", 4), "State.limit is not a field"),
        (lambda state: state.seen.add(1), "State.seen is a class variable"),
    ],
)
def test_a_late_change_is_reported_although_no_form_can_judge_the_class(change, words, caplog):
    def on_record(self, order):
        if order.amount == 1200:
            change(self)

    namespace = {"on_record": on_record, "seen": set()}
    processor = make_dataclass("State", [], bases=(Limited,), namespace=namespace)
    program_with(processor).apply(**{"in": orders(*range(1300))})
    (warning,) = caplog.messages
    assert words in warning


def test_a_constructor_does_not_run_for_each_record():
    made = []

    def set_up(self):
        self.limit = 3
        made.append(self)

    processor = state_class(int, int, max, __post_init__=set_up)
    program_with(processor).apply(**{"in": orders(*range(1000))})
    assert len(made) < 50


def test_a_large_state_is_checked_once_in_a_batch(caplog):
    def on_record(self, order):
        self.x = tuple(range(1000)) if order.amount else [*range(1000)]

    processor = state_class(list[int], list, None, on_record=on_record)
    program_with(processor).apply(**{"in": orders(0, 1, 0)})
    assert not caplog.messages  # No call is given a changed copy.
    program_with(processor).apply(**{"in": orders(*[0] * 30, 1)})
    test = TestDriver(program_with(processor))
    test.send("in", *orders(0, 1, 0))
    test.read("out")
    assert ["has the type tuple" in line for line in caplog.messages] == [True, True]


def test_the_factory_of_a_defaultdict_of_numbers_is_not_tried():
    ids = itertools.count()
    processor = state_class(dict[int, int], lambda: defaultdict(ids.__next__), lambda x, n: x[n])
    assert one_by_one(processor) == ["0", "1", "0", "1", "0", "2"]


def test_a_factory_that_cannot_be_compared_stops_no_program():
    def factory():
        return defaultdict(functools.partial(np.mean, np.ones(3)))

    processor = state_class(dict[int, float], factory, lambda x, n: x[n])
    assert one_by_one(processor) == by_python(processor)


def test_a_cluster_warns_once_and_fails_no_row(cluster, caplog):
    rows = [Order(str(number % 7), number) for number in range(100)]
    cluster.create_topic("in", partitions=4).write(rows, key="item")
    program = program_with(state_class(list, list, lambda x, n: len(append(x, (n,)))))
    program.run(cluster, until="end", num_stream_threads=2)
    assert len(cluster.topic("out").read()) == len(rows)
    assert sum("annotate State.x as list[tuple[int, ...]]" in x for x in caplog.messages) == 1


def test_a_function_may_replace_its_deque_with_a_longer_one():
    def on_record(self, order):
        self.recent = deque([*self.recent, order.amount], maxlen=4)
        return sum(self.recent)

    program, state = Streams("shop"), type("Longer", (Window,), {"on_record": on_record})
    program.stream("in", Order).group_by("item").process(dataclass(state), returns=int).to("out")
    test = TestDriver(program)
    test.send("in", *orders(1, 2, 3, 4, 5, 6))
    assert test.read("out") == [1, 3, 6, 10, 14, 18]


def test_a_function_that_drops_the_limit_of_its_deque_is_told_to_change_the_default(caplog):
    def on_record(self, order):
        self.recent = deque([*self.recent, order.amount])
        return sum(self.recent)

    program, state = Streams("shop"), type("Endless", (Window,), {"on_record": on_record})
    program.stream("in", Order).group_by("item").process(dataclass(state), returns=int).to("out")
    test = TestDriver(program)
    test.send("in", *orders(1))
    assert test.read("out") == [1]
    (warning,) = caplog.messages
    assert warning.endswith("as deque[int], with a default of that type that has no maxlen")


def test_a_stored_deque_that_exceeds_its_limit_keeps_its_items_with_a_warning(caplog):
    test = TestDriver(program_with(state_class(deque[int], deque, append)))
    test.send("in", *orders(1, 2, 3, 4))
    test.upgrade(program_with(state_class(deque[int], lambda: deque(maxlen=2), append)))
    test.send("in", *orders(5, 6))
    assert test.read("out")[-1] == "deque([1, 2, 3, 4, 5, 6])"
    (warning,) = caplog.messages
    assert "State.x was stored with more items than the 2 that its default holds" in warning


def test_a_window_starts_with_the_container_of_the_initial_value(caplog):
    initial = deque([0], maxlen=2)
    unchanged = copy.copy(initial)

    def build(rows):
        windows = rows.group_by("item").window(tumbling(minutes=1))
        return windows.fold(initial, lambda x, o: append(x, o.amount), returns=deque[int])

    run = Run(build)
    run.send("in", *orders(1, 2))
    run.send("in", Order("tea", 3), Order("cup", 4))
    run.finish()
    assert sorted(row["value"] for row in run.read("out")) == [[0, 4], [2, 3]]
    assert (initial, caplog.messages) == (unchanged, [])


@pytest.mark.parametrize(
    ("initial", "returns", "words"),
    [
        (0, float, None),
        ([], set[int], None),
        ([(1, 2)], list, "total[...] has the type tuple"),
        ([[0]] * 2, list[list[int]], "is the same object as"),
    ],
)
def test_an_initial_value_is_checked_unless_the_annotation_converts_it(
    initial, returns, words, caplog
):
    run = Run(lambda rows: rows.group_by("item").fold(initial, lambda x, _: x, returns=returns))
    assert len(run.results(Order("tea", 1), Order("cup", 1))) == 2
    assert [words in line for line in caplog.messages] == ([True] if words else [])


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

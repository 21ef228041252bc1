"""Makes state classes at random, and describes their objects in full."""

import copy
import dataclasses
import enum
import math
import uuid
from collections import Counter, OrderedDict, UserList, defaultdict, deque
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from random import Random
from typing import Any, NamedTuple, TypedDict
from zoneinfo import ZoneInfo

import pydantic

NOON = datetime(2026, 7, 1, 12, tzinfo=UTC)


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


class Rank(enum.IntEnum):
    LOW = 0
    HIGH = 1


class Name(str):
    __slots__ = ()


class Stack(list):
    pass


@dataclasses.dataclass(frozen=True)
class Point:
    x: int


@dataclasses.dataclass(frozen=True)
class NamedPoint(Point):
    name: str = "a"


class Kind(NamedTuple):
    """A field: its annotation, its first value, and its next value for a number."""

    annotation: Any
    first: Callable[[], Any]
    update: Callable[[Any, int], Any]


# For each annotation, its usual values and others that users store in such a field.
VALUES: list[tuple[Any, Callable[[int], Any], list[Any]]] = [
    (int, lambda n: n - 3, [True, Rank.HIGH, 2**70]),
    (float, lambda n: [n / 3, math.nan, -math.inf, -0.0][n % 4], [3, Decimal("0.5")]),
    (str, lambda n: ["NaN", "", "é", str(n)][n % 4], [Name("a")]),
    (bool, lambda n: n % 2 == 0, []),
    (bytes, lambda n: bytes([n]), [bytearray(b"a")]),
    (Decimal, lambda n: Decimal(n) / 4, [Decimal("1E+2"), Decimal("-0.0"), 2, "1.5"]),
    (date, lambda n: date(2026, 1, 1 + n), ["2026-01-01"]),
    (time, time, []),
    (timedelta, lambda n: timedelta(days=n, microseconds=-1), []),
    (
        datetime,
        lambda n: NOON + timedelta(hours=n),
        [NOON.replace(tzinfo=None), NOON.astimezone(ZoneInfo("Europe/London"))],
    ),
    (uuid.UUID, lambda n: uuid.UUID(int=n), [str(uuid.UUID(int=1))]),
    (Size, lambda n: list(Size)[n % 2], ["s"]),
    (Point, Point, [NamedPoint(1), {"x": 1}]),
    (tuple[int, ...], lambda n: (n, 1), [[1]]),
    (tuple[float, float], lambda n: (n / 3, math.inf), [[0.5, 1.5], (1, 2)]),
    (tuple[datetime, str], lambda n: (NOON, str(n)), [(NOON.replace(tzinfo=None), "")]),
    (int | float, lambda n: n / 2, [1]),
    (int | str, lambda n: [n, "1"][n % 2], [Rank.LOW]),
    (Any, lambda n: [n, 2**70, None, {"a": [n / 2]}][n % 4], [(1,), {1: 2}, math.inf, NOON]),
]
KEYS = [(str, str), (int, int), (date, lambda n: date(2026, 1, 1 + n)), (str, int), (Any, int)]


def kind(random: Random, depth: int) -> Kind:
    if depth == 0 or random.random() < 0.2:
        made = scalar(random)
    else:
        made = random.choice([sequence, mapping, structure])(random, depth - 1)
    if random.random() < 0.1:
        return made._replace(annotation=Any)
    if random.random() < 0.1 and made.annotation is not Any:

        def update(old, n):
            return None if n == 5 else made.update(made.first() if old is None else old, n)

        return Kind(made.annotation | None, made.first, update)
    return made


def scalar(random: Random) -> Kind:
    annotation, usual, others = random.choice(VALUES)
    other = random.choice(others) if others and random.random() < 0.25 else None

    def update(_, n):
        return usual(n) if other is None or n != 4 else copy.copy(other)

    return Kind(annotation, lambda: usual(0), update)


def sequence(random: Random, depth: int) -> Kind:
    if random.random() < 0.2:
        annotation, usual, _ = random.choice([VALUES[0], VALUES[6], VALUES[12], VALUES[13]])
        cls = random.choice([set, frozenset])
        return Kind(cls[annotation], cls, lambda old, n: old ^ {usual(n)})
    item = kind(random, depth)
    cls, first = random.choice(
        [
            (list, list),
            (list, Stack),
            (Sequence, UserList),
            (deque, deque),
            (deque, lambda: deque(maxlen=2)),
            (list, lambda: deque(maxlen=2)),
        ]
    )
    habit = random.choice(["aliases", "rebuilds", *["appends"] * 6])

    def update(old, n):
        if n == 3 and old and habit == "aliases":
            old.append(old[-1])
        elif n == 3 and habit == "rebuilds":
            return type(old)(old)
        elif n % 2 and old:
            old[-1] = item.update(old[-1], n)
        else:
            old.append(item.update(item.first(), n))
        return old

    return Kind(cls if random.random() < 0.15 else cls[item.annotation], first, update)


def mapping(random: Random, depth: int) -> Kind:
    key_type, key = random.choices(KEYS, [5, 5, 2, 1, 1])[0]
    if random.random() < 0.15:
        return Kind(Counter[key_type], Counter, lambda old, n: old + Counter([key(n % 3)]))
    item = kind(random, depth)
    first = random.choice([dict, OrderedDict, lambda: defaultdict(item.first)])

    def update(old, n):
        old[key(n % 3)] = item.update(old.pop(key(n % 3), item.first()), n)
        return old

    cls = random.choice([dict, Mapping, OrderedDict, defaultdict])
    first = OrderedDict if cls is OrderedDict else first
    return Kind(cls if random.random() < 0.15 else cls[key_type, item.annotation], first, update)


def structure(random: Random, depth: int, styles: Sequence[str] = ()) -> Kind:
    kinds = {name: kind(random, depth) for name in "abc"[: random.randint(1, 3)]}
    style = random.choice(styles or ["dataclass", "slots", "pydantic", "tuple", "dict"])
    annotations = {name: each.annotation for name, each in kinds.items()}
    if style == "tuple":
        cls = NamedTuple("Part", annotations.items())
    elif style == "dict":
        cls = TypedDict("Part", annotations, total=random.random() < 0.5)
    elif style == "pydantic":
        fields = {
            name: (each.annotation, pydantic.Field(default_factory=each.first))
            for name, each in kinds.items()
        }
        cls = pydantic.create_model("Part", **fields)
    else:
        fields = [
            (name, each.annotation, dataclasses.field(default_factory=each.first))
            for name, each in kinds.items()
        ]
        cls = dataclasses.make_dataclass("Part", fields, slots=style == "slots")
    has_extra = style in ("dataclass", "dict") and random.random() < 0.1

    def first():
        is_given = style in ("tuple", "dict")
        return cls(**{name: each.first() for name, each in kinds.items()}) if is_given else cls()

    def update(old, n):
        read = old.get if style == "dict" else lambda name: getattr(old, name)
        new = {name: each.update(read(name), n) for name, each in kinds.items()}
        if style == "tuple":
            return cls(**new)
        for name, value in (new | ({"extra": n} if has_extra and n == 4 else {})).items():
            (type(old).__setitem__ if style == "dict" else setattr)(old, name, value)
        return old

    return Kind(cls, first, update)


def described(value: Any, met: list[object] | None = None) -> str:
    """Return a text that shows all by which a function could tell two states apart."""
    met = [] if met is None else met
    is_frozen = isinstance(value, tuple | frozenset | Point)
    if isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value):
        names = getattr(value, "__dict__", None) or value.__slots__
        parts = sorted((name, getattr(value, name)) for name in names)
    elif isinstance(value, dict):
        is_typed_dict = value.keys() <= {"a", "b", "c", "extra"}
        parts = sorted(value.items()) if is_typed_dict else list(value.items())
    elif isinstance(value, set | frozenset):
        parts = sorted(value, key=repr)
    elif isinstance(value, list | tuple | deque | UserList):
        parts = list(value)
    elif isinstance(value, datetime):
        return f"datetime {value} {value.tzname()}"
    else:
        return f"{type(value).__name__} {value!r}"
    if not is_frozen and (same := [at for at, other in enumerate(met) if other is value]):
        return f"the object {same[0]}"
    met.append(value)
    factory = getattr(value, "default_factory", None)
    details = getattr(value, "maxlen", ""), factory and id(factory)
    return f"{type(value).__name__}{details}({', '.join(described(x, met) for x in parts)})"

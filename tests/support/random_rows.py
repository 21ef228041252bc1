"""Seeded Python values and JSON texts of every kind, for comparing two writers or readers."""

import collections
import dataclasses
import enum
import math
import struct
import types
import typing
import uuid
import zoneinfo
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal

import numpy
import pydantic


class Text(str):
    __slots__ = ()

    def __str__(self):
        return "other"


class Whole(int):
    def __repr__(self):
        return "other"


class Real(float):
    pass


class Reversed(dict):
    def items(self):
        return list(super().items())[::-1]


class Moment(datetime):
    pass


class Size(enum.Enum):
    SMALL = 1
    LARGE = "L"
    SINCE = date(2026, 1, 1)


class Level(enum.IntEnum):
    LOW = 1


class Labelled(str, enum.Enum):  # noqa: UP042 - Its str() is not its value.
    TEA = "tea"

    def __new__(cls, text):
        member = str.__new__(cls, text)
        member._value_ = text.upper()
        return member


@dataclasses.dataclass
class Order:
    id: object
    at: object


class Model(pydantic.BaseModel):
    id: typing.Any
    at: typing.Any


class Pair(typing.NamedTuple):
    id: object
    at: object


LETTERS = 'ab "\\/\b\f\n\r\t\0\x1f\x7f\x80é차\u2028\ufeff\uffff😀'
NAMES = ["id", "at", "a", "b", "차", 'q"', "", "n" * 70, "partition", "offset", "timestamp", "key"]
ZONES = [
    *(None, UTC, timezone(timedelta(hours=-3, seconds=1))),
    *map(zoneinfo.ZoneInfo, ["Asia/Seoul", "Europe/Berlin", "UTC"]),
]
ODD_VALUES = [
    *(math.inf, -math.inf, "\ud800", "a\udfffb", 10**5000, Text("tea"), Whole(7), Real(0.5)),
    *(Reversed(a=1, b=2), Moment(2026, 1, 1), Labelled.TEA, b"tea", time(9), timedelta(0, 1, 5)),
    *({1}, 1j, Order, numpy.int64(3), numpy.float64(0.1), numpy.float32("nan"), Decimal("NaN")),
    *(types.MappingProxyType({"a": 1}), datetime.min.replace(tzinfo=ZONES[3])),
]
ODD_NAMES = [1, -(2**70), 2.5, True, None, (1, 2), Text("a"), Level.LOW, "\ud800", date.min]


def text(dice):
    return "".join(
        dice.choices(dice.choice(["abc", LETTERS]), k=dice.choice([0, 1, 3, 9, 40, 700]))
    )


def whole(dice):
    size = dice.choice([0, 7, 2**31, 2**53, 2**63, 2**64, 10**38, 10**76])
    return dice.choice([1, -1]) * (size + dice.randint(-2, 2))


def real(dice):
    number = struct.unpack("d", dice.randbytes(8))[0]
    short = round(dice.uniform(-1, 1), dice.randint(0, 17)) * 10.0 ** dice.randint(-6, 18)
    edge = dice.choice([0.0, -0.0, 1e-4, 1e9, 1e15, 1e16, 2.0**53, 5e-324])
    near = math.nextafter(edge, dice.choice([0, math.inf]))
    return dice.choice(
        [number if math.isfinite(number) else 0.5, short, round(short, 2), edge, near]
    )


def moment(dice):
    start = datetime(dice.choice([2, 1969, 2026]), 3, 29, tzinfo=dice.choice(ZONES))
    return start + timedelta(0, dice.randrange(10**5), dice.choice([0, 1000, 123456]))


def decimal(dice):
    digits = dice.randrange(10 ** dice.choice([1, 4, 36, 37, 38, 39]))
    return Decimal(f"{dice.choice('+-')}{digits}E{dice.choice([0, 0, -1, -2, -2, -9, 2])}")


PLAIN = [text, whole, real, lambda dice: dice.choice([None, True, False, 1, 1_800_000_000])]
RICH = [
    *(moment, decimal, lambda dice: moment(dice).date(), lambda _: math.nan),
    lambda dice: uuid.UUID(int=dice.getrandbits(128)),
    lambda dice: dice.choice([*Size, Level.LOW]),
]
CLASSES = [Order, Model, Pair, collections.OrderedDict]


def maker(dice, depth=0):
    """Return a function that makes values of one shape, and now and then of another."""
    roll = dice.random() if depth < 3 else 1
    if roll < 0.12:
        usual = fields_maker(dice, depth + 1)
    elif roll < 0.24:
        item, kind = maker(dice, depth + 1), dice.choice([list, list, tuple])

        def usual(dice):
            return kind(item(dice) for _ in range(dice.randrange(4)))
    else:
        usual = dice.choice(PLAIN * 3 + RICH)
    return lambda dice: usual(dice) if dice.random() < 0.9 else dice.choice(PLAIN + RICH)(dice)


def fields_maker(dice, depth=0):
    """Return a function that makes dicts or objects with the fields ``id`` and ``at``."""
    kind = dice.choice([dict] * 5 + CLASSES)
    names = ["id", "at", *(dice.sample(NAMES, dice.randrange(5)) if kind is dict else ())]
    makers = {name: maker(dice, depth) for name in names}
    return lambda dice: kind(**{name: make(dice) for name, make in makers.items()})


def odd_value(dice):
    """Return a value that a shortcut has to leave alone, or to be careful with."""
    roll = dice.random()
    if roll < 0.6:
        return dice.choice(ODD_VALUES)
    if roll < 0.8:
        return {dice.choice(ODD_NAMES): dice.choice([1, date.min]), "1": 2}
    nested = innermost = []
    for _ in range(dice.choice([1, 46, 47, 48, 60, 2000])):
        nested = [nested]
    if roll < 0.85:
        innermost += [nested, nested]
    return nested


def rows(dice, count):
    """Return rows, most of which have one shape."""
    make = fields_maker(dice)
    made = [make(dice) for _ in range(count)]
    for _ in range(dice.choice([0, 0, 1, 3])):
        made[dice.randrange(count)] = dice.choice(
            [
                {"id": 1, "at": 2, "odd": odd_value(dice)},
                {"id": odd_value(dice), "at": 2},
                Order(1, odd_value(dice)),
                {"partition": 0, "offset": 0, "timestamp": 0, "key": 0, "id": 1, "at": 2},
                dice.choice([None, "tea", "7", b"\xff", 7, [1], {}]),
            ]
        )
    return made


NUMBERS = [
    *("0", "-0", "-0.0", "0.0", "0.00", "1.0", "1.50", "0.0001", "0.00001", "1e5", "1E+2", "1e400"),
    *("1e-400", "0.10000000000000001", "9007199254740993.0", "123456789012345.6", "1e+16", "01"),
    *("1.", ".5", "-", "+1", "1e", "NaN", "Infinity", "-Infinity", "9" * 19, "9" * 700, "9" * 5000),
]
PIECES = [
    *("a", "tea", "é", "😀", "\\n", '\\"', "\\\\", "\\/", "\\u0000", "\\u00e9", "\\ud83d\\ude00")
    * 5,
    *(
        "\\ud800",
        "\\ude00",
        "\\ud800\\u0041",
        "\\u12",
        "\\u+123",
        "\\x",
        "\\uFFFD",
        "\\u00gA",
        "\n",
        "\x7f",
        "\ud800",
    ),
]


def json_text(dice, depth=0):
    """Return JSON as other programs write it, which may have a mistake."""

    def string():
        return '"' + "".join(dice.choices(PIECES, k=dice.choice([0, 1, 1, 2, 6]))) + '"'

    roll, space = (
        dice.random() * (0.4 if depth == 0 else 1),
        dice.choice(["", "", "", " ", "\r\n\t"]),
    )
    if depth < 4 and roll < 0.3:
        members = (
            f"{string()}{space}:{json_text(dice, depth + 1)}" for _ in range(dice.randrange(4))
        )
        return "{" + space + ",".join(members) + "}"
    if depth < 4 and roll < 0.38:
        return "[" + ",".join(json_text(dice, depth + 1) for _ in range(dice.randrange(4))) + "]"
    fixed = f"{dice.uniform(-1, 1) * 10 ** dice.randint(-5, 16):.{dice.randint(1, 12)}f}"
    scalars = [string(), dice.choice(NUMBERS), repr(real(dice)), str(whole(dice)), fixed]
    return space + dice.choice([*scalars, dice.choice(["true", "false", "null"])]) + space


def stored_value(dice):
    """Return the value of a record: JSON, damaged JSON, text, other bytes or None."""
    data = json_text(dice).encode(errors="surrogatepass")
    roll, at = dice.random(), dice.randrange(len(data))
    if roll < 0.2:
        noise = dice.choice([dice.randbytes(1), b"", *(bytes([c]) for c in b'{}[],:"\\-.e0 \0')])
        return data[:at] + noise + data[at + dice.randrange(2) :]
    if roll < 0.3:
        depth = dice.choice([47, 48, 49, 5000])
        return dice.choice(
            [
                *(None, b"", data[:at], b"\xef\xbb\xbf" + data, b" " + data, data + b"\0"),
                *(b"[" * depth + b"]" * depth, text(dice).encode(), b"\1" * 20, b"null", b"{}"),
                "{}".encode(dice.choice(["utf-16", "utf-16-le", "utf-32-be"])),
            ]
        )
    return data


def typed(value, levels=100):
    """Return what is equal only for values with the same types, order, digits and signs.

    Python 3.15 parses JSON that is nested deeper than this function could recurse, so it compares
    only the first levels. The core's parser gives up after fewer than these.
    """
    if not levels:
        return type(value).__name__
    if isinstance(value, dict):
        items = [(typed(name), typed(item, levels - 1)) for name, item in value.items()]
        return type(value).__name__, items
    if isinstance(value, list | tuple):
        return type(value).__name__, [typed(item, levels - 1) for item in value]
    return type(value).__name__, repr(value), getattr(value, "text", None)

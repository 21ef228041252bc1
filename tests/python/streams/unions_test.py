"""Several kinds of events in one topic."""

import enum
import json
from collections.abc import Iterator
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Annotated, Literal, TypedDict, Union

import polars
import pydantic
import pytest

from pabal import Producer
from pabal.streams import FailedRecordError, Streams, TestDriver, col, record


@dataclass
class Event:
    user: str


@dataclass
class Click(Event):
    type: Literal["click", "tap"] = "click"
    url: str = "/"
    weight: int | None = 1


@dataclass
class Purchase(Event):
    amount: int
    type: Literal["purchase"] = "purchase"
    weight: int | None = 5


class Color(enum.Enum):
    RED = 1
    BLUE = 2


class Red(TypedDict):
    color: Literal[Color.RED]
    x: int


class Blue(TypedDict):
    color: Literal[Color.BLUE]
    y: list[str]


class Cat(pydantic.BaseModel, extra="forbid"):
    pet: Literal["cat"] = pydantic.Field(alias="Pet")
    lives: int = pydantic.Field(9, gt=0)


class Dog(pydantic.BaseModel):
    pet: Literal["dog"] = pydantic.Field(alias="Pet")
    name: str

    @pydantic.field_validator("name")
    @classmethod
    def louder(cls, name):
        return name + "!"


Pet = Annotated[Cat | Dog, pydantic.Field(discriminator="pet")]
Colored = Union[Red, Blue]  # noqa: UP007
EVENTS = [Click("ann"), Purchase("bob", 3), Click("cy", "tap", "/a", None), Purchase("di", 4)]


def kind(name, **fields):
    return make_dataclass(name, [*fields.items(), ("type", Literal[name], name)])


def program(union=Click | Purchase):
    failures = []
    shop = Streams("shop", on_error=failures.append, dead_letters="dead")
    return shop, shop.stream("events", union), failures


def seen_by(stream):
    seen = []
    stream.peek(seen.append)
    return seen


def test_a_row_has_the_defaults_of_its_class_and_nulls_for_the_others():
    shop, events, _ = program()
    events.to("out")
    records = [
        b'{"type":"click","user":"ann","amount":"not its field"}',
        b'{"amount":3,"user":"bob","type":"purchase","url":"/x"}',
        b'{"type":"tap","user":"cy","weight":null}',
    ]
    assert shop.apply(events=records)["out"] == [
        {"user": "ann", "type": "click", "url": "/", "weight": 1, "amount": None},
        {"user": "bob", "type": "purchase", "url": None, "weight": 5, "amount": 3},
        {"user": "cy", "type": "tap", "url": "/", "weight": None, "amount": None},
    ]


@pytest.mark.parametrize(
    ("union", "objects"),
    [
        (Click | Purchase, EVENTS),
        (Colored, [Blue(color=Color.BLUE, y=["a"]), Red(color=Color.RED, x=1)]),
    ],
)
def test_functions_get_the_right_class_and_the_output_can_be_read_again(union, objects):
    shop, events, failures = program(union)
    first, second = seen_by(events), seen_by(shop.stream("out", union))
    events.to("out")
    test = TestDriver(shop)
    test.send("events", *objects)
    test.read("out")
    assert (first, second, failures) == (objects, objects, [])


def test_models_are_validated_once_and_may_forbid_other_fields():
    shop, pets, failures = program(Pet)
    seen, again = seen_by(pets), seen_by(shop.stream("out", Pet).of_type(Cat))
    pets.to("out")
    pets.of_type(Dog).select("name").to("names")
    test = TestDriver(shop)
    test.send("events", {"Pet": "dog", "name": "rex"}, Cat(Pet="cat"), {"Pet": "cat", "lives": 0})
    test.send("events", b'{"Pet":"cat","name":"tom"}')
    assert test.read("names") == [{"name": "rex!"}]
    assert seen == [Dog(Pet="dog", name="rex"), Cat(Pet="cat")]
    assert again == [Cat(Pet="cat")]
    assert [each.offset for each in failures] == [2, 3]


@pytest.mark.parametrize(
    ("bad", "words"),
    [
        (b'{"type":"view","user":"x"}', ["type", '"purchase"', "view"]),
        (b'{"user":"x"}', ["type"]),
        (b'{"type":"purchase","user":"x"}', ["Purchase", "amount"]),
        (b'{"type":"purchase","user":"x","amount":null}', ["Purchase", "amount"]),
        (b'{"type":"click","user":"x","url":7}', ["Click", "url"]),
        (b"{oops", ["JSON"]),
        (None, ["without a value"]),
    ],
)
def test_a_bad_record_fails_once_and_goes_no_further(bad, words):
    shop, events, failures = program()
    seen = seen_by(events)
    events.of_type(Click).select("user").to("clicks")
    test = TestDriver(shop)
    test.send("events", *EVENTS[:2], bad, *EVENTS[2:])
    assert test.read("clicks") == [{"user": "ann"}, {"user": "cy"}]
    assert (seen, test.read("dead")) == (EVENTS, [bad])
    [failure] = failures
    assert all(word in str(failure) for word in words), failure


def test_of_type_gives_the_stream_of_that_class():
    shop, events, _ = program()
    clicks = events.of_type(Click)
    assert repr(clicks) == repr(Streams("x").stream("events", Click))
    seen = seen_by(clicks)
    shop.apply(events=EVENTS)
    assert seen == EVENTS[::2]
    with pytest.raises(TypeError, match=r"takes classes of Click \| Purchase, not Event"):
        events.of_type(Event)
    with pytest.raises(TypeError, match="declare the union again"):
        events.with_columns(n=1).of_type(Click)


def test_stored_rows_get_the_default_of_a_new_field():
    def version(cls):
        shop, events, _ = program(cls | Purchase)
        events.of_type(cls).table("last")
        return shop

    old = kind("a", n=int)
    new = make_dataclass("a", [("m", int, field(default=7))], bases=(old,))
    test = TestDriver(version(old))
    test.send("events", old(1), key="k")
    test.upgrade(version(new))
    assert test.table("last").get("k")["m"] == 7


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (7, "7"),
        (2**62 + 1, 0.1),
        (b"\xff", "/w=="),
        (Decimal("1.10"), datetime(2026, 1, 1, 0, 0, 0, 1, UTC)),
        (Event("x"), True),
        (float("inf"), "null"),
    ],
)
def test_a_field_keeps_the_type_that_it_has_in_each_class(one, other):
    a, b = kind("a", id=type(one)), kind("b", id=type(other))
    shop, events, failures = program(a | b | Click)
    assert events.of_type(b).schema == Streams("x").stream("t", b).schema
    events.to("out")
    both, only = seen_by(events.of_type(a | b)), seen_by(events.of_type(a))
    again = seen_by(shop.stream("out", a | b | Click))
    objects = [a(one), b(other), Click("ann")]
    shop.apply(events=objects)
    assert repr((again, both, only, failures)) == repr((objects, objects[:2], objects[:1], []))


@pytest.mark.parametrize(
    ("union", "message"),
    [
        (Event | Red, r'such as type: Literal\["event"\] in Event and'),
        (kind("a") | kind("a", n=int), "'type' can be \"a\" in several"),
        (kind("a") | make_dataclass("b", [("type", str)]), "not a Literal in all"),
        (kind("a") | make_dataclass("b", [("type", Literal["b"] | None)]), "may be missing"),
        (Annotated[Cat | Dog, pydantic.Discriminator(len)], "not a function"),
        (Red | pydantic.create_model("M", color=(Literal[Color.BLUE], ...)), "from str and Enum"),
        (Annotated[Cat | Dog, pydantic.AfterValidator(id)], "move them into its classes"),
        (Annotated[Click | Purchase, pydantic.Field(discriminator="user")], "user: Literal"),
    ],
)
def test_classes_that_cannot_be_told_apart_are_refused(union, message):
    with pytest.raises(TypeError, match=message):
        program(union)


def swapped(event: Click | Purchase) -> Click | Purchase | None:
    if event.user == "di":
        return Event("di")
    if isinstance(event, Purchase):
        return Click(event.user)
    return Purchase(event.user, 1) if event.weight else None


@pytest.mark.parametrize("processes", [0, 1])
def test_a_function_returns_a_union(processes):
    shop, events, failures = program()
    seen = seen_by(events.map(swapped, processes=processes))
    shop.apply(events=EVENTS)
    assert seen == [Purchase("ann", 1), Click("bob")]
    assert ["expected Click | Purchase" in each.message for each in failures] == [True]


def test_functions_with_state_take_and_return_unions():
    @dataclass
    class Echo:
        n: int = 0

        def on_record(self, event: Click | Purchase) -> Iterator[Click] | Purchase:
            return event

    def latest(_: Click | Purchase, event: Click | Purchase) -> Click | Purchase:
        return event

    shop, events, failures = program()
    echoed = seen_by(events.group_by(record.key).process(Echo))
    folded = seen_by(events.group_by(record.key).fold(Click(""), latest).typed(Click | Purchase))
    test = TestDriver(shop)
    for event in EVENTS:
        test.send("events", event, key="k")
    test.finish()
    assert (echoed, folded, failures) == (EVENTS, EVENTS, [])


def test_the_annotation_of_a_parameter_may_be_a_base_a_member_or_the_union():
    def of_base(event: Event) -> str:
        return type(event).__name__

    def of_member(event: Click) -> str:
        return event.url

    def of_union(event: Click | Purchase) -> str:
        return type(event).__name__

    shop, events, failures = program()
    events.map(of_base).to("base")
    events.filter(col("type") != "purchase").map(of_member).to("filtered")
    events.map(of_member).to("member")
    events.with_columns(n=1).map(of_union).to("union")
    results = shop.apply(events=EVENTS)
    assert results["base"] == results["union"] == ["Click", "Purchase"] * 2
    assert results["filtered"] == results["member"] == ["/", "/a"]
    assert [each.offset for each in failures] == [1, 3]


def test_rows_that_enter_a_union_from_columns_are_checked():
    def emptied(batch: polars.DataFrame) -> polars.DataFrame:
        return batch.with_columns(amount=polars.when(polars.col("amount") > 3).then("amount"))

    shop, events, failures = program()
    wider = events.with_columns(n=1).typed(Click | Purchase)
    batched = seen_by(wider.map_batches(emptied).of_type(Purchase))
    nulls = events.with_columns(amount=col("amount").cast(str).str.slice(9).cast(int, strict=False))
    declared = seen_by(nulls.typed(Click | Purchase))
    shop.apply(events=EVENTS)
    assert (batched, declared) == (EVENTS[3:], EVENTS[::2])
    assert sorted(each.offset for each in failures) == [1, 1, 3]


def test_a_frame_may_lack_columns_that_have_defaults():
    shop, events, _ = program()
    seen = seen_by(events)
    columns = {"type": ["click", "purchase"], "user": ["ann", "bob"], "amount": [None, 3]}
    shop.apply(events=polars.DataFrame(columns))
    assert seen == EVENTS[:2]


def test_a_deserializer_returns_any_of_the_classes():
    shop = Streams("shop")
    seen = seen_by(shop.stream("events", Click | Purchase, value_deserializer=json.loads))
    shop.apply(events=[b'{"type":"click","user":"ann"}'])
    assert seen == EVENTS[:1]


def test_a_key_of_a_table_changes_its_kind():
    shop = Streams("shop")
    seen = seen_by(shop.table("events", Click | Purchase).to_stream())
    test = TestDriver(shop)
    for event in EVENTS[:2]:
        test.send("events", event, key="k")
    assert test.table("events").get("k")["url"] is None
    test.send("events", None, key="k")
    assert (test.table("events").get("k"), seen) == (None, EVENTS[:2])


def test_a_table_of_one_kind_loses_a_key_that_changes_it():
    shop = Streams("shop")
    shop.table("events", Click | Purchase).of_type(Click).table("clicks")
    test = TestDriver(shop)
    test.send("events", EVENTS[0], key="k")
    assert test.table("clicks")["k"]["url"] == "/"
    test.send("events", EVENTS[1], key="k")
    assert test.table("clicks").get("k") is None


def test_a_program_on_a_cluster(cluster):
    cluster.create_topic("events", partitions=1)
    with Producer(cluster.bootstrap_servers) as producer:
        for value in (b'{"type":"click","user":"ann"}', b'{"type":"purchase","user":"bob"}'):
            producer.send("events", value).result()
    shop, events, failures = program()
    seen = seen_by(events)
    with pytest.raises(FailedRecordError, match="field 'amount'"):
        shop.run(cluster, until="end")
    assert (seen, [each.offset for each in failures]) == (EVENTS[:1], [1])

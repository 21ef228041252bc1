"""The rules of a class hold wherever it is named, once, whether or not a function follows."""

import enum
import json
import pickle
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Annotated, Any, Literal
from uuid import UUID, uuid4

import polars
import pydantic
import pytest

import pabal
from pabal._rows.row_types import row_type
from pabal.streams import col

Cents = Annotated[int, pydantic.Field(lt=100), pydantic.AfterValidator(lambda n: n * 100)]


class Tier(enum.Enum):
    GOLD = "gold"


class Rights(enum.Flag):
    READ = 1
    WRITE = 2


class Model(pydantic.BaseModel):
    amount: int = pydantic.Field(lt=100)

    @pydantic.field_validator("amount")
    @classmethod
    def in_cents(cls, amount: int) -> int:
        return amount * 100


@pydantic.dataclasses.dataclass
class ValidatedDataclass:
    amount: Cents


@dataclass
class Annotations:
    amount: Cents


@dataclass
class PostInit:
    amount: int

    def __post_init__(self) -> None:
        if self.amount >= 100:
            raise ValueError("too much")
        self.amount *= 100


@dataclass
class Plain:
    amount: int


IN_CENTS = pytest.mark.parametrize("cls", [Model, ValidatedDataclass, Annotations, PostInit])
AMOUNTS = [{"amount": 5}, {"amount": 100}]


def program() -> pabal.Streams:
    return pabal.Streams("app", dead_letters="dead")


def results(app: pabal.Streams, rows: list[Any]) -> list[Any]:
    return list(app.apply({"in": [json.dumps(row).encode() for row in rows]})["out"])


def amount_of(cls: type) -> Any:
    def amount(row: Any) -> int:
        assert type(row) is cls
        return int(row.amount)

    amount.__annotations__["row"] = cls
    return amount


@pytest.mark.parametrize(
    ("annotation", "good", "bad"),
    [
        (Tier, "gold", "tin"),
        (Literal[1, 2], 1, 3),
        (list[Literal["a"]], ["a"], ["b"]),
        (UUID, str(UUID(int=1)), "tin"),
        (date, "2026-01-31", "2026-02-31"),
        (Decimal, "1.50", "tin"),
        (Rights, 3, 4),
        (int | str, "a", 1.5),
        (dict[str, int], {"a": 1}, {"a": "one"}),
        (dict[str, Plain], {"a": {"amount": 1}}, {"a": {}}),
        (dict[str, Model], {"a": {"amount": 1}}, {"a": {"amount": 100}}),
        (pydantic.PositiveInt | None, None, 0),
        (list[pydantic.PositiveInt], [1], [0]),
        (pydantic.HttpUrl, "https://example.com/", "tin"),
        (pydantic.AwareDatetime, "2026-01-01T00:00:00Z", "2026-01-01T00:00:00"),
        (Model, {"amount": 1}, {"amount": 100}),
    ],
)
@pytest.mark.parametrize("is_model", [False, True])
def test_a_record_must_fit(annotation: Any, good: object, bad: object, is_model: bool) -> None:
    model = pydantic.create_model("Row", n=(int, ...), x=(annotation, ...))
    cls = model if is_model else make_dataclass("Row", [("n", int), ("x", annotation)])
    app = program()
    app.stream("in", cls).select("n").to("out")
    assert results(app, [{"n": 1, "x": good}, {"n": 2, "x": bad}]) == [{"n": 1}]


def test_a_model_gets_what_pydantic_reads() -> None:
    class Click(pydantic.BaseModel, extra="forbid"):
        at: datetime = pydantic.Field(alias="@timestamp")
        count: int = pydantic.Field(validation_alias=pydantic.AliasPath("counts", 0))

    record = {"@timestamp": 1767225600.5, "counts": ["42"]}
    seen: list[Click] = []
    app = program()
    app.stream("in", Click).peek(seen.append).to("out")
    results(app, [record, {**record, "other": 1}])
    assert seen == [Click.model_validate_json(json.dumps(record))]


@IN_CENTS
def test_a_validator_runs_once_at_the_source(cls: type) -> None:
    app = program()
    rows = app.stream("in", cls)
    rows.select("amount").to("bare")
    rows.peek(amount_of(cls)).with_columns(n=1).typed(cls).map(amount_of(cls)).to("out")
    rows.with_columns(n=1).map(amount_of(cls)).to("direct")
    found = app.apply({"in": AMOUNTS})
    assert (found["bare"], found["out"], found["direct"]) == ([{"amount": 500}], [500], [500])


@IN_CENTS
def test_typed_applies_the_rules_and_keeps_other_columns(cls: type) -> None:
    app = program()
    app.stream("in", Plain).with_columns(n=col("amount")).typed(cls).peek(amount_of(cls)).to("out")
    assert results(app, AMOUNTS) == [{"amount": 500, "n": 5}]


@IN_CENTS
def test_a_parameter_applies_the_rules(cls: type) -> None:
    app = program()
    app.stream("in", Plain).map(amount_of(cls)).to("out")
    assert results(app, AMOUNTS) == [500]


@pytest.mark.parametrize("cls", [Model, ValidatedDataclass, PostInit])
def test_results_that_are_dicts_or_tables_pass_the_rules(cls: type) -> None:
    def same(batch: polars.DataFrame) -> polars.DataFrame:
        return batch

    app = program()
    rows = app.stream("in", Plain)
    rows.map(vars, returns=cls).map(amount_of(cls)).to("out")
    rows.map_batches(same, returns=cls).map_batches(same).to("batches")
    found = app.apply({"in": AMOUNTS})
    assert (found["out"], found["batches"]) == ([500], [{"amount": 500}])


def test_a_nested_model_is_validated_once_after_a_join_and_in_a_fold() -> None:
    class Marks(pydantic.BaseModel):
        marks: list[int]

        @pydantic.model_validator(mode="after")
        def add_one(self) -> Marks:
            self.marks.append(1)
            return self

    class Outer(pydantic.BaseModel):
        inner: Marks

    def keep(total: Marks, row: Outer) -> Marks:
        return Marks.model_construct(marks=total.marks + row.inner.marks)

    app = program()
    rows = app.stream("in", make_dataclass("Id", [("id", str)]))
    joined = rows.join(app.table("marks", Outer), on="id")
    joined.group_by("id").fold(Marks(marks=[]), keep).to("out")
    marks = [{"id": "a", "inner": {"marks": [7]}}]
    found = app.apply({"in": [{"id": "a"}] * 2, "marks": marks}, key={"marks": "id"})
    assert found["out"][0]["marks"] == [1, 7, 1, 7, 1]


def test_typed_checks_choices() -> None:
    app = program()
    rows = app.stream("in", make_dataclass("Row", [("tier", str)]))
    rows.typed(make_dataclass("Member", [("tier", Tier)])).to("out")
    assert results(app, [{"tier": "gold"}, {"tier": "tin"}]) == [{"tier": "gold"}]


def test_a_class_that_would_repeat_a_validator_is_refused() -> None:
    class More(Model):
        n: pydantic.PositiveInt

    with pytest.raises(TypeError, match=r"in_cents.*must not run twice"):
        program().stream("in", Model).with_columns(n=1).typed(More)


def test_defaults_may_differ_from_call_to_call() -> None:
    @dataclass
    class Event:
        id: UUID = field(default_factory=uuid4)
        day: date = field(default_factory=lambda: datetime.now(UTC).date())

    app = program()
    app.stream("in", Event).select("id").to("out")
    assert len({row["id"] for row in results(app, [{}, {}, {"id": None}])}) == 2
    assert [each.default_json for each in row_type(Event).schema] == [None, None]


def test_attributes_that_are_not_fields_are_set() -> None:
    @dataclass
    class Doubled:
        amount: int

        def __post_init__(self) -> None:
            self.twice = 2 * self.amount

    app = program()
    app.stream("in", Doubled).map(lambda row: row.twice, returns=int).to("out")
    assert results(app, AMOUNTS) == [10, 200]


def test_bytes_of_a_model_are_base64() -> None:
    app = program()
    app.stream("in", pydantic.create_model("Row", n=(int, ...), data=(bytes, ...))).to("out")
    assert results(app, [{"n": 1, "data": "/w=="}]) == [{"n": 1, "data": b"\xff"}]


def test_the_engine_reads_what_it_can_check() -> None:
    plain = make_dataclass("Row", [("a", Tier), ("b", UUID), ("c", dict), ("d", Decimal)])
    assert row_type(plain).reader is None
    assert row_type(pydantic.create_model("Row", name=(str, "none"))).reader is None


def test_a_worker_process_does_not_validate_again() -> None:
    rows = pickle.loads(pickle.dumps(row_type(Model)))
    assert rows.decode([b'{"amount": 500}']) == [Model(amount=5)]

"""Checks that state goes on when classes gain fields, and when texts become types of their own."""

from dataclasses import dataclass, make_dataclass
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

import pytest

from pabal.streams import (
    FailedRecordError,
    IncompatibleProgramError,
    Streams,
    TestDriver,
    col,
)


@dataclass
class Address:
    city: str


@dataclass
class LongerAddress:
    floor: int = 1
    city: str = ""
    zip: str | None = None


@dataclass
class Customer:
    address: Address


@dataclass
class RankedCustomer:
    address: LongerAddress
    tier: str | None = "basic"


def row_of(**fields: Any) -> Any:
    return make_dataclass("Row", list(fields.items()))


def joining(kind: Any) -> Streams:
    shop = Streams("shop")
    orders = shop.stream("orders", str).select(customer="value")
    orders.join(shop.table("customers", kind), on="customer", how="left").to("out")
    return shop


def grouping(kind: Any) -> Streams:
    shop = Streams("shop")
    rows = shop.stream("rows", row_of(k=kind, n=int))
    rows.group_by("k").agg(n=col("n").sum()).table("sums")
    return shop


def test_stored_rows_get_the_defaults_of_new_fields() -> None:
    test = TestDriver(joining(Customer))
    test.send("customers", {"address": {"city": "Ulm"}}, key="ann")
    changes = "; ".join(map(str, test.upgrade(joining(RankedCustomer))))
    assert "tier gets its default, address.floor gets its default, address.zip starts" in changes
    test.upgrade(joining(RankedCustomer))
    test.send("customers", {"address": {"city": "Rom"}, "tier": None}, key="ben")
    test.send("orders", "ann", "ben", "cyd")
    test.finish()
    assert [(row["address"], row["tier"]) for row in test.read("out")] == [
        ({"floor": 1, "city": "Ulm", "zip": None}, "basic"),
        ({"floor": 1, "city": "Rom", "zip": None}, None),
        (None, None),
    ]


def test_decimal_keys_that_were_texts_keep_their_groups() -> None:
    test = TestDriver(grouping(str), partitions=4)
    test.send("rows", {"k": "9.50", "n": 1})
    test.upgrade(grouping(Decimal))
    test.upgrade(grouping(Decimal))
    test.send("rows", {"k": "9.50", "n": 2})
    assert test.table("sums")[Decimal("9.50")] == {"n": 3}


def test_keys_with_an_unusual_spelling_are_refused() -> None:
    test = TestDriver(grouping(str))
    test.send("rows", {"k": str(UUID(int=255)).upper(), "n": 1})
    with pytest.raises(IncompatibleProgramError, match="no row would find the stored key"):
        test.upgrade(grouping(UUID))


def test_a_stored_text_that_is_no_date_is_reported() -> None:
    test = TestDriver(joining(row_of(born=str)))
    test.send("customers", {"born": "nonsense"}, key="ann")
    test.upgrade(joining(row_of(born=date)))
    with pytest.raises(FailedRecordError, match=r"nonsense.*an earlier version stored"):
        test.send("orders", "ann")
        test.finish()


def test_seconds_are_not_taken_for_milliseconds() -> None:
    shop = Streams("shop")
    shop.stream("clicks", row_of(at=datetime)).select(year=col("at").dt.year()).to("out")
    test = TestDriver(shop)
    test.send("clicks", b'{"at": 1000}')
    assert test.read("out") == [{"year": 1970}]
    with pytest.raises(FailedRecordError, match="looks like seconds"):
        test.send("clicks", b'{"at": 1767225600.5}')

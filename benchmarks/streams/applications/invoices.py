"""The function that all Python systems call for each record."""

from typing import TypedDict


class Order(TypedDict):
    id: int
    customer: str
    item: str
    cups: int
    amount: int
    paid: bool
    note: str


class Invoice(TypedDict):
    id: int
    text: str
    total: int


def invoice(order: Order) -> Invoice:
    return {
        "id": order["id"],
        "text": order["item"].upper(),
        "total": order["amount"] * order["cups"],
    }

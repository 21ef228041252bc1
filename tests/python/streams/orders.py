"""Rows and functions for the tests of functions. Worker processes import this module."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pabal.streams import Context, Failure, Stream, Streams, TestDriver


@dataclass
class Order:
    item: str
    amount: int


@dataclass
class Invoice:
    item: str
    total: float


class Run(TestDriver):
    """A test of the steps that ``build`` puts between the topics "in" and "out"."""

    def __init__(
        self, build: Callable[[Stream[Any]], Any], kind: type = Order, **source: Any
    ) -> None:
        self.failures: list[Failure] = []
        program = Streams("shop", on_error=self.failures.append)
        build(program.stream("in", kind, **source)).to("out")
        super().__init__(program, now="2026-01-01T10:00")

    def results(self, *values: object) -> list[Any]:
        """Send the values as one batch, and return the results."""
        self.send("in", *values)
        return self.read("out")

    def reasons(self) -> list[tuple[int, str, str, str]]:
        """Return offset, field, class and message of each failure."""
        return [(each.offset, each.field, each.exception, each.message) for each in self.failures]


def orders(*amounts: int) -> list[Order]:
    return [Order("tea", amount) for amount in amounts]


def place(order: Order, context: Context) -> str:
    return f"{os.getpid()} {context.offset} {6 // order.amount}"


def die_of_13(order: Order) -> int:
    if order.amount == 13:
        os.kill(os.getpid(), signal.SIGKILL)
    return order.amount


def exit_once(mark: str) -> str:
    if not Path(mark).exists():
        Path(mark).touch()
        raise SystemExit(3)
    return "survived"

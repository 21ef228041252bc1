"""Turns the tests of a guide into fixtures of any scope, and gives each of them two topics."""

import asyncio
import inspect
import unittest
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

import pytest

import pabal
from pabal._testing.options import EARLIER_MARKERS


def rearrange(page: dict[str, Any], scope: str) -> None:
    """Replace each test among the globals of a page."""
    for name, example in list(page.items()):
        if name.startswith("Test"):  # It has a fixture already, whose scopes are tested apart.
            del page[name]
        elif name.startswith("test_"):
            page[f"Test_{name}"] = _in_fixture(page.pop(name), scope)
        elif inspect.isclass(example) and issubclass(example, unittest.TestCase):
            (case,) = unittest.defaultTestLoader.loadTestsFromTestCase(page.pop(name))
            page[f"Test{name}"] = _in_fixture(case.debug, scope)


def _in_fixture(example: Callable[..., Any], scope: str) -> type:
    given = getattr(example, "pytestmark", [])
    marks = {EARLIER_MARKERS.get(mark.name, mark.name): mark for mark in given}
    names = list(inspect.signature(example).parameters)

    class Suite:
        # The others concern the body of a test, or fixtures that last for one test only.
        pytestmark = marks.get("pabal_cluster", [])

        @pytest.fixture(scope=scope)
        def turns(self, pabal_cluster: pabal.Cluster, pabal_application_factory: Any) -> int:
            with ExitStack() as stack:
                wider = _WiderFixtures(pabal_cluster, pabal_application_factory, marks, stack)
                turns = [
                    {name: getattr(wider, name) for name in names}
                    for _ in range(2 if "pabal_topic" in names else 1)
                ]
                for arguments in turns:
                    pabal_cluster.clear_requests()
                    if inspect.iscoroutine(result := example(**arguments)):
                        asyncio.run(result)
            for group in pabal_cluster.groups():  # Even `fresh` keeps those of a wider fixture.
                pabal_cluster.group(group).delete()
            return len(turns)

        def test_it(self, turns: int) -> None:
            assert turns

    return Suite


class _WiderFixtures:
    """What a wider fixture writes in place of the fixtures of a single test."""

    def __init__(
        self, cluster: pabal.Cluster, start: Any, marks: dict[str, pytest.Mark], stack: ExitStack
    ) -> None:
        self.pabal_cluster = cluster
        self._start = start
        self._options = {name: mark.kwargs for name, mark in marks.items()}
        self._stack = stack

    @property
    def pabal_topic(self) -> pabal.Topic:
        options = self._options.get("pabal_topic", {})
        return self.pabal_cluster.create_topic(f"topic-{uuid.uuid4()}", **options)

    @property
    def pabal_secure_cluster(self) -> pabal.Cluster:
        security = pabal.Security(users=["alice"], **self._options["pabal_secure_cluster"])
        return self._stack.enter_context(pabal.Cluster(security=security))

    def pabal_topic_factory(self, name: str) -> pabal.Topic | _TwoInputs:
        if name == "orders":
            return _TwoInputs(self.pabal_cluster)
        return self.pabal_cluster.create_topic(name, replace=True)

    def pabal_application(self, *arguments: object, **options: object) -> object:
        return self._stack.enter_context(self._start(*arguments, **options))


class _TwoInputs:
    """Writes the first order to one topic, and the others to a second one."""

    def __init__(self, cluster: pabal.Cluster) -> None:
        self._cluster = cluster
        self._orders = cluster.create_topic("orders", replace=True)
        self._refills = cluster.create_topic("refills", replace=True)

    def write(self, values: list[object]) -> None:
        self._orders.write(values[:1])
        for group in self._cluster.groups():  # A running service keeps the order of its output.
            self._cluster.group(group).wait_until_committed()
        self._refills.write(values[1:])

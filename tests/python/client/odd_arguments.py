"""Calls the public functions of the package with odd arguments.

It runs as a process of its own, because a crash must not end the tests.

    odd_arguments.py BOOTSTRAP_SERVERS SEED
"""

from __future__ import annotations

import asyncio
import datetime
import decimal
import faulthandler
import inspect
import random
import sys
import time
import warnings
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pabal
from pabal import _core, data_files
from pabal._client.client_config import ADMIN, CONSUMER, PRODUCER
from pabal._client.serializing import serializers
from pabal._protocol import record_codec

# Short timeouts for calls that wait.
QUICK = {"request_timeout_ms": 200, "default_api_timeout_ms": 300}
# Calls that end the object, or that wait for something that never happens.
LEFT_OUT = {"close", "__iter__", "flush", "kill", "stop", "pause", "restart", "start", "advance"}
LEFT_OUT |= {"add_broker", "add_controller", "remove_controller", "controller", "metrics"}
# Errors of pybind11. They mean that the package did not check an argument itself.
UNCHECKED = ("incompatible function arguments", "Unable to cast Python instance")
# Private functions of the extension, for which such errors are allowed.
PRIVATE = {"murmur2", "crc32c", "inflate", "RecordMetadata", "DeliveryFuture", "Record"}
# Errors that always mean a bug in the package.
FAULTS = (SystemError, AssertionError, NameError, RecursionError, MemoryError)
# Assertions for users' tests, whose job is to raise an AssertionError.
ASSERTIONS = ("Topic.wait_for", "Topic.assert_count", "Group.wait_until_")


class Awkward:
    """Raises an error from every special method."""

    def __len__(self) -> int:
        raise ZeroDivisionError("no length")

    def __str__(self) -> str:
        raise ZeroDivisionError("no text")

    def __iter__(self) -> Any:
        raise ZeroDivisionError("no items")

    __repr__ = __str__


class Lying:
    """Has the method of an Arrow stream, but returns no stream."""

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        return "no capsule"


def values() -> list[Any]:
    loop: list[Any] = []
    loop.append(loop)
    return [
        *(None, True, False, 0, 1, -1, 2**31, -(2**31) - 1, 2**63, -(2**63) - 1, 2**200),
        *(0.5, -0.0, 1e308, float("nan"), float("inf"), float("-inf"), 1j),
        *("", "odd", "\0", "\ud800", "no such thing", "x" * 70_000, "odd,odd", ".", "*"),
        *(b"", b"\0\xff", b"v" * 70_000, bytearray(b"v"), memoryview(b"abcdef")[::2]),
        *([], [None], [[]], loop, (), ("odd", 0), ("odd", -1), ("odd", 2**40), (b"odd", 0)),
        *([("odd", 0)], [("odd", 1, 5)], [("odd", 0), None], {("odd", 0): 0}, {("odd", 0): -5}),
        *({("odd", 0): "x"}, {"odd": 1}, {None: None}, {"retention.ms": object()}, {1, 2}),
        *(object(), Awkward(), Lying(), print, int, range(3), iter("abc"), Ellipsis),
        *(datetime.datetime.min, datetime.datetime.max, datetime.timedelta.max),
        *(datetime.timedelta(-1), decimal.Decimal("NaN"), pabal.TopicPartition("odd", 0)),
        *([b"v"] * 3, [b"v", 7], [object()], [("h", b"v")], [("h", 7)], [(None, None)], "a:1"),
    ]


class Caller:
    """Calls functions with random arguments, and counts the errors."""

    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)
        self.values = values()
        self.ends: Counter[str] = Counter()

    def call(self, function: Callable[..., Any], what: str, **fixed: Any) -> Any:
        try:
            parameters = list(inspect.signature(function).parameters.values())
        except (TypeError, ValueError):
            parameters = []
        positional, named = [], dict(fixed)
        for one in parameters:
            given = one.default is one.empty or self.dice.random() < 0.5
            if one.name == "timeout":
                named["timeout"] = self.dice.choice([0, 0.05, -1, float("nan"), "x", None])
                if named["timeout"] is None:
                    named["timeout"] = 0.05
            elif one.name in named or not given:
                continue
            elif one.kind is one.VAR_POSITIONAL:
                positional += self.dice.choices(self.values, k=self.dice.randrange(3))
            elif one.kind is one.VAR_KEYWORD:
                continue
            elif one.kind is one.KEYWORD_ONLY:
                named[one.name] = self.dice.choice(self.values)
            else:
                named_ones = one.kind is one.POSITIONAL_OR_KEYWORD and one.default is not one.empty
                if named_ones:
                    named[one.name] = self.dice.choice(self.values)
                else:
                    positional.append(self.dice.choice(self.values))
        return self.guarded(lambda: function(*positional, **named), what)

    def guarded(self, function: Callable[[], Any], what: str) -> Any:
        # If the call hangs, show all threads.
        faulthandler.dump_traceback_later(60, exit=True)
        try:
            result = function()
            self.ends["taken"] += 1
            return result
        except FAULTS as error:
            if isinstance(error, AssertionError) and what.startswith(ASSERTIONS):
                return None
            raise SystemExit(f"{what}: {type(error).__name__}: {error}") from error
        except Exception as error:
            if what.split()[0] not in PRIVATE and any(words in str(error) for words in UNCHECKED):
                raise SystemExit(f"{what}: {str(error)[:500]}") from error
            self.ends[type(error).__name__] += 1
            return None
        finally:
            faulthandler.cancel_dump_traceback_later()


def methods(instance: object) -> list[tuple[str, Callable[..., Any]]]:
    found = []
    for name in dir(instance):
        if name in LEFT_OUT or (name.startswith("_") and name != "__arrow_c_stream__"):
            continue
        if isinstance(getattr(type(instance), name, None), property):
            continue  # It takes no arguments.
        value = getattr(instance, name, None)
        if callable(value):
            found.append((f"{type(instance).__name__}.{name}", value))
    return found


def constructions(caller: Caller, servers: str) -> None:
    """Create clients with odd values of every setting."""
    for kind, settings in (
        (pabal.Producer, PRODUCER),
        (pabal.Consumer, CONSUMER),
        (pabal.Admin, ADMIN),
    ):
        for name in settings:
            for value in caller.dice.sample(caller.values, 12):
                made = caller.guarded(
                    lambda kind=kind, name=name, value=value: kind(
                        bootstrap_servers=servers, **{name: value}
                    ),
                    f"{kind.__name__}({name})",
                )
                if made is not None:
                    made.close()
        for value in caller.values:
            made = caller.guarded(
                lambda kind=kind, value=value: kind(bootstrap_servers=value), kind.__name__
            )
            if made is not None:
                made.close()


def uses(caller: Caller, servers: str) -> None:
    """Call the methods of all clients."""
    producer = pabal.Producer(
        servers, max_block_ms=200, request_timeout_ms=200, delivery_timeout_ms=500, retries=1
    )
    alone = pabal.Consumer("odd", bootstrap_servers=servers, **QUICK)
    member = pabal.Consumer("odd", bootstrap_servers=servers, group="odd", **QUICK)
    admin = pabal.Admin(servers, **QUICK)
    future = producer.send("odd", b"v")
    record = _core.Record if hasattr(_core, "Record") else None
    loose: list[tuple[str, Callable[..., Any]]] = [
        ("murmur2", _core.murmur2),
        ("crc32c", _core.crc32c),
        ("inflate", _core.inflate),
        ("RecordMetadata", _core.RecordMetadata),
        ("DeliveryFuture", _core.DeliveryFuture),
        ("Record", record or object),
        *[(name, getattr(serializers, name)) for name in serializers.__all__],
        *[(name, getattr(data_files, name)) for name in data_files.__all__],
        ("Cursor", record_codec.Cursor),
        ("spread", pabal.explore.spread),
    ]
    targets = [
        *methods(producer),
        *methods(alone),
        *methods(member),
        *methods(admin),
        *methods(future),
        *loose,
    ]
    for _ in range(6000):
        what, function = caller.dice.choice(targets)
        result = caller.call(function, what)
        if inspect.iscoroutine(result):
            result.close()
        elif what in ("spread", "read_batches", "offset_index", "time_index"):
            caller.guarded(lambda result=result: list(result or ()), what)
    for one in (producer, alone, member, admin):
        caller.guarded(one.close, "close")
    for what, function in targets:
        caller.call(function, f"{what} after close")


def clusters(caller: Caller) -> None:
    """Create clusters, and call the methods of one and its parts."""
    for name in ("brokers", "isolation", "data_dir", "config", "timeout"):
        for value in caller.values:
            # These values are valid, and would start a cluster.
            if name == "brokers" and isinstance(value, int) and value > 0:
                continue
            if name == "data_dir" and (value is None or isinstance(value, str | Path)):
                continue
            made = caller.guarded(
                lambda name=name, value=value: pabal.Cluster(**{name: value}), f"Cluster({name})"
            )
            if made is not None:
                made.close()
    with pabal.Cluster(brokers=2) as cluster:
        topic = cluster.create_topic("odd", partitions=2)
        targets = [
            *methods(cluster),
            *methods(cluster.broker(0)),
            *methods(topic),
            *methods(topic.partition(0)),
            *methods(cluster.group("odd")),
        ]
        for _ in range(400):
            what, function = caller.dice.choice(targets)
            result = caller.call(function, what)
            if isinstance(result, pabal.Producer | pabal.Consumer | pabal.Admin):
                caller.guarded(result.close, f"close of {what}")
            cluster.heal()
        advance = cluster.clock.advance
        for value in caller.values:
            if isinstance(value, int | float) and value > 60:
                continue  # The clock would advance, which takes a while.
            caller.guarded(lambda value=value: advance(value), "Clock.advance")
            for unit in ("days", "hours", "minutes"):
                if value not in (1, 0.5):
                    caller.guarded(
                        lambda unit=unit, value=value: advance(**{unit: value}), "Clock.advance"
                    )
        for name in ("pause", "resume", "stop", "start", "restart", "kill"):
            caller.call(getattr(cluster.broker(1), name), f"Broker.{name}")
    for what, function in targets:
        caller.call(function, f"{what} after close")


async def awaited(caller: Caller, servers: str) -> None:
    """Call the methods of the asyncio clients."""
    admin = pabal.aio.Admin(servers, **QUICK)
    producer = pabal.aio.Producer(servers, max_block_ms=200, delivery_timeout_ms=500)
    consumer = pabal.aio.Consumer("odd", bootstrap_servers=servers, **QUICK)
    targets = [*methods(admin), *methods(producer), *methods(consumer)]
    for _ in range(1000):
        what, function = caller.dice.choice(targets)
        result = caller.call(function, what)
        if inspect.isawaitable(result):
            try:
                await asyncio.wait_for(asyncio.ensure_future(result), 5)
            except FAULTS as error:
                raise SystemExit(f"{what}: {type(error).__name__}: {error}") from error
            except Exception as error:
                if any(words in str(error) for words in UNCHECKED):
                    raise SystemExit(f"{what}: {str(error)[:500]}") from error
                caller.ends[type(error).__name__] += 1
    for one in (admin, producer, consumer):
        await one.close()


def timed(what: str, began: float) -> float:
    now = time.monotonic()
    print(f"{what}: {now - began:.1f} s")
    return now


def main() -> None:
    servers, seed = sys.argv[1], int(sys.argv[2])
    faulthandler.enable()
    warnings.simplefilter("ignore")
    caller = Caller(seed)
    at = time.monotonic()
    constructions(caller, servers)
    at = timed("constructions", at)
    uses(caller, servers)
    at = timed("uses", at)
    clusters(caller)
    at = timed("clusters", at)
    asyncio.run(awaited(caller, servers))
    timed("awaited", at)
    print(sum(caller.ends.values()), "calls:", dict(caller.ends.most_common()))


if __name__ == "__main__":
    main()

"""The objects that have threads, and calls of their public methods with plausible arguments.

The methods are taken from the classes, so new ones join by themselves. A required parameter gets
its argument by its name; one that `Scene.arguments` does not know gets None.
"""

import asyncio
import contextlib
import inspect
import itertools
import threading
import time
from collections.abc import Iterator
from functools import cache

import pabal
from pabal._base.real_time import retry
from pabal.streams import col

PROTOCOLS = ("__repr__", "__iter__", "__enter__", "__aenter__")
# These start HTTP services, or load libraries that the sanitizers cannot look into.
LEFT_OUT = ("console", "registry", "worker", "plot", "to_", "scan_polars")


@cache
def members_of(kind: type) -> list[str]:
    """Return the public methods and properties of a class."""
    names = (name for name in dir(kind) if not name.startswith("_") or name in PROTOCOLS)
    return [name for name in names if not name.startswith(LEFT_OUT)]


def slowly(value=None):
    """Model a user's slow callback. Its sleep lets other threads run during a native call."""
    time.sleep(0.001)
    return value


class Scene:
    """A cluster with records. Its clients and calls wait for brokers for ``timeout`` seconds."""

    def __init__(self, dice, timeout, **options):
        self._dice, self._timeout = dice, timeout
        self._loop = None
        self.cluster = cluster = pabal.Cluster(timeout=300, **options)
        self._orders = cluster.create_topic("orders", partitions=2, timeout=300)
        self._orders.write([f"tea {number % 7}" for number in range(200)])
        self._latest_consumer = None
        self.makers = {
            "cluster": lambda: cluster,
            "broker": lambda: dice.choice(cluster.brokers),
            "clock": lambda: cluster.clock,
            "topic": lambda: self._orders,
            "group": lambda: cluster.group("kitchen"),
            "connected": lambda: pabal.Cluster.connect(cluster.bootstrap_servers),
            "admin": lambda: cluster.admin(**self._limits("default_api")),
            "producer": lambda: self._producer(cluster),
            "transactions": lambda: self._producer(cluster, transactional_id="billing"),
            "consumer": lambda: self._consumer(cluster),
            "member": lambda: self._consumer(cluster, group="kitchen"),
            "queue": lambda: self._queue(cluster),
            "program": self._program,
            "running": lambda: self._program().start(**self._limits("default_api")),
            "aio admin": lambda: self._in_loop(cluster.aio.admin),
            "aio producer": lambda: self._in_loop(self._producer, cluster.aio),
            "aio member": lambda: self._in_loop(self._consumer, cluster.aio, group="bar"),
            "aio queue": lambda: self._in_loop(self._queue, cluster.aio),
        }

    def make(self, role):
        """Return a new object. On a busy machine, its short time-outs may need several tries."""
        passing = (pabal.errors.PabalError, TimeoutError)
        return retry(lambda _: self.makers[role](), passing, f"no {role} was made", 200)

    def _limits(self, *names):
        return {f"{name}_timeout_ms": max(self._timeout, 2) * 1000 for name in names}

    def _producer(self, source, **options):
        buffer_memory = self._dice.choice([1 << 20, 32 << 20])
        return source.producer(buffer_memory=buffer_memory, **options)

    def _consumer(self, source, **options):
        if "group" in options:
            options["group_protocol"] = self._dice.choice(["consumer", "classic"])
        consumer = source.consumer(
            "orders",
            since="earliest",
            value_deserializer=self._dice.choice([None, slowly]),
            **self._limits("default_api"),
            **options,
        )
        self._latest_consumer = consumer
        return consumer

    def _queue(self, source):
        return source.queue("orders", group="mail", since="earliest", tries=2, dead_letters=True)

    def _program(self):
        program = self.cluster.streams("shop")
        drinks = program.stream("orders", str).map(slowly, returns=str)
        drinks.group_by("value").agg(cups=col("value").len()).table("cups")
        return program

    def arguments(self, dice):
        """Return an argument for each name of a parameter."""
        partition = pabal.TopicPartition("orders", dice.randrange(2))
        broker_id = dice.choice(self.cluster.brokers).id
        return {
            **dict.fromkeys(["topic", "topics"], "orders"),
            **dict.fromkeys(["group", "group_id"], "kitchen"),
            **dict.fromkeys(["function", "action", "do"], slowly),
            **dict.fromkeys(["key", "value"], "tea 1"),
            **dict.fromkeys(["values", "data"], ["tea"] * dice.choice([1, 300])),
            **dict.fromkeys(["offset", "index", "moment"], 0),
            **dict.fromkeys(["count", "records", "total"], 3),
            "name": dice.choice(["orders", "bills", "cups"]),
            "id": "shop",
            "partition": partition,
            "partitions": [partition],
            "moments": {partition: 0},
            "offsets": {partition: 0},
            "before": {partition: 1},
            "to": "earliest",
            "resource": "topic",
            "group_ids": ["kitchen"],
            "transactional_id": "billing",
            "transactional_ids": ["billing"],
            "consumer": self._latest_consumer,
            "broker_id": broker_id,
            "one": [broker_id],
            "other": [broker.id for broker in self.cluster.brokers if broker.id != broker_id],
            "request": dice.choice(["Produce", "Fetch", "Metadata", "OffsetCommit"]),
            "error": "UnknownServerError",
            "duration": dice.choice([0.01, 7200]),
            "condition": lambda: False,
            "reason": "out of tea",
            "user": "alice",
            **dict.fromkeys(["source", "bootstrap_servers"], self.cluster.bootstrap_servers),
        }

    def call(self, target, name, dice):
        """Use one member of an object, and return the result."""
        if type(target).__module__.endswith("aio"):
            return self._in_loop(self._call, target, name, dice)
        return self._call(target, name, dice)

    def _call(self, target, name, dice):
        if name == "__enter__":
            with target:
                return None
        if name == "__aenter__":
            return _enter_and_exit(target)
        member = getattr(target, name)
        if not inspect.isroutine(member):
            return member
        result = self._invoke(member, dice)
        return list(itertools.islice(result, 20)) if isinstance(result, Iterator) else result

    def _invoke(self, method, dice):
        try:
            parameters = inspect.signature(method).parameters.values()
        except ValueError:  # A native method.
            return method()
        known, positional, named = self.arguments(dice), [], {}
        for parameter in parameters:
            name, is_optional = parameter.name, parameter.default is not parameter.empty
            if name == "timeout":
                named[name] = self._timeout
            elif parameter.kind is parameter.VAR_KEYWORD:
                named |= self._further_options(parameter.annotation)
            elif parameter.kind is parameter.VAR_POSITIONAL:
                positional += [known[name]] if name == "topics" else []
            elif not is_optional and parameter.kind is not parameter.KEYWORD_ONLY:
                positional.append(known.get(name))
            elif not is_optional or name in ("value", "duration"):
                named[name] = known.get(name)
        return method(*positional, **named)

    def _further_options(self, annotation):
        if "ReadOptions" in str(annotation):
            return {"timeout": self._timeout}
        return self._limits("default_api") if "StreamsSettings" in str(annotation) else {}

    def _in_loop(self, function, *arguments, **options):
        """Call a function in the scene's event loop, and await its result if that is possible."""
        if self._loop is None:
            loop = asyncio.new_event_loop()
            threading.Thread(target=_serve, args=[loop], daemon=True).start()
            self._loop = loop

        async def call():
            result = function(*arguments, **options)
            return await result if inspect.iscoroutine(result) else result

        return asyncio.run_coroutine_threadsafe(call(), self._loop).result()

    def end(self, target):
        """Close or stop an object, if it has such a method."""
        if name := next((name for name in ("close", "stop") if hasattr(type(target), name)), None):
            with contextlib.suppress(Exception):
                self.call(target, name, self._dice)

    def close(self):
        self.cluster.close()
        if self._loop is not None:
            self._loop.call_soon_threadsafe(self._loop.stop)


async def _enter_and_exit(target):
    async with target:
        pass


def _serve(loop):
    with contextlib.closing(loop):
        loop.run_forever()

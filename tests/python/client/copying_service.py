"""A service that copies a topic, as a user might write it. `copying_service_test.py` runs it.

Its plan, in JSON, says how it is written, how it misbehaves, and how and when it ends.
"""

import asyncio
import json
import os
import random
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack, suppress
from typing import Any

import pabal
from pabal import aio


class WorkError(Exception):
    """The planned failure."""


class Service:
    """One run. Its ending strikes in the middle of a record, or from a timer at any point."""

    def __init__(self, plan: dict[str, Any]) -> None:
        self.plan = plan
        self.random = random.Random(plan["seed"])
        self.seen: set[bytes] = set()
        self.consumer: Any = None
        self.cancel: Any = None

    def clients(self, module: Any) -> tuple[Any, list[Any]]:
        """Return the producer, and the clients that a ``with`` closes, in its order."""
        plan = self.plan
        self.consumer = module.Consumer(plan["servers"], plan["source"], **plan["consumer"])
        producer = module.Producer(plan["servers"], linger_ms=plan["linger_ms"], client_id="copier")
        by_name = {"consumer": self.consumer, "producer": producer}
        return producer, [by_name[name] for name in plan["with"]]

    def end(self, *_: object) -> None:
        """Handle SIGTERM."""
        match self.plan["ending"]:
            case "exit":
                sys.exit(0)
            case "exception":
                raise WorkError
            case "interrupt":
                signal.raise_signal(signal.SIGINT)
            case "kill":
                os.kill(os.getpid(), signal.SIGKILL)
            case "stop":
                self.consumer.stop()
            case "close and exit":
                self.consumer.close()
                sys.exit(0)
            case "close in a thread":
                threading.Thread(target=self.consumer.close).start()
            case "cancel":
                self.cancel()

    def before_work(self, record: pabal.Record) -> float:
        """Pause, resume or end, and return how long the work takes."""
        is_new = record.value not in self.seen  # An earlier copy would hide the loss of a repeat.
        self.seen.add(record.value)
        if is_new and len(self.seen) == self.plan["records"]:
            if self.plan["delay"] is None:
                self.end()
            else:
                threading.Timer(self.plan["delay"], os.kill, (os.getpid(), signal.SIGTERM)).start()
        with suppress(RuntimeError):  # A thread has closed the consumer.
            if self.random.random() < 0.1:
                self.consumer.pause(self.consumer.assignment())
                self.consumer.resume(self.consumer.paused())
        return self.random.choice([0, 0, 0.001, 0.01])

    def step_back(self, record: pabal.Record) -> tuple[tuple[str, int], int] | None:
        """Sometimes return a seek that repeats records."""
        if self.plan["ending"] == "close in a thread" or self.random.random() > 0.03:
            return None
        return (record.topic, record.partition), max(0, record.offset - 2)

    def records(self) -> Iterator[pabal.Record]:
        """Yield the records by a loop, or by polls."""
        if not self.plan["polls"]:
            yield from self.consumer
        while not getattr(self.consumer, "is_stopped", False):
            yield from self.consumer.poll(1, max_records=20)

    def run_plain(self) -> None:
        """Copy with the blocking clients."""
        self.producer, closed = self.clients(pabal)
        with ExitStack() as stack:
            for client in closed:
                stack.enter_context(client)
            for record in self.records():
                time.sleep(self.before_work(record))
                self.producer.send(self.plan["target"], record.value)
                if seek := self.step_back(record):
                    self.consumer.seek(*seek)

    def run_in_transactions(self) -> None:
        """Copy exactly once, and print what the producer says of each batch."""
        plan = self.plan
        self.consumer = pabal.Consumer(plan["servers"], plan["source"], **plan["consumer"])
        producer = pabal.Producer(plan["servers"], transactional_id=plan["source"])
        with self.consumer, producer:
            while records := self.consumer.poll(60, max_records=3):
                values = [record.value.decode() for record in records]
                producer.begin_transaction()
                try:
                    for record in records:
                        self.before_work(record)
                        producer.send(plan["target"], record.value)
                    producer.send_offsets(self.consumer)
                    producer.commit_transaction()
                except BaseException:
                    try:
                        producer.abort_transaction()
                        print(json.dumps(dict.fromkeys(values, False)))
                    except pabal.errors.InvalidTxnStateError, RuntimeError:
                        print(json.dumps(dict.fromkeys(values, True)))
                    raise

    async def run_awaited(self) -> None:
        """Copy with asyncio, in one task or in several that share the consumer."""
        self.producer, closed = self.clients(aio)
        main, loop = asyncio.current_task(), asyncio.get_running_loop()
        assert main is not None

        def cancel_again_and_again() -> None:
            main.cancel()
            loop.call_later(self.random.uniform(0, 0.02), cancel_again_and_again)

        async def copy() -> None:
            async for record in self.consumer:
                await asyncio.sleep(self.before_work(record))
                await self.producer.send(self.plan["target"], record.value)
                if self.plan["tasks"] == 1 and (seek := self.step_back(record)):
                    await self.consumer.seek(*seek)

        self.cancel = lambda: loop.call_soon_threadsafe(cancel_again_and_again)
        loop.add_signal_handler(signal.SIGTERM, self.end)
        async with AsyncExitStack() as stack:
            for client in closed:
                await stack.enter_async_context(client)
            await asyncio.gather(*(copy() for _ in range(self.plan["tasks"])))


if __name__ == "__main__":
    service = Service(json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, service.end)
    if service.plan.get("is_transactional"):
        service.run_in_transactions()
    elif service.plan["tasks"]:
        asyncio.run(service.run_awaited())
    else:
        service.run_plain()

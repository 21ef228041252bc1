"""The clients for asyncio: the same settings and records, and calls that are awaited.

>>> import asyncio, pabal
>>> from pabal import aio
>>> async def main(servers):
...     async with aio.Producer(servers) as producer:
...         sent = await producer.send("orders", b"tea")
...         print((await sent).offset)
...     async with aio.Consumer(
...         "orders", bootstrap_servers=servers, since="earliest"
...     ) as consumer:
...         async for record in consumer:
...             return record.value
>>> with pabal.Cluster() as cluster:
...     asyncio.run(main(cluster.bootstrap_servers))
0
b'tea'
"""

from __future__ import annotations

import functools
from typing import Unpack

from pabal._base.local_clusters import Address
from pabal._client.consuming.aio import Consumer
from pabal._client.producing.aio import Producer
from pabal._queues.aio import Queue
from pabal.admin._aio import Admin
lazy from pabal.connect._aio import Worker
lazy from pabal.streams import Streams, StreamsSettings
lazy from pabal.streams._live.aio import AsyncRunning

__all__ = ["Admin", "Consumer", "Producer", "Queue", "Worker", "start"]


def start(
    program: Streams,
    bootstrap_servers: Address | None = None,
    **settings: Unpack[StreamsSettings],
) -> AsyncRunning:
    """`pabal.Streams.start` for asyncio. Await the result, or use it in ``async with``.

    The program still runs on threads of its own, not in the event loop.

    Examples
    --------
    >>> import asyncio, pabal
    >>> shop = pabal.Streams("shop")
    >>> _ = shop.table("prices", float)
    >>> _ = producer.send("prices", b"2.5", key=b"tea").result()
    >>> async def main():
    ...     async with start(shop, cluster) as running:
    ...         await running.wait_until_caught_up()
    ...         return await running.table("prices")["tea"]
    >>> asyncio.run(main())
    {'value': 2.5}
    """
    return AsyncRunning(functools.partial(program.start, bootstrap_servers, **settings))

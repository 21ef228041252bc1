"""Runs a stream program after gevent has replaced threads, locks and sockets."""

from gevent import monkey

monkey.patch_all()

import asyncio  # noqa: E402
import logging  # noqa: E402
import urllib.request  # noqa: E402
from collections import Counter  # noqa: E402

import gevent  # noqa: E402

import pabal  # noqa: E402
from pabal.streams import col  # noqa: E402


def shout(drink):
    gevent.sleep(0.001)  # This thread now has a hub of its own.
    logging.getLogger("shop").warning("serving %s", drink)
    return drink.upper()


async def whisper(drink):
    await asyncio.sleep(0.001)
    return await asyncio.to_thread(drink.lower)


shop = pabal.Streams("shop")
drinks = shop.stream("drinks", str)
drinks.map(shout, returns=str).to("loud")
drinks.group_by("value").agg(cups=col("value").len()).table("cups")

quiet = pabal.Streams("quiet")
quiet.stream("drinks", str).map_async(whisper, returns=str).to("quiet")
busy = pabal.Streams("busy")
busy.stream("drinks", str).map(len, returns=int, processes=2).to("sizes")

with pabal.Cluster() as cluster:
    topic = cluster.create_topic("drinks", partitions=2)
    with shop.start(cluster, num_stream_threads=2) as running:
        waiting = gevent.spawn(running.wait)
        gevent.spawn(topic.write, ["Tea", "Mate", "Tea"]).get()
        running.wait_until_caught_up()
        with urllib.request.urlopen(f"{running.url}/metrics") as response:
            print(response.status, running.table("cups")["Tea"])
    waiting.get()
    print(sorted(cluster.topic("loud").read().values))
    for partition in 0, 1:
        topic.write(["Chai"] * 500, partition=partition)
    quiet.run(cluster, until="end", num_stream_threads=2)
    print(sorted(Counter(cluster.topic("quiet").read().values).items()))
    print(gevent.get_hub().threadpool.apply(quiet.apply, [{"drinks": ["Tea"]}]))
    try:
        busy.start(cluster)
    except RuntimeError as error:
        print(error)

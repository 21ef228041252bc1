"""Uses pabal again and again, each time in a fork in which a later call of a function fails.

The arguments are the function, the number of calls that fail in a row, and the distance between the
calls that are tried. ``refusing_system.cc`` must be preloaded. It prints how each use ended.
"""

import ctypes
import faulthandler
import itertools
import os
import signal
import sys
import threading

from pabal import Cluster, Consumer, Producer, errors

NOTHING_REFUSED = 77
# Without a cache, a coordinator that has restarted reads the store.
CONFIG = {"offsets.topic.num.partitions": 1, "pabal.coordinator.cache.bytes": 0}
system = ctypes.CDLL(None)


def use(patience: float) -> None:
    with Cluster(config=CONFIG, timeout=patience) as cluster:
        cluster.create_topic("t", timeout=patience)
        producer = Producer(cluster.bootstrap_servers, max_block_ms=patience * 1000)
        try:
            called = threading.Event()
            delivery = producer.send("t", b"x")
            delivery.add_done_callback(lambda _: called.set())
            delivery.result(patience)
            called.wait()
        finally:
            producer.close(0)
        Consumer(bootstrap_servers=cluster.bootstrap_servers).close()
        with cluster.admin(default_api_timeout_ms=patience * 1000) as admin:
            admin.alter_group_offsets("g", {("t", 0): 1})
        cluster.broker(0).restart(timeout=patience)
        with cluster.admin(default_api_timeout_ms=patience * 1000) as admin:
            assert admin.list_group_offsets("g") == {("t", 0): 1}


def use_with_refusal(function: str, granted: int, refused: int) -> int:
    faulthandler.register(signal.SIGALRM, chain=True)
    signal.alarm(120)
    system.refuse(function.encode(), ctypes.c_long(granted), ctypes.c_long(refused))
    try:
        # A broker without its files stays unusable, so its clients wait until their time-out.
        use(patience=2 if function.startswith("open") else 30)
        outcome = "worked"
    except (OSError, RuntimeError, errors.PabalError) as error:
        outcome = repr(error)
    has_refused = system.stop_refusing()
    print(granted, outcome, flush=True)
    assert not signal.pthread_sigmask(signal.SIG_BLOCK, [])
    with Cluster() as cluster:
        cluster.create_topic("t")
    return 0 if has_refused else NOTHING_REFUSED


if __name__ == "__main__":
    for granted in itertools.count(step=int(sys.argv[3])):
        if (child := os.fork()) == 0:
            os._exit(use_with_refusal(sys.argv[1], granted, int(sys.argv[2])))
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if status == NOTHING_REFUSED:
            break
        assert status == 0, f"the process ended with {status} after {granted} granted calls"

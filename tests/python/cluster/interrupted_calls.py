"""Presses Ctrl-C in each public method of some objects, while all brokers are paused.

The calls may wait for an hour, so a call that ignores the signal hangs.

    interrupted_calls.py ROLE...
"""

import contextlib
import faulthandler
import logging
import random
import signal
import sys
import warnings

from public_calls import Scene, members_of

HANG_SECONDS = 120
ENDINGS = ("close", "stop", "__enter__")


def is_interrupted(call) -> bool:
    """Return whether the call was still waiting when Ctrl-C came.

    The signal is repeated, because Python drops an exception that it raises within a finalizer.
    """
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.05, 3)
        with contextlib.suppress(Exception):
            call()
        signal.setitimer(signal.ITIMER_REAL, 0)
    except KeyboardInterrupt:
        signal.setitimer(signal.ITIMER_REAL, 0)
        return True
    return False


def paused_scene(dice, role):
    scene = Scene(dice, timeout=3600, brokers=3, config={"offsets.topic.num.partitions": 1})
    target = scene.make(role)
    if role in ("member", "queue"):  # Members have to leave their groups.
        assert target.poll(timeout=HANG_SECONDS)
    for broker in scene.cluster.brokers:
        broker.pause()
    return scene, target


def discard(scene, target) -> None:
    for broker in scene.cluster.brokers:
        broker.kill()
    is_interrupted(lambda: scene.end(target))
    scene.close()


def interrupt_members(role: str) -> None:
    dice = random.Random(0)
    scene, target = paused_scene(dice, role)
    for name in members_of(type(target)):
        faulthandler.dump_traceback_later(HANG_SECONDS, exit=True)
        if is_interrupted(lambda: scene.call(target, name, dice)):  # noqa: B023 - called at once
            print(f"{role}.{name}", flush=True)
        if name in ENDINGS or not all(broker.is_paused for broker in scene.cluster.brokers):
            discard(scene, target)
            scene, target = paused_scene(dice, role)
    discard(scene, target)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGALRM, lambda *_: signal.raise_signal(signal.SIGINT))
    warnings.simplefilter("ignore")
    logging.disable()
    for role in sys.argv[1:]:
        interrupt_members(role)

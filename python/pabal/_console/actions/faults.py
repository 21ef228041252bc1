"""The faults of a cluster in the console's own process."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

from pabal._console.actions.action import Action, Outcome, action
from pabal._console.fault_recorder import Clicks
from pabal._console.local_cluster import Breakable, can_join
from pabal._console.source import Source
from pabal.errors import PabalError

__all__ = [
    "MOST_MINUTES",
    "add_broker",
    "advance_clock",
    "cut",
    "delay",
    "forget_clicks",
    "heal",
    "kill",
    "pause",
    "resume_broker",
    "start",
    "start_all",
    "stop",
]

MOST_MINUTES = 1440  # Brokers work through a jump, and other clicks wait meanwhile.


@contextmanager
def _clicked(source: Source, what: Action, **arguments: object) -> Iterator[Breakable]:
    assert source.cluster is not None
    python = what.python(arguments)
    with source.kept(Clicks).recording(python) if source.records_clicks else nullcontext():
        yield source.cluster


def _check_majority(cluster: Breakable, *brokers: int) -> None:
    """Without one, a start would wait for half a minute and fail."""
    if not can_join(cluster, *brokers):
        raise PabalError(
            "a broker starts only if it reaches a majority of the controllers; "
            "first start or resume the others, or press Heal"
        )


@action("{cluster}.broker({broker}).kill()", is_fault=True)
def kill(source: Source, broker: int) -> str:
    """End a broker as SIGKILL does."""
    with _clicked(source, kill, broker=broker) as cluster:
        cluster.broker(broker).kill()
    return f"Killed broker {broker}."


@action("{cluster}.broker({broker}).stop()", is_fault=True)
def stop(source: Source, broker: int) -> str:
    """Shut a broker down cleanly."""
    with _clicked(source, stop, broker=broker) as cluster:
        cluster.broker(broker).stop()
    return f"Stopped broker {broker}."


@action("{cluster}.broker({broker}).start()", is_fault=True)
def start(source: Source, broker: int) -> str:
    """Start a broker again."""
    with _clicked(source, start, broker=broker) as cluster:
        _check_majority(cluster, cluster.broker(broker).id)
        cluster.broker(broker).start()
    return f"Started broker {broker}."


@action("{cluster}.start()", is_fault=True)
def start_all(source: Source) -> str:
    """Start all brokers that are down, at once."""
    with _clicked(source, start_all) as cluster:
        _check_majority(cluster, *(one.id for one in cluster.brokers if not one.is_running))
        cluster.start()
    return "Started all brokers at once, because one alone would have had no majority."


@action("{cluster}.broker({broker}).pause()", is_fault=True)
def pause(source: Source, broker: int) -> str:
    """Suspend a broker as SIGSTOP does."""
    with _clicked(source, pause, broker=broker) as cluster:
        cluster.broker(broker).pause()
    return f"Paused broker {broker}. The others notice that when its session ends."


@action("{cluster}.broker({broker}).resume()", is_fault=True)
def resume_broker(source: Source, broker: int) -> str:
    """Let a paused broker continue."""
    with _clicked(source, resume_broker, broker=broker) as cluster:
        cluster.broker(broker).resume()
    return f"Resumed broker {broker}."


@action("{cluster}.partition([{broker}], {others})", is_fault=True)
def cut(source: Source, broker: int) -> Outcome:
    """Cut the network between a broker and all others."""
    assert source.cluster is not None
    others = [one.id for one in source.cluster.brokers if one.id != broker]
    with _clicked(source, cut, broker=broker, others=others) as cluster:
        cluster.partition([broker], others)
    python = cut.python({"broker": broker, "others": others}, source)
    return Outcome(f"Cut broker {broker} off from the others. Clients still reach it.", python)


@action("{cluster}.delay({seconds})", is_fault=True)
def delay(source: Source, seconds: float) -> str:
    """Delay the traffic between all brokers."""
    with _clicked(source, delay, seconds=seconds) as cluster:
        cluster.delay(seconds)
    return f"Traffic between brokers is now delayed by {seconds:g} s."


@action("{cluster}.heal()", is_fault=True)
def heal(source: Source) -> str:
    """End all cuts, delays and faults of requests."""
    with _clicked(source, heal) as cluster:
        cluster.heal()
    return "Ended all cuts, delays and faults of requests."


@action("{cluster}.clock.advance(minutes={minutes})", is_fault=True)
def advance_clock(source: Source, minutes: float) -> str:
    """Move the brokers' clock forward."""
    if minutes > MOST_MINUTES:
        raise ValueError(f"advance the clock by at most {MOST_MINUTES} minutes at a time")
    with _clicked(source, advance_clock, minutes=minutes) as cluster:
        cluster.clock.advance(minutes=minutes)
    return f"The brokers' clock has jumped by {minutes:g} min."


@action("{cluster}.add_broker(rack={rack})", is_fault=True)
def add_broker(source: Source, rack: str | None = None) -> str:
    """Start another broker."""
    with _clicked(source, add_broker, rack=rack) as cluster:
        _check_majority(cluster, cluster.brokers[-1].id + 1)
        added = cluster.add_broker(rack=rack)
    return f"Added broker {added.id}. cluster.balance() gives it replicas."


@action("", is_fault=True)
def forget_clicks(source: Source) -> str:
    """Begin a new test."""
    source.kept(Clicks).forget()
    return "The test begins anew with the next click."

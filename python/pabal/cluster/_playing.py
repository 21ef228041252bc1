"""Starts the player of `pabal.Topic.play`, and ties it to its cluster."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import Any, NamedTuple, Self

from pabal._base.arguments import flag
from pabal._client.producing.producer import Producer
from pabal._host import ending
from pabal._protocol.positions import OTHER_UNITS
from pabal.cluster._backend import Backend
from pabal.tables._options import FileOptions
from pabal.tables._playing.outlets import Outlet, PabalOutlet, outlet_of
from pabal.tables._playing.player import Player, checked_pace
from pabal.tables._playing.records import encoded, repeated
from pabal.tables._writing.chunks import Recipe
from pabal.tables._writing.key_check import KeyCheck

__all__ = ["Pace", "play"]

_CLIENT_ID = "pabal-player"  # Unlike the cluster's own id, faults hit it.


class Pace(NamedTuple):
    """When a player sends its rows. Without a ``rate``, it follows their times."""

    rate: float | None
    speed: float
    repeat: bool

    @classmethod
    def checked(cls, rate: float | None, time: object, speed: float | None, repeat: bool) -> Self:
        """Return the pace for these arguments of `pabal.Topic.play`."""
        if rate is not None and (time is not None or speed is not None):
            raise TypeError("play() takes either rate, or time and speed for the recorded pace")
        if speed is not None and checked_pace(speed, "speed") == 0:
            raise ValueError("speed must be more than 0")
        rate = None if rate is None else checked_pace(rate, "rate")
        return cls(rate, speed or 1.0, flag(repeat, "repeat"))


def play(
    site: Backend,
    recipe: Recipe,
    check: KeyCheck,
    data: object,
    pace: Pace,
    producer: object,
    options: Mapping[str, Any],
) -> Player:
    """Return a running player. A first row that cannot be sent is an error of this call."""
    of_file = {name: options[name] for name in options if name in FileOptions.__annotations__}
    settings = {name: options[name] for name in options if name not in of_file}
    read = partial(encoded, data, recipe, of_file, check)
    repeats = pace.repeat and not isinstance(data, Iterator)
    records = repeated(read) if repeats else read()
    if (first := next(records, None)) is None:
        raise ValueError("data has no rows to send")
    if pace.rate is None and first.time is None:
        raise TypeError(
            "play() needs a pace: pass rate= with the records per second, or time= with the field "
            "that has the rows' times"
        )
    if recipe.has_numeric_times and first.time is not None:
        _check_unit(int(first.time))

    def stop() -> None:
        player.stop(ending.BRIEF)

    def forget() -> None:
        failures = f", {outlet.failed:,} failed" if outlet.failed else ""
        site.mark(f"playing {recipe.topic} ends{failures}")
        with suppress(ValueError):
            site.services.remove(stop)

    outlet = _outlet(site, recipe.topic, producer, settings)
    site.mark(f"playing {recipe.topic}")
    player = Player(
        chain([first], records),
        outlet,
        rate=pace.rate,
        speed=pace.speed,
        is_endless=repeats,
        on_change=site.mark,
        on_stop=forget,
    )
    site.services.append(stop)
    return player


def _check_unit(time: int) -> None:
    """Refuse a time that would make the pace at least a thousand times too fast or too slow."""
    for unit, span in OTHER_UNITS.items():
        if time in span:
            raise ValueError(
                f"the time {time} looks like {unit} since 1970, but play() takes a number for "
                "milliseconds; convert the field to milliseconds or datetimes"
            )


def _outlet(site: Backend, topic: str, producer: object, settings: Mapping[str, Any]) -> Outlet:
    if producer is None:
        arguments: dict[str, Any] = {"client_id": _CLIENT_ID} | site.client_arguments(settings)
        return PabalOutlet(Producer(**arguments), topic, is_own=True)
    if settings:
        raise TypeError(f"{min(settings)} cannot be given with producer: set it on your producer")
    return outlet_of(producer, topic)

"""Ends the clients of a local cluster while its brokers still serve them."""

from collections.abc import Callable, Collection, Sequence
from contextlib import ExitStack
from types import FunctionType
from typing import Any

from pabal._base.loaded import loaded
from pabal._base.real_time import monotonic, time_until
from pabal._host import ending
from pabal.cluster._broker import Broker

__all__ = ["close_clients", "open_producers", "patience", "refuse_calls"]

_KEPT_SECONDS = 30.0  # If all brokers run, and their records outlast them.
# Looked up instead of imported, which would slow the end of a cluster without such clients.
_PRODUCER, _ADMIN = "pabal._client.producing.producer", "pabal.admin._admin"
_KEEPER = "pabal._client.producing.keeper"


def patience(brokers: Sequence[Broker], *, is_temporary: bool, is_interrupted: bool) -> float:
    """Return the seconds for which all clients together may wait for the brokers."""
    running = sum(broker.is_running and not broker.is_paused for broker in brokers)
    if not running:
        return 0.0
    if is_interrupted:
        return ending.BRIEF
    return _KEPT_SECONDS if running == len(brokers) and not is_temporary else ending.LONGEST


def open_producers(brokers: Sequence[Broker]) -> list[Any]:
    """Return all producers of this process that connect to these brokers."""
    producers_of = loaded(_PRODUCER, "producers_of")
    return producers_of(_is_among(brokers)) if producers_of else []


def close_clients(clients: Collection[Any], brokers: Sequence[Broker], limit: float) -> None:
    """Close the clients that a cluster has made, and wait for the records of all its producers.

    A producer that was made from the address stays open, because the next cluster may get the port.
    Errors are logged, not raised: a test may have left its cluster broken on purpose.
    """
    deadline = monotonic() + limit
    producers = [one for one in clients if isinstance(one, loaded(_PRODUCER, "Producer", ()))]

    def flush(until: float) -> None:
        if await_deliveries := loaded(_KEEPER, "await_deliveries"):
            await_deliveries(_is_among(brokers), until)

    def close(client: Any) -> None:
        left = min(time_until(deadline), ending.LONGEST)
        with ending.noted_in(None, f"closing {client!r} with its cluster"):
            if client in producers:
                loaded(_PRODUCER, "close_unattended")(client, left)
            elif isinstance(client, loaded(_ADMIN, "Admin", ())):
                client.close()
            else:
                client.close(left)

    # The stack runs backwards. Producers end last, because a rebalance listener may send.
    with ExitStack() as stack:
        for producer in producers:
            stack.callback(close, producer)
        stack.callback(flush, deadline)
        for client in set(clients).difference(producers):
            stack.callback(close, client)
        flush(monotonic())  # Their records must not linger while a consumer waits.


def refuse_calls(client: object, reason: str) -> None:
    """Let the methods of a closed client raise this reason, instead of saying that it is closed."""

    def refuse(*_arguments: object, **_options: object) -> None:
        raise RuntimeError(reason)

    for name in dir(kind := type(client)):
        is_method = isinstance(getattr(kind, name, None), FunctionType)
        if is_method and not name.startswith("_") and name != "close":
            vars(client)[name] = refuse


def _is_among(brokers: Sequence[Broker]) -> Callable[[str], bool]:
    return lambda servers: any(broker._is_among(servers) for broker in brokers)

"""Adds, balances and removes the brokers and voters of a cluster, as `pabal.Cluster` documents."""

import shutil
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from pabal._base.arguments import BrokerId
from pabal._base.duration import Duration
from pabal._base.real_time import monotonic, time_until
from pabal._client import requests
from pabal.cluster._broker import Broker
from pabal.cluster._defaults import REPLICATION_FACTORS
from pabal.cluster._local_backend import LocalBackend
from pabal.errors import (
    BrokerIdNotRegisteredError,
    DuplicateVoterError,
    InvalidUpdateVersionError,
    VoterNotFoundError,
)

_TIMEOUT = 30.0


def add_broker(
    backend: LocalBackend, rack: str | None, timeout: float, *, is_controller: bool = False
) -> Broker:
    with backend.resizing:
        backend.layout.check_size(len(backend.brokers) + 1)
        backend.stored_id = backend.cluster_id  # A single broker chose the id itself.
        if rack is None:
            sizes = Counter(one.rack for one in backend.brokers if one.rack is not None)
            rack = min(sizes, key=lambda name: sizes[name], default=None)
        index = max([backend.brokers[-1].id, *backend.roster.removed]) + 1
        added = backend.append_broker(index, rack, is_controller=is_controller)
        backend.roster.added[index] = rack
        backend.roster.save()
        backend.quorum.configure(backend.brokers)
    added.start(timeout=timeout)
    backend.forget_admin()  # The next admin client gets the new broker's address, too.
    return added


def controllers(backend: LocalBackend, deadline: float) -> tuple[Broker, ...]:
    voters = backend.quorum.describe(deadline).voters
    return tuple(broker for broker in backend.brokers if broker.id in voters)


def add_controller(backend: LocalBackend, broker_id: BrokerId | None, deadline: float) -> Broker:
    broker = None if broker_id is None else backend.broker(broker_id)
    backend.layout.check_size(len(backend.brokers) + (broker is None))
    _make_voters_dynamic(backend, deadline)
    if broker is None:
        broker = add_broker(backend, None, time_until(deadline), is_controller=True)
    elif broker.id in backend.quorum.describe(deadline).voters:
        raise DuplicateVoterError(f"broker {broker.id} is a voter already")
    elif not broker.is_controller:
        broker.stop(timeout=time_until(deadline))
        broker._is_controller = True
        backend.quorum.configure(backend.brokers)
    broker.start(timeout=time_until(deadline))
    backend.quorum.add_voter(broker, deadline)
    return broker


def remove_controller(backend: LocalBackend, broker_id: BrokerId, deadline: float) -> None:
    broker = backend.broker(broker_id)
    voters = backend.quorum.describe(deadline).voters
    if broker.id not in voters:
        raise VoterNotFoundError(f"broker {broker.id} is not a voter of the metadata quorum")
    if len(voters) == 1:
        raise VoterNotFoundError(f"broker {broker.id} is the only voter: add another one first")
    _make_voters_dynamic(backend, deadline)
    backend.quorum.remove_voter(broker, deadline)


def _make_voters_dynamic(backend: LocalBackend, deadline: float) -> None:
    if backend.quorum.make_voters_dynamic(deadline):
        backend.quorum.configure(backend.brokers)


def remove_broker(
    backend: LocalBackend, broker_id: BrokerId, throttle: int | None, timeout: Duration | None
) -> None:
    broker = backend.broker(broker_id)
    plan = backend.plan([broker.id])
    voters = controllers(backend, monotonic() + _TIMEOUT)
    if broker in voters and not backend.quorum.has_dynamic_voters:
        _prepare_to_remove_voter(backend, broker, voters)
        plan = backend.plan([broker.id])
    plan.run(throttle=throttle, timeout=timeout)
    if broker in voters:
        heirs = [one for one in _running(backend) if one not in voters]
        if heirs:
            heir = max(heirs, key=lambda one: one.rack == broker.rack)
            add_controller(backend, heir.id, monotonic() + _TIMEOUT)
        remove_controller(backend, broker.id, monotonic() + _TIMEOUT)
    backend.roster.removed.add(broker.id)
    discard(backend, [broker])
    _lower_defaults(backend)


def _lower_defaults(backend: LocalBackend) -> None:
    """Let new topics, also those of groups, have no more replicas than there are brokers."""
    count = len(backend.brokers)
    lower = {
        name: str(count)
        for name in REPLICATION_FACTORS
        if name not in backend.layout.properties and int(backend.properties.get(name, 1)) > count
    }
    backend.properties |= lower
    for broker in backend.brokers if lower else ():
        broker._config |= lower
        if broker in _running(backend):
            broker.restart()


def _prepare_to_remove_voter(
    backend: LocalBackend, broker: Broker, voters: Sequence[Broker]
) -> None:
    """Make the voters dynamic, for which the controller has to hear from each of them."""
    down = [one for one in voters if one not in _running(backend)]
    if others := [one.id for one in down if one is not broker]:
        raise InvalidUpdateVersionError(
            f"the first change of the voters needs all of them: start broker {others[0]}"
        )
    if down:
        broker.kill()
        broker.start()
    _make_voters_dynamic(backend, monotonic() + _TIMEOUT)
    if down:
        broker.stop()


def _running(backend: LocalBackend) -> list[Broker]:
    return [one for one in backend.brokers if one.is_running and not one.is_paused]


def discard(backend: LocalBackend, brokers: Sequence[Broker]) -> None:
    """Stop brokers that have neither replicas nor votes, and delete them."""
    for broker in brokers:
        broker.stop()
        broker._listeners.release()
    with backend.resizing:
        for broker in brokers:
            backend.roster.added.pop(broker.id, None)
        backend.roster.save()
        backend.brokers = tuple(one for one in backend.brokers if one not in brokers)
        backend.quorum.configure(backend.brokers)
    backend.forget_admin()
    for broker in brokers:
        shutil.rmtree(broker.directory)
        client = backend.admin().unattended().within(_TIMEOUT)
        with suppress(BrokerIdNotRegisteredError):  # The response to an earlier attempt was lost.
            requests.cluster.unregister_broker(client, broker.id)

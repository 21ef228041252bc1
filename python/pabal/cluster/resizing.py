"""Adds, balances and removes the brokers and voters of a cluster, as `pabal.Cluster` documents."""

from __future__ import annotations

import shutil
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from pabal import _requests
from pabal._base.arguments import BrokerId
from pabal._base.duration import Duration
from pabal._base.real_time import monotonic, time_until
from pabal.cluster.broker import Broker
from pabal.cluster.defaults import REPLICATION_FACTORS
from pabal.cluster.parts import Parts
from pabal.errors import (
    BrokerIdNotRegisteredError,
    DuplicateVoterError,
    InvalidUpdateVersionError,
    VoterNotFoundError,
)

_TIMEOUT = 30.0


def add_broker(
    parts: Parts, rack: str | None, timeout: float, *, is_controller: bool = False
) -> Broker:
    parts.layout.check_size(len(parts.brokers) + 1)
    parts.stored_id = parts.cluster_id  # A single broker chose the id itself.
    if rack is None:
        sizes = Counter(one.rack for one in parts.brokers if one.rack is not None)
        rack = min(sizes, key=lambda name: sizes[name], default=None)
    index = max([parts.brokers[-1].id, *parts.roster.removed]) + 1
    added = parts.append_broker(index, rack, is_controller=is_controller)
    parts.roster.added[index] = rack
    parts.roster.save()
    parts.quorum.configure(parts.brokers)
    added.start(timeout=timeout)
    parts.forget_admin()  # The next one knows the new broker's address, too.
    return added


def controllers(parts: Parts, deadline: float) -> tuple[Broker, ...]:
    voters = parts.quorum.describe(deadline).voters
    return tuple(broker for broker in parts.brokers if broker.id in voters)


def add_controller(parts: Parts, broker_id: BrokerId | None, deadline: float) -> Broker:
    broker = None if broker_id is None else parts.broker(broker_id)
    parts.layout.check_size(len(parts.brokers) + (broker is None))
    _make_voters_dynamic(parts, deadline)
    if broker is None:
        broker = add_broker(parts, None, time_until(deadline), is_controller=True)
    elif broker.id in parts.quorum.describe(deadline).voters:
        raise DuplicateVoterError(f"broker {broker.id} is a voter already")
    elif not broker.is_controller:
        broker.stop(timeout=time_until(deadline))
        broker._is_controller = True
        parts.quorum.configure(parts.brokers)
    broker.start(timeout=time_until(deadline))
    parts.quorum.add_voter(broker, deadline)
    return broker


def remove_controller(parts: Parts, broker_id: BrokerId, deadline: float) -> None:
    broker = parts.broker(broker_id)
    voters = parts.quorum.describe(deadline).voters
    if broker.id not in voters:
        raise VoterNotFoundError(f"broker {broker.id} is not a voter of the metadata quorum")
    if len(voters) == 1:
        raise VoterNotFoundError(f"broker {broker.id} is the only voter: add another one first")
    _make_voters_dynamic(parts, deadline)
    parts.quorum.remove_voter(broker, deadline)


def _make_voters_dynamic(parts: Parts, deadline: float) -> None:
    if parts.quorum.make_voters_dynamic(deadline):
        parts.quorum.configure(parts.brokers)


def remove_broker(
    parts: Parts, broker_id: BrokerId, throttle: int | None, timeout: Duration | None
) -> None:
    broker = parts.broker(broker_id)
    plan = parts.plan([broker.id])
    voters = controllers(parts, monotonic() + _TIMEOUT)
    if broker in voters and not parts.quorum.has_dynamic_voters:
        _prepare_to_remove_voter(parts, broker, voters)
        plan = parts.plan([broker.id])
    plan.run(throttle=throttle, timeout=timeout)
    if broker in voters:
        heirs = [one for one in _running(parts) if one not in voters]
        if heirs:
            heir = max(heirs, key=lambda one: one.rack == broker.rack)
            add_controller(parts, heir.id, monotonic() + _TIMEOUT)
        remove_controller(parts, broker.id, monotonic() + _TIMEOUT)
    parts.roster.removed.add(broker.id)
    discard(parts, [broker])
    _lower_defaults(parts)


def _lower_defaults(parts: Parts) -> None:
    """Let new topics, also those of groups, have no more replicas than there are brokers."""
    count = len(parts.brokers)
    lower = {
        name: str(count)
        for name in REPLICATION_FACTORS
        if name not in parts.layout.properties and int(parts.properties.get(name, 1)) > count
    }
    parts.properties |= lower
    for broker in parts.brokers if lower else ():
        broker._config |= lower
        if broker in _running(parts):
            broker.restart()


def _prepare_to_remove_voter(parts: Parts, broker: Broker, voters: Sequence[Broker]) -> None:
    """Make the voters dynamic, for which the controller has to hear from each of them."""
    down = [one for one in voters if one not in _running(parts)]
    if others := [one.id for one in down if one is not broker]:
        raise InvalidUpdateVersionError(
            f"the first change of the voters needs all of them: start broker {others[0]}"
        )
    if down:
        broker.kill()
        broker.start()
    _make_voters_dynamic(parts, monotonic() + _TIMEOUT)
    if down:
        broker.stop()


def _running(parts: Parts) -> list[Broker]:
    return [one for one in parts.brokers if one.is_running and not one.is_paused]


def discard(parts: Parts, brokers: Sequence[Broker]) -> None:
    """Stop brokers that have neither replicas nor votes, and delete them."""
    for broker in brokers:
        broker.stop()
        broker._listeners.release()
        parts.roster.added.pop(broker.id, None)
    parts.roster.save()
    parts.brokers = tuple(one for one in parts.brokers if one not in brokers)
    parts.quorum.configure(parts.brokers)
    parts.forget_admin()
    for broker in brokers:
        shutil.rmtree(broker.directory)
        client = parts.admin().unattended().within(_TIMEOUT)
        with suppress(BrokerIdNotRegisteredError):  # The response to an earlier attempt was lost.
            _requests.cluster.unregister_broker(client, broker.id)

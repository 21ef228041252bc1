"""Ends what a dead process has left with the coordinators, as their time-outs would much later."""

from collections.abc import Callable
from contextlib import suppress

from pabal import errors
from pabal._client import requests
from pabal._host.watchdog import start_time
from pabal._protocol.descriptions import GroupMember
from pabal.cluster._faults.clients import Fact
from pabal.cluster._faults.target import FaultTarget

__all__ = ["release", "release_the_dead"]


def release(target: FaultTarget, is_owner: Callable[[Fact], bool]) -> list[Fact]:
    """Abort the transactions of some processes, remove their members, and return what they held."""
    clients = target.fault_table.clients
    if not (owned := clients.held(is_owner)):
        return []
    # Transactions come first: a successor cannot read its offsets while one of them is open.
    for fact in owned:
        if fact.kind == "transactional":
            requests.transactions.fence(target.admin(), fact.name)
    for group in {fact.name for fact in owned if fact.kind == "member"}:
        with suppress(errors.GroupIdNotFoundError):
            _remove_members(target, group, is_owner)
    clients.forget(owned)
    return owned


def release_the_dead(target: FaultTarget) -> list[Fact]:
    """Release what belongs to any process that has ended."""
    dead = {process for process in target.fault_table.clients.holders() if not start_time(process)}
    return release(target, lambda fact: fact.process in dead) if dead else []


def _remove_members(target: FaultTarget, name: str, is_owner: Callable[[Fact], bool]) -> None:
    group = requests.groups.describe(target.admin(), name)
    known = target.fault_table.clients.held(lambda fact: (fact.kind, fact.name) == ("member", name))
    owned = list(filter(is_owner, known))
    # A classic group also waits for a member that has got its id, but is not listed yet.
    leaving = {fact.member: GroupMember(fact.member, None, "", "", ()) for fact in owned}
    of_others = {fact.member for fact in known} - leaving.keys()
    client_ids = {fact.client_id for fact in owned}
    for member in group.members:  # The id of one that is still joining is in no fact.
        if member.id not in of_others and member.client_id in client_ids:
            leaving[member.id] = member
    leaving.pop("", None)
    for member in leaving.values():
        with suppress(errors.UnknownMemberIdError):
            requests.groups.remove_members(target.admin(), group, [member])

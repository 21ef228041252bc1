"""Faults of coordinators and leaders. `pabal.Cluster` documents them under the same names.

Nothing here is imitated: the coordinators really rebalance, move and abort.
"""

from collections.abc import Callable
from contextlib import closing
from typing import Protocol

from pabal import errors
from pabal._base.arguments import INT32, GroupName, TopicName, named, text, topic_name, whole
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import attempts, is_true_by, monotonic, time_until
from pabal._client import requests
from pabal._protocol.descriptions import GroupDescription
from pabal._protocol.partitions import PartitionState, TopicPartition
from pabal.cluster._faults import on_network
from pabal.cluster._faults.background import Background
from pabal.cluster._faults.fault import Fault, call_text
from pabal.cluster._faults.target import FaultTarget, is_selected, pattern

__all__ = [
    "crash_leader",
    "expel",
    "fence",
    "move_coordinator",
    "move_leader",
    "rebalance",
    "time_out_transaction",
]

_GROUPS, _TRANSACTIONS = "__consumer_offsets", "__transaction_state"
_CUT_OFF_SECONDS = 0.5  # For which a leader takes records before it crashes.


class _Crashing(Protocol):
    def kill(self) -> None: ...
    def start(self, *, timeout: Duration) -> None: ...


def rebalance(target: FaultTarget, group: GroupName, timeout: Duration) -> None:
    """Start a rebalance: the members give up their partitions, and are assigned them again."""
    deadline = monotonic() + seconds(timeout, "timeout")
    for found in _groups(target, group, deadline):
        if found.type in ("share", "streams"):
            raise ValueError(f"cannot rebalance the {found.type} group {found.id}: use expel()")
        call, row = call_text("rebalance", found.id), {"group": found.id}
        if not target.fault_table.carry_out("rebalance", call, row, time_until(deadline)):
            raise ValueError(f"group {found.id} has lost its members or its coordinator")


def expel(
    target: FaultTarget, group: GroupName, client_id: str | None = None, *, timeout: Duration
) -> int:
    """Throw members out of a group, as if their sessions had timed out, and return how many."""
    deadline = monotonic() + seconds(timeout, "timeout")
    wanted, groups = pattern(client_id, "client_id"), _groups(target, group, deadline)
    count = 0
    for found in groups:
        members = [one for one in found.members if is_selected(one.client_id, by=wanted)]
        count += len(members)
        requests.groups.remove_members(target.admin().within(time_until(deadline)), found, members)
    if not count:
        known = sorted({one.client_id for found in groups for one in found.members})
        raise ValueError(
            f"group {named(group)} has no member with the client id {client_id}, "
            f"only {', '.join(known)}"
        )
    target.fault_table.note(call_text("expel", group, client_id=client_id))
    return count


def fence(target: FaultTarget, transactional_id: str, timeout: Duration) -> None:
    """Fence a producer, as a second one with its id does. Its open transaction is aborted."""
    deadline = monotonic() + seconds(timeout, "timeout")
    for name, coordinator in _transactions(target, transactional_id, None, deadline).items():
        with closing(target.connect_to(coordinator)) as admin:
            requests.transactions.fence(admin.within(time_until(deadline)), name)
    target.fault_table.note(call_text("fence", transactional_id))


def time_out_transaction(target: FaultTarget, transactional_id: str, timeout: Duration) -> None:
    """Let the coordinator abort an open transaction, as after ``transaction.timeout.ms``."""
    deadline = monotonic() + seconds(timeout, "timeout")
    for name in _transactions(target, transactional_id, "Ongoing", deadline):
        call, row = call_text("time_out_transaction", name), {"transactional_id": name}
        if not target.fault_table.carry_out(
            "time_out_transaction", call, row, time_until(deadline)
        ):
            raise ValueError(f"the transaction of {name} has just ended")


def move_coordinator(
    target: FaultTarget,
    group: GroupName | None = None,
    transactional_id: str | None = None,
    *,
    timeout: Duration,
) -> int:
    """Move the coordinator of a group or a transactional id to another broker; return its id."""
    deadline = monotonic() + seconds(timeout, "timeout")
    if group is not None and transactional_id is None:
        topic, names = _GROUPS, [one.id for one in _groups(target, group, deadline, is_live=False)]
    elif group is None and transactional_id is not None:
        topic, names = _TRANSACTIONS, [*_transactions(target, transactional_id, None, deadline)]
    else:
        raise TypeError("move_coordinator() needs either a group or a transactional_id")
    admin = target.admin().within(time_until(deadline))
    count = len(requests.topics.describe(admin, topic).partitions)
    indexes = sorted({_coordinating_partition(name, count) for name in names})
    leaders = [_move(target, topic, index, deadline) for index in indexes]
    target.fault_table.note(
        call_text("move_coordinator", group=group, transactional_id=transactional_id)
    )
    return leaders[0]


def move_leader(target: FaultTarget, topic: TopicName, partition: int, timeout: Duration) -> int:
    """Make another in-sync replica the preferred leader of a partition; return its id."""
    deadline = monotonic() + seconds(timeout, "timeout")
    index = whole(partition, "partition", 0, INT32)
    leader = _move(target, _topic(target, topic, deadline), index, deadline)
    target.fault_table.note(call_text("move_leader", topic, partition))
    return leader


def crash_leader(
    target: FaultTarget,
    broker: Callable[[int], _Crashing],
    topic: TopicName,
    partition: int,
    timeout: Duration,
) -> Fault:
    """Cut a leader off from its followers. Then kill it, and start it once it has a successor."""
    deadline = monotonic() + seconds(timeout, "timeout")
    name, index = _topic(target, topic, deadline), whole(partition, "partition", 0, INT32)
    state = _state(target, name, index, deadline)
    leader = state.leader
    others = [one.id for one in target.brokers if one.id != leader and one.is_running]
    if leader < 0 or len(state.isr) < 2 or 2 * len(others) <= len(target.brokers):
        raise ValueError(
            f"no broker could take over {name}-{index}: that needs another replica in sync and a "
            "majority of the brokers; start the cluster with three, or use broker.kill()"
        )
    target.fault_table.note(call_text("crash_leader", topic, partition))
    cut, crashing = on_network.partition(target, [leader], others), broker(leader)
    heal, is_ending = cut._remove, False

    def crash() -> None:
        is_true_by(monotonic() + _CUT_OFF_SECONDS, lambda: is_ending)
        crashing.kill()
        try:
            if not is_true_by(
                deadline, lambda: _state(target, name, index, deadline).leader in others
            ):
                raise TimeoutError(f"{name}-{index} has not got a new leader in time")
        finally:
            cut._cuts.clear()
            target.fault_table.withdraw(
                cut
            )  # Any earlier, and what it holds would still be copied.
            crashing.start(timeout=timeout)

    def crash_and_heal(fault: Fault) -> None:
        nonlocal is_ending
        is_ending = True
        try:
            action.finish()  # First, or the followers would catch up.
        finally:
            heal(fault)

    action, cut._remove = Background(crash), crash_and_heal
    return cut


def _topic(target: FaultTarget, name: TopicName, deadline: float) -> str:
    """The topic with this name, or the only one that a pattern selects."""
    if not (isinstance(name, str) and name.endswith("*")):
        return topic_name(name)
    known = target.admin().within(time_until(deadline)).topic_ids()
    found = [one for one in known if is_selected(one, by=name)]
    if len(found) != 1:
        raise ValueError(f"{name} must select one topic, but selects {len(found)}")
    return found[0]


def _state(target: FaultTarget, topic: str, index: int, deadline: float) -> PartitionState:
    admin = target.admin().within(time_until(deadline))
    partitions = {one.index: one for one in requests.topics.describe(admin, topic).partitions}
    if index not in partitions:
        raise ValueError(f"topic {topic} has the partitions 0 to {len(partitions) - 1}")
    return partitions[index]


def _move(target: FaultTarget, topic: str, index: int, deadline: float) -> int:
    admin = target.admin().within(time_until(deadline))
    state, partition = _state(target, topic, index, deadline), TopicPartition(topic, index)
    leader, replicas = state.leader, state.replicas
    answering = [one for one in target.brokers if one.is_running and not one.is_paused]
    start = replicas.index(leader) + 1 if leader in replicas else 0
    in_turn = replicas[start:] + replicas[:start]
    eligible = {one.id for one in answering}.intersection(state.isr) - {leader}
    successor = next((one for one in in_turn if one in eligible), None)
    if successor is None:
        raise ValueError(
            f"cannot move {topic}-{index}: no other broker has a replica in sync; start the "
            "cluster with several brokers, or use fail() with NotCoordinator or "
            "NotLeaderOrFollower"
        )
    order = [successor, *(one for one in in_turn if one != successor)]
    for error in (
        *requests.replicas.reassign(admin, {partition: order}).values(),
        *requests.replicas.elect_leaders(admin, [partition]).values(),
    ):
        if error and not isinstance(error, errors.ElectionNotNeededError):
            raise error
    for broker in (one for one in answering if one.id in (leader, successor)):
        for left in attempts(deadline):
            with closing(target.connect_to(broker.id)) as asked:
                known = requests.topics.describe(asked.within(left), topic).partitions
            if any((one.index, one.leader) == (index, successor) for one in known):
                break
        else:
            raise TimeoutError(f"broker {broker.id} has not learned of the new leader in time")
    return successor


def _groups(
    target: FaultTarget, name: GroupName, deadline: float, is_live: bool = True
) -> list[GroupDescription]:
    """The groups that a pattern selects; with ``is_live``, those with members."""
    admin = target.admin().within(time_until(deadline))
    wanted = pattern(text(name, "group"), "group")
    listed = requests.groups.list_all(admin)
    known = [one.id for one in listed if not is_live or one.state != "Empty"]
    found = [requests.groups.describe(admin, one) for one in known if is_selected(one, by=wanted)]
    if not found:
        what = "has members" if is_live else "exists"
        raise ValueError(f"no group {wanted} {what}{_only(known)}")
    return found


def _transactions(
    target: FaultTarget, name: str, state: str | None, deadline: float
) -> dict[str, int]:
    """The transactional ids that a pattern selects, each with its coordinator."""
    wanted = pattern(text(name, "transactional_id"), "transactional_id")
    known: dict[str, int] = {}
    for asked in (one.id for one in target.brokers if one.is_running and not one.is_paused):
        with closing(target.connect_to(asked)) as admin:
            client, states = admin.within(time_until(deadline)), [state] if state else []
            lists = requests.transactions.list_by_broker(client, [asked], states)
        for own in lists.all(errors.BrokerNotAvailableError).values():  # Fenced ones have none.
            known.update({one.id: asked for one in own})
    found = {one: broker for one, broker in known.items() if is_selected(one, by=wanted)}
    if not found:
        what = "has an open transaction" if state else "is known"
        raise ValueError(f"no producer with the transactional id {name} {what}{_only([*known])}")
    return found


def _only(names: list[str]) -> str:
    shown = 10
    return f", only {', '.join(names[:shown])}{'…' * (len(names) > shown)}" if names else ""


def _coordinating_partition(name: str, count: int) -> int:
    """The partition of a coordinator's topic for an id, by Java's hash of a string."""
    units, code = name.encode("utf-16-be"), 0
    for high, low in zip(units[::2], units[1::2], strict=True):
        code = (31 * code + (high << 8 | low)) % 2**32
    return min(code, 2**32 - code) % 2**31 % count

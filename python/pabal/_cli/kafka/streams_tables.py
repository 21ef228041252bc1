"""What ``pabal kafka-streams-groups --describe`` prints."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pabal._base.arguments import LOG_END, LOG_START
from pabal._cli.kafka import java
from pabal._cli.kafka.group_tables import known, print_failure
from pabal._cli.kafka.tool import leaders_of
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.results import Message
from pabal._protocol.descriptions import GroupDescription
from pabal._protocol.partitions import TopicPartition

__all__ = ["print_members", "print_offsets", "print_state", "print_table", "print_topology"]

_ROLES = ("active", "standby", "warmup")
_SOURCE, _PROCESSOR = 1, 2  # Types of nodes; the third is a sink.
# Columns are at least 15 wide, or as listed here, and grow with their cells.
_WIDTHS = {"COORDINATOR (ID)": 25, "PARTITION": 10, "STATE": 25, "TARGET-ASSIGNMENT-EPOCH": 25}


def print_table(
    head: Sequence[str], rows: Iterable[Sequence[object]], *, pad: bool = False
) -> None:
    """Print a table with a dash for None; with ``pad``, the last column is padded too.

    Examples
    --------
    >>> print_table(("GROUP", "STATE"), [("shop", "Stable")])
    GROUP           STATE
    shop            Stable
    """
    lines = [["-" if cell is None else str(cell) for cell in row] for row in (head, *rows)]
    columns = zip(*lines, strict=True)
    widths = [max(_WIDTHS.get(column[0], 15), *map(len, column)) for column in columns]
    widths[-1] *= pad
    # Kafka's tool leaves out the separator after the topology epoch.
    ends = ["" if name == "TOPOLOGY-EPOCH" else " " for name in head[:-1]] + [""]
    for line in lines:
        print("".join(map(str.__add__, map(str.ljust, line, widths), ends)))


def _print_rows(rows: Sequence[dict[str, object]], hidden: Sequence[str]) -> None:
    head = [name for name in rows[0] if name not in hidden]
    print_table(head, [[row[name] for name in head] for row in rows])


def print_state(group: Message, coordinator: str, *, verbose: bool) -> None:
    """Print the table of ``--state``."""
    if not group["members"]:
        print_failure(f"Streams group '{group['groupId']}' has no active members.")
    row = {
        "GROUP": group["groupId"],
        "COORDINATOR (ID)": coordinator,
        "ASSIGNOR": group.get("assignorName") or "",
        "STATE": group["groupState"],
        "GROUP-EPOCH": group["groupEpoch"],
        "TARGET-ASSIGNMENT-EPOCH": group["assignmentEpoch"],
        "#MEMBERS": len(group["members"]),
    }
    _print_rows([row], () if verbose else ("GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"))


def print_members(group: Message, *, verbose: bool) -> None:
    """Print the table of ``--members``, unless there are none."""
    rows = [
        {
            "GROUP": group["groupId"],
            "TARGET-ASSIGNMENT-EPOCH": group["assignmentEpoch"],
            "TOPOLOGY-EPOCH": group["topology"]["epoch"],
            "MEMBER": member["memberId"],
            "MEMBER-PROTOCOL": "classic" if member["isClassic"] else "streams",
            "MEMBER-EPOCH": member["memberEpoch"],
            "PROCESS": member["processId"],
            "CLIENT-ID": member["clientId"],
            "ASSIGNMENTS": _tasks(member["assignment"], "")
            + (_tasks(member["targetAssignment"], "TARGET-") if verbose else ""),
        }
        for member in group["members"]
    ]
    details = ("TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH", "MEMBER-PROTOCOL", "MEMBER-EPOCH")
    if rows:
        _print_rows(rows, () if verbose else details)


def _tasks(assignment: Message, prefix: str) -> str:
    text = ""
    for role in _ROLES:
        if tasks := assignment[f"{role}Tasks"]:
            text += f"{prefix}{role.upper()}: "
        for one in tasks:
            text += f"{one['subtopologyId']}:[{','.join(map(str, one['partitions']))}]; "
    return text


def print_offsets(admin: Client, group: GroupDescription, *, verbose: bool) -> None:
    """Print the lag of the partitions that active tasks read."""
    name, leaders = group.id, leaders_of(admin)
    assigned = [TopicPartition(*one) for member in group.members for one in member.assignment]
    partitions = java.hash_order(one for one in assigned if one in leaders)
    starts = requests.offsets.at(admin, partitions, LOG_START).all()
    ends = requests.offsets.at(admin, partitions, LOG_END).all()
    stored = requests.group_offsets.committed(admin, name)
    committed = {one: at.offset for one, at in stored.items()}
    lags = {one: ends[one] - committed.get(one, starts[one]) for one in partitions}
    head = ("GROUP", "TOPIC", "PARTITION")
    if not verbose:
        print_table((*head, "OFFSET-LAG"), [(name, *one, lags[one]) for one in partitions])
        return
    epochs = {one: known(at.leader_epoch) for one, at in stored.items()}
    rows = [
        (name, *one, committed.get(one), epochs.get(one), ends[one], lags[one])
        for one in partitions
    ]
    details = ("CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET", "OFFSET-LAG")
    print_table((*head, *details), rows, pad=True)


def print_topology(group: Message) -> bool:
    """Print the processors of ``--topology``; returns whether the coordinator has them."""
    description = group.get("topologyDescription")
    if description is None:
        print_failure(f"No topology description is stored for streams group '{group['groupId']}'.")
        return False
    parts = [(one["subtopologyId"], one["nodes"]) for one in description["subtopologies"]]
    for number, store in enumerate(description["globalStores"], len(parts)):
        title = f"{number} for global store (will not generate tasks)"
        parts.append((title, [store["source"], store["processor"]]))
    print("Topologies:")
    for title, nodes in parts:
        print(f"   Sub-topology: {title}")
        for node in nodes:
            print("    " + "\n      ".join(_node_lines(node, nodes)))
        print()
    print()
    return True


def _node_lines(node: Message, nodes: Sequence[Message]) -> Iterator[str]:
    def listed(names: Iterable[str]) -> str:
        return ", ".join(sorted(set(names)))

    name, kind = node["name"], node["nodeType"]
    if kind == _SOURCE:
        yield f"Source: {name} (topics: [{listed(node['sourceTopics'])}])"
    elif kind == _PROCESSOR:
        yield f"Processor: {name} (stores: [{listed(node['stores'])}])"
    else:
        yield f"Sink: {name} (topic: {node['sinkTopic'] or 'null'})"
    if kind in (_SOURCE, _PROCESSOR):
        yield f"--> {listed(node['successors']) or 'none'}"
    if kind != _SOURCE:
        yield f"<-- {listed(one['name'] for one in nodes if name in one['successors']) or 'none'}"

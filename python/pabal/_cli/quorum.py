"""``pabal quorum``: describes the metadata quorum, and adds and removes its voters (KIP-853)."""

import sys
from argparse import Namespace
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Any

from pabal._base.arguments import address_text, host_and_port
from pabal._cli.connection import administrator
from pabal._cli.parser import CommandParser, node_id
from pabal._cli.terminal import coloured, print_json, print_table
from pabal._protocol.descriptions import QuorumDescription, QuorumReplica
from pabal.admin._admin import Admin
from pabal.errors import (
    NotLeaderOrFollowerError,
    PabalError,
    RequestTimedOutError,
    UnsupportedVersionError,
)

__all__ = ["add_options", "check_majority_without", "leader_of", "quorum_of"]

# A node counts as down after this long without a fetch. Idle ones fetch twice per second.
_SILENT_SECONDS = 5


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal quorum``."""
    describe = parser.add_request(
        "describe", "print the leader, and how far voters and observers lag behind", _describe
    )
    add = parser.add_request("add", "make a running controller a voter", _add)
    remove = parser.add_request("remove", "remove a voter, which need not be running", _remove)
    for command in (describe, add, remove):
        command.add_controller_option()
    for command in (add, remove):
        command.add_argument("id", type=node_id, metavar="ID", help="the controller's node.id")
        command.add_argument(
            "--directory-id",
            metavar="ID",
            help="the id of the controller's metadata directory; default: the one that the "
            "leader knows",
        )
        command.add_argument("--dry-run", action="store_true", help="check, but change nothing")
    add.add_argument(
        "endpoints",
        nargs="+",
        metavar="[LISTENER://]HOST:PORT",
        help="where the other nodes reach it; the default listener is that of the leader",
    )
    remove.add_argument(
        "--force",
        action="store_true",
        help="remove the voter even if half of the other voters are down",
    )


def quorum_of(admin: Admin) -> QuorumDescription:
    """The quorum as its leader describes it; the error without a leader names the usual cause."""
    try:
        return admin.describe_quorum()
    except (NotLeaderOrFollowerError, RequestTimedOutError) as error:
        hint = "ask a broker; an active controller also needs more than half of the voters"
        raise type(error)(f"{str(error).rstrip('.')}; {hint}") from error


def leader_of(quorum: QuorumDescription) -> QuorumReplica:
    """The leader's own entry. It is an observer while it removes itself."""
    return next(one for one in (*quorum.voters, *quorum.observers) if one.id == quorum.leader)


def check_majority_without(quorum: QuorumDescription, voter: QuorumReplica) -> None:
    """Refuse a removal that stops the quorum: it takes effect at once, even if it never commits."""
    others = [one for one in quorum.voters if one != voter]
    if not others:
        raise PabalError(f"voter {voter.id} is the only one: add another voter first")
    down = [str(one.id) for one in others if _is_down(quorum, one)]
    if 2 * len(down) >= len(others):
        raise PabalError(
            f"without voter {voter.id}, the quorum has no majority (down: {', '.join(down)}); "
            f"first start or remove those, or use `pabal quorum remove {voter.id} --force`"
        )


def _seconds_since(quorum: QuorumDescription, time: datetime | None) -> float | None:
    """Counts on the leader's clock, which may differ from ours. Its own last fetch is now."""
    now = leader_of(quorum).last_fetch
    return None if now is None or time is None else max((now - time).total_seconds(), 0)


def _is_down(quorum: QuorumDescription, node: QuorumReplica) -> bool:
    silence = _seconds_since(quorum, node.last_fetch)
    return silence is None or silence > _SILENT_SECONDS


def _describe(options: Namespace) -> int:
    with administrator(options) as admin:
        quorum = quorum_of(admin)
    nodes = sorted(quorum.voters, key=_order) + sorted(quorum.observers, key=_order)
    documents = [_document(quorum, node) for node in nodes]
    if options.json:
        names = ("leader", "leader_epoch", "high_watermark")
        return print_json({name: getattr(quorum, name) for name in names} | {"nodes": documents})
    title = (
        f"leader {quorum.leader}  epoch {quorum.leader_epoch}  "
        f"high watermark {quorum.high_watermark}"
    )
    print(coloured(title, "bold"))
    rows = [
        (
            *(str(one["id"]), one["role"]),
            *("-" if one[name] is None else str(one[name]) for name in ("log_end_offset", "lag")),
            *(_ago(one[name]) for name in ("seconds_since_fetch", "seconds_since_caught_up")),
            *(one["directory_id"], ",".join(one["endpoints"])),
        )
        for one in documents
    ]
    colours = [
        ("", "", "", "", "red" if _is_down(quorum, one) else "", "", "", "") for one in nodes
    ]
    head = ("NODE", "ROLE", "LOG END", "LAG", "FETCHED", "CAUGHT UP", "DIRECTORY", "ENDPOINTS")
    print_table(head, rows, colours)
    return 0


def _order(node: QuorumReplica) -> tuple[int, str]:
    return node.id, node.directory_id


def _document(quorum: QuorumDescription, node: QuorumReplica) -> dict[str, Any]:
    """A voter or observer as ``--json`` prints it."""
    leader = leader_of(quorum)
    is_known = node.log_end_offset >= 0  # Unless it has not fetched from this leader.
    return {
        "id": node.id,
        "role": "leader" if node == leader else "follower" if node in quorum.voters else "observer",
        "log_end_offset": node.log_end_offset if is_known else None,
        "lag": leader.log_end_offset - node.log_end_offset if is_known else None,
        "seconds_since_fetch": _seconds_since(quorum, node.last_fetch),
        "seconds_since_caught_up": _seconds_since(quorum, node.last_caught_up),
        "directory_id": node.directory_id,
        "endpoints": node.endpoints,
    }


def _ago(seconds: float | None) -> str:
    return "-" if seconds is None else f"{seconds:.1f} s ago"


def _add(options: Namespace) -> int:
    with administrator(options) as admin:
        quorum = quorum_of(admin)
        if voters := _named(quorum.voters, options.id, None):
            raise PabalError(
                f"node {options.id} is a voter already (directory {voters[0].directory_id}); "
                f"if it has a new disk, first run `pabal quorum remove {options.id}`"
            )
        node = _observer(quorum, options)
        endpoints = _endpoints(options.endpoints, quorum)
        _change(admin, options, lambda: admin.add_raft_voter(node.id, node.directory_id, endpoints))
    return _report("added", node, options)


def _remove(options: Namespace) -> int:
    with administrator(options) as admin:
        quorum = quorum_of(admin)
        if not (voters := _named(quorum.voters, options.id, options.directory_id)):
            known = ", ".join(f"{one.id} ({one.directory_id})" for one in quorum.voters)
            raise PabalError(f"{_name(options)} is not a voter; the voters are {known}")
        if not options.force:
            check_majority_without(quorum, voters[0])
        _change(admin, options, lambda: admin.remove_raft_voter(options.id, voters[0].directory_id))
    if not options.dry_run and not _is_down(quorum, voters[0]):
        print(
            f"node {options.id} was running just now. With controller.quorum.auto.join.enable, it "
            "joins again: after you have stopped it, check pabal quorum describe",
            file=sys.stderr,
        )
    return _report("removed", voters[0], options)


def _change(admin: Admin, options: Namespace, call: Callable[[], None]) -> None:
    if options.dry_run:
        _check_voters_can_change(admin)
        return
    try:
        call()
    except UnsupportedVersionError:
        _check_voters_can_change(admin)
        raise


def _check_voters_can_change(admin: Admin) -> None:
    if not admin.describe_features().finalized.get("kraft.version"):
        raise PabalError(
            "the voters are fixed by controller.quorum.voters: first run "
            "`pabal feature upgrade kraft.version=1`, which cannot be undone"
        )


def _named(nodes: Sequence[QuorumReplica], node: int, directory: str | None) -> list[QuorumReplica]:
    return [one for one in nodes if one.id == node and directory in (None, one.directory_id)]


def _name(options: Namespace) -> str:
    directory = f" with the directory {options.directory_id}" if options.directory_id else ""
    return f"node {options.id}{directory}"


def _observer(quorum: QuorumDescription, options: Namespace) -> QuorumReplica:
    """A node with a new disk is listed twice for a while. The entry that fetched last counts."""
    found = _named(quorum.observers, options.id, options.directory_id)
    if running := [one for one in found if not _is_down(quorum, one)]:
        return min(running, key=lambda one: _seconds_since(quorum, one.last_fetch) or 0)
    raise PabalError(
        f"{_name(options)} does not follow the metadata log: start it with "
        "--no-initial-controllers, this cluster's id and controller.quorum.bootstrap.servers"
    )


def _endpoints(words: Sequence[str], quorum: QuorumDescription) -> dict[str, str]:
    usual = next((one.partition("://")[0] for one in leader_of(quorum).endpoints), "CONTROLLER")
    # The leader checks that some controller answers at the address, but not which one.
    taken = {one.partition("://")[2]: node.id for node in quorum.voters for one in node.endpoints}
    endpoints: dict[str, str] = {}
    for word in words:
        name, _, address = word.rpartition("://")
        if endpoints.setdefault(name.upper() or usual, address) != address:
            raise PabalError(f"listener {name or usual} is given twice")
        if (owner := taken.get(address_text(*host_and_port(address)))) is not None:
            raise PabalError(f"{address} is the address of voter {owner}")
    return endpoints


def _report(verb: str, node: QuorumReplica, options: Namespace) -> int:
    if options.json:
        voter = {"id": node.id, "directory_id": node.directory_id}
        return print_json({verb: voter, "dry_run": options.dry_run})
    name = f"voter {node.id} with the directory {node.directory_id}"
    print(f"{name} can be {verb}" if options.dry_run else f"{verb} {name}")
    return 0

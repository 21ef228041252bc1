"""``pabal kafka-metadata-quorum``: describes the metadata quorum, and changes its voters."""

import json
import re
from argparse import Namespace
from collections.abc import Sequence
from datetime import datetime

from pabal._cli.kafka.server_files import ServerFile, identity_of
from pabal._cli.kafka.tool import add_command_config, admin_settings, cluster_of, tool_parser
from pabal._cli.parser import node_id
from pabal._cli.quorum import check_majority_without, leader_of, quorum_of
from pabal._cli.terminal import printable
from pabal._protocol.descriptions import QuorumDescription, QuorumReplica
from pabal.admin._admin import Admin
from pabal.errors import PabalError

__all__ = ["main"]

_ACTIONS = {
    "describe": ["status", "replication", "human-readable"],
    "add-controller": ["dry-run"],
    "remove-controller": ["controller-id!", "controller-directory-id!", "dry-run"],
}
_NO_DIRECTORY = "A" * 22
_HEAD = (
    *("NodeId", "DirectoryId", "LogEndOffset", "Lag"),
    *("LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"),
)


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-metadata-quorum")
    add_command_config(parser)
    parser.add_controller_option()
    for name in ("status", "replication", "human-readable", "dry-run"):
        parser.add_argument(f"--{name}", action="store_true")
    parser.add_argument("--controller-id", "-i", type=node_id, metavar="ID")
    parser.add_argument("--controller-directory-id", "-d", metavar="ID")
    options = parser.parse_action(arguments, _ACTIONS)
    parser.forbid("status", "replication", "human-readable")
    if options.action == "describe" and not parser.given("status", "replication"):
        parser.error("describe needs --status or --replication")
    if options.action == "add-controller" and options.command_config is None:
        parser.error("add-controller needs the new controller's properties as --command-config")
    servers, settings = admin_settings(options)
    with Admin(servers, **settings) as admin:
        if options.status:
            _print_status(cluster_of(options, servers, settings).cluster_id, quorum_of(admin))
        elif options.replication:
            _print_replication(quorum_of(admin), options.human_readable)
        elif options.action == "add-controller":
            _add(admin, cluster_of(options, servers, settings).cluster_id, options)
        else:
            _remove(admin, options)
    return 0


def _milliseconds(time: datetime | None) -> int:
    return -1 if time is None else round(time.timestamp() * 1000)


def _print_status(cluster_id: str, quorum: QuorumDescription) -> None:
    leader = leader_of(quorum)
    last = min(quorum.voters, key=lambda voter: voter.log_end_offset)
    times = (_milliseconds(leader.last_caught_up), _milliseconds(last.last_caught_up))
    for name, value in {
        "ClusterId": cluster_id,
        "LeaderId": quorum.leader,
        "LeaderEpoch": quorum.leader_epoch,
        "HighWatermark": quorum.high_watermark,
        "MaxFollowerLag": leader.log_end_offset - last.log_end_offset,
        "MaxFollowerLagTimeMs": 0 if last == leader else -1 if -1 in times else times[0] - times[1],
        "CurrentVoters": json.dumps([_document(voter) for voter in quorum.voters]),
        "CurrentObservers": json.dumps([_document(observer) for observer in quorum.observers]),
    }.items():
        print(f"{name + ':':<24}{printable(value)}")


def _document(node: QuorumReplica) -> dict[str, object]:
    document: dict[str, object] = {"id": node.id}
    if node.directory_id != _NO_DIRECTORY:
        document["directoryId"] = node.directory_id
    if node.endpoints:
        document["endpoints"] = node.endpoints
    return document


def _print_replication(quorum: QuorumDescription, is_relative: bool) -> None:
    leader = leader_of(quorum)

    def time_text(time: datetime | None) -> str:
        if time is None or not is_relative:
            return str(_milliseconds(time))
        return f"{max(_milliseconds(leader.last_fetch) - _milliseconds(time), 0)} ms ago"

    roles = {"Leader": [leader], "Follower": quorum.voters, "Observer": quorum.observers}
    rows: list[Sequence[str]] = [_HEAD]
    for role, nodes in roles.items():
        for node in nodes:
            if role == "Leader" or node != leader:
                lag = leader.log_end_offset - node.log_end_offset
                numbers = map(str, (node.id, node.directory_id, node.log_end_offset, lag))
                rows += [(*numbers, *map(time_text, (node.last_fetch, node.last_caught_up)), role)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("".join(f"{cell:<{width}}\t" for cell, width in zip(row, widths, strict=True)))


def _add(admin: Admin, cluster_id: str, options: Namespace) -> None:
    server = ServerFile(options.command_config)
    if "controller" not in server.items("process.roles"):
        raise PabalError(
            f"{server.path} has no process.roles=controller: give the new controller's own "
            "properties file as --command-config"
        )
    directory = server.metadata_directory
    identity = identity_of(directory) or {}
    if not {"node.id", "directory.id"} <= identity.keys():
        raise PabalError(
            f"{directory} is not formatted: run this on the machine of the running controller"
        )
    if (found := identity.get("cluster.id")) != cluster_id:
        raise PabalError(f"{directory} belongs to the cluster {found}, not to {cluster_id}")
    endpoints = server.controller_endpoints()
    if not options.dry_run:
        admin.add_raft_voter(int(identity["node.id"]), identity["directory.id"], endpoints)
    print(
        f"{'DRY RUN of adding' if options.dry_run else 'Added'} controller {identity['node.id']} "
        f"with directory id {identity['directory.id']} and endpoints: "
        + ", ".join(f"{name}://{address}" for name, address in endpoints.items())
    )


def _remove(admin: Admin, options: Namespace) -> None:
    node, directory = options.controller_id, options.controller_directory_id
    if not re.fullmatch(r"[\w-]{22}", directory, re.ASCII):
        raise PabalError(
            f"invalid directory id {directory!r}: describe --replication prints the ids"
        )
    quorum = quorum_of(admin)
    for voter in quorum.voters:
        if (voter.id, voter.directory_id) == (node, directory):
            check_majority_without(quorum, voter)
    if not options.dry_run:
        admin.remove_raft_voter(node, directory)
    verb = "DRY RUN of removing" if options.dry_run else "Removed"
    print(f"{verb} KRaft controller {node} with directory id {directory}")

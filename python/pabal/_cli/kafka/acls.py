"""``pabal kafka-acls``: adds, removes and lists the rules of access control lists."""

from __future__ import annotations

import sys
from argparse import Namespace
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from pabal._cli.access import warn_of_lockout
from pabal._cli.kafka.tool import ToolParser, administrator, principal, tool_parser
from pabal._cli.terminal import confirmed, printable
from pabal._protocol.acls import (
    CLUSTER_NAME,
    OPERATIONS,
    ROLES,
    Acl,
    AclFilter,
    no_such_operation,
    word_of,
)
from pabal.admin._admin import Admin
from pabal.errors import PabalError

__all__ = ["main"]

# The options that name resources, and the types of those.
_RESOURCES = {
    "topic": "topic",
    "group": "group",
    "transactional-id": "transactional_id",
    "delegation-token": "delegation_token",
    "user-principal": "user",
}
_ROLES = {"producer": ROLES["produce"], "consumer": ROLES["consume"]}

# Filters that name only a resource, and for each the filters that add the other fields of a rule.
_Selection = dict[AclFilter, list[AclFilter]]


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = _parser()
    options = parser.parse_args(arguments)
    _check(options, parser)
    selection = _selection(options)
    if not selection and not options.list:
        parser.error(f"A resource is missing: give --cluster, --{', --'.join(_RESOURCES)}")
    with administrator(options) as admin:
        if options.add:
            _add(admin, selection)
        elif options.remove:
            _remove(admin, selection, force=options.force)
        else:
            _list(admin, selection or [AclFilter()], options.principal)
    return 0


def _parser() -> ToolParser:
    parser = tool_parser("kafka-acls", ("add", "remove", "list"))
    parser.add_controller_option()
    repeated: dict[str, Any] = {"action": "append", "default": []}
    for name, kind in _RESOURCES.items():
        cleaned = str if kind == "transactional_id" else str.strip
        parser.add_argument(f"--{name}", dest=kind, type=cleaned, metavar="NAME", **repeated)
    for name in ("allow-principal", "deny-principal", "principal"):
        parser.add_argument(f"--{name}", type=principal, metavar="TYPE:NAME", **repeated)
    for name in ("allow-host", "deny-host", "operation"):
        parser.add_argument(f"--{name}", type=str.strip, **repeated)
    for name in ("cluster", "producer", "consumer", "idempotent", "force"):
        parser.add_argument(f"--{name}", action="store_true")
    parser.add_argument(
        "--resource-pattern-type",
        dest="pattern",
        type=str.lower,
        choices=["literal", "prefixed", "any", "match"],
        default="literal",
    )
    # Scripts often write "--cluster kafka-cluster". Kafka's tool ignores the name.
    parser.add_argument("cluster_name", nargs="?", help="ignored after --cluster")
    return parser


def _check(options: Namespace, parser: ToolParser) -> None:
    parser.forbid("bootstrap-server", "bootstrap-controller")
    parser.forbid("list", *_ROLES, "allow-principal", "allow-host", "deny-principal", "deny-host")
    for role in _ROLES:
        parser.forbid(role, "operation", "deny-principal", "deny-host")
        parser.require(role, "topic")
    parser.require("consumer", "group")
    parser.require("principal", "list")
    parser.require("idempotent", "producer")
    parser.require("add", "allow-principal", "deny-principal")
    if not options.producer:
        parser.forbid("consumer", "cluster", "transactional-id")
    if options.add and options.pattern in ("any", "match"):
        parser.error(f"--add needs the pattern type literal or prefixed, not {options.pattern}")
    if options.cluster_name is not None and not options.cluster:
        parser.error(f"unrecognized arguments: {printable(options.cluster_name)}")


def _selection(options: Namespace) -> _Selection:
    pattern = None if options.pattern == "any" else options.pattern
    resources = [
        AclFilter(resource_type=kind, name=name, pattern=pattern)
        for kind in _RESOURCES.values()
        for name in getattr(options, kind)
    ]
    if options.idempotent or options.cluster and pattern == "literal" and not options.producer:
        resources.append(AclFilter(resource_type="cluster", name=CLUSTER_NAME, pattern="literal"))
    selection = {}
    for resource in resources:
        if operations := _operations(options, str(resource.resource_type)):
            entries = (
                replace(resource, principal=name, host=host, operation=one, permission=permission)
                for permission in ("allow", "deny")
                for name in getattr(options, f"{permission}_principal")
                for host in getattr(options, f"{permission}_host") or ["*"]
                for one in operations
            )
            selection[resource] = list(dict.fromkeys(entries))
    return selection


def _operations(options: Namespace, kind: str) -> list[str]:
    if roles := [role for name, role in _ROLES.items() if getattr(options, name)]:
        return [operation for role in roles for operation in role.get(kind, ())]
    operations = [word_of(name, "operation") for name in options.operation or ["all"]]
    for operation in operations:
        if operation not in ("all", *OPERATIONS[kind]):
            raise no_such_operation(operation, kind)
    return operations


def _add(admin: Admin, selection: _Selection) -> None:
    rules = {key: [Acl(**vars(one)) for one in entries] for key, entries in selection.items()}
    added: list[Acl] = []
    for resource, wanted in rules.items():
        existing = admin.describe_acls(resource)
        for rule in wanted:
            if rule in existing:
                print(f"Acl (pattern={_pattern(rule)}, entry={_entry(rule)}) already exists.")
        if new := [rule for rule in wanted if rule not in existing]:
            print(f"Adding ACLs for resource `{_pattern(resource)}`: \n {_entries(new)}")
            added += new
    warn_of_lockout(admin, added=added)
    admin.create_acls(added)


def _remove(admin: Admin, selection: _Selection, *, force: bool) -> None:
    if not force and not sys.stdin.isatty():
        raise PabalError("--remove asks for a confirmation on a terminal; use --force to skip it")
    removed: list[AclFilter] = []
    for resource, entries in selection.items():
        if resource.resource_type == "cluster":
            rules = [rule for one in entries or [resource] for rule in admin.describe_acls(one)]
            warn_of_lockout(admin, removed=rules)
        action = f"remove ACLs: \n {_entries(entries)} from" if entries else "delete all ACLs for"
        question = f"Are you sure you want to {action} resource filter `{_pattern(resource)}`?"
        if force or confirmed(question, sys.stdout):
            removed += entries or [resource]
    admin.delete_acls(removed)


def _list(admin: Admin, resources: Iterable[AclFilter], principals: list[str]) -> None:
    rules = sorted({rule for resource in resources for rule in admin.describe_acls(resource)})
    if not principals:
        _print_by_resource(rules)
    for name in dict.fromkeys(principals):
        print(f"ACLs for principal `{printable(name)}`")
        _print_by_resource(rule for rule in rules if rule.principal == name)


def _print_by_resource(rules: Iterable[Acl]) -> None:
    by_resource: dict[str, list[Acl]] = {}
    for rule in rules:
        by_resource.setdefault(_pattern(rule), []).append(rule)
    for pattern, entries in sorted(by_resource.items()):
        print(f"Current ACLs for resource `{pattern}`:\n{_entries(entries)}")


def _pattern(rule: Acl | AclFilter) -> str:
    return printable(
        f"ResourcePattern(resourceType={_constant(rule.resource_type)}, name={rule.name}, "
        f"patternType={_constant(rule.pattern)})"
    )


def _entry(rule: Acl | AclFilter) -> str:
    return printable(
        f"(principal={rule.principal}, host={rule.host}, operation={_constant(rule.operation)}, "
        f"permissionType={_constant(rule.permission)})"
    )


def _entries(rules: Iterable[Acl | AclFilter]) -> str:
    return "".join(f"\t{_entry(rule)}\n" for rule in rules)


def _constant(word: str | None) -> str:
    return (word or "any").upper()

"""``pabal acl``: allows, denies, lists and explains what principals may do."""

from __future__ import annotations

import warnings
from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from typing import Any

from pabal._cli.access import confirm, explain, warn_of_lockout
from pabal._cli.connection import administrator
from pabal._cli.parser import CommandParser
from pabal._cli.terminal import coloured, print_json, print_table, printable
from pabal._protocol.acls import CLUSTER_NAME, WORDS, Acl, AclFilter, principal_of, rules, word_of
from pabal.admin._admin import Admin
from pabal.errors import PabalError

__all__ = ["add_options"]

_TYPES = [kind.replace("_", "-") for kind in WORDS["resource_type"]]


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal acl``."""
    allow = parser.add_request("allow", "allow operations on a resource", _add)
    deny = parser.add_request("deny", "deny operations, whatever other rules allow", _add)
    remove = parser.add_request(
        "remove", "remove the rules that allow or deny added with the same arguments", _remove
    )
    clear = parser.add_request("clear", "remove all rules of a principal", _clear)
    listing = parser.add_request("list", "list rules", _list)
    why = parser.add_request("explain", "say which rule allows or refuses an operation", _explain)
    for command in (allow, deny, remove, clear, why):
        command.add_argument(
            "principal", metavar="PRINCIPAL", help="a user's name, TYPE:NAME, or * for everybody"
        )
    why.add_argument("operations", metavar="OPERATION", help=", ".join(WORDS["operation"][1:]))
    for command in (allow, deny, remove):
        command.add_argument(
            "operations",
            metavar="OPERATION,...",
            help=f"{', '.join(WORDS['operation'])}; or produce or consume for all that they need",
        )
        command.add_argument(
            "--prefixed",
            action="store_true",
            help="match all resources whose names begin with NAME",
        )
    remove.add_argument(
        "--deny", action="store_true", help="remove rules that deny, instead of rules that allow"
    )
    for command in (allow, deny, remove, why):
        command.add_argument("type", choices=_TYPES, help="the type of the resource")
        command.add_argument(
            "name", nargs="?", metavar="NAME", help="the resource's name, or * for all"
        )
        command.add_argument("--host", default="*", metavar="ADDRESS", help="the client's address")
        command.set_defaults(deny=command is deny, prefixed=False)
    listing.add_argument("type", nargs="?", choices=_TYPES, help="only rules for this type")
    listing.add_argument("name", nargs="?", metavar="NAME", help="only rules that cover this name")
    listing.add_argument("--principal", help="only rules that name this principal")


def _rules(options: Namespace, host: str | None = None) -> list[Acl]:
    kind = word_of(options.type, "resource_type")
    if kind == "cluster" and options.name not in (None, CLUSTER_NAME):
        raise PabalError(f"the type cluster takes no name: leave out {options.name!r}")
    resource: dict[str, Any] = {kind: kind == "cluster" or options.name or ""}
    return rules(
        "deny" if options.deny else "allow",
        options.principal,
        [operation.strip() for operation in options.operations.split(",")],
        prefixed=options.prefixed,
        host=host or options.host,
        **resource,
    )


def _add(options: Namespace) -> int:
    with administrator(options) as admin:
        added = _rules(options)
        if not principal_of(options.principal).startswith("User:"):
            _warn(f"a user with a colon in the name is written User:{options.principal}")
        if (
            options.name
            and options.name.endswith("*")
            and (options.prefixed or options.name != "*")
        ):
            _warn(
                f"the * in {options.name} is no wildcard; give the start of names with --prefixed"
            )
        if warn_of_lockout(admin, added=added):
            confirm()
        admin.create_acls(added)
    return _report("added", added, options)


def _remove(options: Namespace) -> int:
    with administrator(options) as admin:
        # Other tools store a host as it was typed, even if it is no address.
        wanted = [replace(rule, host=options.host) for rule in _rules(options, "*")]
        with suppress(ValueError):
            wanted += _rules(options)
        return _delete(admin, wanted, options)


def _clear(options: Namespace) -> int:
    with administrator(options) as admin:
        return _delete(admin, admin.describe_acls(AclFilter(options.principal)), options)


def _delete(admin: Admin, wanted: Sequence[Acl], options: Namespace) -> int:
    if warn_of_lockout(admin, removed=wanted):
        confirm()
    if not (removed := admin.delete_acls(dict.fromkeys(wanted))):
        name = printable(principal_of(options.principal))
        raise PabalError(f"{name} has no such rule; `pabal acl list` shows the rules")
    return _report("removed", removed, options)


def _list(options: Namespace) -> int:
    with administrator(options) as admin:
        pattern = None if options.name is None else "match"
        found = admin.describe_acls(
            AclFilter(options.principal, None, options.type, options.name, pattern=pattern)
        )
    if options.json:
        return print_json([asdict(rule) for rule in found])
    if found:
        print_table(
            ("PERMISSION", "PRINCIPAL", "OPERATION", "RESOURCE", "HOST"),
            [
                (one.permission, one.principal, one.operation, one.resource, one.host)
                for one in found
            ],
        )
    return 0


def _explain(options: Namespace) -> int:
    with administrator(options) as admin:
        word_of(options.operations, "operation", WORDS["operation"][1:])  # Only a single one.
        (action,) = _rules(options)
        decision = explain(admin, action)
    if options.json:
        print_json(asdict(decision))
    else:
        verdict = coloured("allowed", "green") if decision.allowed else coloured("refused", "red")
        print(f"{verdict}: {decision.reason}")
        for line in (*decision.rules, *decision.notes):
            print(f"  {printable(line)}")
    return 0


def _report(verb: str, changed: Sequence[Acl], options: Namespace) -> int:
    if options.json:
        return print_json([asdict(rule) for rule in changed])
    for rule in changed:
        print(f"{verb}: {printable(rule)}")
    return 0


def _warn(message: str) -> None:
    warnings.warn(printable(message), RuntimeWarning, stacklevel=2)

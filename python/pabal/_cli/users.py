"""``pabal user``: creates, lists and deletes the users that log in with SCRAM."""

from __future__ import annotations

import secrets
import sys
from argparse import Namespace
from getpass import getpass

from pabal._cli.access import confirm, warn_of_lockout
from pabal._cli.connection import administrator
from pabal._cli.parser import CommandParser, did_you_mean, whole
from pabal._cli.terminal import print_json, print_table, printable
from pabal._client.requests.security import MAX_ITERATIONS, MECHANISMS, MIN_ITERATIONS
from pabal.admin._admin import Admin
from pabal.errors import DuplicateResourceError, PabalError, ResourceNotFoundError

__all__ = ["add_options"]

_LONGEST_PASSWORD = 4096
_GENERATED_BYTES = 16


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal user``."""
    create = parser.add_request("create", "create a user", _create)
    change = parser.add_request("password", "change a user's password", _change)
    for command in (create, change):
        command.epilog = (
            "The password is asked for on a terminal, or else read from standard input."
        )
        command.add_argument("name", metavar="USER")
        command.add_argument("--generate", action="store_true", help="print a random password")
        command.add_argument(
            "--iterations",
            type=whole(MIN_ITERATIONS, MAX_ITERATIONS),
            metavar="COUNT",
            help=f"rounds of hashing; default for a new user: {MIN_ITERATIONS}",
        )
    create.add_argument(
        "--mechanism",
        type=str.upper,
        choices=MECHANISMS,
        help="the mechanism with which the user can log in; default: both",
    )
    parser.add_request("list", "list users and their mechanisms", _list)
    delete = parser.add_request("delete", "delete users; their rules and quotas remain", _delete)
    delete.add_argument("names", nargs="+", metavar="USER")


def _create(options: Namespace) -> int:
    with administrator(options) as admin:
        if admin.describe_users([options.name]):
            raise DuplicateResourceError(
                f"user {options.name} already exists; `pabal user password` changes the password"
            )
        mechanisms = [options.mechanism] if options.mechanism else list(MECHANISMS)
        return _set_password(admin, dict.fromkeys(mechanisms, MIN_ITERATIONS), "created", options)


def _change(options: Namespace) -> int:
    with administrator(options) as admin:
        mechanisms = _existing(admin, [options.name])[options.name]
        return _set_password(admin, mechanisms, "changed the password of", options)


def _set_password(admin: Admin, mechanisms: dict[str, int], verb: str, options: Namespace) -> int:
    password = secrets.token_hex(_GENERATED_BYTES) if options.generate else _read_password()
    iterations = options.iterations or max(mechanisms.values())
    admin.set_user(options.name, password, mechanisms=mechanisms, iterations=iterations)
    if options.json:
        user = {"name": options.name, "mechanisms": dict.fromkeys(mechanisms, iterations)}
        return print_json(user | {"password": password} if options.generate else user)
    print(password if options.generate else f"{verb} {printable(options.name)}")
    return 0


def _read_password() -> str:
    try:
        if sys.stdin.isatty():
            password = getpass("New password: ")
            if getpass("Repeat it: ") != password:
                raise PabalError("the passwords differ; nothing was changed")
        else:
            password = (
                sys.stdin.readline(2 * _LONGEST_PASSWORD).removeprefix("\ufeff").rstrip("\r\n")
            )
    except EOFError:
        password = ""
    except UnicodeError:
        raise PabalError("the password is not valid UTF-8") from None
    if not 0 < len(password) <= _LONGEST_PASSWORD:
        raise PabalError(
            f"expected a password of 1 to {_LONGEST_PASSWORD} characters on standard input; "
            "or use --generate"
        )
    return password


def _list(options: Namespace) -> int:
    with administrator(options) as admin:
        users = admin.describe_users()
    if options.json:
        return print_json([{"name": name, "mechanisms": one} for name, one in users.items()])
    if users:
        print_table(("USER", "MECHANISMS"), [(name, ", ".join(one)) for name, one in users.items()])
    return 0


def _delete(options: Namespace) -> int:
    with administrator(options) as admin:
        names = list(_existing(admin, options.names))
        if warn_of_lockout(admin, deleted_users=names):
            confirm()
        for name in names:
            admin.delete_user(name)
            if not options.json:
                print(f"deleted {printable(name)}")
    return print_json({"deleted": names}) if options.json else 0


def _existing(admin: Admin, names: list[str]) -> dict[str, dict[str, int]]:
    users = admin.describe_users()
    for name in names:
        if name not in users:
            raise ResourceNotFoundError(f"there is no user {name}{did_you_mean(name, users)}")
    return {name: users[name] for name in names}

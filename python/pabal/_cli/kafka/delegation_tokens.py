"""``pabal kafka-delegation-tokens``: creates, renews, expires and describes delegation tokens."""

from __future__ import annotations

from argparse import Namespace
from base64 import b64decode
from collections.abc import Callable, Sequence
from datetime import datetime

from pabal._base.arguments import INT64
from pabal._cli.kafka.tool import administrator, principal, tool_parser
from pabal._cli.parser import whole
from pabal._cli.terminal import printable
from pabal._protocol.descriptions import DelegationToken
from pabal.admin._admin import Admin
from pabal.errors import PabalError

__all__ = ["main"]

_PRINCIPALS = ("owner-principal", "renewer-principal")
_PERIODS = ("max-life-time-period", "renew-time-period", "expiry-time-period")
# The required and the optional options of each action.
_ACTIONS: dict[str, tuple[Sequence[str], Sequence[str]]] = {
    "create": (["max-life-time-period"], _PRINCIPALS),
    "renew": (["hmac", "renew-time-period"], []),
    "expire": (["hmac", "expiry-time-period"], ["renewer-principal"]),
    "describe": ([], _PRINCIPALS),
}
_HEAD = ("TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
_WIDTHS = (15, 30, 15, 15, 25, 15, 15, 15)


def main(arguments: Sequence[str]) -> int:
    """Run the tool; returns the exit status."""
    parser = tool_parser("kafka-delegation-tokens", list(_ACTIONS))
    for name in _PRINCIPALS:
        parser.add_argument(
            f"--{name}", type=principal, action="append", default=[], metavar="TYPE:NAME"
        )
    for name in _PERIODS:
        parser.add_argument(f"--{name}", type=whole(-INT64, INT64), dest="period", metavar="MS")
    parser.add_argument("--hmac", metavar="BASE64")
    options = parser.parse_args(arguments)
    for action, (required, optional) in _ACTIONS.items():
        for name in ("hmac", *_PRINCIPALS, *_PERIODS):
            if name in required:
                parser.require(action, name)
            elif name not in optional:
                parser.forbid(action, name)
    with administrator(options) as admin:
        if options.create:
            _create(admin, options)
        elif options.renew:
            _change_expiry("renew", admin.renew_delegation_token, options)
        elif options.expire:
            _change_expiry("expire", admin.expire_delegation_token, options)
        else:
            _describe(admin, options.owner_principal)
    return 0


def _create(admin: Admin, options: Namespace) -> None:
    print(
        f"Calling create token operation with renewers :{_listed(options.renewer_principal)} , "
        f"max-life-time-period :{options.period}"
    )
    token = admin.create_delegation_token(
        owner=next(iter(options.owner_principal), None),
        renewers=options.renewer_principal,
        max_lifetime=_seconds(options.period),
    )
    print(f"Created delegation token with tokenId : {token.id}")
    _print_tokens([token])


def _change_expiry(
    action: str, call: Callable[[bytes, float | None], datetime], options: Namespace
) -> None:
    print(
        f"Calling {action} token operation with hmac :{printable(options.hmac)} , "
        f"{action}-time-period :{options.period}"
    )
    try:
        hmac = b64decode(options.hmac + "=" * (-len(options.hmac) % 4), validate=True)
    except ValueError:
        raise PabalError("invalid --hmac: expected Base64, as --describe prints it") from None
    expires = call(hmac, _seconds(options.period))
    print(f"Completed {action} operation. New expiry date : {_date(expires)}", end="")


def _describe(admin: Admin, owners: list[str]) -> None:
    whose = f"owners: {_listed(owners)}" if owners else "current user."
    print(f"Calling describe token operation for {whose}")
    tokens = admin.describe_delegation_tokens(owners or None)
    print(f"Total number of tokens : {len(tokens)}", end="")
    _print_tokens(tokens)


def _print_tokens(tokens: Sequence[DelegationToken]) -> None:
    _print_row(*_HEAD)
    for one in tokens:
        dates = map(_date, (one.issued, one.expires, one.renewable_until))
        _print_row(one.id, one.password, one.owner, one.requester, _listed(one.renewers), *dates)


def _print_row(*cells: str) -> None:
    print()
    print(*(printable(cell).ljust(width) for cell, width in zip(cells, _WIDTHS, strict=True)))


def _listed(principals: Sequence[str]) -> str:
    return printable(f"[{', '.join(principals)}]")


def _date(time: datetime) -> str:
    return f"{time.astimezone():%Y-%m-%dT%H:%M}"


def _seconds(milliseconds: int) -> float | None:
    return milliseconds / 1000 if milliseconds > 0 else None

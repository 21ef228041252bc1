"""``pabal cluster check``: what needs attention in a cluster, as the console's overview says it."""

import sys
from argparse import Namespace

from pabal._cli.connection import administrator
from pabal._cli.findings import exit_status, print_findings
from pabal._cli.parser import CommandParser
from pabal._cli.terminal import print_json
lazy from pabal._cli.check_replacement import check_replacement
lazy from pabal._client.requests.security import may_hide
lazy from pabal._health.finding import SCOPE
lazy from pabal._health.findings import check_cluster
lazy from pabal.admin._admin import client_of

__all__ = ["add_check_command"]

_LONGEST_WAIT_SECONDS = 5.0  # For one answer; a silent broker is waited for several times.


def add_check_command(parser: CommandParser) -> None:
    """Add this subcommand to ``pabal cluster``."""
    check = parser.add_request(
        "check", "print what needs attention; the exit status is 1 if there is a problem", _check
    )
    check.add_argument(
        "--strict",
        action="store_true",
        help="also fail for warnings, and for checks that could not be run",
    )
    check.add_argument(
        "--replace",
        action="store_true",
        help="instead, check whether pabal can replace the next node of a running Kafka",
    )


def _check(options: Namespace) -> int:
    wait = min(options.timeout / 2, _LONGEST_WAIT_SECONDS)
    if options.replace:
        return check_replacement(options, wait)
    return _check_health(options, wait)


def _check_health(options: Namespace, wait: float) -> int:
    with administrator(options) as admin:
        findings = check_cluster(admin, wait)
        is_partial = may_hide(client_of(admin).within(wait))
    if options.json:
        print_json([one._asdict() for one in findings])
    else:
        print_findings(findings)
        if not exit_status(findings, strict=True):
            print("Nothing needs attention.")
    if is_partial:
        print(SCOPE, file=sys.stderr)
    return exit_status(findings, strict=options.strict)

"""``pabal cluster check``: what needs attention in a cluster, as the console's overview says it."""

from __future__ import annotations

from argparse import Namespace

from pabal.command.connection import administrator
from pabal.command.parser import CommandParser
from pabal.command.terminal import coloured, print_json
from pabal.display import printable

__all__ = ["add_check_command"]

_COLOURS = {"problem": "red", "warning": "yellow", "unchecked": "dim", "note": "dim"}
_LONGEST_WAIT_SECONDS = 5.0  # For one answer; a silent broker is waited for several times.


def add_check_command(parser: CommandParser) -> None:
    """Add this subcommand to ``pabal cluster``."""
    check = parser.add_request(
        "check", "print what needs attention; the exit status is 1 if there is a problem", _check
    )
    check.add_argument(
        "--strict", action="store_true", help="also fail for warnings and what cannot be checked"
    )


def _check(options: Namespace) -> int:
    from pabal.health.findings import check_cluster

    with administrator(options) as admin:
        findings = check_cluster(admin, min(options.timeout / 2, _LONGEST_WAIT_SECONDS))
    severities = {finding.severity for finding in findings} - {"note"}
    if options.json:
        print_json([one._asdict() for one in findings])
    else:
        for one in findings:
            label = coloured(f"{one.severity:<9}", _COLOURS[one.severity])
            print(f"{label}  {printable(one.text)}\n{'':<9}  {printable(one.advice)}")
        if not severities:
            print("Nothing needs attention.")
    return int(bool(severities) if options.strict else "problem" in severities)

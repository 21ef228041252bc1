"""How the checks of ``pabal cluster check`` print their findings, and end."""

from collections.abc import Iterable

from pabal._base.display import printable
from pabal._cli.terminal import coloured
lazy from pabal._health.finding import Finding

__all__ = ["exit_status", "print_findings"]

_COLOURS = {"problem": "red", "warning": "yellow", "unchecked": "dim", "note": "dim"}


def print_findings(findings: Iterable[Finding]) -> None:
    """Print each finding above its advice."""
    for finding in findings:
        label = coloured(f"{finding.severity:<9}", _COLOURS[finding.severity])
        print(f"{label}  {printable(finding.text)}\n{'':<9}  {printable(finding.advice)}")


def exit_status(findings: Iterable[Finding], *, strict: bool) -> int:
    """Return 1 for a problem; if ``strict``, for anything but a note."""
    severities = {finding.severity for finding in findings} - {"note"}
    return int(bool(severities) if strict else "problem" in severities)

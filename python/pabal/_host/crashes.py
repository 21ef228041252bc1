"""Says where the report goes if a broker crashes in this process, and takes Python with it."""

import os
import tempfile
from contextlib import suppress

lazy from pabal import _core

_STDERR = 2
_ADVICE = 'With Cluster(isolation="process"), the crash of a broker does not end Python.'


class _Reporting:
    descriptor = _STDERR
    has_begun = False


def report_crashes() -> None:
    """From now on, report a fatal signal on standard error and in a temporary file."""
    _Reporting.has_begun = True
    directory = b""
    with suppress(FileNotFoundError):  # A read-only system has none.
        directory = tempfile.gettempdirb()
    _core.report_crashes(_Reporting.descriptor, directory, _ADVICE)


def keep_standard_error() -> None:
    """Report on the present standard error, even while it is captured later."""
    if _Reporting.descriptor == _STDERR:
        with suppress(OSError):  # It is closed.
            _Reporting.descriptor = os.dup(_STDERR)
    if _Reporting.has_begun:
        report_crashes()

"""``pabal kafka-server-start``: runs ``pabal-server``, which takes the same arguments."""

import os
from collections.abc import Sequence

from pabal._host.programs import native_program
from pabal.errors import PabalError

__all__ = ["main"]


def main(arguments: Sequence[str]) -> int:
    """Replace this process with the server."""
    if "-daemon" in arguments:
        raise PabalError("-daemon is not supported: use a service manager, or pabal cluster up")
    program = str(native_program("pabal-server"))
    os.execv(program, [program, *arguments])

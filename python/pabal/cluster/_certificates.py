"""A certificate authority in a directory."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from pabal import _core
from pabal._host.private import write_private

__all__ = ["LOOPBACK", "NEVER", "CertificateAuthority"]

LOOPBACK = ("127.0.0.1", "localhost")
# Seconds since 1970. Certificates are valid from 2000 to 9999, however a test sets its clocks.
_BEGINNING = 946_684_800
NEVER = 253_370_764_800


class CertificateAuthority:
    """A certificate authority, which is created if ``directory`` has none of this name.

    Attributes
    ----------
    certificate : Path
        The PEM file for trust stores.

    Examples
    --------
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     CertificateAuthority(Path(folder), "ca").issue(Path(folder, "alice.pem"), "alice").name
    'alice.pem'
    """

    def __init__(self, directory: Path, name: str) -> None:
        self.certificate = directory / f"{name}.pem"
        self._key_file = directory / f"{name}-key.pem"
        if not (self.certificate.exists() and self._key_file.exists()):
            subject = [("CN", f"pabal {name} {os.urandom(4).hex()}")]
            key, certificate = _core.issue_certificate(subject, [], _BEGINNING, NEVER, None)
            write_private(self._key_file, key + certificate)
            write_private(self.certificate, certificate)

    def issue(
        self, path: Path, common_name: str, hosts: Sequence[str] = (), *, expires: float = NEVER
    ) -> Path:
        """Write a new key and its certificate to one PEM file, and return its path."""
        key, certificate = _core.issue_certificate(
            [("CN", common_name)],
            list(hosts),
            _BEGINNING,
            int(min(expires, NEVER)),
            self._key_file.read_text(encoding="latin-1"),
        )
        return write_private(path, key + certificate)

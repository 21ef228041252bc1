"""The TLS contexts of servers and clients, which follow the renewals of their files."""

import contextlib
import logging
import os
import re
import ssl
import threading
from collections.abc import Mapping
from typing import Any

__all__ = ["TLS_SETTINGS", "Tls", "server_tls"]

_FILES = ("http_certificate_file", "http_key_file", "http_ca_file")
TLS_SETTINGS = (*_FILES, "http_min_tls_version")

_MAX_FILE_BYTES = 4 << 20
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[\w\s+/=]*-----END CERTIFICATE-----", re.A)

_log = logging.getLogger("pabal.http")


class Tls:
    """The context for checked `HttpSettings`. Raises a ValueError if the files cannot be used.

    Examples
    --------
    >>> Tls({}, is_server=False).context().check_hostname
    True
    """

    def __init__(self, settings: Mapping[str, Any], *, is_server: bool) -> None:
        self._is_server = is_server
        self._paths = {name: os.path.abspath(settings[name]) for name in _FILES if name in settings}
        if is_server and settings.get("http_client_auth") != "required":
            self._paths.pop("http_ca_file", None)
        self._password: str = settings.get("http_key_password", "")
        self._needs_tls_13 = settings.get("http_min_tls_version") == "TLSv1.3"
        self._lock = threading.Lock()  # Guards the following fields.
        self._names: set[str] = set()  # The hosts in a server's certificate.
        self._problem = ""  # Why the last renewal failed.
        self._texts = self._read()
        self._context = self._load(self._texts)

    def context(self) -> ssl.SSLContext:
        """Return the context for a new connection.

        The last one stays in use while the files are unusable, as between the renewal of a
        certificate and that of its key.
        """
        with self._lock:
            try:
                if (texts := self._read()) != self._texts:
                    self._context, self._texts = self._load(texts), texts
                    _log.info("loaded the renewed %s", " and ".join(self._paths.values()))
                self._problem = ""
            except ValueError as error:
                if str(error) != self._problem:
                    _log.warning("%s; the earlier files stay in use", error)
                self._problem = str(error)
            return self._context

    def _read(self) -> dict[str, str]:
        """Contents are compared, because two writes can leave the same size and time."""
        texts = {}
        for name, path in self._paths.items():
            if os.path.exists(path) and not os.path.isfile(path):
                raise ValueError(f"{name} {path} must be a regular file")
            try:
                with open(path, encoding="latin-1") as file:
                    texts[name] = file.read(_MAX_FILE_BYTES)
            except OSError as error:
                raise ValueError(f"cannot read {name} {path}: {error.strerror}") from None
            if "-----BEGIN " not in texts[name]:
                raise ValueError(
                    f"{name} {path} is not a PEM file; convert PKCS12 with `openssl pkcs12 -nodes`,"
                    " and JKS first with `keytool -importkeystore`"
                )
        return texts

    def _load(self, texts: Mapping[str, str]) -> ssl.SSLContext:
        context = ssl.SSLContext(
            ssl.PROTOCOL_TLS_SERVER if self._is_server else ssl.PROTOCOL_TLS_CLIENT
        )
        if self._needs_tls_13:
            context.minimum_version = ssl.TLSVersion.TLSv1_3
        if "http_ca_file" in texts:
            self._trust(context, "http_ca_file", texts)
            context.verify_mode = ssl.CERT_REQUIRED
        elif not self._is_server:
            context.load_default_certs()
        if "http_certificate_file" in texts:
            self._load_key(context)
        if self._is_server:
            self._check_certificate(context, texts)
        return context

    def _trust(self, context: ssl.SSLContext, name: str, texts: Mapping[str, str]) -> None:
        # As in Java, a listed certificate is trusted even if it is not that of a root authority.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        try:
            context.load_verify_locations(cadata="\n".join(_CERTIFICATE.findall(texts[name])))
        except ssl.SSLError, ValueError:
            raise ValueError(f"{name} {self._paths[name]} has no valid certificate") from None

    def _load_key(self, context: ssl.SSLContext) -> None:
        certificate = self._paths["http_certificate_file"]
        key = self._paths.get("http_key_file", certificate)
        try:
            # Without a password, OpenSSL would ask for one on the terminal.
            context.load_cert_chain(certificate, key, lambda: self._password)
        except OSError as error:
            if getattr(error, "reason", None) == "KEY_VALUES_MISMATCH":
                problem = f"the key in {key} does not belong to it"
            else:
                problem = (
                    f"it or the key in {key} is missing or damaged, or http_key_password is wrong"
                )
            raise ValueError(f"cannot use the certificate in {certificate}: {problem}") from None

    def _check_certificate(self, context: ssl.SSLContext, texts: Mapping[str, str]) -> None:
        """Refuse a certificate that would lock clients out, by a handshake in memory."""
        path = self._paths["http_certificate_file"]
        trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trusting.check_hostname = False
        self._trust(trusting, "http_certificate_file", texts)
        requests, responses = ssl.MemoryBIO(), ssl.MemoryBIO()
        client = trusting.wrap_bio(responses, requests)
        server = context.wrap_bio(requests, responses, server_side=True)
        try:
            for side in (client, server) * 3:
                with contextlib.suppress(ssl.SSLWantReadError):
                    side.do_handshake()
                    break  # With TLS 1.3 the client is done first, and knows the certificate.
        except ssl.SSLError as error:
            reason = getattr(error, "verify_message", error.reason)
            raise ValueError(f"cannot use the certificate in {path}: {reason}") from None
        fields: Any = client.getpeercert()
        names = {name for _, name in fields.get("subjectAltName", ()) if isinstance(name, str)}
        if lost := self._names - names:
            raise ValueError(
                f"the renewed certificate in {path} lacks {', '.join(sorted(lost))}, and removing "
                "a host needs a restart"
            )
        self._names = names


def server_tls(settings: Mapping[str, Any]) -> Tls | None:
    """Return the TLS of a server with checked `HttpSettings`; None without a certificate.

    Examples
    --------
    >>> server_tls({"http_token": "sesame"}) is None
    True
    """
    demands_certificates = settings.get("http_client_auth") == "required"
    if demands_certificates and not {"http_certificate_file", "http_ca_file"} <= settings.keys():
        raise ValueError("http_client_auth=required needs http_certificate_file and http_ca_file")
    if "http_certificate_file" in settings:
        return Tls(settings, is_server=True)
    if "http_min_tls_version" in settings:
        raise ValueError("http_min_tls_version needs http_certificate_file")
    return None

"""The errors of the registry's REST interface.

Clients depend on the codes, and their tests also on the texts. So each text is that of Confluent's
registry, with its spelling. Advice may follow it, except with status 404.
"""

from __future__ import annotations

from enum import IntEnum

from pabal._http.server import HttpError


class Code(IntEnum):
    """An error code. Its first three digits are the HTTP status."""

    SUBJECT_NOT_FOUND = 40401
    VERSION_NOT_FOUND = 40402
    SCHEMA_NOT_FOUND = 40403
    SUBJECT_SOFT_DELETED = 40404
    SUBJECT_NOT_SOFT_DELETED = 40405
    VERSION_SOFT_DELETED = 40406
    VERSION_NOT_SOFT_DELETED = 40407
    LEVEL_NOT_SET = 40408
    MODE_NOT_SET = 40409
    INCOMPATIBLE = 409
    INVALID_SCHEMA = 42201
    INVALID_VERSION = 42202
    INVALID_LEVEL = 42203
    INVALID_MODE = 42204
    NOT_PERMITTED = 42205
    REFERENCE_EXISTS = 42206
    INVALID_SUBJECT = 42208
    SCHEMA_TOO_LARGE = 42209
    STORE_FAILED = 50001


class Refusal(HttpError):
    """A request that the registry refuses."""

    def __init__(self, code: Code, message: str) -> None:
        super().__init__(int(str(code.value)[:3]), message, code.value)


def subject_not_found(subject: str) -> Refusal:
    """Return the refusal for a subject that has no versions, or not the setting to be removed."""
    return Refusal(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")

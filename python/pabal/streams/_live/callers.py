"""The login of an instance's port that needs one and was given none.

It admits whoever may write to the program's topic. A caller makes up a token, and lists its digest
there during its first request. So the topic, its backups and its copies hold no secret.
"""

import hashlib
import secrets
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from pabal._http.logins import Logins
from pabal.errors import PabalError
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import ProgramTopic

__all__ = ["ListedLogins", "listed_token"]


class ListedLogins(Logins):
    """The tokens that callers have listed for the instance at ``url()``."""

    def __init__(self, clients: Clients, program_id: str, url: Callable[[], str]) -> None:
        super().__init__({})
        self.schemes = ["Bearer"]
        self._clients, self._program_id, self._url = clients, program_id, url
        self._admitted: set[str] = set()
        self._reading = threading.Lock()  # Wrong tokens must not cost a consumer each at once.

    def accepts(self, header: str | None) -> bool:
        """Return whether the header's token is listed, or was when it first came."""
        scheme, _, token = (header or "").partition(" ")
        if scheme != "Bearer":
            return False
        if (digest := _digest(token)) not in self._admitted and self._is_listed(digest):
            self._admitted.add(digest)
        return digest in self._admitted

    def _is_listed(self, digest: str) -> bool:
        try:
            with self._reading:
                existing = set(self._clients.admin.list_topics())
                callers = ProgramTopic(self._clients, self._program_id, existing).callers
        except (PabalError, TimeoutError) as error:
            raise ValueError(f"the program's topic cannot be read: {error}") from None
        return callers.get(digest) == self._url()


@contextmanager
def listed_token(clients: Clients, program_id: str, url: str) -> Iterator[str]:
    """Yield a new token, which only the instance at ``url`` admits, if it gets it in the block."""
    token, topic = secrets.token_hex(16), ProgramTopic(clients, program_id, set())
    topic.set_caller(_digest(token), url)
    try:
        yield token
    finally:
        with suppress(PabalError, TimeoutError):
            topic.set_caller(_digest(token), None)


def _digest(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()

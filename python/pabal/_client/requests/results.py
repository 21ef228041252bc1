"""The outcome of a request about many subjects, and what all responses have in common."""

from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any

from pabal import errors
from pabal._base.notices import warn
from pabal.errors import KafkaError

__all__ = ["REFUSALS", "Message", "Results", "error_in", "failed_parts", "time_of"]


Message = dict[str, Any]  # A request or a response, or a part of one, by Kafka's names.

# The errors of the authorizer, and the resource that each of them is about.
REFUSALS: dict[type[KafkaError], str] = {
    errors.TopicAuthorizationFailedError: "topic {}",
    errors.GroupAuthorizationFailedError: "group {}",
    errors.TransactionalIdAuthorizationFailedError: "transactional id {}",
    errors.DelegationTokenAuthorizationFailedError: "user {}",
    errors.ClusterAuthorizationFailedError: "the cluster",
}


class Results[K, V]:
    """Each subject is either in ``found`` or in ``errors``. ``brokers`` says who was asked."""

    def __init__(self) -> None:
        self.found: dict[K, V] = {}
        self.errors: dict[K, KafkaError] = {}
        self.brokers: dict[K, int] = {}

    def all(self, *ignored: type[KafkaError]) -> dict[K, V]:
        """Return what was found, or raise the first error that is not ``ignored``."""
        for error in self.errors.values():
            if not isinstance(error, ignored):
                raise error
        return self.found

    def one(self) -> V:
        """Return the value of the only subject, or raise its error."""
        (value,) = self.all().values()
        return value

    def some(self, what: str) -> dict[K, V]:
        """Return what brokers have listed, with a warning for each other one. Raise if none has."""
        if not self.found:
            return self.all()
        for error in self.errors.values():
            warn(f"cannot list the {what} of {error}")
        return self.found

    def map[W](self, convert: Callable[[V], W]) -> Results[K, W]:
        """Return the same results with converted values."""
        return self._with(map(convert, self.found.values()))

    def map_items[W](self, convert: Callable[[K, V], W]) -> Results[K, W]:
        """Do the same with a function that also takes the subject."""
        return self._with(map(convert, self.found, self.found.values(), strict=False))

    def _with[W](self, values: Iterator[W]) -> Results[K, W]:
        converted: Results[K, W] = Results()
        converted.found = dict(zip(self.found, values, strict=True))
        converted.errors, converted.brokers = self.errors, self.brokers
        return converted


def error_in(part: Message, right: str, name: object) -> KafkaError:
    """Return the error of a part of a response. The request needed ``right`` on ``name``."""
    kind = errors.error_class(part["errorCode"])
    if right and kind in REFUSALS:  # Brokers do not say what they have refused.
        return kind(f"not authorized for {right} on {REFUSALS[kind].format(name)}")
    return kind(part.get("errorMessage"))


def failed_parts(message: Message, depth: int = 0) -> Iterator[tuple[int, Message]]:
    """Yield each part of a response that has an error code, with the number of lists around it."""
    if message.get("errorCode"):
        yield depth, message
    for value in message.values():
        if isinstance(value, list) and value and isinstance(value[0], dict):
            for part in value:
                yield from failed_parts(part, depth + 1)


def time_of(milliseconds: int) -> datetime | None:
    """Return a time of a response; None for the -1 that stands for an unknown one."""
    return None if milliseconds < 0 else datetime.fromtimestamp(milliseconds / 1000, UTC)

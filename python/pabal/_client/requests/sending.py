"""Sends requests: to the right broker, in its version, and again while an error may pass."""

import math
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from pabal import _core, errors
from pabal._base.arguments import INT32
from pabal._base.real_time import monotonic
from pabal._client.requests.client import Client
from pabal._client.requests.patience import Attempt
from pabal._client.requests.results import REFUSALS, Message, Results, error_in, failed_parts
from pabal.errors import KafkaError
lazy from pabal._base.version import __version__
lazy from pabal._client.read_only import refusal
lazy from pabal._protocol.record_codec import Cursor, Malformed, decode, encode_pieces
lazy from pabal._protocol.record_layouts import APIS

__all__ = [
    "ANY_BROKER",
    "UNREACHABLE",
    "Api",
    "Route",
    "ask",
    "attempts",
    "client_software",
    "require",
    "send",
]

Kinds = tuple[type[KafkaError], ...]
# The part of a response for each of the subjects that were asked about.
type Parts[K] = Callable[[Message, list[K]], Iterable[tuple[K, Message | KafkaError]]]
type Split[K] = Callable[[list[K], int], Iterable[list[K]]]
_Encoded = tuple[Any, ...]  # The broker, the API key, the version, and the pieces of the body.

UNREACHABLE = (errors.BrokerNotAvailableError, errors.NetworkError, errors.RequestTimedOutError)
_ANY = -1  # Instead of a broker's id.
# What a patient client retries for any request. A missing topic is retriable for Kafka, too.
_PASSING = (
    errors.KafkaStorageError,
    errors.LeaderNotAvailableError,
    errors.NetworkError,
    errors.NotEnoughReplicasError,
    errors.RequestTimedOutError,
)
_MOST_VERSION_CHANGES = 3


class Route(NamedTuple):
    """Who answers a request. `routes` has those to brokers, coordinators and leaders.

    Attributes
    ----------
    find : callable
        Takes the client, the subjects and whether this is a retry. Returns the broker for each
        subject, or why there is none.
    passing : tuple of exception classes
        The errors in a response after which the broker is looked up and asked again.
    moves : bool
        Whether another broker takes over from one that cannot be reached.
    """

    find: Callable[[Client, Collection[Any], bool], Mapping[Any, int | KafkaError]]
    passing: Kinds
    moves: bool = True


def _any_then_controller[K](
    client: Client, subjects: Collection[K], is_retry: bool
) -> dict[K, int]:
    """Brokers forward requests to the controller (KIP-590), except those with ZooKeeper."""
    broker = _ANY
    if is_retry:
        with suppress(errors.UnsupportedVersionError):  # Controllers serve no metadata.
            _, broker, _, _ = client.metadata([])
    return dict.fromkeys(subjects, broker)


ANY_BROKER = Route(
    _any_then_controller, (errors.NotControllerError, errors.ThrottlingQuotaExceededError)
)


class Api(NamedTuple):
    """One use of a request of Kafka's protocol.

    Attributes
    ----------
    name : str
        As in ``cpp/schema/messages``, which also lists the fields.
    feature, release : str
        What a broker that is too old lacks, and the first release of Kafka that has it.
    right : str
        The operation that the authorizer has to allow.
    route : Route
        Who answers.
    lowest_version : int
        Older versions would misunderstand the request.
    passing : tuple of exception classes
        Errors to retry besides those of the route.
    explain : callable
        Takes a subject and its error, unless that is a refusal, and returns a clearer error.
    """

    name: str
    feature: str
    release: str
    right: str = "DESCRIBE"
    route: Route = ANY_BROKER
    lowest_version: int = 0
    passing: Kinds = ()
    explain: Callable[[Any, KafkaError], KafkaError] = lambda _, error: error


_PING = Api("ApiVersions", "listing versions", "0.10")


def send(
    client: Client, api: Api, request: Message, subject: Any = "", *, depth: float = math.inf
) -> Message:
    """Return the response to a request about one subject, or raise the first error in it.

    Errors within more than ``depth`` lists are left to the caller, unless they call for a retry.
    """

    def parts(response: Message, _: object) -> list[tuple[Any, Message]]:
        for level, part in failed_parts(response):
            if level <= depth or errors.error_class(part["errorCode"]) in api.route.passing:
                return [(subject, part)]
        return [(subject, response)]

    return ask(client, api, [subject], lambda _: request, parts).one()


def ask[K](
    client: Client,
    api: Api,
    subjects: Iterable[K],
    request: Callable[[list[K]], Message],
    parts: Parts[K] = lambda response, subjects: [(subjects[0], response)],
    *,
    known: Mapping[K, int | KafkaError] | None = None,
    split: Split[K] = lambda subjects, _: [subjects],
) -> Results[K, Message]:
    """Ask about many subjects, with one request for each broker, and retry for those that fail.

    What was found is in the order of ``subjects``.

    Parameters
    ----------
    request : callable
        Returns the request about some subjects. It may have the fields of all versions.
    parts : callable
        Takes a response and its subjects, and returns each subject with its part.
    known : mapping, optional
        The broker of each subject, which saves the first look-up.
    split : callable
        Takes a broker's subjects and its version, and returns those of each request.
    """
    client = client.within()
    asked = list(subjects)
    # The core would refuse it too, but as the error of each subject, which callers may pass over.
    if asked and client.is_read_only and not _core.only_reads(APIS[api.name][0]):
        raise refusal(f"{api.name} ({api.feature})")
    call = _Call(client, api, asked, request, parts, split)
    for attempt in attempts(client, lambda: call.throttled_seconds):
        if call.pending:
            call.attempt(None if attempt else known, is_retry=attempt > 0)
        if not call.pending:
            client.sit_out(call.throttled_seconds)
            break
    found = call.results.found
    call.results.found = {one: found[one] for one in asked if one in found}
    return call.results


attempts = Client.attempts


def require(client: Client, api: Api) -> None:
    """Raise `UnsupportedVersionError` unless the cluster serves ``api``, which is not called."""
    probe = (_ANY, APIS[api.name][0], -1, b"")
    client, since = client.within(), monotonic()
    for _ in attempts(client):
        if not (client.outlasts_freezes and _ping(client, {_ANY}, since)):
            break
    ((code, address, version, body),) = _exchange_checked(client, api, [probe], client.left)
    if error := _failure(api, code, address, version, body):
        raise error


def client_software() -> Message:
    """Return the fields of an ApiVersions request that name this client."""
    return {"clientSoftwareName": "pabal", "clientSoftwareVersion": __version__}


def _exchange_checked(
    client: Client, api: Api, requests: list[_Encoded], seconds: float
) -> list[tuple[int, str, int, bytes]]:
    """Send the requests, and check again for each broker that seems to lack the API.

    A connection learns the broker's versions when it opens, and sends nothing for an API that is
    not among them. It would thus never notice that the broker has restarted with further APIs. A
    ping does notice, and opens a new connection.
    """
    answers = client.connections.exchange(requests, seconds)
    unsupported = [
        index
        for index, (code, _, version, _) in enumerate(answers)
        if not code and version < api.lowest_version
    ]
    if unsupported and api is not _PING:
        _ping(client, {requests[index][0] for index in unsupported})
        repeated = [requests[index] for index in unsupported]
        new_answers = client.connections.exchange(repeated, client.answer_seconds)
        for index, answer in zip(unsupported, new_answers, strict=True):
            answers[index] = answer
    return answers


def _ping(client: Client, brokers: set[int], since: float | None = None) -> dict[int, KafkaError]:
    """Send one request to each broker, and return those that stay silent in a brief `Attempt`.

    Any other error is left for the next request to report.
    """
    call = _Call(
        client, _PING, brokers, lambda _: client_software(), lambda *_: (), lambda own, _: [own]
    )
    call.since = since or call.since
    call.attempt({broker: broker for broker in brokers}, is_retry=False)
    return call.silent


def _failure(api: Api, code: int, address: str, version: int, body: bytes) -> KafkaError | None:
    if code:
        return errors.error_class(code)(body.decode(errors="replace"))
    if version < api.lowest_version:
        return errors.UnsupportedVersionError(
            f"{address} does not support {api.feature}: that needs at least Kafka {api.release}"
        )
    return None


def _resource(subject: object) -> object:
    """The name in ACLs. A subject in a topic is a tuple that starts with that topic."""
    return subject[0] if isinstance(subject, tuple) else subject


class _Call[K]:
    """The state of one `ask`: what is settled, and which subjects need another attempt.

    A request that only reads gets a brief first attempt. Any other is sent only once its broker has
    answered a ping, and then gets all the time: a write cannot be repeated, and a read may be slow.
    """

    def __init__(
        self,
        client: Client,
        api: Api,
        subjects: Iterable[K],
        request: Callable[[list[K]], Message],
        parts: Parts[K],
        split: Split[K],
    ) -> None:
        self._client = client
        self._api = api
        self._passing = api.passing + (_PASSING if client.is_patient else ())
        self._key, self._request_layout, self._response_layout = APIS[api.name]
        self._request = request
        self._parts = parts
        self._split = split
        self.results: Results[K, Message] = Results()
        self.pending = list(dict.fromkeys(subjects))
        self.throttled_seconds = 0.0
        self.since = monotonic()
        self.silent: dict[int, KafkaError] = {}  # The brokers that brief attempts have not reached.

    def attempt(self, brokers: Mapping[K, int | KafkaError] | None, *, is_retry: bool) -> None:
        subjects, self.pending = self._not_refused(self.pending), []
        self.throttled_seconds = 0.0
        if overrun := self._client.overrun:
            self.results.errors = dict.fromkeys(subjects, overrun) | self.results.errors
            return
        if brokers is None:
            try:
                brokers = self._api.route.find(self._client, subjects, is_retry)
            except errors.RequestTimedOutError:
                if is_retry:
                    return  # The earlier errors explain more.
                raise
        by_broker: dict[int, list[K]] = {}
        for subject in subjects:
            if isinstance(broker := brokers[subject], int):
                by_broker.setdefault(broker, []).append(subject)
            else:
                self._fail(subject, broker, retry=isinstance(broker, self._passing))
        for broker, error in (self._client.silent or {}).items():
            self._unanswered(broker, by_broker.pop(broker, []), error)
        since = self.since if self._client.outlasts_freezes else None
        if since and by_broker and (self.silent or not _core.only_reads(self._key)):
            for broker, error in _ping(self._client, set(by_broker), since).items():
                self._postpone(broker, by_broker.pop(broker), error)
            since = None
        for _ in range(_MOST_VERSION_CHANGES):
            attempt = Attempt(self._client.answer_seconds, since)
            by_broker = by_broker and self._exchange(by_broker, attempt)
        for broker, own in by_broker.items():
            self._unanswered(
                broker, own, errors.NetworkError("the broker's versions keep changing")
            )

    def _not_refused(self, subjects: list[K]) -> list[K]:
        if not (refusals := self._client.refusals):
            return subjects
        allowed = []
        for subject in subjects:
            if refused := refusals.get((self._api, _resource(subject))):
                self.results.errors[subject] = refused.with_traceback(None)
            else:
                allowed.append(subject)
        return allowed

    def _exchange(self, by_broker: dict[int, list[K]], attempt: Attempt) -> dict[int, list[K]]:
        """Returns the subjects that were not sent, because their broker has another version."""
        client, api = self._client, self._api
        timeout = {}
        if any(field.name == "timeoutMs" for field in self._request_layout.fields):
            timeout["timeoutMs"] = int(min(max(client.answer_seconds * 1000, 1), INT32))
        requests: list[_Encoded] = []
        asked = []
        for broker, subjects in by_broker.items():
            version = client.versions.get((broker, api.name), -1)
            if version < api.lowest_version:
                version = self._request_layout.high
            for own in self._split(subjects, version):
                pieces = encode_pieces(self._request_layout, version, timeout | self._request(own))
                requests.append((broker, self._key, version, *pieces))
                asked.append((broker, version, own))
        unsent: dict[int, list[K]] = {}
        answers = _exchange_checked(client, api, requests, attempt.seconds)
        for (broker, guess, own), (code, address, version, body) in zip(
            asked, answers, strict=True
        ):
            self.results.brokers |= dict.fromkeys(own, broker)
            error = _failure(api, code, address, version, body)
            if error and attempt.was_cut_short(error):
                self._postpone(broker, own, error)
            elif error:
                self._unanswered(broker, own, error)
            elif version != guess:
                client.versions[broker, api.name] = version
                unsent.setdefault(broker, []).extend(own)
            else:
                self._answered(broker, address, own, self._decoded(version, body))
        return unsent

    def _decoded(self, version: int, body: bytes) -> Message:
        try:
            return decode(self._response_layout, version, Cursor(body))
        except Malformed as reason:
            message = f"malformed {self._api.name} response: {reason}"
            return {"errorCode": errors.InvalidRequestError.code, "errorMessage": message}

    def _answered(self, broker: int, address: str, subjects: list[K], response: Message) -> None:
        api, found, failures = self._api, self.results.found, self.results.errors
        throttled = response.get("throttleTimeMs", 0) / 1000  # KIP-599.
        self.throttled_seconds = max(self.throttled_seconds, throttled)
        parts: Mapping[K, Message | KafkaError] = (
            dict.fromkeys(subjects, response)
            if response.get("errorCode")
            else dict(self._parts(response, subjects))
        )
        for subject in subjects:
            part = parts.get(subject)
            if isinstance(part, dict) and not part.get("errorCode"):
                found[subject] = part
                if failures:
                    failures.pop(subject, None)
                continue
            if part is None and throttled:  # A fetch over its quota gets no partitions (KIP-219).
                used_up = errors.ThrottlingQuotaExceededError("the client's quota is used up")
                self._fail(subject, api.explain(subject, used_up), retry=True)
                continue
            error = self._error_of(subject, part)
            if isinstance(error, api.route.passing) and isinstance(subject, tuple):
                # If this lasts, the address may lead to another broker than the partition's leader.
                error = type(error)(f"broker {broker} at {address} answered for {error}")
            self._fail(subject, error, retry=isinstance(error, api.route.passing + self._passing))

    def _error_of(self, subject: K, part: Message | KafkaError | None) -> KafkaError:
        if part is None:
            return errors.InvalidRequestError(f"the broker's response does not mention {subject}")
        if isinstance(part, KafkaError):
            return part
        error = error_in(part, self._api.right, _resource(subject))
        return error if type(error) in REFUSALS else self._api.explain(subject, error)

    def _fail(self, subject: K, error: KafkaError, *, retry: bool) -> None:
        self.results.errors[subject] = error
        if retry:
            self.pending.append(subject)
        elif self._client.refusals is not None and type(error) in REFUSALS:
            self._client.refusals[self._api, _resource(subject)] = error

    def _postpone(self, broker: int, subjects: list[K], error: KafkaError) -> None:
        self.silent[broker] = error
        self.results.errors |= dict.fromkeys(subjects, error)
        self.pending += subjects

    def _unanswered(self, broker: int, subjects: list[K], error: KafkaError) -> None:
        if not isinstance(error, UNREACHABLE):
            self.results.errors |= dict.fromkeys(subjects, error)
            return
        self._client.note_failure(error)
        for subject in subjects:
            self.results.errors.setdefault(subject, error)  # An earlier error explains more.
        if self._client.repeats_after(error):
            self.pending += subjects
            return
        if broker == _ANY:
            return  # All addresses were tried.
        if self._client.silent is not None:
            self._client.silent.setdefault(broker, error)
        if self._api.route.moves:
            self.pending += subjects

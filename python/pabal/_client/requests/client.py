"""The connections to a cluster, and how long requests on them may take."""

import time
from collections.abc import Callable, Hashable, Iterator, Mapping
from itertools import count
from operator import itemgetter
from typing import Any

from pabal import _core, errors
from pabal._base.real_time import answer_seconds, backoff, monotonic, time_until
from pabal.errors import KafkaError
lazy from pabal._base.local_clusters import Address, located
lazy from pabal._client.client_config import ADMIN, bootstrap_text, resolve
lazy from pabal._client.client_security import ClientSecurity
lazy from pabal._client.requests.patience import Attempt

__all__ = ["Client", "Refusals"]

type Refusals = dict[Hashable, KafkaError]
type _Metadata = tuple[str, int, list[_core._BrokerRow], list[_core._TopicRow]]

_FIRST_PAUSE_SECONDS = 0.005  # New topics are known to all brokers after about this time.
_LONGEST_PAUSE_SECONDS = 0.1
_MOST_THROTTLED_SECONDS = 300.0  # A batch that exceeds a whole quota is throttled for ever.
_LEADER_NOT_AVAILABLE = 5  # Such a topic exists.


class Client:
    """Connections that threads may share. Each request on them may take ``timeout`` seconds.

    `within`, `patient`, `unattended`, `without_retries` and `remembering` return a view on the
    same connections.

    Attributes
    ----------
    versions : dict
        The version that was last used for each broker and API.
    topic_names : dict
        The name for each id that the last listing of all topics had. An id never changes its name.
    addresses : dict
        The host and port of each broker in the last metadata, which the connections know.
    groups : dict
        The type and the coordinator that each group had when it was last described.
    proven_topics : set of str
        The internal topics that a read-only client knows to exist.
    silent : dict of int to KafkaError, or None
        In a view without retries, the brokers that have failed to answer.
    refusals : dict or None
        In a view that remembers, what the brokers' authorizer has refused.
    is_patient : bool
        Whether the view waits for leaders, and repeats requests that were lost or timed out. Other
        views leave that to a caller who can show a partial result.
    is_unattended : bool
        Whether the view also outlasts silent brokers, quotas and a restart of the whole cluster.
    """

    def __init__(
        self,
        servers: str,
        client_id: str = "pabal-admin",
        *,
        credentials: _core.Credentials | None = None,
        timeout: float = 30.0,
        request_timeout: float = 30.0,
        max_idle: float = 540.0,
    ) -> None:
        self.connections = _core.Admin(servers, client_id, request_timeout, credentials, max_idle)
        self.servers = servers
        self._client_id, self._credentials = client_id, credentials
        self.timeout = timeout
        self.versions: dict[tuple[int, str], int] = {}
        self.topic_names: dict[str, str] = {}
        self.addresses: dict[int, tuple[str, int]] = {}
        self.groups: dict[str, tuple[str, int]] = {}
        self.proven_topics: set[str] = set()
        self.silent: dict[int, KafkaError] | None = None
        self.refusals: Refusals | None = None
        self.is_patient = self.is_unattended = False
        self._deadline: float | None = None
        self._overruns: list[KafkaError] = []  # Shared by the views that share the deadline.
        self._security: ClientSecurity | None = None

    @classmethod
    def configured(cls, servers: Address, settings: Mapping[str, Any]) -> Client:
        """Return a client with the settings of `pabal.Admin`, and the environment's login."""
        servers, settings = located(servers, settings)
        options = resolve("Admin", ADMIN, settings)
        addresses = bootstrap_text(servers)
        security = ClientSecurity(servers, settings)
        client = cls(
            addresses,
            options["client_id"],
            credentials=security.credentials,
            timeout=options["default_api_timeout_ms"] / 1000,
            request_timeout=options["request_timeout_ms"] / 1000,
            max_idle=options["connections_max_idle_ms"] / 1000,
        )
        client._security = security
        return client

    def at(self, address: str, *, client_id: str | None = None) -> Client:
        """Return a new client with the same login, e.g. for a broker that the metadata lacks."""
        client_id = client_id or self._client_id
        return Client(address, client_id, credentials=self._credentials, timeout=self.left)

    @property
    def is_read_only(self) -> bool:
        """Whether the connections refuse the requests that change a cluster."""
        return self._credentials is not None and self._credentials.is_read_only

    @property
    def left(self) -> float:
        """The seconds that a request may take if it starts now."""
        return self.timeout if self._deadline is None else time_until(self._deadline)

    @property
    def answer_seconds(self) -> float:
        """The seconds to wait for one response."""
        if self.is_unattended and self._deadline is not None:
            return answer_seconds(self.timeout, self._deadline)
        return self.left

    @property
    def outlasts_freezes(self) -> bool:
        """Whether attempts are brief. That needs other brokers, and a view that retries."""
        has_others = len(self.addresses) > 1 or "," in self.servers
        return has_others and self.silent is None and not self.is_unattended

    def is_unlisted(self, address: str) -> bool:
        """Return whether the last metadata has no broker at this ``host:port``."""
        return address not in {f"{host}:{port}" for host, port in self.addresses.copy().values()}

    def within(self, seconds: float | None = None) -> Client:
        """Return a view whose requests together end within ``seconds``, by default `left`."""
        view = self._view()
        view._deadline = monotonic() + (self.left if seconds is None else seconds)
        if seconds is not None or self._deadline is None:
            view._overruns = []
        return view

    def note_failure(self, error: KafkaError) -> None:
        """Remember the error of a request that got no response, if it has used up the time."""
        if self._deadline is not None and not self.left:
            self._overruns.append(error)

    @property
    def overrun(self) -> KafkaError | None:
        """The error of the request that has used up the time of this view.

        Later requests fail with it. If they were sent, they would blame a healthy broker.
        """
        if self._overruns and self._deadline is not None and not self.left:
            return self._overruns[0].with_traceback(None)
        return None

    def without_retries(self, timeout: float) -> Client:
        """Return a view for monitoring, which prefers a partial result to a late one.

        It waits ``timeout`` seconds for each response, but only once for a broker that is silent.
        It uses the brokers' addresses from the last metadata.
        """
        view = self._view()
        view.timeout, view._deadline, view.silent = timeout, None, {}
        view.is_unattended = False
        return view

    def patient(self, seconds: float) -> Client:
        """Return a view like `within`, which uses its time to outlast every passing failure."""
        view = self.within(seconds)
        view.is_patient = True
        return view

    def unattended(self) -> Client:
        """Return a patient view for a long job, all of whose requests can safely be repeated.

        Each request has ``timeout`` seconds of its own, to which a quota's pauses are added.
        """
        view = self._view()
        view._deadline, view.is_patient, view.is_unattended = None, True, True
        return view

    def repeats_after(self, error: KafkaError) -> bool:
        """Return whether this view sends a request again that has got no response."""
        if isinstance(error, errors.BrokerNotAvailableError | errors.RequestTimedOutError):
            return self.is_unattended
        return self.is_patient and isinstance(error, errors.NetworkError)

    def remembering(self, refusals: Refusals) -> Client:
        """Return a view that does not provoke a refusal again, because brokers log each one."""
        view = self._view()
        view.refusals = refusals
        return view

    def metadata(self, topics: list[str] | None, with_partitions: bool = False) -> _Metadata:
        """Return the ids of the cluster and its controller, the brokers, and these topics or all.

        A patient view asks again while brokers close their connections, as in a restart.
        """
        view = self.within()
        if overrun := view.overrun:
            raise overrun
        since = monotonic() if self.outlasts_freezes else None
        for _ in view.attempts():
            attempt = Attempt(view.answer_seconds, since)
            try:
                found = self.connections.metadata(topics, with_partitions, attempt.seconds)
            except errors.KafkaError as error:
                failure = error
                view.note_failure(error)
                if not (self.repeats_after(error) or attempt.was_cut_short(error)):
                    break
            else:
                self.addresses.clear()
                self.addresses.update({broker: (host, port) for broker, host, port, _ in found[2]})
                return found
        raise failure

    def attempts(self, least_pause: Callable[[], float] = float) -> Iterator[int]:
        """Count attempts, with growing pauses, until the deadline of a view from `within`."""
        throttled = 0.0
        for attempt in count():
            yield attempt
            pause = backoff(attempt + 1, _FIRST_PAUSE_SECONDS, _LONGEST_PAUSE_SECONDS)
            wait = max(pause, least_pause())
            throttled += least_pause()
            if self.is_unattended and self._deadline and throttled < _MOST_THROTTLED_SECONDS:
                self._deadline += least_pause()
            # An attempt without time to succeed would only report its own time-out.
            if self.silent is not None or wait + pause >= self.left:
                return
            time.sleep(wait)

    def sit_out(self, throttled_seconds: float) -> None:
        """In a long job, wait while a broker throttles, or it would count as silent (KIP-219)."""
        if self.is_unattended and throttled_seconds > 0:
            time.sleep(min(throttled_seconds, _MOST_THROTTLED_SECONDS))

    def topic_ids(self, *, internal: bool = False) -> dict[str, str]:
        """Return the id of each topic, in the order of their names."""
        *_, topics = self.metadata(None)
        return {
            name: topic_id
            for code, name, topic_id, is_internal, _ in sorted(topics, key=itemgetter(1))
            if code in (0, _LEADER_NOT_AVAILABLE) and (internal or not is_internal)
        }

    def close(self) -> None:
        """Close the connections, also for all views."""
        if self._security:
            self._security.close()
        self.connections.close()

    def _view(self) -> Client:
        view = object.__new__(type(self))  # Each request makes views, and `copy` is slow.
        view.__dict__ = self.__dict__.copy()
        return view

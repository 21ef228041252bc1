"""The settings of clients: their types, defaults and limits, and what they do."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import timedelta
from os import PathLike
from typing import (
    Annotated,
    Any,
    Literal,
    NamedTuple,
    TypedDict,
    get_args,
    get_type_hints,
)

from pabal._base.arguments import GroupName, TopicName
from pabal._protocol.partitions import TopicPartition
lazy from pabal._client.serializing.serializers import Deserializer, Format, Serializer
lazy from pabal._protocol.positions import Position

__all__ = [
    "AdminSettings",
    "ClientSettings",
    "ConsumerArguments",
    "ConsumerSettings",
    "ProducerArguments",
    "ProducerSettings",
    "QueueArguments",
    "QueueSettings",
    "SecuritySettings",
]


class Setting(NamedTuple):
    """What a client accepts for a setting; it stands beside the type that editors show."""

    kind: Literal[
        "int",
        "ms",
        "str",
        "secret",
        "path",
        "bool",
        "choice",
        "names",
        "reset",
        "call",
        "provider",
        "unused",
    ]
    default: object
    least: float = 0
    most: float = 2**31 - 1
    choices: tuple[str, ...] = ()

    @property
    def is_text(self) -> bool:
        """Whether a value stays a text even if it looks like a number."""
        return self.kind in ("str", "secret", "path")


def table_of(settings: type) -> dict[str, Setting]:
    """Returns the settings that one of the classes below declares, by name.

    Examples
    --------
    >>> table_of(ProducerSettings)["linger_ms"].default
    5
    """
    hints: dict[str, Any] = get_type_hints(settings, include_extras=True)
    # A name without a `Setting` is a short form, such as linger.
    return {
        name: hint.__metadata__[0] for name, hint in hints.items() if hasattr(hint, "__metadata__")
    }


Milliseconds = timedelta | float
SecurityProtocol = Literal["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
Compression = Literal["none", "gzip", "snappy", "lz4", "zstd"]
OffsetReset = Literal["earliest", "latest", "none"]
IsolationLevel = Literal["read_uncommitted", "read_committed"]
GroupProtocol = Literal["classic", "consumer"]
# From topic, key, value and the number of partitions to a partition.
Partitioner = Callable[[str, "bytes | None", "bytes | None", int], int]
# pabal's own, the default of each client, and librdkafka's. `pabal.explore` describes them.
PartitionerName = Literal[
    "sticky",
    "round_robin",
    "pabal",
    "java",
    "kafka-python",
    "aiokafka",
    "librdkafka",
    "confluent-kafka",
    "sarama",
    "consistent",
    "consistent_random",
    "murmur2",
    "murmur2_random",
    "fnv1a",
    "fnv1a_random",
    "random",
]
RebalanceListener = Callable[[list[TopicPartition]], object]

_LONG = 2**63 - 1  # The limit of settings that Kafka declares as long.

_Text = Annotated[str | None, Setting("str", None)]
_Secret = Annotated[str | None, Setting("secret", None)]
_Path = Annotated[str | PathLike[str] | None, Setting("path", None)]
_Unused = Annotated[object, Setting("unused", None)]


class SecuritySettings(TypedDict, total=False):
    """Settings of all clients for TLS and SASL, as Java, librdkafka and kafka-python spell them.

    A setting that is not given is taken from ``security_file``, or else from the environment:
    ``PABAL_SASL_PASSWORD`` for ``sasl_password``.

    Attributes
    ----------
    security_protocol : "PLAINTEXT"
        ``"PLAINTEXT"``, ``"SSL"``, ``"SASL_PLAINTEXT"`` or ``"SASL_SSL"``. If it is left out, a
        login chooses ``"SASL_SSL"``, and certificates alone choose ``"SSL"``.
    security_file : None
        A properties file of a Kafka client. Only the settings of this list are read from it.
    sasl_mechanism, sasl_mechanisms : None
        ``"PLAIN"``, ``"SCRAM-SHA-256"``, ``"SCRAM-SHA-512"``, ``"OAUTHBEARER"`` or ``"GSSAPI"``.
        None chooses SCRAM-SHA-512 for a password, OAUTHBEARER for tokens, and GSSAPI for the
        settings of Kerberos.
    username, sasl_username, sasl_plain_username : None
        The user who logs in with PLAIN or SCRAM.
    password, sasl_password, sasl_plain_password : None
        The password for PLAIN or SCRAM.
    sasl_jaas_config : None
        The login in Java's form, which can also be a delegation token or a login with Kerberos.
    sasl_kerberos_keytab : None
        The keytab with which the client gets its Kerberos tickets. None uses the ticket that
        ``kinit`` has left. Kerberos also needs a ``security_protocol`` that starts with SASL.
    sasl_kerberos_principal : None
        The principal that logs in. None for the first one in the keytab, or that of ``kinit``.
    sasl_kerberos_service_name : None
        The service in the brokers' principals, as in ``SERVICE/host@REALM``. None for ``"kafka"``.
    sasl_kerberos_domain_name : None
        The host in the brokers' principals, as in ``kafka/HOST@REALM``. None for the host name to
        which the client connects.
    sasl_kerberos_kinit_cmd, sasl_kerberos_min_time_before_relogin : None
        These have no effect, because the client gets new tickets itself and runs no command.
    sasl_kerberos_ticket_renew_jitter, sasl_kerberos_ticket_renew_window_factor : None
        These have no effect, because the client replaces a ticket in the second half of its
        lifetime.
    token_callback : None
        A function or coroutine function that returns an OAUTHBEARER token, or a token and its
        expiry. A background thread calls it again when half of the token's lifetime has passed.
    oauth_cb, sasl_oauthbearer_config : None
        confluent-kafka's callback for OAUTHBEARER tokens, and the text that it is called with.
    sasl_oauth_token_provider : None
        kafka-python's provider of OAUTHBEARER tokens: an object with ``token()`` and optionally
        ``extensions()``.
    sasl_oauthbearer_token_endpoint_url : None
        The address at which the client gets its tokens, instead of from a callback.
    sasl_oauthbearer_client_id, sasl_oauthbearer_client_credentials_client_id : None
        The client's id at the token endpoint.
    sasl_oauthbearer_client_secret, sasl_oauthbearer_client_credentials_client_secret : None
        The client's secret at the token endpoint.
    sasl_oauthbearer_scope : None
        The scope that the client requests from the token endpoint.
    sasl_oauthbearer_method : None
        librdkafka's ``"default"`` or ``"oidc"``. It has no effect: the client uses the callback or
        the token endpoint that you give it.
    ssl_ca_location, ssl_cafile, ssl_truststore_location : None
        The trusted certificates: a PEM, PKCS12 or JKS file, or a directory of PEM files. None for
        those of the system.
    ssl_ca_pem, ssl_truststore_certificates : None
        The trusted certificates as PEM text, instead of a file.
    ssl_certificate_location, ssl_certfile : None
        The PEM file with the client's certificate, for mutual TLS.
    ssl_certificate_pem, ssl_keystore_certificate_chain : None
        The client's certificate as PEM text, instead of a file.
    ssl_key_location, ssl_keyfile : None
        The PEM file with the client's private key; None if the key is in the certificate's file.
    ssl_key_pem, ssl_keystore_key : None
        The client's private key as PEM text, instead of a file.
    ssl_key_password, ssl_password : None
        The password of the client's private key.
    ssl_keystore_location : None
        A PEM, PKCS12 or JKS file with both the key and the certificate.
    ssl_keystore_password, ssl_truststore_password : None
        The passwords of the key store and the trust store.
    ssl_keystore_type, ssl_truststore_type : None
        The formats of the key store and the trust store. You can leave them out, because the client
        recognizes the format by the content.
    ssl_endpoint_identification_algorithm : "https"
        With ``""`` or ``"none"``, a broker's certificate need not contain its host name.
    ssl_check_hostname : True
        With False, a broker's certificate need not contain its host name.
    enable_ssl_certificate_verification : True
        False accepts any certificate, so that any server can pose as a broker.
    ssl_enabled_protocols, ssl_cipher_suites : None
        Versions of TLS and cipher suites, separated by commas. None for TLS 1.2 and 1.3 with
        OpenSSL's suites.
    read_only : False
        Send only requests that change nothing, whatever the login allows; see
        `pabal.Cluster.connect`. It is taken from neither the file nor the environment.
    """

    security_protocol: Annotated[
        SecurityProtocol, Setting("choice", "PLAINTEXT", choices=get_args(SecurityProtocol))
    ]
    security_file: _Path
    sasl_mechanism: _Text
    sasl_mechanisms: _Text
    username: _Text
    sasl_username: _Text
    sasl_plain_username: _Text
    password: _Secret
    sasl_password: _Secret
    sasl_plain_password: _Secret
    sasl_jaas_config: _Secret
    sasl_kerberos_keytab: _Path
    sasl_kerberos_principal: _Text
    sasl_kerberos_service_name: _Text
    sasl_kerberos_domain_name: _Text
    sasl_kerberos_kinit_cmd: _Unused
    sasl_kerberos_min_time_before_relogin: _Unused
    sasl_kerberos_ticket_renew_jitter: _Unused
    sasl_kerberos_ticket_renew_window_factor: _Unused
    token_callback: Annotated[Callable[[], object] | None, Setting("call", None)]
    oauth_cb: Annotated[Callable[[Any], object] | None, Setting("call", None)]
    sasl_oauthbearer_config: _Secret
    sasl_oauth_token_provider: Annotated[object, Setting("provider", None)]
    sasl_oauthbearer_token_endpoint_url: _Text
    sasl_oauthbearer_client_id: _Text
    sasl_oauthbearer_client_credentials_client_id: _Text
    sasl_oauthbearer_client_secret: _Secret
    sasl_oauthbearer_client_credentials_client_secret: _Secret
    sasl_oauthbearer_scope: _Text
    sasl_oauthbearer_method: Annotated[
        str | None, Setting("choice", None, choices=("default", "oidc"))
    ]
    ssl_ca_location: _Path
    ssl_cafile: _Path
    ssl_truststore_location: _Path
    ssl_ca_pem: _Secret
    ssl_truststore_certificates: _Secret
    ssl_certificate_location: _Path
    ssl_certfile: _Path
    ssl_certificate_pem: _Secret
    ssl_keystore_certificate_chain: _Secret
    ssl_key_location: _Path
    ssl_keyfile: _Path
    ssl_key_pem: _Secret
    ssl_keystore_key: _Secret
    ssl_key_password: _Secret
    ssl_password: _Secret
    ssl_keystore_location: _Path
    ssl_keystore_password: _Secret
    ssl_truststore_password: _Secret
    ssl_keystore_type: _Text
    ssl_truststore_type: _Text
    ssl_endpoint_identification_algorithm: Annotated[
        str, Setting("choice", "https", choices=("https", "none", ""))
    ]
    ssl_check_hostname: Annotated[bool, Setting("bool", True)]
    enable_ssl_certificate_verification: Annotated[bool, Setting("bool", True)]
    ssl_enabled_protocols: _Text
    ssl_cipher_suites: _Text
    read_only: Annotated[bool, Setting("bool", False)]


class ClientSettings(SecuritySettings, total=False):
    """Settings of producers and consumers, in addition to `SecuritySettings`.

    Attributes
    ----------
    client_id : "pabal"
        The client's name in the brokers' logs, metrics and quotas.
    request_timeout_ms : 30_000
        How long to wait for the response to a request before trying again.
    socket_connection_setup_timeout_ms : 10_000
        How long to wait for a new connection to a broker, over all addresses of its host.
    retry_backoff_ms : 100
        The pause after a failed request; it doubles with each further failure.
    retry_backoff_max_ms : 1_000
        The longest pause after a failed request.
    metadata_max_age_ms : 300_000
        How often to refresh topics, partitions and leaders.
    connections_max_idle_ms : 540_000
        A connection that was idle for this long is replaced before its next request. Keep it below
        the idle limit of a load balancer or firewall, which is four minutes on Azure. 0 and -1 mean
        no limit.
    """

    client_id: Annotated[str, Setting("str", "pabal")]
    request_timeout_ms: Annotated[Milliseconds, Setting("ms", 30_000, 1)]
    request_timeout: Milliseconds | str
    socket_connection_setup_timeout_ms: Annotated[Milliseconds, Setting("ms", 10_000, 1, _LONG)]
    socket_connection_setup_timeout: Milliseconds | str
    retry_backoff_ms: Annotated[Milliseconds, Setting("ms", 100, 0, _LONG)]
    retry_backoff: Milliseconds | str
    retry_backoff_max_ms: Annotated[Milliseconds, Setting("ms", 1_000, 0, _LONG)]
    retry_backoff_max: Milliseconds | str
    metadata_max_age_ms: Annotated[Milliseconds, Setting("ms", 300_000, 0, _LONG)]
    metadata_max_age: Milliseconds | str
    connections_max_idle_ms: Annotated[Milliseconds, Setting("ms", 540_000, -1, _LONG)]
    connections_max_idle: Milliseconds | str


class ProducerSettings(ClientSettings, total=False):
    """Kafka's settings of `pabal.Producer`, in addition to `ClientSettings`.

    Attributes
    ----------
    acks : "all"
        Which replicas must have a record before it counts as delivered: all in-sync replicas
        (``"all"``), only the leader (1), or none (0).
    enable_idempotence : None
        Whether retries keep records in order and free of duplicates. None turns it on if ``acks``
        and ``max_in_flight_requests_per_connection`` allow it.
    batch_size : 131_072
        The largest size of a batch in bytes, before compression. Kafka's default is 16,384.
    linger_ms : 5
        How long a batch waits for more records.
    compression_type : "none"
        The codec that batches are compressed with: ``"gzip"``, ``"snappy"``, ``"lz4"`` or
        ``"zstd"``. Its short name is ``compression``.
    compression_level : None
        The codec's compression level; None for the codec's default.
    buffer_memory : 33_554_432
        Bytes of records that the producer holds until they are delivered. `send` waits while the
        buffer is full.
    max_block_ms : 60_000
        How long `send` waits for space in the buffer, or for the topic's metadata.
    delivery_timeout_ms : 120_000
        How long to try to deliver a record before it fails.
    retries : 2_147_483_647
        How often to retry a batch within ``delivery_timeout_ms``.
    max_in_flight_requests_per_connection : 5
        How many requests to a broker may wait for their responses.
    max_request_size : 1_048_576
        The largest size of a request, and of a record, in bytes.
    partitioner_ignore_keys : False
        Whether records with a key are distributed like records without one.
    transactional_id : None
        The name under which the producer runs transactions. A new producer with this name fences
        the previous one. See `pabal.Producer`.
    transaction_timeout_ms : 60_000
        How long a transaction may stay open before the brokers abort it.
    """

    acks: Annotated[
        Literal["all", 0, 1, -1, "0", "1", "-1"],
        Setting("choice", "all", choices=("0", "1", "all", "-1")),
    ]
    enable_idempotence: Annotated[bool | None, Setting("bool", None)]
    batch_size: Annotated[int, Setting("int", 131_072)]
    linger_ms: Annotated[Milliseconds, Setting("ms", 5, 0, _LONG)]
    linger: Milliseconds | str
    compression_type: Annotated[
        Compression, Setting("choice", "none", choices=get_args(Compression))
    ]
    compression: Compression
    compression_level: Annotated[int | None, Setting("int", None, -(2**17), 22)]
    buffer_memory: Annotated[int, Setting("int", 33_554_432, 1024, _LONG)]
    max_block_ms: Annotated[Milliseconds, Setting("ms", 60_000, 0, _LONG)]
    max_block: Milliseconds | str
    delivery_timeout_ms: Annotated[Milliseconds, Setting("ms", 120_000, 1)]
    delivery_timeout: Milliseconds | str
    retries: Annotated[int, Setting("int", 2**31 - 1)]
    max_in_flight_requests_per_connection: Annotated[int, Setting("int", 5, 1)]
    max_request_size: Annotated[int, Setting("int", 1_048_576, 1)]
    partitioner_ignore_keys: Annotated[bool, Setting("bool", False)]
    transactional_id: Annotated[str | None, Setting("str", None)]
    transaction_timeout_ms: Annotated[Milliseconds, Setting("ms", 60_000, 1)]
    transaction_timeout: Milliseconds | str


class ProducerArguments(ProducerSettings, total=False):
    """All arguments of `pabal.Producer` except ``bootstrap_servers``."""

    key_serializer: Serializer | Format | None
    value_serializer: Serializer | Format | None
    partitioner: PartitionerName | Partitioner
    tracing: bool


class ConsumerSettings(ClientSettings, total=False):
    """Kafka's settings of `pabal.Consumer`, in addition to `ClientSettings`.

    Attributes
    ----------
    group_id : None
        The consumer group to join; None to read without a group. Its short name is ``group``.
    auto_offset_reset : None
        Where to start reading a partition without a committed offset, or whose committed offset is
        no longer in the log: ``"earliest"``, ``"latest"``, ``"none"`` to raise an error, or a
        `timedelta` for the records of that age at most. Kafka's ``"by_duration:PT1H"`` works, too.
        None is ``"earliest"``, except that a consumer without a group starts at the end.
    enable_auto_commit : True
        Whether to commit offsets automatically.
    auto_commit_interval_ms : 5_000
        How often offsets are committed automatically.
    isolation_level : "read_committed"
        The consumer skips the records of aborted transactions, and waits for open ones to end.
        With ``"read_uncommitted"``, it gets the records of both.
    max_poll_records : 500
        The most records that one `poll` returns.
    max_poll_interval_ms : 300_000
        A member that does not poll for this long is removed from its group.
    fetch_min_bytes : 1
        How many bytes a broker collects before it answers a fetch request.
    fetch_max_wait_ms : 500
        How long a broker waits for ``fetch_min_bytes`` before it answers with less.
    fetch_max_bytes : 52_428_800
        The most bytes that one response may have.
    buffer_memory : 33_554_432
        Bytes of decompressed records that the consumer fetches ahead, in all partitions. Responses
        that wait for room take up to half as much again.
    max_partition_fetch_bytes : 1_048_576
        The most bytes of one partition in a response.
    check_crcs : True
        Whether to verify the checksums of batches.
    allow_auto_create_topics : True
        Whether the brokers may create a topic that the consumer names and that does not exist.
    client_rack : ""
        The rack of the consumer, to read from replicas in the same one (KIP-392).
    default_api_timeout_ms : 60_000
        The time limit of calls without a ``timeout``.
    group_instance_id : None
        Makes the consumer a static member of its group (KIP-345).
    group_protocol : None
        ``"consumer"`` (KIP-848) or ``"classic"``. None chooses ``"consumer"``, unless the brokers
        do not support it, or you set ``partition_assignment_strategy``, ``session_timeout_ms`` or
        ``heartbeat_interval_ms``.
    group_remote_assignor : None
        How the brokers assign partitions with the protocol ``"consumer"``: ``"uniform"`` or
        ``"range"``.
    partition_assignment_strategy : None
        How the members assign partitions with the protocol ``"classic"``: some of ``"range"``,
        ``"roundrobin"``, ``"sticky"`` and ``"cooperative-sticky"``, or the names of Java's classes.
        None for ``"range"`` and ``"cooperative-sticky"``.
    session_timeout_ms : None
        With the protocol ``"classic"``, a member without a heartbeat for this long is removed. None
        for 45,000.
    heartbeat_interval_ms : None
        The time between heartbeats with the protocol ``"classic"``. None for 3,000.
    """

    group_id: Annotated[GroupName | None, Setting("str", None)]
    group: GroupName | None
    auto_offset_reset: Annotated[
        OffsetReset | timedelta | None, Setting("reset", None, choices=get_args(OffsetReset))
    ]
    enable_auto_commit: Annotated[bool, Setting("bool", True)]
    auto_commit_interval_ms: Annotated[Milliseconds, Setting("ms", 5_000)]
    auto_commit_interval: Milliseconds | str
    isolation_level: Annotated[
        IsolationLevel, Setting("choice", "read_committed", choices=get_args(IsolationLevel))
    ]
    max_poll_records: Annotated[int, Setting("int", 500, 1)]
    max_poll_interval_ms: Annotated[Milliseconds, Setting("ms", 300_000, 1)]
    max_poll_interval: Milliseconds | str
    fetch_min_bytes: Annotated[int, Setting("int", 1)]
    fetch_max_wait_ms: Annotated[Milliseconds, Setting("ms", 500)]
    fetch_max_wait: Milliseconds | str
    fetch_max_bytes: Annotated[int, Setting("int", 52_428_800)]
    buffer_memory: Annotated[int, Setting("int", 33_554_432, 1024, _LONG)]
    max_partition_fetch_bytes: Annotated[int, Setting("int", 1_048_576)]
    check_crcs: Annotated[bool, Setting("bool", True)]
    allow_auto_create_topics: Annotated[bool, Setting("bool", True)]
    client_rack: Annotated[str, Setting("str", "")]
    default_api_timeout_ms: Annotated[Milliseconds, Setting("ms", 60_000, 1)]
    default_api_timeout: Milliseconds | str
    group_instance_id: Annotated[str | None, Setting("str", None)]
    group_protocol: Annotated[
        GroupProtocol | None, Setting("choice", None, choices=get_args(GroupProtocol))
    ]
    group_remote_assignor: Annotated[str | None, Setting("str", None)]
    partition_assignment_strategy: Annotated[
        str | Sequence[str] | None,
        Setting("names", None, choices=("range", "roundrobin", "sticky", "cooperative-sticky")),
    ]
    session_timeout_ms: Annotated[Milliseconds | None, Setting("ms", None, 1)]
    session_timeout: Milliseconds | str | None
    heartbeat_interval_ms: Annotated[Milliseconds | None, Setting("ms", None, 1)]
    heartbeat_interval: Milliseconds | str | None


class ConsumerArguments(ConsumerSettings, total=False):
    """All arguments of `pabal.Consumer` except topics and ``bootstrap_servers``."""

    since: Position | None
    key_deserializer: Deserializer | Format | None
    value_deserializer: Deserializer | Format | None
    on_assigned: RebalanceListener | None
    on_revoked: RebalanceListener | None
    on_lost: RebalanceListener | None
    tracing: bool


class QueueSettings(ClientSettings, total=False):
    """Kafka's settings of `pabal.Queue`, in addition to `ClientSettings`.

    Attributes
    ----------
    fetch_max_wait_ms : 500
        How long a broker waits for a job before it answers a fetch request.
    fetch_max_bytes : 52_428_800
        The most bytes that one response may have.
    check_crcs : True
        Whether to verify the checksums of batches.
    allow_auto_create_topics : True
        Whether the brokers may create a topic that the queue names and that does not exist.
    client_rack : ""
        The rack of the worker, for the brokers' assignor.
    default_api_timeout_ms : 60_000
        The time limit of calls without a ``timeout``.
    """

    fetch_max_wait_ms: Annotated[Milliseconds, Setting("ms", 500, 1)]
    fetch_max_wait: Milliseconds | str
    fetch_max_bytes: Annotated[int, Setting("int", 52_428_800, 1)]
    check_crcs: Annotated[bool, Setting("bool", True)]
    allow_auto_create_topics: Annotated[bool, Setting("bool", True)]
    client_rack: Annotated[str, Setting("str", "")]
    default_api_timeout_ms: Annotated[Milliseconds, Setting("ms", 60_000, 1)]
    default_api_timeout: Milliseconds | str


class QueueArguments(QueueSettings, total=False):
    """All arguments of `pabal.Queue` except ``bootstrap_servers``, topics and ``group``.

    The first six are settings of the group, which the brokers keep for all its workers. Leaving
    one out accepts the group's value, and a value that differs from one that was set is an error.

    Attributes
    ----------
    tries : int
        How often a job is delivered at most. pabal allows 1 to 10, Kafka 2 to 10; 5 by default.
    retry_delay : timedelta or float
        How many seconds a released job waits for its next try. In a new group, the delay doubles
        from 1 to 60 by default. Apache Kafka 4.4 has no delays.
    max_retry_delay : timedelta or float
        Makes the delay double with each try, up to this.
    dead_letters : bool or str
        Whether jobs that are rejected or have used up their tries go to the topic ``dlq.GROUP``, or
        to the topic with this name. True by default. With False, they are dropped, with an error in
        the log.
    since : {"earliest", "latest"}
        Where the group starts in a partition. A new group starts at the earliest job.
    auto_offset_reset : {"earliest", "latest"}
        Kafka's name for ``since``.
    isolation_level : {"read_uncommitted", "read_committed"}
        Whether the group also gets the jobs of open and aborted transactions. A new group does not.
    job_timeout : timedelta or float or None
        After how many seconds an undecided job counts as failed: 300 by default, None for never.
    key_deserializer, value_deserializer : str or callable
        Turn bytes into objects; see `pabal.serializers`. A job that they fail on is rejected.
    tracing : bool
        Whether ``run`` continues the trace of each job's sender; see `pabal.tracing`.
    """

    tries: int | None
    retry_delay: timedelta | float | str | None
    max_retry_delay: timedelta | float | str | None
    dead_letters: bool | TopicName | None
    since: Literal["earliest", "latest"] | None
    auto_offset_reset: Literal["earliest", "latest"] | None
    isolation_level: IsolationLevel | None
    job_timeout: timedelta | float | str | None
    tracing: bool
    key_deserializer: Deserializer | Format | None
    value_deserializer: Deserializer | Format | None


class AdminSettings(SecuritySettings, total=False):
    """Kafka's settings of `pabal.Admin`, in addition to `SecuritySettings`.

    Attributes
    ----------
    client_id : "pabal-admin"
        The client's name in the brokers' logs, metrics and quotas.
    default_api_timeout_ms : 60_000
        The time limit of calls without a ``timeout``.
    request_timeout_ms : 30_000
        How long one attempt of a call may take.
    connections_max_idle_ms : 540_000
        A connection that was idle for this long is replaced before its next request.
    """

    client_id: Annotated[str, Setting("str", "pabal-admin")]
    default_api_timeout_ms: Annotated[Milliseconds, Setting("ms", 60_000, 1)]
    default_api_timeout: Milliseconds | str
    request_timeout_ms: Annotated[Milliseconds, Setting("ms", 30_000, 1)]
    request_timeout: Milliseconds | str
    connections_max_idle_ms: Annotated[Milliseconds, Setting("ms", 540_000, -1, _LONG)]
    connections_max_idle: Milliseconds | str

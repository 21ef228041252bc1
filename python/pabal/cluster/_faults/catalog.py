"""The requests that brokers serve: what selects each of them, and the errors that it can have."""

from typing import NamedTuple

from pabal import errors
from pabal._base.arguments import text
from pabal._base.guesses import nearest

__all__ = ["REQUESTS", "ErrorChoice", "RequestKind", "error_of", "request_kind", "short_name"]

ErrorChoice = type[Exception] | str | int


class RequestKind(NamedTuple):
    """One API of Kafka. The last three fields are names, separated by blanks.

    Attributes
    ----------
    subjects : str
        The arguments that select such requests, besides ``client_id`` and ``broker``.
    whole_errors : str
        The errors that concern a request as a whole.
    part_errors : str
        The errors of one group, topic or partition in it, while the others succeed.
    """

    key: int
    name: str
    subjects: str = ""
    whole_errors: str = ""
    part_errors: str = ""

    @property
    def is_of_nodes(self) -> bool:
        """Whether it is a request between brokers and controllers."""
        return self.name in _OF_NODES


_PARTITION = "topic partition"
_COORDINATOR = "NotCoordinator CoordinatorNotAvailable CoordinatorLoadInProgress"
_GROUP = f"{_COORDINATOR} GroupAuthorizationFailed InvalidGroupId"
_EMPTY_GROUP = f"{_GROUP} GroupIdNotFound NonEmptyGroup"
_MEMBER = f"{_GROUP} UnknownMemberId FencedInstanceId"
_GENERATION = f"{_MEMBER} IllegalGeneration RebalanceInProgress"
_HEARTBEAT = (
    f"{_MEMBER} FencedMemberEpoch UnreleasedInstanceId GroupMaxSizeReached GroupIdNotFound "
    "InvalidRequest TopicAuthorizationFailed"
)
_PRODUCER = (
    f"{_COORDINATOR} ConcurrentTransactions ProducerFenced InvalidProducerEpoch InvalidTxnState "
    "InvalidProducerIdMapping TransactionalIdAuthorizationFailed TransactionAbortable"
)
_TOPIC = "UnknownTopicOrPartition TopicAuthorizationFailed"
_LEADER = f"{_TOPIC} NotLeaderOrFollower KafkaStorage"
_READER = f"{_LEADER} ReplicaNotAvailable FencedLeaderEpoch UnknownLeaderEpoch"
_COMMIT = f"{_TOPIC} UnknownTopicId OffsetMetadataTooLarge"
_SHARE_SESSION = (
    "ShareSessionNotFound InvalidShareSessionEpoch GroupAuthorizationFailed InvalidRequest"
)
_CLUSTER = "ClusterAuthorizationFailed"
_CONTROLLER = "NotController RequestTimedOut InvalidRequest"
_ADMIN = f"{_CONTROLLER} {_CLUSTER}"
_TOPIC_CHANGE = f"{_CONTROLLER} TopicAuthorizationFailed ThrottlingQuotaExceeded"
_CONFIG = f"{_TOPIC} {_CLUSTER} GroupAuthorizationFailed InvalidRequest InvalidTopic"
_CONFIG_CHANGE = f"{_CONFIG} NotController RequestTimedOut InvalidConfig PolicyViolation"
_TOKEN = "DelegationTokenAuthDisabled DelegationTokenRequestNotAllowed"
_TOKEN_CHANGE = (
    f"{_CONTROLLER} {_TOKEN} DelegationTokenNotFound DelegationTokenOwnerMismatch "
    "DelegationTokenExpired"
)
_QUORUM = f"{_CLUSTER} InconsistentClusterId"
_VOTERS = f"{_QUORUM} NotLeaderOrFollower RequestTimedOut InvalidRequest"
_OF_BROKER = f"{_CLUSTER} NotController StaleBrokerEpoch"

_KINDS = [
    # Records
    RequestKind(
        0,
        "Produce",
        f"{_PARTITION} transactional_id",
        "TransactionalIdAuthorizationFailed InvalidRequiredAcks ClusterAuthorizationFailed",
        f"{_LEADER} UnknownTopicId LeaderNotAvailable RequestTimedOut NotEnoughReplicas "
        "NotEnoughReplicasAfterAppend MessageTooLarge RecordListTooLarge CorruptMessage "
        "InvalidRecord InvalidTimestamp InvalidTopic UnsupportedForMessageFormat "
        "UnsupportedCompressionType OutOfOrderSequenceNumber DuplicateSequenceNumber "
        "UnknownProducerId InvalidProducerEpoch InvalidProducerIdMapping InvalidTxnState "
        "TransactionAbortable ConcurrentTransactions",
    ),
    RequestKind(
        1,
        "Fetch",
        _PARTITION,
        "FetchSessionIdNotFound InvalidFetchSessionEpoch",
        f"{_READER} UnknownTopicId InconsistentTopicId OffsetOutOfRange OffsetNotAvailable "
        "CorruptMessage UnsupportedCompressionType",
    ),
    RequestKind(
        2,
        "ListOffsets",
        _PARTITION,
        part_errors=f"{_READER} LeaderNotAvailable OffsetNotAvailable RequestTimedOut "
        "UnsupportedForMessageFormat",
    ),
    RequestKind(
        21,
        "DeleteRecords",
        _PARTITION,
        part_errors=f"{_LEADER} OffsetOutOfRange RequestTimedOut PolicyViolation",
    ),
    RequestKind(23, "OffsetForLeaderEpoch", _PARTITION, part_errors=_READER),
    RequestKind(61, "DescribeProducers", _PARTITION, part_errors=f"{_LEADER} InvalidTopic"),
    # Connections and metadata
    RequestKind(18, "ApiVersions", "", "InvalidRequest RebootstrapRequired UnsupportedVersion"),
    RequestKind(17, "SaslHandshake", "", "UnsupportedSaslMechanism IllegalSaslState"),
    RequestKind(36, "SaslAuthenticate", "", "SaslAuthenticationFailed IllegalSaslState"),
    RequestKind(
        3,
        "Metadata",
        "topic",
        "RebootstrapRequired",
        f"{_TOPIC} UnknownTopicId LeaderNotAvailable InvalidTopic InvalidReplicationFactor",
    ),
    RequestKind(75, "DescribeTopicPartitions", "topic", part_errors=f"{_TOPIC} InvalidTopic"),
    RequestKind(
        60, "DescribeCluster", "", f"{_CLUSTER} MismatchedEndpointType UnsupportedEndpointType"
    ),
    # Groups
    RequestKind(
        10,
        "FindCoordinator",
        "group transactional_id",
        part_errors="CoordinatorNotAvailable GroupAuthorizationFailed InvalidRequest "
        "TransactionalIdAuthorizationFailed",
    ),
    RequestKind(
        11,
        "JoinGroup",
        "group",
        f"{_MEMBER} RebalanceInProgress InconsistentGroupProtocol InvalidSessionTimeout "
        "GroupMaxSizeReached",
    ),
    RequestKind(14, "SyncGroup", "group", f"{_GENERATION} InconsistentGroupProtocol"),
    RequestKind(12, "Heartbeat", "group", _GENERATION),
    RequestKind(13, "LeaveGroup", "group", _MEMBER),
    RequestKind(
        68,
        "ConsumerGroupHeartbeat",
        "group",
        f"{_HEARTBEAT} UnsupportedAssignor InvalidRegularExpression",
    ),
    RequestKind(
        88,
        "StreamsGroupHeartbeat",
        "group",
        f"{_HEARTBEAT} {_CLUSTER} StreamsInvalidTopology StreamsInvalidTopologyEpoch "
        "StreamsTopologyFenced",
    ),
    RequestKind(
        93,
        "StreamsGroupTopologyDescriptionUpdate",
        "group",
        f"{_MEMBER} GroupIdNotFound InvalidRequest StreamsTopologyDescriptionUpdateFailed",
    ),
    RequestKind(
        8,
        "OffsetCommit",
        f"group {_PARTITION}",
        f"{_GENERATION} StaleMemberEpoch GroupIdNotFound InvalidCommitOffsetSize RequestTimedOut",
        _COMMIT,
    ),
    RequestKind(
        9,
        "OffsetFetch",
        f"group {_PARTITION}",
        f"{_GROUP} UnknownMemberId StaleMemberEpoch",
        f"{_TOPIC} UnknownTopicId UnstableOffsetCommit",
    ),
    RequestKind(
        47, "OffsetDelete", f"group {_PARTITION}", _EMPTY_GROUP, f"{_TOPIC} GroupSubscribedToTopic"
    ),
    RequestKind(16, "ListGroups", "", "CoordinatorNotAvailable CoordinatorLoadInProgress"),
    RequestKind(15, "DescribeGroups", "group", part_errors=f"{_GROUP} GroupIdNotFound"),
    *(
        RequestKind(key, name, "group", "", f"{_GROUP} GroupIdNotFound TopicAuthorizationFailed")
        for key, name in (
            (69, "ConsumerGroupDescribe"),
            (77, "ShareGroupDescribe"),
            (89, "StreamsGroupDescribe"),
        )
    ),
    RequestKind(42, "DeleteGroups", "group", part_errors=f"{_EMPTY_GROUP} GroupDeletionFailed"),
    # Share groups
    RequestKind(76, "ShareGroupHeartbeat", "group", _HEARTBEAT),
    RequestKind(78, "ShareFetch", "group", f"{_SHARE_SESSION} ShareSessionLimitReached"),
    RequestKind(
        79,
        "ShareAcknowledge",
        f"group {_PARTITION}",
        _SHARE_SESSION,
        f"{_LEADER} UnknownTopicId InvalidRecordState CoordinatorNotAvailable",
    ),
    RequestKind(90, "DescribeShareGroupOffsets", "group", part_errors=_GROUP),
    RequestKind(91, "AlterShareGroupOffsets", "group", _EMPTY_GROUP),
    RequestKind(92, "DeleteShareGroupOffsets", "group", _EMPTY_GROUP),
    # Transactions
    RequestKind(
        22,
        "InitProducerId",
        "transactional_id",
        f"{_PRODUCER} {_CLUSTER} InvalidTransactionTimeout RequestTimedOut",
    ),
    RequestKind(
        24, "AddPartitionsToTxn", f"transactional_id {_PARTITION}", f"{_PRODUCER} {_TOPIC}"
    ),
    RequestKind(
        25, "AddOffsetsToTxn", "transactional_id group", f"{_PRODUCER} GroupAuthorizationFailed"
    ),
    RequestKind(
        28,
        "TxnOffsetCommit",
        f"transactional_id group {_PARTITION}",
        f"{_PRODUCER} {_GENERATION} StaleMemberEpoch InvalidCommitOffsetSize RequestTimedOut",
        _COMMIT,
    ),
    RequestKind(26, "EndTxn", "transactional_id", _PRODUCER),
    RequestKind(
        65,
        "DescribeTransactions",
        "transactional_id",
        part_errors=f"{_COORDINATOR} TransactionalIdNotFound TransactionalIdAuthorizationFailed",
    ),
    RequestKind(66, "ListTransactions", "", "CoordinatorNotAvailable CoordinatorLoadInProgress"),
    # Topics and settings
    RequestKind(
        19,
        "CreateTopics",
        "topic",
        part_errors=f"{_TOPIC_CHANGE} TopicAlreadyExists InvalidTopic InvalidPartitions "
        "InvalidReplicationFactor InvalidReplicaAssignment InvalidConfig PolicyViolation",
    ),
    RequestKind(
        20,
        "DeleteTopics",
        "topic",
        part_errors=f"{_TOPIC_CHANGE} UnknownTopicOrPartition UnknownTopicId TopicDeletionDisabled",
    ),
    RequestKind(
        37,
        "CreatePartitions",
        "topic",
        part_errors=f"{_TOPIC_CHANGE} UnknownTopicOrPartition InvalidPartitions "
        "InvalidReplicaAssignment ReassignmentInProgress",
    ),
    RequestKind(32, "DescribeConfigs", "topic group", part_errors=_CONFIG),
    RequestKind(33, "AlterConfigs", "topic group", part_errors=_CONFIG_CHANGE),
    RequestKind(44, "IncrementalAlterConfigs", "topic group", part_errors=_CONFIG_CHANGE),
    RequestKind(74, "ListConfigResources", "", _CLUSTER),
    RequestKind(
        43,
        "ElectLeaders",
        _PARTITION,
        _ADMIN,
        "UnknownTopicOrPartition ElectionNotNeeded PreferredLeaderNotAvailable "
        "EligibleLeadersNotAvailable",
    ),
    RequestKind(
        45,
        "AlterPartitionReassignments",
        _PARTITION,
        _ADMIN,
        "UnknownTopicOrPartition InvalidReplicaAssignment InvalidReplicationFactor "
        "NoReassignmentInProgress",
    ),
    RequestKind(46, "ListPartitionReassignments", _PARTITION, _ADMIN),
    RequestKind(35, "DescribeLogDirs", _PARTITION, _CLUSTER),
    RequestKind(
        34,
        "AlterReplicaLogDirs",
        _PARTITION,
        _CLUSTER,
        "UnknownTopicOrPartition ReplicaNotAvailable LogDirNotFound KafkaStorage InvalidTopic "
        "InvalidReplicaAssignment",
    ),
    # Client telemetry
    RequestKind(71, "GetTelemetrySubscriptions", "", "InvalidRequest ThrottlingQuotaExceeded"),
    RequestKind(
        72,
        "PushTelemetry",
        "",
        "InvalidRequest InvalidRecord ThrottlingQuotaExceeded UnknownSubscriptionId "
        "TelemetryTooLarge UnsupportedCompressionType",
    ),
    # Security
    RequestKind(29, "DescribeAcls", "", f"{_CLUSTER} SecurityDisabled InvalidRequest"),
    RequestKind(30, "CreateAcls", "", f"{_ADMIN} SecurityDisabled"),
    RequestKind(31, "DeleteAcls", "", f"{_ADMIN} SecurityDisabled"),
    RequestKind(48, "DescribeClientQuotas", "", f"{_CLUSTER} InvalidRequest"),
    RequestKind(49, "AlterClientQuotas", "", _ADMIN),
    RequestKind(50, "DescribeUserScramCredentials", "", _CLUSTER),
    RequestKind(
        51,
        "AlterUserScramCredentials",
        "",
        f"{_ADMIN} UnacceptableCredential UnsupportedSaslMechanism ResourceNotFound "
        "DuplicateResource",
    ),
    RequestKind(
        38,
        "CreateDelegationToken",
        "",
        f"{_CONTROLLER} {_TOKEN} DelegationTokenAuthorizationFailed InvalidPrincipalType",
    ),
    RequestKind(39, "RenewDelegationToken", "", _TOKEN_CHANGE),
    RequestKind(40, "ExpireDelegationToken", "", _TOKEN_CHANGE),
    RequestKind(41, "DescribeDelegationToken", "", _TOKEN),
    # The cluster
    RequestKind(55, "DescribeQuorum", "", _ADMIN),
    RequestKind(57, "UpdateFeatures", "", f"{_ADMIN} InvalidUpdateVersion FeatureUpdateFailed"),
    RequestKind(64, "UnregisterBroker", "", f"{_ADMIN} BrokerIdNotRegistered"),
    RequestKind(94, "UnregisterController", "", f"{_ADMIN} ControllerIdNotRegistered"),
    RequestKind(80, "AddRaftVoter", "", f"{_VOTERS} DuplicateVoter"),
    RequestKind(81, "RemoveRaftVoter", "", f"{_VOTERS} VoterNotFound"),
]
_BETWEEN_NODES = [
    RequestKind(
        27,
        "WriteTxnMarkers",
        "",
        f"{_CLUSTER} NotLeaderOrFollower NotEnoughReplicas RequestTimedOut KafkaStorage",
    ),
    *(
        RequestKind(key, name, "", f"{_CLUSTER} {_COORDINATOR} FencedLeaderEpoch FencedStateEpoch")
        for key, name in (
            (83, "InitializeShareGroupState"),
            (84, "ReadShareGroupState"),
            (85, "WriteShareGroupState"),
            (86, "DeleteShareGroupState"),
            (87, "ReadShareGroupStateSummary"),
        )
    ),
    RequestKind(52, "Vote", "", _QUORUM),
    RequestKind(53, "BeginQuorumEpoch", "", _QUORUM),
    RequestKind(54, "EndQuorumEpoch", "", _QUORUM),
    RequestKind(59, "FetchSnapshot", "", _QUORUM),
    RequestKind(82, "UpdateRaftVoter", "", _VOTERS),
    RequestKind(56, "AlterPartition", "", _OF_BROKER),
    RequestKind(58, "Envelope", "", f"{_CLUSTER} NotController"),
    RequestKind(
        62, "BrokerRegistration", "", f"{_QUORUM} NotController DuplicateBrokerRegistration"
    ),
    RequestKind(63, "BrokerHeartbeat", "", _OF_BROKER),
    RequestKind(67, "AllocateProducerIds", "", _OF_BROKER),
    RequestKind(70, "ControllerRegistration", "", f"{_CLUSTER} NotController"),
    RequestKind(73, "AssignReplicasToDirs", "", _OF_BROKER),
]
_OF_NODES = {kind.name for kind in _BETWEEN_NODES}
#: Each request by its API key.
REQUESTS = {kind.key: kind for kind in (*_KINDS, *_BETWEEN_NODES)}


def _plain(name: str) -> str:
    """A name without what differs between the ways to spell it."""
    plain = name.replace("_", "").replace("-", "").lower()
    return plain.removesuffix("exception").removesuffix("error")


_BY_NAME = {_plain(kind.name): kind for kind in REQUESTS.values()}
_BY_CODE = {
    one.code: errors.error_class(one.code) for one in vars(errors).values() if hasattr(one, "code")
}
_ERRORS = {_plain(error.__name__): error for error in _BY_CODE.values()}
_ERRORS["notleaderforpartition"] = errors.NotLeaderOrFollowerError  # Its name before Kafka 2.6.


def short_name(error: type[errors.KafkaError]) -> str:
    """The name of an error as faults show it.

    Examples
    --------
    >>> short_name(errors.NotEnoughReplicasError)
    'NotEnoughReplicas'
    """
    return error.__name__.removesuffix("Error")


def _choices(given: str, choices: list[str]) -> str:
    near = nearest(given, choices)
    return f"{f'did you mean {near}? ' if near else ''}choose one of {', '.join(choices)}"


def request_kind(name: str) -> RequestKind:
    """The request with this name, however it is spelled.

    Raises
    ------
    ValueError
        If brokers serve no such request.

    Examples
    --------
    >>> request_kind("offset_commit").name
    'OffsetCommit'
    """
    kind = _BY_NAME.get(_plain(text(name, "request")).removesuffix("request"))
    if kind is None:
        names = sorted(one.name for one in REQUESTS.values())
        raise ValueError(f"brokers serve no request {name!r}: {_choices(name, names)}")
    return kind


def error_of(kind: RequestKind, error: ErrorChoice) -> tuple[type[errors.KafkaError], bool]:
    """The class of an error, and whether it fails a request of this kind as a whole.

    Raises
    ------
    TypeError, ValueError
        If it is no error, or none that this request can have.

    Examples
    --------
    >>> error_of(request_kind("Produce"), "NOT_ENOUGH_REPLICAS")
    (<class 'pabal.errors.NotEnoughReplicasError'>, False)
    """
    code = getattr(error, "code", getattr(error, "errno", error))  # errno is kafka-python's.
    if callable(code) and not isinstance(error, type):
        code = code()  # An error of confluent-kafka.
    if isinstance(code, str):
        found = _ERRORS.get(_plain(code))
    elif isinstance(code, int) and not isinstance(code, bool):
        found = _BY_CODE.get(code)
    else:
        raise TypeError(
            f"error must be a class of pabal.errors, its name or its code, not {error!r}"
        )
    whole, parts = kind.whole_errors.split(), kind.part_errors.split()
    (parts if parts else whole).append("UnknownServer")
    name = str(code) if found is None else short_name(found)
    if found is None or name not in whole + parts:
        choices = _choices(name, sorted({*whole, *parts}))
        raise ValueError(f"a {kind.name} request cannot have the error {name}: {choices}")
    return found, name not in parts

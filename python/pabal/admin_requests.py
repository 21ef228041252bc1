"""Sends admin requests that are given as dicts, with Kafka's names for their fields."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from pabal import _core, errors, real_time
from pabal.descriptions import GroupDescription, GroupMember
from pabal.record_codec import Cursor, Malformed, decode, encode
from pabal.record_layouts import APIS

Message = dict[str, Any]

_PAUSE_SECONDS = 0.05
_VERSION_ATTEMPTS = 2
_LEAVE_EPOCH = -1
_HEARTBEATS = {"share": "ShareGroupHeartbeat", "streams": "StreamsGroupHeartbeat"}


class _Api(NamedTuple):
    feature: str
    kafka_release: str  # The first one with the feature.
    right: str | None = None  # What a refused principal lacks.
    lowest_version: int = 0


_APIS = {
    "DescribeAcls": _Api("ACLs", "2.0", "DESCRIBE on the cluster"),
    "CreateAcls": _Api("ACLs", "2.0", "ALTER on the cluster"),
    "DeleteAcls": _Api("ACLs", "2.0", "ALTER on the cluster"),
    "CreateDelegationToken": _Api("delegation tokens", "3.6"),
    "RenewDelegationToken": _Api("delegation tokens", "3.6"),
    "ExpireDelegationToken": _Api("delegation tokens", "3.6"),
    "DescribeDelegationToken": _Api("delegation tokens", "3.6"),
    "DescribeClientQuotas": _Api("managing quotas", "2.6", "DESCRIBE_CONFIGS on the cluster"),
    "AlterClientQuotas": _Api("managing quotas", "2.6", "ALTER_CONFIGS on the cluster"),
    "DescribeUserScramCredentials": _Api("managing users", "2.7", "DESCRIBE on the cluster"),
    "AlterUserScramCredentials": _Api("managing users", "2.7", "ALTER on the cluster"),
    "IncrementalAlterConfigs": _Api("changing single settings", "2.3"),
    "AlterReplicaLogDirs": _Api("moving replicas between log directories", "2.0"),
    "LeaveGroup": _Api("removing members", "2.4", lowest_version=3),
    "InitProducerId": _Api("fencing producers", "0.11"),
    "ShareGroupHeartbeat": _Api("share groups", "4.1"),
    "StreamsGroupHeartbeat": _Api("streams groups", "4.1"),
    "StreamsGroupDescribe": _Api("streams groups", "4.1"),
    "ListTransactions": _Api("listing transactions by their age", "3.8", lowest_version=1),
    "UnregisterBroker": _Api("unregistering brokers", "3.3", "ALTER on the cluster"),
    "ListOffsets": _Api("listing offsets", "0.11", lowest_version=2),
    "OffsetFetch": _Api("listing all offsets of a group", "0.10.2", lowest_version=2),
    "Fetch": _Api("reading committed records", "0.11"),
    "ListGroups": _Api("listing groups", "0.9"),
    "DescribeGroups": _Api("describing groups", "0.9"),
    "ConsumerGroupDescribe": _Api("consumer groups", "4.0"),
    "ShareGroupDescribe": _Api("share groups", "4.1"),
    "DescribeShareGroupOffsets": _Api("share groups", "4.1"),
    "DescribeConfigs": _Api("describing settings", "1.1"),
    "DescribeLogDirs": _Api("describing log directories", "2.0"),
    "DescribeTransactions": _Api("describing transactions", "3.0"),
    "DescribeProducers": _Api("describing producers", "2.8"),
    "DescribeCluster": _Api("describing controllers", "3.7", "ALTER on the cluster", 1),
}
# Requests that need other versions than those above. The API's name comes before the colon.
_APIS["OffsetFetch:groups"] = _Api("listing offsets of many groups", "3.0", lowest_version=8)
_APIS["ListTransactions:all"] = _Api("listing transactions", "3.0")
_REFUSALS = (errors.ClusterAuthorizationFailedError, errors.DelegationTokenAuthorizationFailedError)


def send(
    admin: _core.Admin, name: str, request: Mapping[str, Any], seconds: float, *, broker: int = -1
) -> Message:
    """Return the response of the API ``name``, or raise the first error in it.

    The request is repeated for ``seconds`` while the controller moves. A request for one
    ``broker`` is sent to it once, and its response is returned with any errors in it.
    """
    key, request_layout, response_layout = APIS[name]
    api = _APIS[name]
    if (owner := request.get("ownerPrincipalName")) is not None:
        # Older versions lack the field, and would create a token for the requester (KIP-373).
        right = f"CREATE_TOKENS on user {request['ownerPrincipalType']}:{owner}"
        api = _Api("tokens for other users", "3.3", right, 3)
    versions = range(max(request_layout.low, api.lowest_version), request_layout.high + 1)
    bodies = [encode(request_layout, version, request) for version in versions]
    deadline = real_time.monotonic() + seconds
    to_controller, error = False, None
    for left in real_time.attempts(deadline, _PAUSE_SECONDS, _PAUSE_SECONDS):
        version, body = admin.exchange(
            key, versions[0], bodies, api.feature, api.kafka_release, to_controller, left, broker
        )
        try:
            response = decode(response_layout, version, Cursor(body))
        except Malformed as malformed:
            raise errors.InvalidRequestError(f"malformed {name} response: {malformed}") from None
        error = next(_errors_in(response), None)
        if error is None or broker >= 0:
            return response
        if api.right and isinstance(error, _REFUSALS):
            raise type(error)(f"not authorized for {api.right}")
        if not isinstance(error, errors.NotControllerError) or left < 3 * _PAUSE_SECONDS:
            break  # A request without enough time would hide this error behind its time-out.
        to_controller = True  # Brokers with ZooKeeper do not forward requests.
    assert error is not None
    raise error


def send_each(
    admin: _core.Admin, requests: Sequence[tuple[int, str, Mapping[str, Any]]], seconds: float
) -> list[Message | errors.KafkaError]:
    """Send each ``(broker, API, request)`` once, and return the responses with any errors in them.

    The brokers are asked at the same time, at the addresses from the client's last metadata. An
    error takes the place of a response that does not come within ``seconds``.
    """
    results: dict[int, Message | errors.KafkaError] = {}
    # Large requests are encoded in one version only: first the newest, then the broker's.
    versions: dict[int, int | None] = dict.fromkeys(range(len(requests)))
    for _ in range(_VERSION_ATTEMPTS):
        encoded = [_encoded(*requests[at], version) for at, version in versions.items()]
        answers = admin.exchange_each(encoded, seconds) if encoded else []
        asked, versions = versions, {}
        for at, (code, version, body) in zip(asked, answers, strict=True):
            name = requests[at][1].partition(":")[0]
            if code:
                results[at] = errors.error_class(code)(body.decode(errors="replace"))
            elif not body:
                versions[at] = version
                results[at] = errors.NetworkError("the broker has changed its versions")
            else:
                try:
                    results[at] = decode(APIS[name][2], version, Cursor(body))
                except Malformed as reason:
                    results[at] = errors.InvalidRequestError(f"malformed {name} response: {reason}")
    return [results[at] for at in range(len(requests))]


def _encoded(
    broker: int, name: str, request: Mapping[str, Any], version: int | None
) -> tuple[int, int, list[bytes | None], str, str, int]:
    key, layout, _ = APIS[name.partition(":")[0]]
    api = _APIS[name]
    versions = range(max(layout.low, api.lowest_version), layout.high + 1)
    chosen = layout.high if version is None else version
    bodies = [encode(layout, one, request) if one == chosen else None for one in versions]
    return key, versions[0], bodies, api.feature, api.kafka_release, broker


def removals(group: GroupDescription, members: Sequence[GroupMember]) -> list[tuple[str, Message]]:
    """Return the requests to a group's coordinator that remove these members, with their APIs."""
    if api := _HEARTBEATS.get(group.type):  # LeaveGroup does not apply to these groups.
        leave = {"groupId": group.id, "memberEpoch": _LEAVE_EPOCH}
        return [(api, leave | {"memberId": one.id}) for one in members]
    ids = [{"memberId": one.id, "groupInstanceId": one.instance_id} for one in members]
    return [("LeaveGroup", {"groupId": group.id, "members": ids})] if ids else []


def _errors_in(message: Message) -> Iterator[errors.KafkaError]:
    if code := message.get("errorCode"):
        yield errors.error_class(code)(message.get("errorMessage"))
    for value in message.values():
        for part in value if isinstance(value, list) else ():
            if isinstance(part, dict):
                yield from _errors_in(part)

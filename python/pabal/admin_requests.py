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
    "DescribeCluster": _Api("describing controllers", "3.7", "ALTER on the cluster", 1),
}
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

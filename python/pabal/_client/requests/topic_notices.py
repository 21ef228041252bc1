"""Logs once when a topic's settings will not do what they seem to ask for."""

from collections.abc import Mapping
from contextlib import closing, suppress

from pabal import errors
from pabal._base.display import duration_text
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._base.notices import log_once
from pabal._client.requests.client import Client
from pabal._client.requests.sending import Api, ask
from pabal._protocol.properties import CONFIG_RESOURCES

__all__ = ["described", "log_no_spare_replica", "log_short_retention", "log_unused_retention"]

_DESCRIBE = Api("DescribeConfigs", "describing settings", "1.1", "DESCRIBE_CONFIGS")
_MINIMUM = "min.insync.replicas"
_POLICY = "cleanup.policy"
_INTERVAL = "log.retention.check.interval.ms"
_DEFAULT_INTERVAL_MS = 300_000
_LONG_RETENTION_MS = 3_600_000  # From here on, the brokers are not asked for their interval.
_ANSWER_SECONDS = 2.0


def log_unused_retention(name: str, given: Mapping[str, str], actual: Mapping[str, str]) -> None:
    """Log a warning if the caller has limited the retention of a topic that deletes nothing."""
    policy = actual.get("cleanup.policy", given.get("cleanup.policy"))
    if given.get("retention.ms", "-1") == "-1":
        return
    if policy == "":
        log_once(f"retention has no effect on topic {name}, whose cleanup.policy is empty")
    elif policy == "compact":
        log_once(
            f"retention has no effect on topic {name}, which is only compacted: to delete its old "
            'keys, set cleanup.policy to "compact,delete"'
        )


def log_no_spare_replica(
    name: str, replica_count: int, given: Mapping[str, str], actual: Mapping[str, str]
) -> None:
    """Log a warning if the brokers' minimum of in-sync replicas lets no replica of a topic fail."""
    minimum = actual.get(_MINIMUM, "")
    if _MINIMUM not in given and minimum.isdecimal() and 1 < replica_count <= int(minimum):
        log_once(
            f"topic {name} has {replica_count} replicas and inherits {_MINIMUM}={minimum} from the "
            "brokers, so writes with acks=all stop, and reads may stop, while one replica is down; "
            f"to survive that, add a replica or set {_MINIMUM}={replica_count - 1} on the topic"
        )


def log_short_retention(client: Client, name: str, settings: Mapping[str, str | None]) -> None:
    """Log a warning if a topic's retention is shorter than the brokers' interval of checks."""
    retention = (settings.get("retention.ms") or "").strip()
    if not (retention.isdecimal() and int(retention) < _LONG_RETENTION_MS):
        return
    policy = settings.get(_POLICY) or described(client, _POLICY, topic=name)
    if policy is not None and "delete" not in policy:
        return
    if int(retention) < (interval := int(described(client, _INTERVAL) or _DEFAULT_INTERVAL_MS)):
        log_once(
            f"topic {name} has a retention of {duration_text(int(retention) / 1000)}, but brokers "
            f"delete expired records only every {duration_text(interval / 1000)}; to see them go "
            f"sooner, start the brokers with {_INTERVAL}=1000, or call "
            f"cluster.clock.advance(seconds={-(-interval // 1000) + int(retention) // 1000 + 1})"
        )


def described(client: Client, setting: str, topic: str | None = None) -> str | None:
    """Returns a setting of the topic, or else of one broker; None if this user may not see it."""
    # Under the caller's client id, these requests would use up the faults that a test has injected.
    own = client.at(client.servers, client_id=OWN_CLIENT_ID)
    client = own.without_retries(min(_ANSWER_SECONDS, client.left))
    with closing(own), suppress(errors.KafkaError, LookupError):
        _, _, brokers, _ = client.metadata([])
        broker = brokers[0][0]
        kind, name = ("topic", topic) if topic else ("broker", str(broker))
        resource = {"resourceType": CONFIG_RESOURCES[kind], "resourceName": name}
        request = {"resources": [resource | {"configurationKeys": [setting]}]}
        response = ask(client, _DESCRIBE, [broker], lambda _: request, known={broker: broker}).one()
        value: str | None = response["results"][0]["configs"][0]["value"]
        return value
    return None

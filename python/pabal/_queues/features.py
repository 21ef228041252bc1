"""Whether the brokers have the features that a queue needs."""

from pabal import errors
from pabal.admin._internal_topics.clients import Clients


def check_share_version(clients: Clients, what: str, needed: int, release: str) -> None:
    """Raise an error if ``share.version`` is below the one that came with this Kafka release."""
    version = clients.admin.describe_features().finalized.get("share.version", 0)
    if version < needed:
        raise errors.UnsupportedVersionError(
            f"{what} need share.version {needed} (Apache Kafka {release}), but the cluster has "
            f"{version}: upgrade the brokers, then run pabal feature upgrade share.version={needed}"
        )

"""The administrator's client: topics, settings, records, groups, security and the cluster.

>>> import pabal
>>> with pabal.Cluster() as cluster, cluster.admin() as admin:
...     admin.create_topic("orders", partitions=2, config={"retention.ms": 60_000})
...     admin.describe_configs("topic", "orders")["retention.ms"].value
'60000'
"""

from pabal._base.exports import guide_to_exports
lazy from pabal.admin._admin import Admin
lazy from pabal.admin._backups import BackupError
lazy from pabal.admin._links import LinkError
lazy from pabal.admin._reset import Shift
lazy from pabal.admin._results import (
    Acl,
    AclFilter,
    BrokerNode,
    ClusterDescription,
    ConfigEntry,
    DamagedRange,
    DelegationToken,
    DeletedTopic,
    FeatureDescription,
    GroupDescription,
    GroupListing,
    GroupMember,
    GroupPartition,
    LogDir,
    OffsetAndMetadata,
    ProducerState,
    QuorumDescription,
    QuorumReplica,
    Quota,
    Reassignment,
    ReplicaLog,
    ReplicaSize,
    SharePartition,
    TopicDescription,
    TransactionDescription,
    TransactionListing,
)

__all__ = [
    "Acl",
    "AclFilter",
    "Admin",
    "BackupError",
    "BrokerNode",
    "ClusterDescription",
    "ConfigEntry",
    "DamagedRange",
    "DelegationToken",
    "DeletedTopic",
    "FeatureDescription",
    "GroupDescription",
    "GroupListing",
    "GroupMember",
    "GroupPartition",
    "LinkError",
    "LogDir",
    "OffsetAndMetadata",
    "ProducerState",
    "QuorumDescription",
    "QuorumReplica",
    "Quota",
    "Reassignment",
    "ReplicaLog",
    "ReplicaSize",
    "SharePartition",
    "Shift",
    "TopicDescription",
    "TransactionDescription",
    "TransactionListing",
]

guide_to_exports(globals())

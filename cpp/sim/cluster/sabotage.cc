#include "sim/cluster/sabotage.h"

#include "sim/machine.h"
#include "sim/network.h"

namespace pabal::sim {

const std::vector<Sabotage>& sabotages() {
    static const std::vector<Sabotage> all{
        {"disk-sync-does-nothing", "responds before the bytes are on disk", "power_loss"},
        {"disk-sync-directory-does-nothing",
         "loses new files because their directory is not synced", "power_loss"},
        {"disk-truncate-does-nothing", "leaves the torn end of a log in place", "power_loss", 6},
        {"disk-rename-loses-target", "loses both files when it replaces one by another",
         "power_loss"},
        {"disk-write-is-short", "takes a short write for a complete one", "kill"},
        {"disk-forgets-page-cache", "responds before a write has left its own memory", "kill"},
        {"disk-rots", "serves data in which a bit flipped", "power_loss"},
        {"store-loses-synced", "responds before the store is synced", "power_loss", 3},
        {"network-swaps-segments", "sends the responses of a connection out of order", "kill"},
        {"network-repeats-segments", "sends a part of a response twice", "kill"},
        {"flush-does-nothing", "treats an unflushed log as flushed", "power_loss"},
        {"recovery-skips-the-checksum", "accepts damaged batches in recovery", "power_loss", 2},
        {"recovery-leaves-the-damage", "appends after the damaged end of a log", "power_loss"},
        {"recovery-forgets-producers", "loses the producer state of a log when it restarts",
         "kill"},
        {"deletion-forgets-producers", "forgets the producers of deleted records when it restarts",
         "transactions_deleted", 4},
        {"offset-is-repeated", "assigns an offset twice", "kill"},
        {"duplicate-is-not-known", "does not recognize a duplicate batch", "kill"},
        {"ended-transaction-has-duplicates",
         "takes a new batch for the duplicate of an aborted one", "reused_sequences"},
        {"former-leader-answers-duplicates",
         "acknowledges a duplicate although its successor has ended the transaction",
         "reused_sequences_paused", 51},
        {"refused-write-is-acknowledged", "acknowledges a write that the disk rejected",
         "full_disk"},
        {"reads-past-the-high-watermark", "serves records above the high watermark to consumers",
         "power_loss"},
        {"sick-broker-goes-on", "leads for as long as its heartbeats arrive", "sickness", 2},
        {"replaced-leader-keeps-its-clients", "names itself as the leader while it is cut off",
         "sickness", 12},
        {"relapses-are-forgotten", "returns each time that its flapping link is up", "sickness"},
        {"slowness-is-not-compared", "hands over to brokers that are as slow", "slow_everywhere",
         3},
        {"probation-is-served-out", "stays away while a partition has one copy left", "relapses"},
        {"slow-trial-suspends", "hands over for syncs that no record waits for", "slow_syncs"},
        {"last-leader-is-trusted", "elects the last leader, whatever its disk has lost", "damage",
         10},
        {"lost-end-is-believed", "lets a replica lead that has lost its folder or its end",
         "damage", 274},
        {"segments-are-not-listed", "takes a missing file for a deleted one", "damage", 45},
        {"reads-are-not-checked", "serves damaged batches", "damage", 145},
        {"own-clock-is-trusted", "lets data expire by its own wrong clock", "clocks"},
        {"commit-is-forgotten-at-load", "loads only some of the committed offsets of groups",
         "groups"},
        {"evicts-before-it-is-stored", "evicts groups whose newest offsets are not in the store",
         "groups"},
        {"stored-changes-are-skipped", "loads the snapshot of a group without the later changes",
         "groups"},
        {"stored-state-is-not-verified", "trusts stored offsets that do not fit the log", "groups"},
        {"markers-miss-the-store", "leaves the offsets of ended transactions pending in the store",
         "transactions_move"},
        {"tombstones-expire-by-time-alone", "removes tombstones that a replica has not copied",
         "tombstones"},
        {"compaction-drops-the-newest", "loses the newest value of a key in compaction",
         "compaction"},
        {"cleaned-segment-is-not-synced",
         "replaces segments by compacted ones before these are synced", "compaction", 12},
        {"partition-is-assigned-twice", "assigns a partition to two members of a group", "members"},
        {"fenced-member-is-served", "accepts heartbeats of fenced members", "members", 2},
        {"fenced-member-commits", "accepts offset commits of fenced members", "members", 2},
        {"aborted-transactions-are-not-told", "serves aborted records as committed ones",
         "transactions"},
        {"reads-past-the-last-stable-offset",
         "serves records of open transactions as committed ones", "transactions"},
        {"producer-epoch-is-not-checked", "lets a fenced producer write", "transactions", 5},
        {"producer-epoch-is-given-twice", "does not fence the old producer when a new one starts",
         "transactions"},
        {"participation-is-not-asked", "appends to transactions that the partition is not part of",
         "transactions"},
        {"positions-count-at-once", "applies offsets of a transaction before it is committed",
         "transactions"},
        {"completes-before-the-markers", "completes transactions before all markers are written",
         "transactions_move", 3},
        {"markers-precede-the-decision",
         "writes transaction markers before the decision is durable", "decisions", 36},
        {"markers-are-forgotten-at-load",
         "forgets missing transaction markers when it becomes coordinator", "transactions_move", 9},
        {"deleted-records-return", "forgets the log start offset", "kill"},
        {"log-start-is-not-synced", "responds to DeleteRecords before it is durable", "power_loss",
         5},
        {"acknowledges-before-the-sync", "acknowledges records before they are on disk",
         "power_loss", 17},
        {"lone-replica-does-not-sync", "acknowledges records that only its memory has",
         "lone_broker"},
        {"last-in-sync-replica-does-not-sync", "relies on followers that are no longer in sync",
         "last_replica", 5},
        {"partition-name-is-not-synced",
         "loses new partitions because their directory is not synced", "directory_moves", 11},
        {"journal-is-not-synced", "acknowledges before the sync of the commit journal",
         "power_loss"},
        {"active-log-is-not-synced", "acknowledges large batches before their sync",
         "lone_broker", 2},
        {"journal-is-not-replayed", "does not replay the commit journal at startup", "power_loss"},
        {"clean-shutdown-marker-stays", "treats every shutdown as a clean one", "power_loss"},
        {"every-boot-is-the-same", "treats a loss of power as a killed process", "power_loss"},
        {"synced-mark-runs-ahead", "marks metadata as synced before it is", "metadata", 10},
        {"metadata-is-not-synced", "responds to CreateTopics before it is durable", "metadata"},
        {"acknowledges-before-the-high-watermark", "acknowledges records that only the leader has",
         "leader_change"},
        {"high-watermark-ignores-followers", "commits records that only the leader has",
         "leader_change", 7},
        {"truncation-is-skipped", "keeps records that diverge from the log of the new leader",
         "leader_change", 2},
        {"leads-before-it-is-registered", "leads partitions before it is registered again",
         "one_power_loss", 2},
        {"fenced-epochs-are-served", "serves requests with a wrong leader epoch", "one_power_loss",
         14},
        {"unclean-restart-stays-eligible", "elects a replica that may have lost the end of its log",
         "eligible", 32},
        {"eligible-are-never-forgotten", "elects a replica that misses committed records",
         "eligible", 21},
        {"commits-below-min-insync", "commits records with too few in-sync replicas", "eligible",
         35},
        {"vote-is-given-twice", "votes for two candidates in one epoch", "quorum", 20},
        {"vote-is-not-saved", "forgets its vote when it restarts", "votes", 2},
        {"vote-for-a-shorter-log", "elects a leader that misses committed records", "quorum", 4},
        {"commit-without-a-majority", "commits metadata that only a minority has", "quorum"},
        {"stored-image-misses-changes", "leaves changes out of the metadata image in its store",
         "quorum"},
        {"divergence-goes-unnoticed", "leaves diverging metadata logs as they are", "cut", 3},
        {"acl-change-is-skipped", "ignores some changes of ACLs", "acls"},
        {"acls-change-within-a-request", "judges each part of a request by the newest ACLs",
         "acls"},
        {"partition-has-two-shards", "opens a partition on every shard", "kill"},
        {"message-is-overtaken", "reorders the messages between two shards", "leader_change"},
        {"log-copy-is-not-synced", "moves a replica to another log directory without a sync",
         "directory_moves"},
        {"move-forgets-the-high-watermark",
         "loses the high watermark of a partition that moves to another shard", "leader_change",
         12},
        {"accept-is-confirmed-unwritten", "confirms an accept before it is stored", "queues", 27},
        {"accept-is-forgotten-at-load", "offers accepted records again as a new leader", "queues"},
        {"last-try-leaves-no-dead-letter", "drops a record after its last try", "queues"},
        {"held-records-are-offered", "hands a record to two members of a share group", "queues"},
        {"pruning-skips-the-snapshots", "deletes the only records of a share group's state",
         "queues"},
        {"removed-instance-commits", "serves a stream processor that commits after its removal",
         "streams", 13},
        {"task-starts-before-it-is-restored",
         "serves a stream processor that skips the end of its changelog", "streams", 3},
        {"task-forgets-its-time", "serves a stream processor that forgets its time in a restart",
         "streams"},
        {"task-forgets-its-drops",
         "serves a stream processor that forgets in a restart which rows it has dropped",
         "streams"},
        {"peer-is-not-checked", "stays with the broker that a stale name led to", "stale_names", 2},
        {"copy-ignores-divergence", "copies on behind records that its source does not have",
         "links"},
        {"copy-accepts-writes", "lets producers write to a copy", "links"},
        {"producers-survive-the-fail-over", "keeps the producer state of the other cluster",
         "links"},
        {"fail-over-aborts-nothing", "leaves copied transactions open in a fail-over", "links", 2},
        {"copy-needs-no-consent", "truncates a copy or skips records on its own", "links"},
        {"copied-offsets-go-backwards", "copies group offsets that are lower than its own",
         "links"},
        {"copied-offsets-pass-the-end", "copies group offsets above its high watermark", "links"},
        {"copy-ignores-lost-tombstones", "copies on although its source has removed tombstones",
         "links", 5},
    };
    return all;
}

bool apply_sabotage(const std::string& id, Machine& broker, Network& network) {
    auto& disk = broker.disk().sabotage;
    StoreSabotage store;
    if (id == "disk-sync-does-nothing")
        disk.sync_does_nothing = true;
    else if (id == "disk-sync-directory-does-nothing")
        disk.sync_directory_does_nothing = true;
    else if (id == "disk-truncate-does-nothing")
        disk.truncate_does_nothing = true;
    else if (id == "disk-rename-loses-target")
        disk.rename_loses_target = true;
    else if (id == "disk-write-is-short")
        disk.write_is_short = true;
    else if (id == "disk-forgets-page-cache")
        disk.forgets_page_cache = true;
    else if (id == "disk-rots")
        disk.rots = true;
    else if (id == "network-swaps-segments")
        network.sabotage.swaps_segments = true;
    else if (id == "network-repeats-segments")
        network.sabotage.repeats_segments = true;
    else if (id == "store-loses-logged")
        store.loses_logged = true;
    else if (id == "store-loses-synced")
        store.loses_synced = true;
    else
        return false;
    broker.set_store_sabotage(store);
    return true;
}

}  // namespace pabal::sim

#include "runtime/coordinators/replayed_groups.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"

namespace pabal::runtime {

Status ReplayedGroups::replay(const LogChange& change) {
    if (change.kind != LogChange::Kind::record) {
        machine_.end_transaction(change.producer, change.kind == LogChange::Kind::commit);
        return Status();
    }
    if (SABOTAGED("commit-is-forgotten-at-load") && change.offset.value() % 2 == 1) return Status();
    Status replayed = machine_.replay(change.record, moment_, change.producer);
    if (is_unknown_record(replayed))
        machine_.exempt_from_expiry(coordinated_id(change.record).value_or(""));
    return replayed;
}

std::optional<IdSnapshot> ReplayedGroups::take(const std::string& id) {
    const std::optional<group::Summary> summary = machine_.summary(id);
    if (!summary) return std::nullopt;
    IdSnapshot snapshot;
    snapshot.summary = summary->encode();
    snapshot.busy = !machine_.idle_bytes(id);
    machine_.snapshot(id, [&](record::KeyValue record, ProducerId producer) {
        snapshot.changes.push_back({LogChange::Kind::record, producer, std::move(record)});
    });
    machine_.evict(id);
    return snapshot;
}

bool ReplayedGroups::keeps_summary(const Bytes& encoded, std::span<const LogChange> changes) const {
    const group::Summary summary = group::Summary::decode(encoded);
    return std::ranges::all_of(changes, [&](const LogChange& change) {
        // A group without members is busy only during a transaction.
        if (change.producer != no_producer_id && !summary.has_members) return false;
        return change.kind != LogChange::Kind::record || summary.covers(change.record);
    });
}

}  // namespace pabal::runtime

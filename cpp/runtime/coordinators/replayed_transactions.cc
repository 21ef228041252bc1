#include "runtime/coordinators/replayed_transactions.h"

namespace pabal::runtime {

Status ReplayedTransactions::replay(const LogChange& change) {
    if (change.kind != LogChange::Kind::record) return Status();
    Status replayed = machine_.replay(change.record, moment_);
    if (is_unknown_record(replayed)) {
        // The state that this record supersedes must neither time out nor expire.
        const std::string id(coordinated_id(change.record).value_or(""));
        if (machine_.knows(id) && machine_.snapshot(id).key.text() == change.record.key.text())
            machine_.evict(id);
    }
    return replayed;
}

void ReplayedTransactions::replay_summary(const std::string& id, const Bytes& summary) {
    LogChange change;
    change.record = {transaction::transaction_tombstone(id).key, summary};
    replay_all({&change, 1});
}

std::optional<IdSnapshot> ReplayedTransactions::take(const std::string& id) {
    if (!machine_.knows(id)) return std::nullopt;
    const record::KeyValue record = machine_.snapshot(id);
    IdSnapshot snapshot;
    snapshot.changes.emplace_back().record = record;
    snapshot.summary = *record.value;
    snapshot.busy = !machine_.idle_bytes(id);
    machine_.evict(id);
    return snapshot;
}

}  // namespace pabal::runtime

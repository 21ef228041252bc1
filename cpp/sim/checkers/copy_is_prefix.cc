// copy-is-prefix: a copy has the records of its source at the same offsets, and the same
// transactions are aborted. When both clusters are idle, the replicas of both have the same
// batches, byte for byte.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class CopyIsPrefix final : public Checker {
public:
    const char* invariant() const override { return "copy-is-prefix"; }

    void copy_read(const Content& copy, const Content& source) override {
        const bool compares_aborts = copy.is_committed && source.is_committed;
        for (const auto& read : copy.records) {
            const ReadRecord* original = source.at(read.offset);
            if (!original) continue;
            const std::string place = text(copy.partition) + ": offset " + text(read.offset);
            if (original->record != read.record) {
                return violated(place + " holds " + text(read.record) + ", but " +
                                text(original->record) + " at the source");
            }
            if (compares_aborts && original->hidden != read.hidden)
                return violated(place + " is aborted in only one of the clusters");
        }
    }

    // Below its start, a former source may still have records that it has given up.
    void read_all(const Content& content) override {
        auto& start = starts_[content.partition.in(0)];
        start = std::max(start, content.log_start_offset);
    }

    // Replicas of one cluster are compared by replicas-agree.
    void replica_read(const Replica& replica) override {
        if (replica.committed) return;  // Each cluster has its own metadata log.
        const auto& first = first_.emplace(replica.partition.in(0), replica).first->second;
        if (first.partition == replica.partition) return;
        // The source may have written a transaction marker while the copy shut down.
        const auto difference = first_difference(first, replica, starts_[first.partition],
                                                 std::min(first.end(), replica.end()));
        if (!difference.empty())
            violated(text(first.partition) + " of both clusters: " + difference);
    }

private:
    std::map<Partition, Offset> starts_;
    std::map<Partition, Replica> first_;
};

}  // namespace

std::unique_ptr<Checker> make_copy_is_prefix() {
    return std::make_unique<CopyIsPrefix>();
}

}  // namespace pabal::sim

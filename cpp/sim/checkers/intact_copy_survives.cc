// intact-copy-survives: a committed batch that all disks had is intact on one of them after any
// damage to the others. Once the cluster has had time to heal, it is intact on all of them again.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class IntactCopySurvives final : public Checker {
public:
    const char* invariant() const override { return "intact-copy-survives"; }

    void saw(const Sight& sight) override {
        Offset& committed = partitions_[sight.partition].committed;
        committed = std::max(committed, sight.high_watermark);
    }

    void delete_requested(const Partition& partition, Offset offset) override {
        Offset& start = partitions_[partition].may_start_at;
        start = std::max(start, offset);
    }

    void copies_read(const Partition& partition,
                     const std::vector<std::vector<StoredBatch>>& copies) override {
        Known& known = partitions_[partition];
        std::map<Batch, std::size_t> counts;
        for (const auto& copy : copies) {
            for (const StoredBatch& batch : copy) ++counts[{batch.last_offset, batch.fingerprint}];
        }
        for (const Batch& batch : known.batches) {
            if (batch.first < known.may_start_at || counts[batch] == copies.size()) continue;
            violated(text(partition) + ": the committed batch that ends at " + text(batch.first) +
                     " is intact on " + std::to_string(counts[batch]) + " of " +
                     std::to_string(copies.size()) + " disks");
            return;
        }
        known.batches.clear();
        for (const auto& [batch, count] : counts) {
            if (count == copies.size() && batch.first < known.committed)
                known.batches.push_back(batch);
        }
    }

private:
    using Batch = std::pair<Offset, std::uint64_t>;  // Its last offset and its fingerprint.
    struct Known {
        Offset committed{0};
        Offset may_start_at{0};
        std::vector<Batch> batches;
    };

    std::map<Partition, Known> partitions_;
};

}  // namespace

std::unique_ptr<Checker> make_intact_copy_survives() {
    return std::make_unique<IntactCopySurvives>();
}

}  // namespace pabal::sim

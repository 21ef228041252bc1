// recovery-is-prefix: after a crash, a log holds the same records as before, up to some offset.
// Everything below that offset that a client had read or that was acknowledged is unchanged. Only a
// loss of power may remove records that clients had read. In a cluster this applies to failovers
// too: committed records are unchanged.
#include <map>

#include "sim/checkers/placed_records.h"

namespace pabal::sim {
namespace {

class RecoveryIsPrefix final : public Checker {
public:
    explicit RecoveryIsPrefix(bool is_replicated) : is_replicated_(is_replicated) {}
    const char* invariant() const override { return "recovery-is-prefix"; }

    void acknowledged(const SentBatch& batch, Offset base_offset) override {
        if (batch.acks == 0 || base_offset < Offset(0)) return;
        // Records that only the leader has may be lost with it.
        if (is_replicated_ && batch.acks != -1) return;
        auto& content = partitions_[batch.partition].content;
        for (std::size_t i = 0; i < batch.numbers.size(); ++i) {
            learn(batch.partition, content, base_offset + static_cast<std::int64_t>(i),
                  {batch.client, batch.numbers[i]});
        }
    }

    void saw(const Sight& sight) override {
        learn_all(sight.partition, partitions_[sight.partition].content, sight.records);
    }

    void tail_given_up(const Partition& partition, Offset offset) override {
        partitions_[partition].content.erase_from(offset);
    }

    void broker_died(Death death) override {
        if (death == Death::power_lost) ++power_losses_;
    }

    void start_failed(const std::string& why) override {
        violated("the broker does not restart after a crash: " + why);
    }

    void read_all(const Content& content) override {
        auto& state = partitions_[content.partition];
        if (state.power_losses != power_losses_) {
            state.content.erase_from(content.log_end_offset);
        } else {
            bool is_missing = false;
            state.content.visit_from(content.log_end_offset, [&](Offset offset,
                                                                 const RecordId& record) {
                // The broker may have written a transaction marker after it reported the end of the
                // log.
                if (record.client < 0) return true;
                is_missing = true;
                violated(text(content.partition) + ": the log ends at " +
                         std::to_string(content.log_end_offset.value()) + ", but " + text(record) +
                         " had been read at offset " + std::to_string(offset.value()));
                return false;
            });
            if (is_missing) return;
        }
        state.power_losses = power_losses_;
        learn_all(content.partition, state.content, content.records);
    }

private:
    struct Known {
        PlacedRecords content;
        // The number of power losses before this content was last read.
        std::uint64_t power_losses = 0;
    };

    void learn_all(const Partition& partition, PlacedRecords& content,
                   const std::vector<ReadRecord>& records) {
        for (const auto& read : records) learn(partition, content, read.offset, read.record);
    }

    void learn(const Partition& partition, PlacedRecords& content, Offset offset,
               const RecordId& record) {
        const RecordId* held = content.put(offset, record);
        if (!held || *held == record) return;
        violated(text(partition) + ": offset " + std::to_string(offset.value()) + " held " +
                 text(*held) + " and now holds " + text(record));
    }

    bool is_replicated_;
    std::map<Partition, Known> partitions_;
    std::uint64_t power_losses_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_recovery_is_prefix(const FlushPolicy& policy) {
    return std::make_unique<RecoveryIsPrefix>(policy.is_replicated);
}

}  // namespace pabal::sim

// acked-never-lost: acknowledged records are found again at their offsets, as far as the flush
// policy promises. After a kill, that is all of them. After a loss of power, it is all synced
// records: everything in topics with flush.messages=1, and everything acknowledged before a clean
// shutdown. In a cluster it applies to acks=all, whichever broker leads.
#include <algorithm>
#include <map>

#include "sim/checkers/placed_records.h"

namespace pabal::sim {
namespace {

class AckedNeverLost final : public Checker {
public:
    explicit AckedNeverLost(FlushPolicy policy) : policy_(std::move(policy)) {}
    const char* invariant() const override { return "acked-never-lost"; }

    void acknowledged(const SentBatch& batch, Offset base_offset) override {
        if (batch.acks == 0 || base_offset < Offset(0)) return;
        if (policy_.is_replicated && batch.acks != -1) return;
        auto& state = partitions_[batch.partition];
        for (std::size_t i = 0; i < batch.numbers.size(); ++i) {
            const Offset offset = base_offset + static_cast<std::int64_t>(i);
            const RecordId record{batch.client, batch.numbers[i]};
            const RecordId* other = state.acked.put(offset, record);
            if (other && *other != record) {
                violated(text(batch.partition) + ": offset " + std::to_string(offset.value()) +
                         " was acknowledged to " + text(*other) + " and to " + text(record));
            }
        }
    }

    void delete_requested(const Partition& partition, Offset offset) override {
        // A copy follows the log start offset of its source.
        for (const std::int32_t cluster : {0, 1}) {
            auto& state = partitions_[partition.in(cluster)];
            state.may_start_at = std::max(state.may_start_at, offset);
        }
    }

    void tail_given_up(const Partition& partition, Offset offset) override {
        partitions_[partition].acked.erase_from(offset);
    }

    void broker_died(Death death) override {
        if (death == Death::power_lost) ++power_losses_;
    }

    void broker_stopped_cleanly() override {
        for (auto& [partition, state] : partitions_) {
            const auto end = state.acked.end();
            if (end) state.synced_below = std::max(state.synced_below, *end);
        }
    }

    void read_all(const Content& content) override {
        auto& state = partitions_[content.partition];
        const bool synced = policy_.is_synced(content.partition.topic);
        if (state.power_losses < power_losses_ && !synced) {
            // Records that were never synced may be lost, and their offsets may be used again.
            state.acked.erase_from(std::max(state.synced_below, content.log_end_offset));
        }
        state.power_losses = power_losses_;
        const auto& records = content.records;
        auto next = records.begin();
        bool is_lost = false;
        state.acked.visit_all([&](Offset offset, const RecordId& record) {
            if (offset < content.log_start_offset && offset < state.may_start_at) return true;
            const auto found = find(records, next, offset);
            if (found != records.end() && found->record == record) {
                next = found + 1;
                return true;
            }
            is_lost = true;
            violated(text(content.partition) + ": " + text(record) +
                     " was acknowledged at offset " + std::to_string(offset.value()) +
                     ", but now " +
                     (found == records.end()
                          ? "nothing is there (the log covers offsets " +
                                std::to_string(content.log_start_offset.value()) + ".." +
                                std::to_string(content.log_end_offset.value()) + ")"
                          : text(found->record) + " is there"));
            return false;
        });
        // Deleted records no longer need to be found once their absence was confirmed.
        if (!is_lost)
            state.acked.erase_below(std::min(content.log_start_offset, state.may_start_at));
    }

private:
    struct Known {
        PlacedRecords acked;
        Offset may_start_at{0};
        Offset synced_below{0};
        // The number of power losses before its content was last read.
        std::uint64_t power_losses = 0;
    };
    using Records = std::vector<ReadRecord>;

    // Finds the record at `offset`: normally at `next`, otherwise anywhere in the log.
    static Records::const_iterator find(const Records& records, Records::const_iterator next,
                                        Offset offset) {
        const auto is_it = [offset](const ReadRecord& read) { return read.offset == offset; };
        const auto behind = std::find_if(next, records.end(), is_it);
        return behind != records.end() ? behind : std::ranges::find_if(records, is_it);
    }

    FlushPolicy policy_;
    std::map<Partition, Known> partitions_;
    std::uint64_t power_losses_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_acked_never_lost(const FlushPolicy& policy) {
    return std::make_unique<AckedNeverLost>(policy);
}

}  // namespace pabal::sim

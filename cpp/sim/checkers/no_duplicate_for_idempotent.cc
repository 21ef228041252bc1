// no-duplicate-for-idempotent: a record of an idempotent producer is in its partition only once,
// however often it was sent, and after all earlier records of that producer. The producer's
// sequence numbers are never rejected, unless a loss of power has removed the end of the log,
// or the log has a transaction marker of the producer but none of its batches any more.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class NoDuplicateForIdempotent final : public Checker {
public:
    explicit NoDuplicateForIdempotent(bool is_replicated) : is_replicated_(is_replicated) {}

    const char* invariant() const override { return "no-duplicate-for-idempotent"; }

    void sent(const SentBatch& batch) override {
        if (batch.idempotent) idempotent_[batch.client] = true;
    }

    void refused(const SentBatch& batch, const std::string& why) override {
        if (!batch.idempotent || power_was_lost_) return;
        violated(text(batch.partition) + ": client " + std::to_string(batch.client) +
                 " was rejected although no data had been lost: " + why);
    }

    // A replica may know producers only from the log start offset or the last fail-over on. If it
    // finds only a marker of a producer, it expects sequence number 0, as Kafka does.
    void refused_after_marker(const SentBatch& batch, const std::string& why) override {
        auto& known = partitions_[batch.partition];
        if (!known.may_start_at || known.ends[batch.client] > *known.may_start_at)
            refused(batch, why);
    }
    void acknowledged(const SentBatch& batch, Offset base_offset) override {
        partitions_[batch.partition].ends[batch.client] =
            base_offset + static_cast<std::int64_t>(batch.numbers.size());
    }
    void delete_requested(const Partition& partition, Offset offset) override {
        if (!is_replicated_) return;
        auto& start = partitions_[partition].may_start_at;
        start = std::max(start.value_or(offset), offset);
    }
    // A copy will forget its producers when it fails over.
    void copy_reported(const Partition& partition, Offset, Offset, bool) override {
        partitions_[partition] = {Offset(0), {}};
    }

    void broker_died(Death death) override {
        power_was_lost_ = power_was_lost_ || death == Death::power_lost;
    }

    void read_all(const Content& content) override {
        std::map<std::int32_t, ReadRecord> last;
        for (const auto& read : content.records) {
            // A batch that is sent again after a fail-over is not recognized.
            if (read.resets_producers) last.clear();
            const auto client = read.record.client;
            if (!idempotent_.contains(client)) continue;
            const auto [entry, first] = last.emplace(client, read);
            if (!first && entry->second.record.number >= read.record.number) {
                violated(text(content.partition) + ": " + text(read.record) + " at offset " +
                         std::to_string(read.offset.value()) + " comes after " +
                         text(entry->second.record) + " at offset " +
                         std::to_string(entry->second.offset.value()));
                return;
            }
            entry->second = read;
        }
    }

private:
    struct Known {
        std::optional<Offset> may_start_at;   // Empty while the log has all its producers' batches.
        std::map<std::int32_t, Offset> ends;  // By client: of its last acknowledged batch.
    };

    std::map<Partition, Known> partitions_;
    bool is_replicated_;
    std::map<std::int32_t, bool> idempotent_;
    bool power_was_lost_ = false;
};

}  // namespace

std::unique_ptr<Checker> make_no_duplicate_for_idempotent(const FlushPolicy& policy) {
    return std::make_unique<NoDuplicateForIdempotent>(policy.is_replicated || policy.is_linked);
}

}  // namespace pabal::sim

// high-watermark-monotonic: the high watermark of a partition never decreases under the same
// leader, and after an acknowledgement with acks=all it is above the acknowledged record. A new
// leader may start with a lower one. Once the cluster is idle, it must have reached every value
// that was ever reported.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class HighWatermarkMonotonic final : public Checker {
public:
    explicit HighWatermarkMonotonic(bool is_replicated) : is_replicated_(is_replicated) {}
    const char* invariant() const override { return "high-watermark-monotonic"; }

    void acknowledged(const SentBatch& batch, Offset base_offset) override {
        if (batch.acks != -1 || base_offset < Offset(0)) return;
        auto& least = least_[{batch.partition, batch.leader_epoch}];
        least = std::max(least, base_offset + static_cast<std::int64_t>(batch.numbers.size()));
    }

    // Only the responses to a single client are ordered.
    void fetch_sent(std::int32_t client, const Partition& partition, LeaderEpoch epoch) override {
        asked_[{client, partition}] = least_[{partition, epoch}];
    }

    void saw(const Sight& sight) override {
        const auto key = std::pair(sight.client, sight.partition);
        const auto reached = asked_.find(key);
        if (reached == asked_.end()) return;  // The broker died between request and response.
        auto& greatest = greatest_[sight.partition];
        greatest = std::max(greatest, sight.high_watermark);
        // Without a leader epoch, the response cannot be attributed to a leader.
        if (is_replicated_ && sight.leader_epoch == no_leader_epoch) return;
        if (sight.high_watermark < reached->second) {
            violated(text(sight.partition) + ": the high watermark is " +
                     std::to_string(sight.high_watermark.value()) + " although " +
                     std::to_string(reached->second.value()) + " had been reached before" +
                     (is_replicated_
                          ? " in leader epoch " + std::to_string(sight.leader_epoch.value())
                          : ""));
        }
        auto& least = least_[{sight.partition, sight.leader_epoch}];
        least = std::max(least, sight.high_watermark);
    }

    // No client writes now, so this is the final value, even if the broker died after some
    // responses.
    void read_all(const Content& content) override {
        if (!is_replicated_) {
            least_[{content.partition, no_leader_epoch}] = content.log_end_offset;
            return;
        }
        const auto greatest = greatest_.find(content.partition);
        if (greatest == greatest_.end() || greatest->second <= content.log_end_offset) return;
        violated(text(content.partition) + ": the cluster is idle and the high watermark is " +
                 std::to_string(content.log_end_offset.value()) + ", but it had been " +
                 std::to_string(greatest->second.value()));
    }

    void tail_given_up(const Partition& partition, Offset) override {
        greatest_.erase(partition);
        std::erase_if(least_, [&](const auto& each) { return each.first.first == partition; });
    }

    void broker_died(Death death) override {
        if (is_replicated_ && death == Death::killed) return;
        least_.clear();
        asked_.clear();
        greatest_.clear();
    }
    void broker_stopped_cleanly() override { broker_died(Death::killed); }

private:
    bool is_replicated_;
    std::map<std::pair<Partition, LeaderEpoch>, Offset> least_;
    std::map<Partition, Offset> greatest_;
    std::map<std::pair<std::int32_t, Partition>, Offset> asked_;
};

}  // namespace

std::unique_ptr<Checker> make_high_watermark_monotonic(const FlushPolicy& policy) {
    return std::make_unique<HighWatermarkMonotonic>(policy.is_replicated);
}

}  // namespace pabal::sim

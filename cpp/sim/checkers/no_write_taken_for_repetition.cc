// no-write-taken-for-repetition: both clusters give out the same producer ids. After a fail-over, a
// batch is judged only by what the same cluster's producers have written since: it is neither
// refused for its sequence number, nor acknowledged with the offset of a copied batch.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class NoWriteTakenForRepetition final : public Checker {
public:
    const char* invariant() const override { return "no-write-taken-for-repetition"; }

    void opened(std::int32_t) override { has_failed_over_ = true; }

    void refused(const SentBatch& batch, const std::string& why) override {
        if (!has_failed_over_ || !batch.idempotent) return;
        violated(text(batch.partition) + ": client " + std::to_string(batch.client) +
                 " was rejected after a fail-over: " + why);
    }

    void acknowledged(const SentBatch& batch, Offset base_offset) override {
        const auto copied = copied_end_.find(batch.partition);
        if (copied == copied_end_.end() || base_offset >= copied->second) return;
        violated(text(batch.partition) + ": client " + std::to_string(batch.client) +
                 " was given offset " + text(base_offset) + ", but the link had copied up to " +
                 text(copied->second));
    }
    void failed_over(const Partition& partition, Offset copied_end, bool) override {
        copied_end_[partition] = copied_end;
    }

private:
    bool has_failed_over_ = false;
    std::map<Partition, Offset> copied_end_;
};

}  // namespace

std::unique_ptr<Checker> make_no_write_taken_for_repetition() {
    return std::make_unique<NoWriteTakenForRepetition>();
}

}  // namespace pabal::sim

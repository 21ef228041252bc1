// only-the-link-writes: a copy or a sealed topic accepts neither records nor deletions, and after a
// planned promotion the copy has every record of its former source.
#include <array>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class OnlyTheLinkWrites final : public Checker {
public:
    const char* invariant() const override { return "only-the-link-writes"; }

    void closed(std::int32_t cluster) override { is_closed_[cluster] = true; }
    void opened(std::int32_t cluster) override { is_closed_[cluster] = false; }

    void acknowledged(const SentBatch& batch, Offset base_offset) override {
        if (!is_closed_[batch.partition.cluster]) return;
        violated(text(batch.partition) + " is sealed or a copy, but gave offset " +
                 text(base_offset) + " to client " + std::to_string(batch.client));
    }
    void deleted(const Partition& partition, Offset low_watermark) override {
        if (!is_closed_[partition.cluster]) return;
        violated(text(partition) + " is sealed or a copy, but deleted the records below " +
                 text(low_watermark));
    }

    void promoted(const Content& source, const Content& copy) override {
        for (const auto& read : source.records) {
            if (read.marker || read.offset < copy.log_start_offset) continue;
            const ReadRecord* copied = copy.at(read.offset);
            if (copied && copied->record == read.record) continue;
            return violated(text(copy.partition) + " was promoted without " + text(read.record) +
                            " at offset " + text(read.offset));
        }
    }

private:
    std::array<bool, 2> is_closed_{false, true};  // By cluster.
};

}  // namespace

std::unique_ptr<Checker> make_only_the_link_writes() {
    return std::make_unique<OnlyTheLinkWrites>();
}

}  // namespace pabal::sim

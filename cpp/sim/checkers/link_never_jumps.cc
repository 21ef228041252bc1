// link-never-jumps: a copy that has diverged from its source, or ends before the start of its
// source, stops and keeps its log until the operator consents.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class LinkNeverJumps final : public Checker {
public:
    const char* invariant() const override { return "link-never-jumps"; }

    void deleted(const Partition& partition, Offset low_watermark) override {
        auto& start = source_starts_[partition.in(1 - partition.cluster)];
        start = std::max(start, low_watermark);
    }
    void opened(std::int32_t) override { source_starts_.clear(); }

    // A copy that has never had a record starts wherever its source does.
    void copy_resumes(const Partition& partition, Offset end) override {
        if (end > Offset(0) && end < source_starts_[partition]) ends_[partition] = end;
    }
    void copy_diverges(const Partition& partition, Offset end) override { ends_[partition] = end; }
    void consented(const Partition& partition) override { ends_.erase(partition); }

    void copy_reported(const Partition& partition, Offset start, Offset end,
                       bool is_agreed) override {
        const auto blocked = ends_.find(partition);
        if (blocked == ends_.end()) return;
        // Neither side has records that differ if the source starts just where the copy ends.
        if (is_agreed && start == blocked->second) return consented(partition);
        // The end may grow by the transaction markers that a sealed topic accepts.
        const bool has_copied = is_agreed && end > blocked->second;
        if (!has_copied && start <= blocked->second && end >= blocked->second) return;
        violated(text(partition) + " had to stop at offset " + text(blocked->second) +
                 ", but went on without consent; its log is " + text(start) + ".." + text(end));
    }

private:
    std::map<Partition, Offset> source_starts_;  // By copy.
    std::map<Partition, Offset> ends_;           // Of the copies that have to stop.
};

}  // namespace

std::unique_ptr<Checker> make_link_never_jumps() {
    return std::make_unique<LinkNeverJumps>();
}

}  // namespace pabal::sim

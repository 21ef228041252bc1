// copied-offsets-never-regress: in a copy, the committed offset of a group never moves back and
// never passes the high watermark, whatever the group commits at the source.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class CopiedOffsetsNeverRegress final : public Checker {
public:
    const char* invariant() const override { return "copied-offsets-never-regress"; }

    void opened(std::int32_t) override { last_.clear(); }

    void copied_position_read(const Partition& partition, Offset offset,
                              Offset high_watermark) override {
        auto& last = last_.emplace(partition, offset).first->second;
        const std::string what = text(partition) + ": the copied group offset is " + text(offset);
        if (offset < last) violated(what + ", but had been " + text(last));
        if (offset > high_watermark)
            violated(what + ", above the high watermark " + text(high_watermark));
        last = offset;
    }

private:
    std::map<Partition, Offset> last_;
};

}  // namespace

std::unique_ptr<Checker> make_copied_offsets_never_regress() {
    return std::make_unique<CopiedOffsetsNeverRegress>();
}

}  // namespace pabal::sim

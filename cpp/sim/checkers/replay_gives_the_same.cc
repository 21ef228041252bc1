// replay-gives-the-same: the final results of windows and the late records follow from the input
// alone, however often tasks were restarted and moved.
#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class ReplayGivesTheSame final : public Checker {
public:
    const char* invariant() const override { return "replay-gives-the-same"; }

    void windows_read(const Results& found, const Results& expected) override {
        if (found != expected) violated(first_difference(found, expected));
    }
};

}  // namespace

std::unique_ptr<Checker> make_replay_gives_the_same() {
    return std::make_unique<ReplayGivesTheSame>();
}

}  // namespace pabal::sim

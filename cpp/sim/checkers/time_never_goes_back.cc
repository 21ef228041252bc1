// time-never-goes-back: a window that has closed stays closed, so it has one final result.
#include <set>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class TimeNeverGoesBack final : public Checker {
public:
    const char* invariant() const override { return "time-never-goes-back"; }

    void window_closed(const std::string& window) override {
        if (!closed_.insert(window).second) violated("the window of " + window + " closed twice");
    }

private:
    std::set<std::string> closed_;
};

}  // namespace

std::unique_ptr<Checker> make_time_never_goes_back() {
    return std::make_unique<TimeNeverGoesBack>();
}

}  // namespace pabal::sim

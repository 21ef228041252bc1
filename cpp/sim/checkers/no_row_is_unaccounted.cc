// no-row-is-unaccounted: each input of a stream processing application is in a result, or in the
// counts of dropped rows that its tasks report.
#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class NoRowIsUnaccounted final : public Checker {
public:
    const char* invariant() const override { return "no-row-is-unaccounted"; }

    void account_read(const Results& found, const Results& expected) override {
        if (found != expected) violated(first_difference(found, expected));
    }
};

}  // namespace

std::unique_ptr<Checker> make_no_row_is_unaccounted() {
    return std::make_unique<NoRowIsUnaccounted>();
}

}  // namespace pabal::sim

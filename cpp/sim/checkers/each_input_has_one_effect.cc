// each-input-has-one-effect: the results and the state of a stream processing application reflect
// each input record once, and no fault ends the application.
#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class EachInputHasOneEffect final : public Checker {
public:
    const char* invariant() const override { return "each-input-has-one-effect"; }

    void effects_read(const Results& found, const Results& expected) override {
        if (found != expected) violated(first_difference(found, expected));
    }
    void application_failed(const std::string& why) override {
        violated("an instance of the application has failed: " + why);
    }
};

}  // namespace

std::unique_ptr<Checker> make_each_input_has_one_effect() {
    return std::make_unique<EachInputHasOneEffect>();
}

}  // namespace pabal::sim

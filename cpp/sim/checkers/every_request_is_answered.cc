// every-request-is-answered: a well-formed request gets a well-formed response, whatever it asks
// for. If it makes a check or an assertion fail, the simulator aborts.
#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class EveryRequestIsAnswered final : public Checker {
public:
    const char* invariant() const override { return "every-request-is-answered"; }

    void request_unanswered(const std::string& what) override { violated(what); }
};

}  // namespace

std::unique_ptr<Checker> make_every_request_is_answered() {
    return std::make_unique<EveryRequestIsAnswered>();
}

}  // namespace pabal::sim

// acl-changes-atomic: a request is judged by all ACLs of a change, or by none of them.
#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class AclChangesAtomic final : public Checker {
public:
    const char* invariant() const override { return "acl-changes-atomic"; }

    void judged(const Judgement& judgement) override {
        for (const auto& change : judgement.changes) {
            if (change.first_applied != change.second_applied)
                violated(judgement.broker + " judged a request by half of ACL change " +
                         std::to_string(change.number));
        }
    }
};

}  // namespace

std::unique_ptr<Checker> make_acl_changes_atomic() {
    return std::make_unique<AclChangesAtomic>();
}

}  // namespace pabal::sim

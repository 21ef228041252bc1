// acl-changes-in-order: a broker that has applied a change of ACLs has applied all earlier ones.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class AclChangesInOrder final : public Checker {
public:
    const char* invariant() const override { return "acl-changes-in-order"; }

    void logged_in(std::int32_t client) override { newest_[client] = -1; }
    void judged(const Judgement& judgement) override {
        int& newest = newest_[judgement.client];
        for (const auto& change : judgement.changes)
            if (change.first_applied) newest = std::max(newest, change.number);
        for (const auto& change : judgement.changes) {
            if (!change.first_applied && change.number <= newest)
                violated(judgement.broker + " has applied ACL change " + std::to_string(newest) +
                         ", but judged a request without change " + std::to_string(change.number));
        }
    }

private:
    std::map<std::int32_t, int> newest_;  // The newest change seen on each client's connection.
};

}  // namespace

std::unique_ptr<Checker> make_acl_changes_in_order() {
    return std::make_unique<AclChangesInOrder>();
}

}  // namespace pabal::sim

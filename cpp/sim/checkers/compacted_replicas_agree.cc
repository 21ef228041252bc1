// compacted-replicas-agree: however far each replica is compacted, a read_committed consumer would
// build the same table from it, and would wait for the same open transactions.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class CompactedReplicasAgree final : public Checker {
public:
    const char* invariant() const override { return "compacted-replicas-agree"; }

    void tables_read(const Partition& partition,
                     const std::map<BrokerId, Results>& tables) override {
        for (const auto& [broker, table] : tables) {
            const auto& [first_broker, first_table] = *tables.begin();
            const std::string difference = first_difference(table, first_table);
            if (difference.empty()) continue;
            violated(text(partition) + " on broker " + std::to_string(broker.value()) +
                     ", compared with broker " + std::to_string(first_broker.value()) + ": " +
                     difference);
        }
    }
};

}  // namespace

std::unique_ptr<Checker> make_compacted_replicas_agree() {
    return std::make_unique<CompactedReplicasAgree>();
}

}  // namespace pabal::sim

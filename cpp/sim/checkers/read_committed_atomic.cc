// read-committed-atomic: a read_committed consumer sees all records of a transaction or none. It
// sees all if the transaction was committed, and none if it was aborted or never asked to commit.
// If one consumer is told to skip a transaction in one partition, no consumer sees it in any other.
#include <map>
#include <optional>
#include <set>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class ReadCommittedAtomic final : public Checker {
public:
    const char* invariant() const override { return "read-committed-atomic"; }

    void sent(const SentBatch& batch) override {
        if (batch.transaction == 0) return;
        transactions_[batch.client][batch.transaction];
        first_numbers_[batch.client].emplace(batch.numbers.front(), batch.transaction);
    }
    void commit_begun(std::int32_t client, std::int64_t transaction) override {
        transactions_[client][transaction].may_commit = true;
    }
    void transaction_ended(std::int32_t client, std::int64_t transaction,
                           TransactionEnd end) override {
        auto& state = transactions_[client][transaction];
        state.end = end;
        judge(client, transaction, state);
    }
    void saw(const Sight& sight) override {
        if (sight.is_committed) look(sight.partition, sight.records);
    }
    void read_all(const Content& content) override {
        if (content.is_committed) look(content.partition, content.records);
    }
    void broker_died(Death death) override {
        // Decisions may not have been synced.
        if (death == Death::power_lost) forget();
    }
    // The copy may have had only a part of a transaction.
    void failed_over(const Partition&, Offset, bool is_planned) override {
        if (!is_planned) forget();
    }

private:
    void forget() {
        transactions_.clear();
        first_numbers_.clear();
    }

    struct Transaction {
        bool may_commit = false;
        std::optional<TransactionEnd> end;
        std::string seen;    // Where a record of it was visible.
        std::string hidden;  // Where a record of it was to be skipped.
    };

    void look(const Partition& partition, const std::vector<ReadRecord>& records) {
        if (first_numbers_.empty()) return;
        for (const auto& read : records) {
            const auto numbers = first_numbers_.find(read.record.client);
            if (numbers == first_numbers_.end()) continue;
            const auto above = numbers->second.upper_bound(read.record.number);
            if (above == numbers->second.begin()) continue;
            const std::int64_t transaction = std::prev(above)->second;
            auto& state = transactions_[read.record.client][transaction];
            auto& place = read.hidden ? state.hidden : state.seen;
            if (!place.empty()) continue;
            place = "offset " + std::to_string(read.offset.value()) + " of " + text(partition);
            judge(read.record.client, transaction, state);
        }
    }

    void judge(std::int32_t client, std::int64_t transaction, const Transaction& state) {
        const std::string name =
            "transaction " + std::to_string(transaction) + " of client " + std::to_string(client);
        if (!state.seen.empty() && !state.hidden.empty()) {
            violated(name + " is seen at " + state.seen + " and not at " + state.hidden);
        } else if (!state.seen.empty() && state.end == TransactionEnd::aborted) {
            violated(name + " was aborted and is seen at " + state.seen);
        } else if (!state.seen.empty() && !state.may_commit) {
            violated(name + " is still open and seen at " + state.seen);
        } else if (!state.hidden.empty() && state.end == TransactionEnd::committed) {
            violated(name + " was committed and is not seen at " + state.hidden);
        }
    }

    std::map<std::int32_t, std::map<std::int64_t, Transaction>> transactions_;
    // By client and first number of a batch: the transaction of the batch.
    std::map<std::int32_t, std::map<std::int64_t, std::int64_t>> first_numbers_;
};

}  // namespace

std::unique_ptr<Checker> make_read_committed_atomic() {
    return std::make_unique<ReadCommittedAtomic>();
}

}  // namespace pabal::sim

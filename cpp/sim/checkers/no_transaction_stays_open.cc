// no-transaction-stays-open: every transaction that a link has copied has a marker before the
// control record of the fail-over. Afterwards no coordinator could end it, and consumers would take
// it for committed.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class NoTransactionStaysOpen final : public Checker {
public:
    const char* invariant() const override { return "no-transaction-stays-open"; }

    void read_all(const Content& content) override { check(content); }
    void copy_read(const Content&, const Content& source) override { check(source); }

private:
    void check(const Content& content) {
        std::map<ProducerId, Offset> open;
        for (const auto& read : content.records) {
            if (read.resets_producers && !open.empty()) {
                return violated(text(content.partition) + ": the transaction at offset " +
                                text(open.begin()->second) +
                                " is still open after the fail-over at " + text(read.offset));
            }
            if (read.marker) {
                open.erase(read.transaction_of);
            } else if (read.transaction_of != no_producer_id) {
                open.emplace(read.transaction_of, read.offset);
            }
        }
    }
};

}  // namespace

std::unique_ptr<Checker> make_no_transaction_stays_open() {
    return std::make_unique<NoTransactionStaysOpen>();
}

}  // namespace pabal::sim

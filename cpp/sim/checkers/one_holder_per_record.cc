// one-holder-per-record: within a leader epoch, a record is not delivered again while a member of
// the share group holds it.
#include <algorithm>
#include <map>
#include <span>
#include <vector>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class OneHolderPerRecord final : public Checker {
public:
    const char* invariant() const override { return "one-holder-per-record"; }

    void records_acquired(const Acquisition& acquired) override { history_.push_back(acquired); }
    void jobs_requested(std::int32_t client) override {
        members_[client] = {.requested_at = history_.size()};
    }
    void jobs_received(std::int32_t client, const Acquisition& received) override {
        const auto is_it = [&](const Acquisition& each) {
            return each.broker == received.broker && each.partition == received.partition &&
                   each.first == received.first && each.last == received.last &&
                   each.delivery_count == received.delivery_count;
        };
        Member& member = members_[client];
        const auto since = std::span(history_).subspan(member.requested_at);
        if (std::ranges::count_if(since, is_it) != 1) return;
        const auto place = std::ranges::find_if(since, is_it) - since.begin();
        member.held.push_back(member.requested_at + static_cast<std::size_t>(place));
    }
    void jobs_decided(std::int32_t client) override {
        members_[client].decided_at = history_.size();
    }
    void jobs_were_held(std::int32_t client) override {
        const Member& member = members_[client];
        for (const std::size_t place : member.held) {
            const Acquisition& held = history_[place];
            for (std::size_t later = place + 1; later < member.decided_at; ++later) {
                const Acquisition& other = history_[later];
                if (other.partition != held.partition || other.epoch != held.epoch ||
                    other.last < held.first || other.first > held.last)
                    continue;
                violated(text(held.partition, std::max(held.first, other.first)) +
                         " was delivered again while client " + std::to_string(client) +
                         " held it");
            }
        }
    }

private:
    // The numbers are places in the history.
    struct Member {
        std::size_t requested_at = 0;
        std::size_t decided_at = 0;
        std::vector<std::size_t> held{};
    };

    std::vector<Acquisition> history_;
    std::map<std::int32_t, Member> members_;
};

}  // namespace

std::unique_ptr<Checker> make_one_holder_per_record() {
    return std::make_unique<OneHolderPerRecord>();
}

}  // namespace pabal::sim

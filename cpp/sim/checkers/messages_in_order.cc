// messages-in-order: a shard handles the messages of another once each, in the order of sending.
#include <deque>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class MessagesInOrder final : public Checker {
public:
    const char* invariant() const override { return "messages-in-order"; }

    void message_sent(const void* link, std::uint64_t number) override {
        under_way_[link].push_back(number);
    }

    void message_handled(const void* link, std::uint64_t number) override {
        auto& numbers = under_way_[link];
        if (!numbers.empty() && numbers.front() == number) return numbers.pop_front();
        violated("message " + std::to_string(number) +
                 " of a shard overtook an earlier one, or was handled twice");
    }

private:
    std::map<const void*, std::deque<std::uint64_t>> under_way_;
};

}  // namespace

std::unique_ptr<Checker> make_messages_in_order() {
    return std::make_unique<MessagesInOrder>();
}

}  // namespace pabal::sim

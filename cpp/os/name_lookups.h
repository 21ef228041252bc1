// The name look-ups of a process. The system's resolver blocks and cannot be cancelled, so each
// name gets a thread of its own, with one look-up in flight that all callers share. Nothing waits
// for these threads: a shard may end before them. Any shard may use this.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "io/clock.h"
#include "io/condition.h"
#include "os/socket_address.h"

namespace pabal::os {

class NameLookups : public std::enable_shared_from_this<NameLookups> {
public:
    using Answer = IoResult<std::vector<SocketAddress>>;
    using Resolver = std::function<decltype(resolve)>;

    // One caller's wait for an answer. Only its shard uses the fields after `shard`.
    struct Question {
        io::Address address;
        io::Clock* shard = nullptr;
        io::Condition* answered = nullptr;  // Null once the question is withdrawn.
        std::optional<Answer> answer;
    };

    void ask(const std::shared_ptr<Question>& question, const Resolver& resolver);
    // Must be called for an open question before its shard or condition is destroyed.
    void withdraw(const std::shared_ptr<Question>& question);
    // Returns the addresses that DNS last gave, even if later look-ups have failed.
    std::vector<SocketAddress> last_answer(const io::Address& address);

private:
    void finish(const std::string& name, const Answer& answer);

    std::mutex mutex_;
    std::map<std::string, std::set<std::shared_ptr<Question>>> in_flight_;  // By host and port.
    std::map<std::string, std::vector<SocketAddress>> last_answers_;
};

}  // namespace pabal::os

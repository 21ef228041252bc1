// The failures that a client is retrying in the background. They give the cause of a caller's
// time-out, and of a poll that stays empty. Shared by the client's shards, which report, and its
// callers on other threads. All times are link time.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/exported.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "client/events.h"
#include "io/network.h"

namespace pabal::client {

class PABAL_EXPORTED Outages {
public:
    // The client's log. The beginning and the end of each outage are added to it.
    Events& events() { return events_; }

    // For the shards. `no_broker` stands for a connection to whichever broker answers.

    // `longest_pause` is the client's longest pause between two attempts.
    void add_client(const std::vector<io::Address>& bootstrap, Duration longest_pause);
    void connecting(BrokerId broker, const io::Address& address, Instant now, Instant deadline);
    void connected(BrokerId broker, const io::Address& address);
    // Notes that a connection failed, and returns the error with the broker's id. If only the
    // cluster has named the address, and it has never worked, the error names advertised.listeners.
    Error unreachable(BrokerId broker, const io::Address& address, Error error, Instant now);
    // Notes that no broker could be reached.
    void cluster_unreachable(const Error& error, Instant now);
    // Notes another failure, such as a missing leader. Like all of them, it is forgotten when it
    // does not recur.
    void note(const std::string& subject, const Error& error, Instant now);

    // For callers.

    // Returns `message`, followed by the failure that explains most, if there is one.
    std::string explain(std::string message, Instant now) const;
    // Returns why the broker cannot be reached; nothing if no failure is known.
    std::optional<Error> of(BrokerId broker, Instant now) const;
    // Returns for how long connections to the broker have been failing or under way.
    Duration age(BrokerId broker, Instant now) const;
    // Returns the failure of an address that has never worked, if it has lasted for `limit`.
    std::optional<Error> misconfiguration(Duration limit, Instant now) const;
    // Returns a failure that lasts longer than a fail-over would, at most once a minute.
    std::optional<std::string> take_warning(Instant now);
    // Returns how often a connection has ended an outage.
    std::uint64_t reconnection_count() const { return reconnection_count_; }

private:
    struct Outage {
        Error error;
        Instant began;
        Instant forgotten_at;              // Unless it fails again.
        std::optional<Instant> failed_at;  // Nothing while the first connection attempt runs.
        bool is_connecting = false;
        bool has_never_worked = false;

        Duration length(Instant now) const { return (is_connecting ? now : *failed_at) - began; }
        bool is_current(Instant now) const;
    };

    Outage* outage_of(const std::string& subject, Instant now);
    void fail(const std::string& subject, const Error& error, bool has_never_worked, Instant now);
    bool is_doubtful(const io::Address& address) const;
    Error with_broker(BrokerId broker, const io::Address& address, Error error) const;
    const Outage* worst(Instant now) const;

    Events events_;
    std::atomic<std::uint64_t> reconnection_count_ = 0;
    mutable std::mutex mutex_;
    std::map<std::string, Outage> outages_;  // By subject.
    std::vector<io::Address> trusted_;       // Bootstrap servers, and addresses that have worked.
    bool has_connected_ = false;
    Duration memory_;  // How long an outage is kept without another failure.
    Instant next_warning_;
};

}  // namespace pabal::client

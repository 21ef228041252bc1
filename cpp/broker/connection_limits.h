// Counts a node's connections and limits their number and rate: in all, for each listener and for
// each address (KIP-402, KIP-612). The limits of the whole node spare the listeners that only other
// nodes use. Lives on the first shard.
#pragma once

#include <map>
#include <string>

#include "broker/context.h"
#include "broker/request.h"

namespace pabal::broker {

class ConnectionLimits {
public:
    explicit ConnectionLimits(Context* context) : context_(context) {}

    // Returns whether max.connections lets the listener accept another connection.
    bool has_room(const std::string& listener) const;
    // Counts an accepted connection for max.connection.creation.rate. Returns the listener's pause.
    Duration accepted(const std::string& listener);
    // Returns how long the connection has to wait before it is served, or why it is closed. After
    // success, `ended` must follow.
    Result<Duration> admit(const Peer& peer);
    void ended(const Peer& peer);

    std::size_t count() const { return count_; }

private:
    // Return INT32_MAX for no limit.
    std::int64_t own_limit(const std::string& listener, const char* setting) const;
    std::int64_t shared_limit(const std::string& listener, const char* setting) const;
    std::int64_t host_limit(const std::string& host) const;

    Context* context_;
    std::size_t count_ = 0;
    std::map<std::string, std::int64_t> per_listener_;
    std::map<std::string, std::int64_t> per_host_;
};

}  // namespace pabal::broker

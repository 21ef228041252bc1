// The sessions of the brokers: when each of them last sent a heartbeat, up to which offset it has
// applied the metadata log, and whether its connection was lost. The log does not contain this
// state: a new active controller starts with a full session for every broker. Pure; times are link
// time.
//
// A session expires after broker.session.timeout.ms without a heartbeat. Time during which this
// controller itself did not run does not count, because heartbeats may be waiting to be read.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
}

namespace pabal::controller {

class Sessions {
public:
    explicit Sessions(Duration timeout) : timeout_(timeout), kafka_timeout_(timeout) {}
    // Unless the timeout is set, Kafka's brokers get Kafka's default: their heartbeats are rarer.
    explicit Sessions(const metadata::BrokerConfig& config);

    // Starts when this controller becomes active: every unfenced broker of `image` gets a session
    // without a connection.
    void begin(const metadata::ClusterImage& image, Instant now);
    // Records a registration or heartbeat. `metadata_offset` is the broker's last applied offset.
    void spoke(BrokerId broker, BrokerEpoch epoch, Offset metadata_offset, Instant now);
    // Records that its last heartbeat had pabal's own fields. Nothing else tells 0.3 from Kafka.
    void spoke_as_pabal(BrokerId broker) { sessions_.at(broker).is_pabal = true; }
    // Records that the broker's heartbeat connection was closed: it may be dead.
    void connection_lost(BrokerId broker, BrokerEpoch epoch);
    void fenced(BrokerId broker);
    // Records that the broker's controlled shutdown began with the record at `offset`.
    void shutdown_began(BrokerId broker, Offset offset);

    // Returns whether the broker may be alive, so that no other process may take over its id.
    bool is_alive(BrokerId broker) const;
    // Does the same for a new process at the registered address. The old process can only be alive
    // if it is still connected.
    bool is_connected(BrokerId broker) const;
    // Returns whether the broker has not sent a heartbeat for `time`, which a live process would.
    // This does not depend on its connection, whose end goes unnoticed when a machine loses power.
    bool is_silent(BrokerId broker, Duration time, Instant now) const;
    // Returns whether all other live brokers know of the shutdown, so that they no longer send
    // clients or fetches to the broker.
    bool others_know_of_shutdown(BrokerId broker, const metadata::ClusterImage& image) const;

    // Must be called at least every `tick`. Returns the brokers of `image` whose session has
    // expired, each of them once.
    std::vector<BrokerId> elapsed(const metadata::ClusterImage& image, Instant now);
    static constexpr Duration tick = Duration::milliseconds(100);

private:
    struct Session {
        BrokerEpoch epoch{-1};
        Instant last_spoke;
        Offset metadata_offset{-1};
        bool connected = true;
        std::optional<Offset> shutdown_offset;
        bool is_pabal = false;
    };
    Duration timeout_;
    Duration kafka_timeout_;
    std::map<BrokerId, Session> sessions_;
    std::optional<Instant> last_tick_;
};

}  // namespace pabal::controller

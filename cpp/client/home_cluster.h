// The cluster that a client belongs to, and the rule for following its replacement. Shared by the
// client's shards. All times are link time.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/network.h"

namespace pabal::client {

class HomeCluster {
public:
    // Longer than DNS caches usually keep an old address.
    static constexpr Duration replacement_delay = Duration::seconds(60);

    // Returns nothing before the first contact, and an empty text if the brokers report no id.
    std::optional<std::string> id() const;
    void set(std::string id);
    // Sets the id, and rules out following another cluster.
    void pin(std::string id);

    // Notes the cluster that `address` has led to. Error: inconsistent_cluster_id.
    Status admit(const io::Address& address, const std::string& reached, Instant now);
    // Moves to the other cluster that `address` leads to, unless the cause may be a stale name.
    bool follow(const io::Address& address, Instant now);

    void confirm(BrokerId broker, const io::Address& address);
    // Returns whether the broker has ever confirmed its id at this address.
    bool was_confirmed(BrokerId broker, const io::Address& address) const;

private:
    struct OtherCluster {
        std::string id;
        Instant since;
    };

    mutable std::mutex mutex_;
    std::optional<std::string> id_;
    bool is_pinned_ = false;
    std::map<std::string, OtherCluster>
        others_;  // By address, since this cluster was last reached.
    std::map<BrokerId, io::Address> confirmed_;
};

}  // namespace pabal::client

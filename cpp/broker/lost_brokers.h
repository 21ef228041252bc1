// The brokers that were fenced in the last seconds. Updated with every new image of the metadata;
// lives on the first shard.
//
// When a Metadata response does not list a broker, librdkafka forgets it, with two consequences. It
// ignores the new leaders of that broker's partitions, although the same response names them, until
// its next request up to a second later. It also forgets the coordinator of a group, and a
// transaction that commits offsets then waits for it forever. Responses to librdkafka therefore
// list a fenced broker for a while, so that a quick restart goes unnoticed.
#pragma once

#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "io/clock.h"
#include "metadata/cluster_delta.h"
#include "wire/metadata.h"

namespace pabal::broker {

struct Peer;

class LostBrokers {
public:
    static constexpr Duration listed_for = Duration::seconds(10);

    explicit LostBrokers(io::Clock* clock) : clock_(*clock) {}

    // `image` is the image after `delta`.
    void apply(const metadata::ClusterDelta& delta, const metadata::ClusterImage& image);
    // Adds the lost brokers to `response` if the client uses librdkafka.
    void add_to(wire::MetadataResponse* response, const metadata::ClusterImage& image,
                const Peer& peer) const;

private:
    io::Clock& clock_;
    std::map<BrokerId, Instant> lost_;  // When this broker saw that they were fenced.
};

}  // namespace pabal::broker

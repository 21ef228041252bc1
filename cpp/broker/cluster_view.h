// The cluster as a client of one listener sees it: which brokers the client can reach there, which
// of them leads a partition, and which replicas are offline.
#pragma once

#include <string_view>
#include <vector>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/prng.h"
#include "metadata/cluster_image.h"
#include "runtime/partitions/internal_topics.h"

namespace pabal::broker {

using runtime::is_internal_topic;

struct Context;
struct RequestContext;

class ClusterView {
public:
    // `image` and the text of `listener` must outlive this object.
    ClusterView(const metadata::ClusterImage& image, std::string_view listener)
        : image_(image), listener_(listener) {}
    // For a client that looks for leaders. If other brokers may have taken over a partition that it
    // asks about (runtime::BrokerHealth), this broker does not name itself, and `request` is the
    // last of its connection. All arguments must outlive this object.
    ClusterView(const metadata::ClusterImage& image, const Context* context,
                RequestContext* request);

    // Returns the broker's endpoint on this listener; null if the broker is unknown, fenced, or has
    // no such listener.
    const metadata::Endpoint* reachable(BrokerId id) const;
    // Ordered by id.
    std::vector<const metadata::BrokerImage*> reachable_brokers() const;
    // Returns a random live broker, or -1 if there is none. Responses name it as the controller,
    // because any broker forwards requests to the active controller.
    BrokerId any_broker(Prng* random) const;
    // Returns the replicas that cannot be reached or whose log directory has failed.
    std::vector<BrokerId> offline_replicas(const metadata::PartitionImage& partition) const;
    // Returns the leader, or -1 if clients of this listener cannot reach it.
    BrokerId reachable_leader(const metadata::PartitionImage& partition) const;
    // Returns the error for a partition whose reachable_leader is -1.
    ErrorCode leader_error(const metadata::PartitionImage& partition) const;

private:
    const metadata::ClusterImage& image_;
    std::string_view listener_;
    const Context* context_ = nullptr;
    RequestContext* request_ = nullptr;
};

}  // namespace pabal::broker

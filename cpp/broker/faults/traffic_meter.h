// Logs the Traffic of one shard while a timeline is open. It is a view of its two arguments, which
// outlive it.
#pragma once

#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "broker/faults/traffic.h"

namespace pabal::metadata {
struct ClusterDelta;
}
namespace pabal::runtime {
class Partition;
struct ReadOutcome;
}  // namespace pabal::runtime

namespace pabal::broker {

class Exchange;
class SharedFaults;
struct Context;
struct LoggedRequest;
struct Peer;
struct RequestContext;

class TrafficMeter {
public:
    TrafficMeter(const Context* context, SharedFaults* shared)
        : context_(context), shared_(shared) {}

    // Returns nothing unless a timeline is open. May be called on any shard.
    static std::optional<TrafficMeter> of(const Context& context);

    // Logs where the epochs of the changed partitions start, if this shard leads them.
    void note_leaders(const metadata::ClusterDelta& delta) const;
    void note_written(const runtime::Partition& partition, const Bytes& batch, Offset begin,
                      Offset end) const;
    void note_acknowledged(const runtime::Partition& partition, Offset begin, Offset end) const;
    // Must be called on the connection's shard.
    void note_fetched(const RequestContext& request, std::string_view topic, PartitionIndex index,
                      Offset from, const runtime::ReadOutcome& outcome) const;
    void note_end_of_connection(const Peer& peer, bool is_by_client) const;

    // Logs what a member says of itself. Must be called before the request is handled. Returns the
    // member's id for `note_response`, because the handler consumes the request.
    std::string note_request(const RequestContext& request, Exchange& exchange) const;
    void note_response(const RequestContext& request, Exchange& exchange,
                       const LoggedRequest& logged, const std::string& member) const;

private:
    Traffic step(Traffic::Kind kind) const;
    Traffic step(Traffic::Kind kind, const runtime::Partition& partition) const;
    Traffic step(Traffic::Kind kind, const RequestContext& request) const;

    const Context* context_;
    SharedFaults* shared_;
};

}  // namespace pabal::broker

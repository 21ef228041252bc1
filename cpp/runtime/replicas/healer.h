// Heals the damaged partitions of a shard, one at a time. It writes each damaged segment anew, from
// the segment's own intact batches and from those of any other replica.
//
// Replicas compact at their own pace, so a patch could bring back a value whose tombstone is gone
// here, or lack a tombstone that is still needed. A compacted log therefore takes all its closed
// segments from one replica, and uses other sources only where that one has no answer.
//
// Owned by the node; lives on the shard.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "io/condition.h"
#include "runtime/partitions/partitions.h"
#include "runtime/quorum/peers.h"

namespace pabal::runtime {

class Healer {
public:
    // Both pointers outlive this object.
    Healer(const metadata::BrokerConfig* config, Partitions* partitions,
           const rpc::NodeCredentials& credentials);

    // To be called before Partitions is stopped.
    io::Task<void> stop();

private:
    struct Patient {
        std::shared_ptr<Partition> partition;
        Instant due;
        Duration pause;
        std::string obstacle;  // As last logged.
    };
    // The first batches of a range, or why there are none.
    struct Supply {
        // `unknown`: the replica does not understand the request, and may have the batches.
        enum class Kind : std::uint8_t { found, lacking, unknown, unreachable };
        Kind kind = Kind::lacking;
        Bytes batches;  // Empty if compaction has removed the range.
        Offset end;     // Of the range, or of the part that is lacking.
        BrokerId source = no_broker;
    };

    void admit(Partition& partition);
    io::Task<void> run();
    // The rest works on `partition_`, and ends early unless `goes_on`.
    bool goes_on() const;
    io::Task<IoStatus> heal();
    // Returns a replica that has the start of the damage; no_broker if none is needed.
    io::Task<IoResult<BrokerId>> find_source(log::Damage damage);
    io::Task<IoStatus> rewrite(Offset segment, BrokerId preferred);
    io::Task<IoStatus> fill(log::SegmentRewrite* rewrite, BrokerId preferred);
    io::Task<Supply> next_batches(Offset first, Offset end, BrokerId preferred);
    io::Task<Supply> ask_all(Offset first, Offset end);
    io::Task<Supply> ask(BrokerId replica, Offset first, Offset end);
    io::Task<IoStatus> on_pool(std::function<IoStatus()> work);
    IoError no_copy(Offset first, const Supply& supply) const;

    const metadata::BrokerConfig* config_;
    Partitions* partitions_;
    Peers peers_;
    std::map<TopicPartition, Patient> patients_;
    std::shared_ptr<Partition> partition_;
    std::uint32_t generation_ = 0;  // Of its log.
    bool running_ = false;
    bool stopping_ = false;
    io::Condition changed_;
};

}  // namespace pabal::runtime

#include "runtime/membership/directory_assignments.h"

#include <algorithm>

#include "base/assert.h"
#include "base/log.h"
#include "controller/directories.h"
#include "io/clock.h"
#include "io/gate.h"
#include "runtime/membership/controller_link.h"
#include "runtime/quorum/metadata_publisher.h"
#include "wire/assign_replicas_to_dirs.h"

namespace pabal::runtime {
namespace {

constexpr Duration assignment_pause = Duration::milliseconds(100);
constexpr Duration assignment_patience = Duration::seconds(10);
// Kafka's limit for one request.
constexpr std::size_t most_at_once = 2250;

}  // namespace

DirectoryAssignments::DirectoryAssignments(io::Clock* clock, BrokerId self, ControllerLink* link,
                                           const Logger* log, std::function<BrokerEpoch()> epoch)
    : clock_(clock), self_(self), link_(link), log_(log), epoch_(std::move(epoch)) {}

DirectoryAssignments::~DirectoryAssignments() {
    ASSERT(!running_, "stop() ends the assignments");
}

void DirectoryAssignments::report(const TopicPartition& partition, DirectoryId directory) {
    if (stopped_) return;
    unreported_[partition] = directory;
    if (running_) return;
    running_ = true;
    io::detach(run());
}

wire::AssignReplicasToDirsRequest DirectoryAssignments::request() const {
    std::map<DirectoryId, std::map<TopicId, std::vector<PartitionIndex>>> sorted;
    std::size_t count = 0;
    for (const auto& [partition, directory] : unreported_) {
        if (++count > most_at_once) break;
        sorted[directory][partition.topic].push_back(partition.partition);
    }
    wire::AssignReplicasToDirsRequest request;
    request.broker_id = self_;
    request.broker_epoch = epoch_();
    for (const auto& [id, topics] : sorted) {
        auto& directory = request.directories.emplace_back();
        directory.id = id;
        for (const auto& [topic_id, partitions] : topics) {
            auto& topic = directory.topics.emplace_back();
            topic.topic_id = topic_id;
            for (PartitionIndex index : partitions)
                topic.partitions.emplace_back().partition_index = index;
        }
    }
    return request;
}

// Removes what the controller has answered. If it rejected an assignment, the partition was
// deleted.
void DirectoryAssignments::take(const wire::AssignReplicasToDirsResponse& response) {
    for (const auto& directory : response.directories) {
        for (const auto& topic : directory.topics) {
            for (const auto& partition : topic.partitions) {
                const auto reported =
                    unreported_.find(TopicPartition{topic.topic_id, partition.partition_index});
                if (reported != unreported_.end() && reported->second == directory.id)
                    unreported_.erase(reported);
            }
        }
    }
}

io::Task<void> DirectoryAssignments::run() {
    // Reports of the same turn share a request.
    io::Turn turn(*clock_);
    co_await turn;
    while (!stopped_ && !unreported_.empty()) {
        if (epoch_() != BrokerEpoch(-1) &&
            level_of(*link_->image()) >= controller::first_level_with_directories) {
            wire::AssignReplicasToDirsRequest asked = request();
            const Instant deadline = clock_->now() + assignment_patience;
            auto response = co_await link_->call<wire::AssignReplicasToDirsResponse>(
                std::move(asked), deadline);
            const bool taken = response.ok() && response->error_code == ErrorCode::none;
            if (taken) {
                take(*response);
                continue;
            }
            if (log_ && response.ok())
                log_->warning("the controller did not accept the log directories of some replicas",
                              {{"error", error_name(response->error_code)}});
        }
        const Instant until = clock_->now() + assignment_pause;
        if (!stopped_) co_await changed_.wait(clock_, until);
    }
    running_ = false;
    changed_.notify_all();
}

io::Task<void> DirectoryAssignments::stop() {
    stopped_ = true;
    changed_.notify_all();
    while (running_) co_await changed_.wait(clock_);
}

}  // namespace pabal::runtime

#include "broker/internal_replicas.h"

#include <algorithm>
#include <string>

#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "metadata/cordon.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/internal_topics.h"
#include "wire/alter_partition_reassignments.h"

namespace pabal::broker {
namespace {

std::vector<BrokerId> brokers_for_new_replicas(const metadata::ClusterImage& image) {
    std::vector<BrokerId> brokers;
    for (const auto& [id, broker] : image.brokers()) {
        if (broker.fenced || broker.in_controlled_shutdown) continue;
        if (!metadata::is_cordoned(image, id)) brokers.push_back(id);
    }
    return brokers;
}

constexpr std::size_t service_replica_count = 3;

bool is_topic_of_service(std::string_view name) {
    if (name == "_schemas" || name == "_pabal_columns") return true;
    return name.starts_with("connect-") &&
           (name.ends_with("-configs") || name.ends_with("-offsets") || name.ends_with("-status") ||
            name.ends_with("-tasks"));
}

}  // namespace

std::vector<BrokerId> completed_replicas(const metadata::PartitionImage& partition,
                                         std::size_t index, std::size_t wanted_count,
                                         std::vector<BrokerId> candidates,
                                         const metadata::ClusterImage& image) {
    std::vector<BrokerId> replicas = partition.replicas;
    std::erase_if(candidates, [&](BrokerId id) { return std::ranges::count(replicas, id) > 0; });
    const bool is_moved_by_operator = !partition.removing.empty();
    if (is_moved_by_operator || candidates.empty() || replicas.size() >= wanted_count) return {};

    // Each partition starts at another broker, which spreads the replicas and the leaders.
    const auto rotate = [index](std::vector<BrokerId>& ids) {
        std::ranges::rotate(ids, ids.begin() + static_cast<std::ptrdiff_t>(index % ids.size()));
    };
    const auto is_in_new_rack = [&](BrokerId candidate) {
        return std::ranges::none_of(replicas, [&](BrokerId replica) {
            const auto* broker = image.broker(replica);
            return broker && broker->rack == image.broker(candidate)->rack;
        });
    };
    rotate(candidates);
    while (replicas.size() < wanted_count && !candidates.empty()) {
        auto next = std::ranges::find_if(candidates, is_in_new_rack);
        if (next == candidates.end()) next = candidates.begin();
        replicas.push_back(*next);
        candidates.erase(next);
    }
    std::ranges::sort(replicas);
    rotate(replicas);
    return replicas;
}

io::Task<void> InternalReplicas::run() {
    struct Watched {
        std::string_view topic;
        std::string setting;
        // Acting only when these change lets an operator take replicas off a broker that will go.
        std::vector<BrokerId> last_candidates;
    };
    std::vector<Watched> topics;
    for (const runtime::InternalTopic& each : runtime::internal_topics)
        topics.push_back({each.name, std::string(each.settings_prefix) + "replication.factor", {}});
    for (const auto& [id, broker] : link_->image()->brokers()) known_brokers_.insert(id);
    running_ = true;
    while (!link_->is_stopped()) {
        const Offset seen = link_->image()->offset();
        for (Watched& each : topics) {
            if (config_->is_set(each.setting) || !link_->image()->topic(each.topic)) continue;
            std::vector<BrokerId> candidates = brokers_for_new_replicas(*link_->image());
            if (candidates == each.last_candidates) continue;
            bool done = true;
            if (!candidates.empty() && candidates.front() == config_->node_id()) {
                const auto wanted_count = static_cast<std::size_t>(config_->integer(each.setting));
                done = co_await complete(each.topic, wanted_count, candidates);
            }
            if (done) each.last_candidates = std::move(candidates);
        }
        co_await grow_topics_of_services();
        const Instant never = Instant::never();
        if (link_->image()->offset() == seen) co_await link_->next_change(never);
    }
    running_ = false;
    ended_.notify_all();
}

io::Task<void> InternalReplicas::grow_topics_of_services() {
    const std::vector<BrokerId> candidates = brokers_for_new_replicas(*link_->image());
    if (std::ranges::includes(known_brokers_, candidates)) co_return;
    // A broker that has just started takes itself for known, so it cannot be the one that acts.
    const auto first = std::ranges::find_first_of(candidates, known_brokers_);
    const bool acts = first != candidates.end() && *first == config_->node_id();
    const auto topics = link_->image()->topics();
    for (const auto& topic : topics) {
        if (!acts || !is_topic_of_service(topic->name) || !link_->image()->topic(topic->name))
            continue;
        const bool done = co_await complete(topic->name, service_replica_count, candidates);
        if (!done) co_return;
    }
    known_brokers_.insert(candidates.begin(), candidates.end());
}

io::Task<bool> InternalReplicas::complete(std::string_view topic, std::size_t wanted_count,
                                          std::vector<BrokerId> candidates) {
    wire::AlterPartitionReassignmentsRequest request;
    auto& moved = request.topics.emplace_back();
    moved.name = topic;
    std::size_t replica_count = 0;
    {
        const metadata::ClusterImage& image = *link_->image();
        const auto& partitions = image.topic(topic)->partitions;
        for (std::size_t index = 0; index < partitions.size(); ++index) {
            auto replicas =
                completed_replicas(partitions[index], index, wanted_count, candidates, image);
            if (replicas.empty()) continue;
            replica_count = replicas.size();
            auto& partition = moved.partitions.emplace_back();
            partition.partition_index = PartitionIndex(static_cast<std::int32_t>(index));
            partition.replicas = std::move(replicas);
        }
    }
    if (moved.partitions.empty()) co_return true;

    const Instant deadline = clock_->now() + Duration::seconds(30);
    auto response = co_await link_->call<wire::AlterPartitionReassignmentsResponse>(
        std::move(request), deadline);
    if (!response.ok()) co_return false;
    Error refusal{response->error_code, response->error_message.value_or("")};
    for (const auto& answered : response->responses) {
        for (const auto& partition : answered.partitions) {
            if (partition.error_code != ErrorCode::none)
                refusal = {partition.error_code, partition.error_message.value_or("")};
        }
    }
    if (refusal.code == ErrorCode::none) {
        log_->info("adding replicas to an internal topic",
                   {{"topic", topic}, {"replicas", replica_count}});
    } else {
        log_->warning(
            "could not add the missing replicas of an internal topic",
            {{"topic", topic}, {"error", error_name(refusal.code)}, {"reason", refusal.message}});
    }
    co_return refusal.code != ErrorCode::request_timed_out;
}

io::Task<void> InternalReplicas::ended() {
    if (running_) co_await ended_.wait(clock_);
}

}  // namespace pabal::broker

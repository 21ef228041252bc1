#include "sim/workloads/health.h"

#include <fmt/format.h>

#include "sim/faults/fault.h"
#include "wire/metadata.h"

namespace pabal::sim {
namespace {

constexpr Duration health_patience = Duration::seconds(1);

Error unhealthy(std::string what) {
    return {ErrorCode::unknown_server_error, std::move(what)};
}

bool has_spare_replica(const TopicSpec& topic) {
    const auto least = topic.config.find("min.insync.replicas");
    return topic.replication_factor > (least == topic.config.end() ? 2 : std::stoi(least->second));
}

struct ClusterState {
    Offset metadata_end;
    std::map<Partition, Offset> high_watermarks;
};

// The client asks a random broker for the leader, which may be the sick one.
io::Task<Result<Offset>> insist_on_high_watermark(Client* client, Partition partition) {
    constexpr int most_attempts = 20;
    for (int attempt = 1;; ++attempt) {
        auto found = co_await find_high_watermark(client, partition);
        if (found.ok() || attempt == most_attempts) co_return found;
        client->route().forget(partition);
    }
}

io::Task<Result<ClusterState>> read_cluster_state(Load* load, Client* client, BrokerId sick) {
    ClusterState state;
    // If a single link is bad, its other end may be the one without a controller.
    IoResult<QuorumView> quorum = IoError{};
    for (std::size_t id = 0; !quorum.ok() && id < client->route().broker_count(); ++id) {
        const auto next = (sick.value() + 1 + id) % client->route().broker_count();
        WireClient* broker = &client->route().broker(BrokerId(static_cast<std::int32_t>(next)));
        auto described = co_await describe_quorum(broker, health_patience);
        quorum = std::move(described);
    }
    if (!quorum.ok()) co_return unhealthy("no controller is active");
    state.metadata_end = quorum->high_watermark;
    const std::vector<Partition> partitions = load->partitions(client->cluster());
    for (const Partition& partition : partitions) {
        if (!has_spare_replica(load->topic(partition.topic).spec)) continue;
        auto found = co_await insist_on_high_watermark(client, partition);
        if (!found.ok()) co_return unhealthy(text(partition) + ": " + found.error().message);
        state.high_watermarks[partition] = *found;
    }
    co_return state;
}

// Real clients keep asking the broker that they are connected to, and believe it.
io::Task<Status> check_claims(Client* client) {
    std::map<Partition, std::size_t> claims;
    for (std::size_t id = 0; id < client->route().broker_count(); ++id) {
        const BrokerId asked(static_cast<std::int32_t>(id));
        WireClient* broker = &client->route().broker(asked);
        broker->disconnect();
        wire::MetadataRequest request;
        request.topics.reset();
        auto response = co_await broker->ask<wire::MetadataResponse>(request, 12, health_patience);
        if (!response.ok()) continue;
        for (const auto& topic : response->topics) {
            for (const auto& described : topic.partitions) {
                const Partition partition{topic.name.value_or(""),
                                          described.partition_index.value()};
                if (described.leader_id != asked || claims.emplace(partition, id).second) continue;
                co_return unhealthy(fmt::format("brokers {} and {} both claim to lead {}",
                                                claims[partition], id, text(partition)));
            }
        }
    }
    co_return Status();
}

}  // namespace

io::Task<Status> watch_health(Load* load, Client* client, BrokerId sick, Duration duration,
                              bool must_rest) {
    auto claims = co_await check_claims(client);
    if (!claims.ok()) co_return claims;
    auto before = co_await read_cluster_state(load, client, sick);
    if (!before.ok()) co_return before.error();
    co_await wait(&client->clock(), duration);
    auto after = co_await read_cluster_state(load, client, sick);
    if (!after.ok()) co_return after.error();
    const std::int64_t count = after->metadata_end - before->metadata_end;
    if (must_rest && count > 0)
        co_return unhealthy(fmt::format("the metadata keeps changing: {} records", count));
    for (const auto& [partition, high_watermark] : after->high_watermarks) {
        if (high_watermark <= before->high_watermarks[partition])
            co_return unhealthy(text(partition) + " commits nothing");
    }
    co_return Status();
}

}  // namespace pabal::sim

// Administrators who move partitions to other brokers, change the target before a move is complete,
// and request preferred leaders.
#include "base/shuffle.h"
#include "sim/workloads/crew.h"
#include "wire/alter_partition_reassignments.h"
#include "wire/elect_leaders.h"

namespace pabal::sim {
namespace {

constexpr std::uint64_t most_replicas = 3;

class Reassign final : public Crew<PlainSeat> {
public:
    using Crew::Crew;

    std::string name() const override { return "partition movers"; }

private:
    io::Task<void> step(PlainSeat* seat) override {
        if (seat->client.random().chance(1, 5)) {
            co_await elect(this, &seat->client);
        } else {
            co_await move(this, &seat->client);
        }
    }

    static io::Task<void> move(Reassign* self, Client* client) {
        auto& random = client->random();
        const Partition partition = self->load_.any_partition(*client);
        wire::AlterPartitionReassignmentsRequest request;
        request.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        auto& topic = request.topics.emplace_back();
        topic.name = partition.topic;
        auto& wanted = topic.partitions.emplace_back();
        wanted.partition_index = PartitionIndex(partition.index);
        // Without replicas, the request cancels the current move, if there is one.
        if (!random.chance(1, 4)) wanted.replicas = some_brokers(client);
        auto* broker = &client->wire();
        auto answer =
            co_await broker->ask<wire::AlterPartitionReassignmentsResponse>(request, 1, patience);
        if (answer.ok() && answer->error_code == ErrorCode::none) ++self->progress_;
    }

    static std::vector<BrokerId> some_brokers(Client* client) {
        auto& random = client->random();
        std::vector<BrokerId> all;
        for (std::size_t id = 0; id < client->route().broker_count(); ++id)
            all.emplace_back(static_cast<std::int32_t>(id));
        shuffle(all, random);
        all.resize(1 + random.below(std::min<std::uint64_t>(all.size(), most_replicas)));
        return all;
    }

    static io::Task<void> elect(Reassign* self, Client* client) {
        wire::ElectLeadersRequest request;
        request.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        auto* broker = &client->wire();
        auto answer = co_await broker->ask<wire::ElectLeadersResponse>(request, 2, patience);
        if (answer.ok() && answer->error_code == ErrorCode::none) ++self->progress_;
    }
};

}  // namespace

std::unique_ptr<Workload> make_reassign(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<Reassign>(load, spec);
}

}  // namespace pabal::sim

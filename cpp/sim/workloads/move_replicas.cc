// Administrators who move replicas between the two log directories of a broker, also those of
// coordinators, and sometimes change their mind before a move is complete.
#include "sim/cluster/server.h"
#include "sim/workloads/crew.h"
#include "wire/alter_replica_log_dirs.h"

namespace pabal::sim {
namespace {

class MoveReplicas final : public Crew<PlainSeat> {
public:
    using Crew::Crew;

    std::string name() const override { return "replica movers"; }

private:
    io::Task<void> step(PlainSeat* seat) override {
        if (!load_.may_write) co_return;
        Client* client = &seat->client;
        Prng& random = client->random();
        Partition partition = load_.any_partition(*client);
        if (random.chance(1, 4))
            partition.topic = random.chance(1, 2) ? "__consumer_offsets" : "__transaction_state";
        const BrokerId id(static_cast<std::int32_t>(random.below(client->route().broker_count())));
        WireClient* broker = &client->route().broker(id);
        for (int count = random.chance(1, 4) ? 2 : 1; count > 0; --count) {
            wire::AlterReplicaLogDirsRequest request;
            auto& directory = request.dirs.emplace_back();
            directory.path = random.chance(1, 2) ? first_log_directory : second_log_directory;
            auto& topic = directory.topics.emplace_back();
            topic.name = partition.topic;
            topic.partitions.emplace_back(partition.index);
            auto answer =
                co_await broker->ask<wire::AlterReplicaLogDirsResponse>(request, 2, patience);
            if (answer.ok()) ++progress_;
        }
    }
};

}  // namespace

std::unique_ptr<Workload> make_move_replicas(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<MoveReplicas>(load, spec);
}

}  // namespace pabal::sim

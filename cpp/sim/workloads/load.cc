#include "sim/workloads/load.h"

#include "base/assert.h"

namespace pabal::sim {
namespace {

Skew skew_of(const Prng& random, std::int32_t client) {
    Prng draw = random.fork("skew of client " + std::to_string(client));
    Skew skew;
    skew.offset = Duration::milliseconds(draw.between(0, 100'000));
    skew.drift_per_million = draw.between(-100, 100);
    skew.wall_offset = Duration::milliseconds(draw.between(-2000, 2000));
    return skew;
}

}  // namespace

Client::Client(Load& load, std::int32_t id, std::int32_t cluster)
    : id_(id),
      machine_(load.scheduler, load.network, "client-" + std::to_string(id), 1 << 20,
               load.adjusted(skew_of(load.scheduler.random("clients"), id), cluster)),
      process_(machine_.boot()),
      cluster_(cluster),
      random_(load.scheduler.random("client " + std::to_string(id))) {
    const auto report = [&load](const Partition& partition, Leader leader) {
        load.ledger.each([&](Checker& checker) {
            checker.leader_reported(partition, leader.broker, leader.epoch);
        });
    };
    for (std::int32_t each = 0; each < load.cluster_count(); ++each) {
        routes_.push_back(std::make_unique<Route>(
            clock(), network(), load.hosts(each), host(),
            load.scheduler.random("route of client " + std::to_string(id)), report));
    }
}

void Client::run(io::Task<void> body) {
    auto task = std::make_shared<io::Task<void>>(std::move(body));
    clock().post([task] { io::detach(std::move(*task)); });
}

Duration Client::draw(const DurationRange& range) {
    return Duration::nanoseconds(
        random_.between(range.least.to_nanoseconds(), range.most.to_nanoseconds()));
}

Load::Load(Scheduler& all, Network& wires, Ledger& book, const Scenario& scenario)
    : scheduler(all),
      network(wires),
      ledger(book),
      broker_hosts(scenario.hosts(0)),
      linked_hosts(scenario.hosts(1)) {}

Client& Load::add_client(std::int32_t cluster) {
    const auto id = static_cast<std::int32_t>(clients_.size());
    clients_.push_back(std::make_unique<Client>(*this, id, cluster));
    return *clients_.back();
}

Partition Load::any_partition(Client& client) const {
    const auto& topic = topics[client.random().below(topics.size())];
    const auto index = client.random().below(static_cast<std::uint64_t>(topic.spec.partitions));
    return {topic.spec.name, static_cast<std::int32_t>(index), client.cluster()};
}

std::vector<Partition> Load::partitions(std::int32_t cluster) const {
    std::vector<Partition> all;
    for (const auto& topic : topics) {
        for (std::int32_t index = 0; index < topic.spec.partitions; ++index)
            all.push_back({topic.spec.name, index, cluster});
    }
    return all;
}

// The operator of links has the first cluster's clock. So the timestamps of its compacted topic are
// never ahead of a copy's clock, which deleted-keys-stay-deleted relies on.
Skew Load::adjusted(Skew skew, std::int32_t cluster) const {
    if (cluster_count() == 1) return skew;
    Prng random = scheduler.random("clock of the second cluster");
    // Mostly little, because a control record from the future delays compaction by as much.
    const std::int64_t most = random.chance(1, 4) ? 100'000 : 2000;
    const Duration ahead = Duration::milliseconds(cluster == 0 ? 0 : random.between(0, most));
    // The offset of link time moves the wall clock too.
    skew.wall_offset = ahead - skew.offset;
    return skew;
}

void Load::cut_line(Prng& random) {
    const auto direction = random.below(4);
    for (const auto& one : broker_hosts) {
        for (const auto& other : linked_hosts) {
            if (direction != 0) network.cut(one, other);
            if (direction != 1) network.cut(other, one);
        }
    }
}

const Topic& Load::topic(const std::string& name) const {
    for (const auto& topic : topics) {
        if (topic.spec.name == name) return topic;
    }
    ASSERT(false, "the partition belongs to a topic of the scenario");
    return topics.front();
}

}  // namespace pabal::sim

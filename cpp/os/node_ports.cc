#include "os/node_ports.h"

#include <random>

#include "os/machine.h"
#include "os/system_error.h"

namespace pabal::os {
namespace {

// A store whose writes fail once its node was killed.
class NodeStore final : public io::Store {
public:
    NodeStore(std::shared_ptr<const Power> power, std::unique_ptr<io::Store> store)
        : power_(std::move(power)), store_(std::move(store)) {}

    IoResult<std::optional<std::string>> get(std::string_view key) override {
        return store_->get(key);
    }
    IoStatus write(const io::StoreBatch& batch, io::Durability durability) override {
        if (power_->is_off()) return killed_error("cannot write to the store");
        if (durability == io::Durability::synced && power_->skips_syncs())
            durability = io::Durability::logged;
        return store_->write(batch, durability);
    }
    IoStatus scan(std::string_view prefix,
                  const std::function<bool(std::string_view, std::string_view)>& visit,
                  std::string_view from) override {
        return store_->scan(prefix, visit, from);
    }
    IoStatus flush() override {
        if (power_->is_off()) return killed_error("cannot flush the store");
        if (power_->skips_syncs()) return {};
        return store_->flush();
    }
    IoStatus get_many(std::span<const std::string_view> keys, const Found& found) override {
        return store_->get_many(keys, found);
    }
    IoStatus write_sorted(std::size_t count, const ChangeAt& change_at) override {
        if (power_->is_off()) return killed_error("cannot write to the store");
        return store_->write_sorted(count, change_at);
    }

private:
    std::shared_ptr<const Power> power_;
    std::unique_ptr<io::Store> store_;
};

}  // namespace

NodePorts::NodePorts(std::string name, std::shared_ptr<PolicyTime> policy_time,
                     OpenStore open_store, std::uint64_t seed)
    : machine_(Machine::shared()),
      power_(std::make_shared<Power>()),
      name_(std::move(name)),
      policy_time_(std::move(policy_time)),
      open_store_([power = power_, open = std::move(open_store)](
                      const std::string& directory) -> IoResult<std::unique_ptr<io::Store>> {
          if (power->is_off()) return killed_error("cannot open the store " + directory);
          PABAL_TRY_ASSIGN(auto store, open(directory));
          return std::unique_ptr<io::Store>(std::make_unique<NodeStore>(power, std::move(store)));
      }) {
    shards_.emplace_back(*this, name_, Prng(seed));
}

NodePorts::ShardPorts::ShardPorts(const NodePorts& node, std::string name, Prng random)
    : shard(std::move(name), node.policy_time_),
      network(node.machine_, node.power_, &shard),
      disk(node.machine_, node.power_, &shard),
      ports{shard,
            network,
            disk,
            random,
            node.open_store_,
            [this, pool = &node.machine_->compute_pool](std::function<void()> work) {
                return pool->run(&shard, std::move(work));
            },
            give_way} {}

NodePorts::~NodePorts() = default;

void NodePorts::add_shard() {
    const std::string name = name_ + '.' + std::to_string(shards_.size());
    shards_.emplace_back(*this, name, ports().random.fork(name));
}

void NodePorts::kill() {
    power_->cut();
    for (ShardPorts& each : shards_) each.shard.run([&each] { each.network.reset_all(); });
}

std::uint64_t NodePorts::random_seed() {
    std::random_device device;
    return (static_cast<std::uint64_t>(device()) << 32) | device();
}

}  // namespace pabal::os

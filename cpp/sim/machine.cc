#include "sim/machine.h"

#include <algorithm>
#include <cerrno>

#include "base/assert.h"

namespace pabal::sim {

// An open store of a process, which the process can disable.
class OpenStore final : public io::Store {
public:
    OpenStore(Process& process, std::shared_ptr<StoreImage> image)
        : process_(process), store_(std::move(image)) {
        process_.open_stores_.push_back(&store_);
    }
    ~OpenStore() override { std::erase(process_.open_stores_, &store_); }

    IoResult<std::optional<std::string>> get(std::string_view key) override {
        return store_.get(key);
    }
    IoStatus write(const io::StoreBatch& batch, io::Durability durability) override {
        return store_.write(batch, durability);
    }
    IoStatus scan(std::string_view prefix,
                  const std::function<bool(std::string_view, std::string_view)>& visit,
                  std::string_view from) override {
        return store_.scan(prefix, visit, from);
    }
    IoStatus flush() override { return store_.flush(); }

private:
    Process& process_;
    sim::Store store_;
};

Machine::Machine(Scheduler& scheduler, Network& network, std::string name,
                 std::uint64_t disk_capacity_bytes, Skew skew)
    : scheduler_(scheduler),
      network_(network),
      name_(std::move(name)),
      skew_(skew),
      disk_(scheduler, name_, disk_capacity_bytes) {
    skew_.wall_error = std::make_shared<Duration>();
}

void Machine::set_store_sabotage(StoreSabotage sabotage) {
    store_sabotage_ = sabotage;
    for (auto& [directory, image] : stores_) image->sabotage = sabotage;
}

std::shared_ptr<StoreImage> Machine::store_in(const std::string& directory) {
    auto& image = stores_[directory];
    if (!image) {
        image = std::make_shared<StoreImage>(scheduler_, name_ + ":" + directory);
        image->sabotage = store_sabotage_;
    }
    return image;
}

void Machine::lose_power() {
    ASSERT(!in_use_, "the process is ended before its machine loses power");
    disk_.power_lost();
    for (auto& [directory, image] : stores_) image->power_lost();
}

std::unique_ptr<Process> Machine::boot() {
    ASSERT(!in_use_, "a machine runs one process at a time");
    in_use_ = true;
    if (std::exchange(stores_lost_, false)) stores_.clear();
    ++boots_;
    return std::unique_ptr<Process>(new Process(*this));
}

Process::Shard::Shard(Machine& machine, const std::string& name)
    : clock(machine.scheduler_, name, machine.skew_),
      network(machine.network_, clock, machine.name_),
      disk(machine.disk_, clock),
      random(machine.scheduler_.random("process " + name)) {}

Process::Process(Machine& machine)
    : machine_(machine), name_(machine.name_ + "." + std::to_string(machine.boots_)) {
    shards_.emplace_back(machine_, name_);
}

Process::~Process() {
    ASSERT(open_stores_.empty(), "stores are closed before their process ends");
    if (alive_) die(Death::killed);
    machine_.in_use_ = false;
}

io::Ports Process::add_shard() {
    return ports_of(shards_.emplace_back(machine_, name_ + "/" + std::to_string(shards_.size())));
}

void Process::advance_policy(Duration duration) {
    for (Shard& shard : shards_) shard.clock.advance_policy(duration);
}

std::optional<Instant> Process::next_policy_timer() const {
    std::optional<Instant> next;
    for (const Shard& shard : shards_) {
        const auto due = shard.clock.next_policy_timer();
        if (due && (!next || *due < *next)) next = due;
    }
    return next;
}

io::Ports Process::ports_of(Shard& shard) {
    auto open_store = [this](const std::string& directory) -> IoResult<std::unique_ptr<io::Store>> {
        if (!alive_) {
            return IoError{EIO, "cannot open a store in " + directory + ": the process was killed"};
        }
        auto image = machine_.store_in(directory);
        if (image->is_open()) {
            return IoError{EAGAIN, "cannot open a store in " + directory + ": it is already open"};
        }
        return std::unique_ptr<io::Store>(std::make_unique<OpenStore>(*this, std::move(image)));
    };
    auto compute = [&shard](std::function<void()> work) { return shard.disk.run(std::move(work)); };
    return io::Ports{shard.clock,  shard.network,         shard.disk,
                     shard.random, std::move(open_store), compute};
}

void Process::die(Death death) {
    if (!alive_) return;
    alive_ = false;
    auto& scheduler = machine_.scheduler_;
    scheduler.trace().event(scheduler.now(), "process-dies", machine_.name_,
                            {static_cast<std::uint64_t>(death)});
    for (Shard& shard : shards_) {
        shard.network.die(death == Death::power_lost);
        shard.disk.die();
    }
    for (auto* store : open_stores_) store->die();
    if (death == Death::power_lost) {
        machine_.disk_.power_lost();
    } else {
        machine_.disk_.process_died();
    }
    for (auto& [directory, image] : machine_.stores_) {
        if (death == Death::power_lost) {
            image->power_lost();
        } else if (image->is_open()) {
            image->process_died();
        }
    }
}

void Process::set_paused(bool paused) {
    for (std::size_t shard = 0; shard < shards_.size(); ++shard) set_paused(shard, paused);
}

void Process::set_paused(std::size_t shard, bool paused) {
    machine_.scheduler_.set_paused(shards_[shard].clock.lane(), paused);
}

}  // namespace pabal::sim

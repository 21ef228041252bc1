// A simulated computer and the process on it. The Machine owns what survives a process: the disk
// and the stores in its directories. A Process owns the ports for one run of the broker. Killing it
// disables all ports at once; its clock continues, so that its coroutines can end.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/prng.h"
#include "io/ports.h"
#include "sim/clock.h"
#include "sim/disk.h"
#include "sim/disk_port.h"
#include "sim/network.h"
#include "sim/network_port.h"
#include "sim/scheduler.h"
#include "sim/store.h"

namespace pabal::sim {

class Process;

enum class Death {
    killed,      // The process has ended; the machine continues.
    power_lost,  // The machine has stopped and may have lost unsynced data.
};

class Machine {
public:
    // `name` is also the host name in the network.
    Machine(Scheduler& scheduler, Network& network, std::string name,
            std::uint64_t disk_capacity_bytes, Skew skew);

    const std::string& name() const { return name_; }
    Disk& disk() { return disk_; }
    // Moves the wall clock of the running process and of later ones.
    void set_clock_error(Duration error) { *skew_.wall_error = error; }
    // All stores that were ever opened on this machine, by directory.
    const std::map<std::string, std::shared_ptr<StoreImage>>& stores() const { return stores_; }
    // Applies to existing and future stores.
    void set_store_sabotage(StoreSabotage sabotage);

    // Must be called while no process runs. Unsynced data may be lost.
    void lose_power();
    // The next process finds its stores empty.
    void lose_stores() { stores_lost_ = true; }
    // Starts a process. Only one can be alive at a time.
    std::unique_ptr<Process> boot();

private:
    friend class Process;

    std::shared_ptr<StoreImage> store_in(const std::string& directory);

    Scheduler& scheduler_;
    Network& network_;
    std::string name_;
    Skew skew_;
    Disk disk_;
    std::map<std::string, std::shared_ptr<StoreImage>> stores_;
    StoreSabotage store_sabotage_;
    std::uint64_t boots_ = 0;
    bool in_use_ = false;
    bool stores_lost_ = false;
};

class Process {
public:
    // Its code must not use the ports any more.
    ~Process();
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;

    // Of the first shard.
    io::Ports ports() { return ports_of(shards_.front()); }
    sim::Clock& clock() { return shards_.front().clock; }
    // Starts another shard and returns its ports.
    io::Ports add_shard();
    // As for a Clock, on all shards.
    void advance_policy(Duration duration);
    std::optional<Instant> next_policy_timer() const;
    // Takes effect at once. May be called from anywhere, even from within a port.
    void die(Death death);
    bool is_alive() const { return alive_; }
    // A paused process does nothing.
    void set_paused(bool paused);
    void set_paused(std::size_t shard, bool paused);
    std::size_t shard_count() const { return shards_.size(); }

private:
    friend class Machine;
    friend class OpenStore;

    struct Shard {
        Shard(Machine& machine, const std::string& name);
        sim::Clock clock;
        NetworkPort network;
        DiskPort disk;
        Prng random;
    };

    explicit Process(Machine& machine);
    io::Ports ports_of(Shard& shard);

    Machine& machine_;
    std::string name_;
    std::deque<Shard> shards_;
    std::vector<Store*> open_stores_;
    bool alive_ = true;
};

}  // namespace pabal::sim

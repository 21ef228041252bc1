// The connections of one broker to the others of its cluster, which the faults in a FaultFile cut
// and delay. They use real sockets; the reader holds data back, as if packets were lost and sent
// again. Connections of clients are not affected. Its networks live on the shards of the broker;
// all other functions may be called from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "base/exported.h"
#include "base/ids.h"
#include "base/time.h"
#include "embedded/fault_file.h"
#include "io/network.h"

namespace pabal::io {
class Clock;
}

namespace pabal::embedded {

class WiredNetwork;

class PABAL_EXPORTED Wires : public std::enable_shared_from_this<Wires> {
public:
    explicit Wires(std::shared_ptr<FaultFile> file) : file_(std::move(file)) {}

    // Reads the faults if they have changed. Data that they no longer hold back arrives now.
    void refresh();

    // Returns the network of `node` on top of `below`. It must be created and used on the node's
    // shard; `below` and `clock` must outlive it.
    std::unique_ptr<WiredNetwork> network_of(BrokerId node, io::Network& below, io::Clock& clock);

private:
    friend class WiredNetwork;
    friend class WiredListener;
    friend class WiredStream;

    static constexpr std::int32_t no_node = FaultFile::no_node;  // A client.

    // Returns true if nothing is cut or delayed.
    bool is_undisturbed();
    bool is_cut(std::int32_t from, std::int32_t to) const;
    Duration delay_of(std::int32_t from, std::int32_t to) const;
    void join(WiredNetwork* network);
    void leave(WiredNetwork* network);

    const std::shared_ptr<FaultFile> file_;
    std::atomic<bool> disturbed_{false};
    std::atomic<std::uint64_t> version_{0};  // Of the file's table.
    mutable std::mutex mutex_;
    std::set<std::pair<std::int32_t, std::int32_t>> cuts_;
    std::map<std::pair<std::int32_t, std::int32_t>, Duration> delays_;
    std::set<WiredNetwork*> networks_;
};

// The Network port of one broker in such a cluster.
class WiredNetwork final : public io::Network {
public:
    WiredNetwork(std::shared_ptr<Wires> wires, std::int32_t node, io::Network& below,
                 io::Clock& clock);
    ~WiredNetwork() override;

    IoResult<std::unique_ptr<io::Listener>> listen(io::Address address) override;
    io::Task<IoResult<std::unique_ptr<io::Stream>>> connect(io::Address address,
                                                            Instant deadline) override;
    io::Task<IoStatus> call_library(std::function<void()> call, Instant deadline) override {
        return below_.call_library(std::move(call), deadline);
    }

    // Ends all waits, because the broker was killed.
    void die();

private:
    friend class Wires;
    friend class WiredStream;
    friend class WiredListener;

    // A coroutine that waits until the connection is restored; on the shard.
    struct Wait;

    // Makes all waits check their connection again. May be called from any thread.
    void look_again();
    // Waits until look_again(), the deadline or `*closed`. Returns false if the deadline passed
    // first.
    io::Task<bool> wait_until_healed(Instant deadline);
    std::unique_ptr<io::Stream> wired(std::unique_ptr<io::Stream> stream, std::int32_t peer,
                                      bool accepted);

    std::shared_ptr<Wires> wires_;
    std::int32_t node_;
    io::Network& below_;
    io::Clock& clock_;
    std::set<Wait*> waits_;
    bool dead_ = false;
    // Tasks posted after the destruction are dropped.
    std::shared_ptr<WiredNetwork*> self_;
};

}  // namespace pabal::embedded

// The checkpoints of all partitions in the broker's store: log start offset, recovery point, high
// watermark and log end. A lost checkpoint only makes the next start slower, except for a log start
// offset that was confirmed to a client, which has to be `synced` first. Changes are collected and
// written in batches on the disk pool; the first one opens the store. Keys are by topic id. A store
// with a newer format is rejected.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "io/condition.h"
#include "io/task.h"
#include "log/partition_log.h"

namespace pabal {
class Logger;
}
namespace pabal::io {
class Gate;
class Store;
struct Ports;
}  // namespace pabal::io

namespace pabal::runtime {

class BrokerStore;

std::string checkpoint_key(const TopicPartition& partition);
std::optional<TopicPartition> parse_checkpoint_key(std::string_view key);
std::string checkpoint_value(const log::LogCheckpoint& checkpoint);
std::optional<log::LogCheckpoint> parse_checkpoint_value(std::string_view value);

class Checkpoints {
public:
    // All arguments outlive this object.
    Checkpoints(io::Ports* ports, BrokerStore* store, const Logger* log);
    ~Checkpoints();

    // Reads all checkpoints of the last run, and opens the store for that.
    io::Task<IoResult<std::map<TopicPartition, log::LogCheckpoint>>> load();

    // Saves a checkpoint soon, instead of an earlier one that is not written yet.
    void save(const TopicPartition& partition, const log::LogCheckpoint& checkpoint);
    void remove(const TopicPartition& partition);
    // Ends when everything saved so far is durable.
    io::Task<IoStatus> synced();
    // Ends when everything saved so far is written.
    io::Task<void> written();
    // Ends when nothing is being written.
    io::Task<void> drained();
    // Drops everything that is not written yet, because the node is being killed.
    void halt();

private:
    struct Waiter {
        std::uint64_t version;
        io::Gate* gate;
        IoStatus status;
    };
    void start_writing();
    io::Task<void> write_while_needed();
    void end_waits(const IoStatus& status);

    io::Ports* ports_;
    BrokerStore* store_;
    const Logger* log_;
    std::map<TopicPartition, std::optional<log::LogCheckpoint>> changes_;
    std::uint64_t saved_version_ = 0;
    std::uint64_t written_version_ = 0;
    std::uint64_t synced_version_ = 0;
    std::vector<Waiter*> sync_waiters_;
    io::Condition batch_ended_;
    bool writing_ = false;
    bool halted_ = false;
};

}  // namespace pabal::runtime

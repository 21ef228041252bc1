// A producer on one thread, which takes the records of its tasks. After any failure its owner
// replaces it. The new one ends the open transaction when it starts, so that the brokers decide
// whether a commit without a response has happened. The owner awaits `stop` before it destroys the
// writer.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "application/commit_log.h"
#include "application/context.h"
#include "client/producer.h"
#include "io/condition.h"
#include "streams/record.h"

namespace pabal::application {

class Writer {
public:
    // A record that was written.
    struct Receipt {
        std::shared_ptr<client::Delivery> delivery;
        std::uint32_t index = 0;
    };

    // Starts to look up the topics and to fence its predecessor. The id is empty for a writer
    // without transactions. `changed` must only take note.
    Writer(io::Ports* ports, Prng random, const Context* context, std::string transactional_id,
           std::function<void()> changed);

    bool is_ready() const { return is_ready_; }
    // Returns true if tasks should wait until records have been delivered.
    bool is_full();
    // Returns the first error.
    const Status& status();

    // Returns the receipt of the last record. There must be one, and the writer must be ready.
    Receipt write(std::size_t topic, std::span<const streams::Record> records);
    // Appends where the records since the last call end. They must have been delivered.
    void list_ends(std::vector<CommitEntry>* entries);
    // Writes to the commit log, which must exist.
    void write(std::span<const CommitEntry> entries);
    // Waits until all records have been delivered, or one has failed.
    io::Task<Status> delivered();
    client::Producer& producer() { return producer_; }

    // Makes all calls end with an error.
    void interrupt();
    io::Task<void> stop();

private:
    io::Task<void> keep_opening();
    io::Task<Status> open();
    Result<client::ProducedTopic*> open_topic(const std::string& name, std::int32_t least_count);
    void notify();

    io::Clock& clock_;
    const Context& context_;
    const bool is_transactional_;
    const std::function<void()> changed_;
    client::WakeTimer pump_;
    std::shared_ptr<client::RecordAccumulator> accumulator_;
    client::Producer producer_;
    client::TaskGroup tasks_;
    io::Condition ended_;
    std::vector<client::ProducedTopic*> topics_;  // By topic of the plan; null if not written.
    client::ProducedTopic* commit_log_ = nullptr;
    std::vector<std::vector<Receipt>> last_written_;  // By topic of the plan, and by partition.
    std::vector<record::RecordHeader> headers_;
    bool is_ready_ = false;
    Status status_;
};

}  // namespace pabal::application

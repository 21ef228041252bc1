// A consumer whose poller is on the same shard. It reads committed records of the partitions that
// it is given, one partition at a time. As there is only one thread, its owner may look at a
// partition without the lock. The owner awaits `stop` before it destroys the reader.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "application/context.h"
#include "client/consumer.h"
#include "client/wake_timer.h"
#include "streams/record.h"

namespace pabal::application {

class Reader {
public:
    using Partition = std::shared_ptr<client::Assigned>;
    // The most records in a batch. The columns of more would not fit into the processor's cache.
    static constexpr std::size_t most_records = 8192;

    // `reset_to` applies when a position is out of range. `changed` must only take note.
    Reader(io::Ports* ports, Prng random, const Context* context, std::int64_t reset_to,
           std::function<void()> changed);

    client::Consumer& consumer() { return consumer_; }

    // `reset_to` applies if `start` has no offset.
    Partition add(const client::CommittedPosition& start, std::int64_t reset_to);
    void remove(const Partition& partition);
    // Drops the fetched records, and continues at `offset`, or at the log start if that is -1.
    void seek(const Partition& partition, std::int64_t offset);
    void set_paused(const Partition& partition, bool is_paused);

    // Returns the partitions that have fetched batches and are not paused.
    std::vector<Partition> with_records();
    // Returns the next records, which are valid until the next call. The position may move even if
    // there are none.
    std::span<const streams::Record> take(const Partition& partition, std::size_t most);
    // Returns when a broker last showed that all records were taken, once for each response.
    std::optional<WallTime> take_end(const Partition& partition);
    // Returns the oldest error that is fatal, or is about a missing position or a truncated log.
    Status take_error();

    std::size_t fetched_bytes();
    bool is_full() { return fetched_bytes() > buffer_bytes_; }

    io::Task<void> stop();

private:
    const std::size_t buffer_bytes_;
    client::WakeTimer pump_;
    std::shared_ptr<client::FetchedRecords> fetched_;
    client::Consumer consumer_;
    std::vector<client::FetchedSlice> slices_;
    std::vector<streams::Record> records_;
};

}  // namespace pabal::application

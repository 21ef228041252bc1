// The records that the tasks of one thread write, and their transaction. With exactly-once, it has
// all of them. With at-least-once, results are visible at once, but changelogs still belong to a
// transaction: state that is ahead of the positions, or half written, would lose results, as when a
// window is closed but was not sent. The owner awaits `stop` before it destroys the outbox.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "application/context.h"
#include "application/writer.h"

namespace pabal::application {

class Outbox {
public:
    // `changed` must only take note.
    Outbox(io::Ports* ports, Prng random, const Context* context, std::size_t thread,
           const std::function<void()>& changed);

    // These do for all records what those of `Writer` do.
    bool is_ready() const;
    bool is_full() const;
    Status status() const;
    Writer::Receipt write(std::size_t topic, std::span<const streams::Record> records);
    io::Task<Status> delivered();
    void interrupt();
    io::Task<void> stop();

    // Describes a commit in the commit log, within its transaction. All results must be delivered.
    void log_commit(std::span<const client::CommittedPosition> positions);

    // Returns the producer of the transaction, if `Context::uses_transactions`.
    client::Producer& producer() { return writers_.front()->producer(); }

private:
    const streams::Plan& plan_;
    // The first writes changelogs, and the last writes results.
    std::vector<std::unique_ptr<Writer>> writers_;
};

}  // namespace pabal::application

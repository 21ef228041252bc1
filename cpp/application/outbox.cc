#include "application/outbox.h"

#include <algorithm>

#include "application/transactional_ids.h"

namespace pabal::application {

Outbox::Outbox(io::Ports* ports, Prng random, const Context* context, std::size_t thread,
               const std::function<void()>& changed)
    : plan_(context->plan()) {
    const auto add = [&](const std::string& id) {
        writers_.push_back(std::make_unique<Writer>(ports, random.fork(id), context, id, changed));
    };
    if (context->uses_transactions()) add(transactional_id(plan_.id, context->process, thread));
    if (!context->settings.is_exactly_once) add("");
}

bool Outbox::is_ready() const {
    return std::ranges::all_of(writers_, &Writer::is_ready);
}

bool Outbox::is_full() const {
    return std::ranges::any_of(writers_, &Writer::is_full);
}

Status Outbox::status() const {
    for (const auto& writer : writers_) PABAL_TRY(writer->status());
    return {};
}

Writer::Receipt Outbox::write(std::size_t topic, std::span<const streams::Record> records) {
    const bool is_state = plan_.topics[topic].kind == streams::Plan::Topic::Kind::changelog;
    return (is_state ? writers_.front() : writers_.back())->write(topic, records);
}

void Outbox::log_commit(std::span<const client::CommittedPosition> positions) {
    std::vector<CommitEntry> entries;
    for (const auto& position : positions) entries.push_back(read_entry(position));
    for (const auto& writer : writers_) writer->list_ends(&entries);
    writers_.front()->write(entries);
}

io::Task<Status> Outbox::delivered() {
    for (const auto& writer : writers_) {
        const Status status = co_await writer->delivered();
        if (!status.ok()) co_return status;
    }
    co_return Status();
}

void Outbox::interrupt() {
    for (const auto& writer : writers_) writer->interrupt();
}

io::Task<void> Outbox::stop() {
    for (const auto& writer : writers_) {
        co_await writer->stop();
    }
}

}  // namespace pabal::application

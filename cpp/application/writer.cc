#include "application/writer.h"

#include <set>

#include "application/errors.h"
#include "client/record_cursor.h"
#include "client/refusal.h"

namespace pabal::application {
namespace {

client::Producer::Options producer_options(const Context& context, std::string transactional_id) {
    const Settings& settings = context.settings;
    client::Producer::Options options;
    options.brokers = settings.brokers;
    options.compression = settings.compression;
    options.delivery_timeout = options.transaction_timeout = settings.transaction_timeout;
    options.transactional_id = std::move(transactional_id);
    return options;
}

client::RecordAccumulator::Options accumulator_options(const Context& context) {
    // Batches need no time to fill: a task writes the results of all that was fetched at once.
    std::size_t batch_size = 256 << 10;
    for (const auto& [topic, bytes] : context.settings.smaller_record_limits)
        batch_size = std::min(batch_size, bytes);
    return {.batch_size = batch_size, .linger = {}, .buffer_memory = context.budget.unsent_bytes};
}

std::set<std::size_t> written_topics(const streams::Plan& plan) {
    std::set<std::size_t> topics = {plan.dead_letters};
    for (const streams::Plan::Node& node : plan.nodes) {
        const bool writes = std::holds_alternative<streams::Sink>(node.step.action) ||
                            std::holds_alternative<streams::Send>(node.step.action);
        if (writes) topics.insert(node.topic);
        topics.insert(node.topics.begin(), node.topics.end());
        topics.insert(node.late_topic);
    }
    for (const streams::Plan::Store& store : plan.stores) topics.insert(store.changelog);
    topics.erase(streams::none);
    return topics;
}

std::optional<ByteView> bytes_or_null(std::string_view text) {
    if (text.data() == nullptr) return std::nullopt;
    return as_bytes(text);
}

void parse_headers(ByteView block, std::vector<record::RecordHeader>* headers) {
    const std::uint8_t* end = block.data() + block.size();
    client::RecordParts parts;
    parts.headers = read_varint(block.data(), end, parts.header_count);
    client::for_each_header(parts, end,
                            [&](const std::uint8_t* key, std::int32_t key_size,
                                const std::uint8_t* value, std::int32_t value_size) {
                                auto& header = headers->emplace_back();
                                header.key = as_text({key, static_cast<std::size_t>(key_size)});
                                if (value_size >= 0)
                                    header.value.emplace(value,
                                                         static_cast<std::size_t>(value_size));
                            });
}

}  // namespace

Writer::Writer(io::Ports* ports, Prng random, const Context* context, std::string transactional_id,
               std::function<void()> changed)
    : clock_(ports->clock),
      context_(*context),
      is_transactional_(!transactional_id.empty()),
      changed_(std::move(changed)),
      pump_(&clock_, [this] { producer_.pump(); }),
      accumulator_(std::make_shared<client::RecordAccumulator>(
          accumulator_options(context_), random.fork("partitions"), [this] { return clock_.now(); },
          [this] { pump_.wake_at(Instant()); }, [this] { notify(); })),
      producer_(ports, random, producer_options(context_, std::move(transactional_id)),
                accumulator_),
      tasks_(&clock_),
      topics_(context_.plan().topics.size()),
      last_written_(topics_.size()) {
    tasks_.start(keep_opening());
}

io::Task<void> Writer::keep_opening() {
    for (int attempt = 1;; ++attempt) {
        const Status opened = co_await open();
        is_ready_ = opened.ok();
        if (!is_ready_ && is_fatal(opened.error().code)) status_ = opened;
        if (is_ready_ || !status_.ok()) break;
        const bool may_retry =
            co_await producer_.brokers().wait_to_retry(attempt, Instant::never());
        if (!may_retry) break;
    }
    notify();
}

io::Task<Status> Writer::open() {
    if (is_transactional_) {
        auto fenced = co_await producer_.init_transactions(context_.settings.session_timeout);
        if (!fenced.ok()) co_return fenced;
    }
    const std::set<std::size_t> written = written_topics(context_.plan());
    std::vector<std::string> names;
    for (const std::size_t topic : written) names.push_back(context_.plan().topics[topic].name);
    const std::string& commit_log = context_.settings.commit_log;
    if (!commit_log.empty()) names.push_back(commit_log);
    auto refreshed = co_await producer_.brokers().refresh(std::move(names));
    if (!refreshed.ok()) co_return refreshed;
    for (const std::size_t topic : written) {
        const auto produced =
            open_topic(context_.plan().topics[topic].name, context_.layout.partitions[topic]);
        if (!produced.ok()) co_return produced.error();
        topics_[topic] = *produced;
    }
    if (commit_log.empty()) co_return Status();
    const auto produced = open_topic(commit_log, commit_log_partition + 1);
    if (!produced.ok()) co_return produced.error();
    commit_log_ = *produced;
    co_return Status();
}

Result<client::ProducedTopic*> Writer::open_topic(const std::string& name,
                                                  std::int32_t least_count) {
    const client::Brokers::Topic* metadata = producer_.brokers().topic(name);
    const ErrorCode code = metadata ? metadata->error : ErrorCode::unknown_topic_or_partition;
    if (code != ErrorCode::none) return Error{code, client::refusal_text(code, "WRITE", name)};
    if (std::ssize(metadata->partitions) < least_count) {
        return Error{ErrorCode::unknown_topic_or_partition, ""};
    }
    const auto produced = accumulator_->topic(accumulator_->lock(), name);
    if (!produced.ok()) return produced.error();
    accumulator_->set_partitions(name, metadata->partitions.size());
    return *produced;
}

bool Writer::is_full() {
    return !accumulator_->has_room(accumulator_->lock(), 0);
}

const Status& Writer::status() {
    const auto lock = accumulator_->lock();
    accumulator_->take_ended(lock);  // Only the first delivery in that list calls `notify`.
    for (const auto& failure : accumulator_->take_failures(lock)) {
        if (status_.ok())
            status_ = Error{failure.error.code, "cannot write to " + failure.error.message};
    }
    return status_;
}

Writer::Receipt Writer::write(std::size_t topic, std::span<const streams::Record> records) {
    const auto lock = accumulator_->lock();
    std::deque<client::Lane>& lanes = topics_[topic]->lanes;
    std::vector<Receipt>& receipts = last_written_[topic];
    receipts.resize(topics_[topic]->partition_count);
    client::RecordAccumulator::Appended last{};
    for (const streams::Record& record : records) {
        const auto partition = static_cast<std::size_t>(record.partition);
        ASSERT(partition < topics_[topic]->partition_count, "tasks write to existing partitions");
        headers_.clear();
        if (!record.headers.empty()) parse_headers(as_bytes(record.headers), &headers_);
        last =
            accumulator_->append(lock, &lanes[partition], WallTime{record.timestamp},
                                 bytes_or_null(record.key), bytes_or_null(record.value), headers_);
        receipts[partition].index = last.index;
        if (last.index > 0) continue;
        receipts[partition].delivery = *last.delivery;
        (*last.delivery)->watched = true;
    }
    return {*last.delivery, last.index};
}

void Writer::list_ends(std::vector<CommitEntry>* entries) {
    for (std::vector<Receipt>& receipts : last_written_) {
        for (Receipt& receipt : receipts) {
            const auto delivery = std::exchange(receipt.delivery, nullptr);
            const std::int64_t offset = delivery ? delivery->offset(receipt.index) : -1;
            if (offset < 0) continue;
            const std::string& topic = *delivery->topic;
            entries->push_back(written_entry({topic, delivery->partition},
                                             producer_.brokers().topic_id(topic), offset + 1));
        }
    }
}

void Writer::write(std::span<const CommitEntry> entries) {
    const auto lock = accumulator_->lock();
    client::Lane* lane = &commit_log_->lanes[commit_log_partition];
    headers_.clear();
    for (const auto& [key, value] : entries) {
        const auto last = accumulator_->append(lock, lane, clock_.wall_now(), bytes_or_null(key),
                                               bytes_or_null(value), headers_);
        if (last.index == 0) (*last.delivery)->watched = true;
    }
}

io::Task<Status> Writer::delivered() {
    while (status().ok() && accumulator_->outstanding_records(accumulator_->lock()) > 0) {
        co_await ended_.wait(&clock_);
    }
    co_return status_;
}

void Writer::notify() {
    ended_.notify_all();
    changed_();
}

void Writer::interrupt() {
    if (status_.ok()) status_ = Error{ErrorCode::network_exception, "the application has stopped"};
    producer_.brokers().close();
    notify();
}

io::Task<void> Writer::stop() {
    pump_.stop();
    producer_.brokers().close();
    co_await tasks_.ended();
    co_await producer_.stop();
    accumulator_->take_ended(accumulator_->lock());  // They refer to the accumulator.
}

}  // namespace pabal::application

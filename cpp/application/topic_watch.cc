#include "application/topic_watch.h"

#include "application/errors.h"
#include "base/plural.h"
#include "client/refusal.h"

namespace pabal::application {
namespace {

constexpr Duration watch_interval = Duration::seconds(1);
// A broker may lag behind, so a change counts when it is seen this often in a row.
constexpr int confirmation_count = 3;

Status check_exists(const client::Brokers& brokers, const std::string& name) {
    const client::Brokers::Topic* metadata = brokers.topic(name);
    if (metadata == nullptr || metadata->error != ErrorCode::unknown_topic_or_partition) return {};
    return fatal("topic " + name + " was deleted while the application was running");
}

}  // namespace

TopicWatch::TopicWatch(io::Ports* ports, const Context* context)
    : clock_(ports->clock),
      context_(*context),
      brokers_(ports, ports->random.fork("topics"), context->settings.brokers),
      ids_(context->plan().topics.size()) {}

io::Task<Status> TopicWatch::run() {
    Status status;
    for (int count = 0; count < confirmation_count && !brokers_.is_closed();) {
        std::vector<std::string> names;
        for (const auto& topic : context_.plan().topics) names.push_back(topic.name);
        const std::string& commit_log = context_.settings.commit_log;
        if (!commit_log.empty()) names.push_back(commit_log);
        const Status refreshed = co_await brokers_.refresh(std::move(names));
        status = Status();
        for (std::size_t topic = 0; topic < ids_.size() && refreshed.ok(); ++topic) {
            const Status checked = check(topic);
            if (status.ok()) status = checked;
        }
        if (refreshed.ok() && status.ok()) status = check_exists(brokers_, commit_log);
        count = status.ok() ? 0 : count + 1;
        if (count == confirmation_count || brokers_.is_closed()) break;
        co_await stopped_.wait(&clock_, clock_.now() + watch_interval);
    }
    if (brokers_.is_closed()) status = Status();
    co_await brokers_.stop();
    co_return status;
}

void TopicWatch::stop() {
    brokers_.close();
    stopped_.notify_all();
}

Status TopicWatch::check(std::size_t topic) {
    using Kind = streams::Plan::Topic::Kind;
    const std::string& name = context_.plan().topics[topic].name;
    const Kind kind = context_.plan().topics[topic].kind;
    const client::Brokers::Topic* metadata = brokers_.topic(name);
    if (metadata == nullptr) return {};
    PABAL_TRY(check_exists(brokers_, name));
    if (is_fatal(metadata->error)) {
        return fatal(name + ": " + client::refusal_text(metadata->error, "DESCRIBE", name));
    }
    if (metadata->error != ErrorCode::none) return {};
    if (!ids_[topic]) ids_[topic] = metadata->id;
    if (*ids_[topic] != metadata->id && kind != Kind::sink) {
        return fatal("topic " + name +
                     " was deleted and created again while the application was running");
    }
    const std::int64_t count = std::ssize(metadata->partitions);
    const std::int64_t before = context_.layout.partitions[topic];
    if (count < before || (count > before && kind == Kind::source)) {
        return fatal("topic " + name + " now has " + counted(count, "partition") +
                     " instead of " + std::to_string(before) +
                     "; start the application again");
    }
    return {};
}

}  // namespace pabal::application

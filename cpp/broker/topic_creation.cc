#include "broker/topic_creation.h"

#include <algorithm>

#include "broker/control_calls.h"
#include "metadata/broker_config.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/share_coordinator.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/internal_topics.h"

namespace pabal::broker {

struct TopicCreation::Creation {
    wire::CreateTopicsRequest request;
    std::optional<runtime::ControllerLink::Client> client;
    std::map<std::string, Error> refused;
    io::Condition ended;
    bool done = false;
};

TopicCreation::TopicCreation(io::Clock* clock, runtime::ControllerLink* link,
                             const metadata::BrokerConfig* config, const Logger* log)
    : clock_(clock), link_(link), config_(config), log_(log) {}

TopicCreation::~TopicCreation() {
    ASSERT(running_.empty(), "all creations end before this object is destroyed");
}

io::Task<std::map<std::string, Error>> TopicCreation::create(std::vector<std::string> names,
                                                             const RequestContext* request,
                                                             Instant deadline) {
    return create(request_for(names).topics, request, deadline);
}

io::Task<std::map<std::string, Error>> TopicCreation::create(std::vector<Topic> topics,
                                                             const RequestContext* request,
                                                             Instant deadline) {
    std::vector<std::shared_ptr<Creation>> awaited;
    auto started = std::make_shared<Creation>();
    if (request) started->client = client_of(*request);
    for (Topic& topic : topics) {
        auto found = running_.find(topic.name);
        if (found == running_.end()) {
            running_.emplace(topic.name, started);
            started->request.topics.push_back(std::move(topic));
        } else if (found->second != started &&
                   std::find(awaited.begin(), awaited.end(), found->second) == awaited.end()) {
            awaited.push_back(found->second);
        }
    }
    if (!started->request.topics.empty()) {
        awaited.push_back(started);
        io::detach(carry_out(started));
    }
    std::map<std::string, Error> refused;
    for (std::shared_ptr<Creation> creation : awaited) {
        if (!creation->done) co_await creation->ended.wait(clock_, deadline);
        refused.insert(creation->refused.begin(), creation->refused.end());
    }
    co_return refused;
}

wire::CreateTopicsRequest TopicCreation::request_for(const std::vector<std::string>& names) const {
    // With -1, the controller takes the value from its own file.
    const auto own_default = [&](std::string_view setting) -> std::int64_t {
        return config_->is_set(setting) ? config_->integer(setting) : -1;
    };
    wire::CreateTopicsRequest request;
    for (const std::string& name : names) {
        auto& topic = request.topics.emplace_back();
        topic.name = name;
        topic.num_partitions = static_cast<std::int32_t>(own_default("num.partitions"));
        topic.replication_factor = static_cast<std::int16_t>(
            std::clamp<std::int64_t>(own_default("default.replication.factor"), -1, INT16_MAX));
        const runtime::InternalTopic* internal = runtime::internal_topic(name);
        if (!internal) continue;
        const std::string prefix(internal->settings_prefix);
        topic.num_partitions =
            static_cast<std::int32_t>(config_->integer(prefix + "num.partitions"));
        auto replicas = config_->integer(prefix + "replication.factor");
        // Brokers that are down count: they get replicas as well. A cluster is taken to have as
        // many brokers as voters; until they have registered, the controller refuses the topic.
        const auto brokers = static_cast<std::int64_t>(
            std::max({link_->image()->brokers().size(), link_->voter_count(), std::size_t{1}}));
        const bool expects_more = !config_->is_controller();
        if (!config_->is_set(prefix + "replication.factor") && brokers < replicas) {
            // Small clusters work too. InternalReplicas adds the others if the cluster grows.
            replicas = brokers;
            if (expects_more) {
                log_->warning("an internal topic lacks replicas until more brokers register",
                              {{"topic", name}, {"replicas", replicas}});
            }
        }
        topic.replication_factor = static_cast<std::int16_t>(replicas);
        const auto set = [&](std::string setting, std::string value) {
            auto& config = topic.configs.emplace_back();
            config.name = std::move(setting);
            config.value = std::move(value);
        };
        set("compression.type", name == runtime::transaction_topic ? "uncompressed" : "producer");
        constexpr std::int64_t least_segment_bytes = 1 << 20;  // The minimum of segment.bytes.
        set("segment.bytes", std::to_string(std::max(config_->integer(prefix + "segment.bytes"),
                                                     least_segment_bytes)));
        // The share coordinator deletes its old records itself.
        set("cleanup.policy", name == runtime::share_topic ? "delete" : "compact");
        if (name == runtime::share_topic) set("retention.ms", "-1");
        if (name == runtime::share_topic) set("retention.bytes", "-1");
        if (name == runtime::group_topic) continue;
        set("unclean.leader.election.enable", "false");
        auto in_sync = config_->integer(prefix + "min.isr");
        if (!config_->is_set(prefix + "min.isr") && !expects_more)
            in_sync = std::min(in_sync, replicas);
        set("min.insync.replicas", std::to_string(in_sync));
    }
    return request;
}

io::Task<Status> TopicCreation::create_internal(std::string_view name) {
    std::vector<std::string> names{std::string(name)};
    const Instant deadline = clock_->now() + Duration::seconds(1);
    const auto refused = co_await create(std::move(names), nullptr, deadline);
    if (refused.empty()) co_return Status();
    Error error = refused.begin()->second;
    error.message = std::string(name) + " cannot be created: " + error.message;
    if (error.code == ErrorCode::invalid_replication_factor) {
        error.message += " Start more brokers, or lower " +
                         std::string(runtime::internal_topic(name)->settings_prefix) +
                         "replication.factor.";
    }
    co_return error;
}

io::Task<Status> TopicCreation::create_own(Topic topic) {
    if (runtime::is_internal_topic(topic.name)) co_return co_await create_internal(topic.name);
    std::vector<Topic> topics{std::move(topic)};
    const Instant deadline = clock_->now() + Duration::seconds(1);
    const auto refused = co_await create(std::move(topics), nullptr, deadline);
    if (refused.empty()) co_return Status();
    co_return refused.begin()->second;
}

io::Task<void> TopicCreation::carry_out(std::shared_ptr<Creation> creation) {
    wire::CreateTopicsRequest request = creation->request;
    const Instant deadline = clock_->now() + Duration::seconds(30);
    // This version counts towards the client's quota, but is never refused for it (KIP-599).
    constexpr int version = 5;
    Result<wire::CreateTopicsResponse> answered = Error();
    if (creation->client) {
        runtime::ControllerLink::Client client = *creation->client;
        client.version = version;
        answered = co_await link_->forward<wire::CreateTopicsResponse>(request, std::move(client),
                                                                       deadline);
    } else {
        answered = co_await link_->call<wire::CreateTopicsResponse>(request, deadline);
        if (answered.ok()) co_await link_->catch_up();
    }
    const wire::CreateTopicsResponse response =
        answered.ok() ? std::move(*answered) : refusal_for(request, version, answered.error());
    for (const auto& topic : response.topics) {
        if (topic.error_code == ErrorCode::none) {
            log_->info("created a missing topic",
                       {{"topic", topic.name}, {"partitions", topic.num_partitions}});
        } else if (topic.error_code != ErrorCode::topic_already_exists) {
            creation->refused[topic.name] = {topic.error_code, topic.error_message.value_or("")};
            if (!refusals_.admit(clock_->now())) continue;
            log_->warning("could not create a missing topic",
                          {{"topic", topic.name},
                           {"error", error_name(topic.error_code)},
                           {"reason", topic.error_message.value_or("")}});
        }
    }
    for (const Topic& topic : creation->request.topics) running_.erase(topic.name);
    creation->done = true;
    creation->ended.notify_all();
    if (running_.empty()) idle_.notify_all();
}

io::Task<void> TopicCreation::idle() {
    if (!running_.empty()) co_await idle_.wait(clock_);
}

}  // namespace pabal::broker

#include "client/admin.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "client/admin_call.h"
#include "client/task_group.h"
#include "io/gate.h"
#include "wire/create_partitions.h"
#include "wire/create_topics.h"
#include "wire/delete_records.h"
#include "wire/delete_topics.h"
#include "wire/describe_configs.h"
#include "wire/describe_topic_partitions.h"
#include "wire/incremental_alter_configs.h"
#include "wire/list_config_resources.h"
#include "wire/list_offsets.h"
#include "wire/metadata.h"
#include "wire/utf8.h"

namespace pabal::client {
namespace {

// DeleteTopics for one topic, in all versions.
struct DeleteTopic : wire::DeleteTopicsRequest {
    std::string name;

    void fill(int version) {
        constexpr int first_version_with_ids = 6;
        if (version >= first_version_with_ids) {
            topics.emplace_back().name = name;
        } else {
            topic_names.push_back(name);
        }
    }
};

// The forms in which rpc::Connection sends an EncodedRequest and receives its response.
struct OpaqueResponse : EncodedResponse {};
struct OpaqueRequest {
    wire::ApiKey api_key{};
    const EncodedRequest* encoded = nullptr;

    // Returns the broker's version if the request has no body for it. The feature was checked.
    std::optional<OpaqueResponse> response_if_unsent(const rpc::Connection& connection) const {
        const int version = connection.served().version_of(api_key, connection.address()).value();
        const auto index = static_cast<std::size_t>(version - encoded->lowest_version);
        if (encoded->bodies[index]) return std::nullopt;
        return OpaqueResponse{{version, ""}};
    }
};

// The writer would cut a longer value, and the broker would store the rest as if it were all.
Status check_length(const std::string& name, std::string_view value) {
    if (value.size() <= wire::max_string_bytes) return {};
    return Error{ErrorCode::invalid_config, "the value of " + name + " has " +
                                                std::to_string(value.size()) +
                                                " bytes, but Kafka's protocol allows only 32767"};
}

Result<Needing<OpaqueRequest>> opaque(const EncodedRequest* encoded) {
    const wire::ApiRow* api = wire::find_api(encoded->api_key);
    if (!api || encoded->lowest_version + std::ssize(encoded->bodies) <= api->versions.max) {
        return Error{ErrorCode::invalid_request, "the request needs a body for each version"};
    }
    const BrokerFeature feature{encoded->feature_name, encoded->kafka_release, encoded->api_key,
                                encoded->lowest_version};
    return Needing<OpaqueRequest>{{encoded->api_key, encoded}, feature};
}

void encode(wire::Writer& writer, const OpaqueRequest& request, int version) {
    const auto index = static_cast<std::size_t>(version - request.encoded->lowest_version);
    writer.raw(as_bytes(*request.encoded->bodies[index]));
}

Status decode(wire::Reader& reader, OpaqueResponse& response, int version) {
    response.version = version;
    response.body = reader.rest().text();
    return {};
}

// Older brokers take the special timestamps of ListOffsets for times before 1970.
std::optional<BrokerFeature> feature_of_timestamp(std::int64_t timestamp) {
    constexpr auto api = wire::ListOffsetsRequest::api_key;
    switch (timestamp) {
        case -3: return BrokerFeature{"the offset of the max timestamp", "3.0", api, 7};
        case -4: return BrokerFeature{"the earliest local offset", "3.5", api, 8};
        case -5: return BrokerFeature{"the latest tiered offset", "3.9", api, 9};
        case -6: return BrokerFeature{"the earliest offset pending upload", "4.2", api, 11};
        default: return std::nullopt;
    }
}

// No version of the config APIs marks the settings of groups; they came with KIP-848.
std::optional<BrokerFeature> feature_of_resource(ConfigResource resource) {
    if (resource != ConfigResource::group) return std::nullopt;
    return BrokerFeature{"settings of groups", "4.0", wire::ApiKey::consumer_group_heartbeat, 1};
}

TopicDescription described(wire::MetadataResponse::MetadataResponseTopic&& topic) {
    TopicDescription description;
    description.id = topic.topic_id;
    description.name = topic.name.value_or("");
    description.internal = topic.is_internal;
    for (auto& partition : topic.partitions) {
        description.partitions.push_back(
            {partition.partition_index, partition.leader_id, partition.leader_epoch,
             std::move(partition.replica_nodes), std::move(partition.isr_nodes)});
    }
    std::sort(description.partitions.begin(), description.partitions.end(),
              [](const auto& a, const auto& b) { return a.partition < b.partition; });
    return description;
}

bool has_leaders(const TopicDescription& topic) {
    return !topic.partitions.empty() &&
           std::all_of(topic.partitions.begin(), topic.partitions.end(),
                       [](const auto& partition) { return partition.leader != no_broker; });
}

Result<BrokerId> leader_in(const TopicDescription& topic, PartitionIndex partition) {
    const std::string number = std::to_string(partition.value());
    const auto index = static_cast<std::size_t>(partition.value());
    if (index >= topic.partitions.size()) {
        return Error{ErrorCode::unknown_topic_or_partition,
                     topic.name + " has no partition " + number + "; it has " +
                         std::to_string(topic.partitions.size())};
    }
    const BrokerId leader = topic.partitions[index].leader;
    if (leader != no_broker) return leader;
    return Error{ErrorCode::leader_not_available, topic.name + "-" + number + " has no leader"};
}

Error topic_error(const std::string& topic, ErrorCode code) {
    if (auto refusal = not_authorized(code, "DESCRIBE", topic)) return *refusal;
    if (code == ErrorCode::unknown_topic_or_partition) return {code, "there is no topic " + topic};
    return {code, topic + ": " + std::string(error_message(code))};
}

Status of_partition(const std::string& topic, PartitionIndex partition, ErrorCode code,
                    std::string_view operation) {
    if (code == ErrorCode::none) return {};
    if (auto refusal = not_authorized(code, operation, topic)) return *refusal;
    return Error{code, topic + "-" + std::to_string(partition.value()) + ": " +
                           std::string(error_message(code))};
}

void sort_by_partition(std::vector<PartitionOffset>* offsets) {
    std::sort(offsets->begin(), offsets->end(),
              [](const auto& a, const auto& b) { return a.partition < b.partition; });
}

// Returns true if the request should be repeated with new metadata. The partition may get another
// leader soon, or its new leader does not know the high watermark yet (KIP-207).
bool needs_new_metadata(ErrorCode code) {
    switch (code) {
        case ErrorCode::not_leader_or_follower:
        case ErrorCode::fenced_leader_epoch:
        case ErrorCode::unknown_leader_epoch:
        case ErrorCode::offset_not_available:
        case ErrorCode::network_exception: return true;
        default: return false;
    }
}

// Changes the error of an unreachable leader into a retriable one. The partition will get another
// leader, or metadata will say that it has none.
Error leader_failure(Error error) {
    if (error.code == ErrorCode::broker_not_available) error.code = ErrorCode::network_exception;
    return error;
}

// Names the broker in an error that is retried, because it may end the call at its timeout.
Error of_leader(Error error, BrokerId leader, const io::Address& address) {
    if (needs_new_metadata(error.code)) {
        error.message = "broker " + std::to_string(leader.value()) + " at " + io::text(address) +
                        " answered for " + error.message;
    }
    return error;
}

// After a timeout, returns the previous error, which explains more.
Error more_specific(const Error& last, const std::optional<Error>& before) {
    return last.code == ErrorCode::request_timed_out && before ? *before : last;
}

// Returns a retriable code if a leader does not know its partition yet. Metadata contains the
// partition, so the broker will become its leader.
ErrorCode leader_error_code(ErrorCode code) {
    return code == ErrorCode::unknown_topic_or_partition ? ErrorCode::not_leader_or_follower : code;
}

// Returns the broker if only this one can answer for the settings.
std::optional<BrokerId> broker_of(ConfigResource resource, const std::string& name) {
    if (resource != ConfigResource::broker) return std::nullopt;
    std::int32_t id = 0;
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), id);
    if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
    return BrokerId(id);
}

}  // namespace

Status status_of(ErrorCode code, const std::optional<std::string>& message,
                 std::string_view operation, const std::string& name) {
    if (code == ErrorCode::none) return {};
    return not_authorized(code, operation, name).value_or(Error{code, message.value_or("")});
}

Status check_feature(const rpc::Connection& connection, const BrokerFeature& feature) {
    const wire::VersionRange usable{feature.version, INT16_MAX};
    if (connection.served().version_of(feature.api, connection.address(), usable).ok()) return {};
    return Error{ErrorCode::unsupported_version,
                 io::text(connection.address()) + " does not support " + std::string(feature.name) +
                     ": that needs at least Kafka " + std::string(feature.kafka_release)};
}

Admin::Admin(const io::Ports* ports, std::vector<io::Address> bootstrap, Options options)
    : ports_(ports),
      clock_(&ports->clock),
      bootstrap_(std::move(bootstrap)),
      options_(std::move(options)) {
    options_.outages->add_client(bootstrap_, Duration());
}

Admin::~Admin() = default;

void Admin::close() {
    connection_.reset();
    nodes_.clear();
}

Instant Admin::attempt_deadline(Instant deadline) const {
    return std::min(deadline, clock_->now() + options_.request_timeout);
}

io::Task<Status> Admin::connect(Instant deadline) {
    std::vector<io::Address> addresses = bootstrap_;
    for (const auto& known : nodes_) {
        const io::Address& address = known.second.address;
        if (std::ranges::count(bootstrap_, address) == 0) addresses.push_back(address);
    }
    std::string failures;
    for (std::size_t count = 0; count < addresses.size(); ++count) {
        const bool is_bootstrap = count < bootstrap_.size();
        const std::size_t index =
            is_bootstrap ? (first_to_try_ + count) % bootstrap_.size() : count;
        Node node{addresses[index], nullptr};
        const bool is_last = count + 1 == addresses.size();
        const Instant limit = share_of_time(clock_->now(), deadline, is_last);
        const Status opened = co_await connect_to(no_broker, &node, limit);
        if (opened.ok()) {
            connection_ = std::move(node.connection);
            if (is_bootstrap) first_to_try_ = index;
            co_return Status();
        }
        if (rpc::is_login_failure(opened.error().code)) {
            options_.outages->cluster_unreachable(opened.error(), clock_->now());
            co_return opened;
        }
        failures += (failures.empty() ? "" : "; ") + opened.error().message;
    }
    const Error error{ErrorCode::broker_not_available, "cannot connect to any broker: " + failures};
    options_.outages->cluster_unreachable(error, clock_->now());
    co_return error;
}

io::Task<Status> Admin::connect_to(BrokerId broker, Node* node, Instant deadline) {
    io::Address address = node->address;
    std::string client_id = options_.client_id;
    const Instant limit = attempt_deadline(deadline);
    auto credentials = options_.credentials;
    Outages& outages = *options_.outages;
    outages.connecting(broker, address, clock_->now(), limit);
    auto opened = co_await rpc::Connection::open(ports_, std::move(address), std::move(client_id),
                                                 limit, std::move(credentials));
    if (!opened.ok() && broker == no_broker) co_return opened.error();
    if (!opened.ok())
        co_return outages.unreachable(broker, node->address, opened.error(), clock_->now());
    outages.connected(broker, node->address);
    node->connection = std::move(*opened);
    co_return Status();
}

void Admin::learn(BrokerId broker, std::string host, std::int32_t port) {
    io::Address address{std::move(host), static_cast<std::uint16_t>(port)};
    Node& node = nodes_[broker];
    if (node.address == address) return;
    node.address = std::move(address);
    node.connection.reset();
}

std::vector<BrokerId> Admin::known_brokers() const {
    std::vector<BrokerId> brokers;
    for (const auto& [broker, node] : nodes_) brokers.push_back(broker);
    return brokers;
}

io::Task<Result<wire::MetadataResponse>> Admin::metadata(
    std::optional<std::vector<std::string>> topics, Instant deadline) {
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = false;
    if (topics) {
        auto& requested = request.topics.emplace();
        for (std::string& name : *topics) requested.emplace_back().name = std::move(name);
    }
    auto response = co_await call<wire::MetadataResponse>(std::move(request), deadline);
    if (!response.ok()) co_return response;
    std::set<BrokerId> alive;
    for (const auto& broker : response->brokers) {
        learn(broker.node_id, broker.host, broker.port);
        alive.insert(broker.node_id);
    }
    std::erase_if(nodes_, [&](const auto& node) { return !alive.contains(node.first); });
    co_return response;
}

io::Task<Result<ClusterDescription>> Admin::find_brokers(Instant deadline) {
    std::optional<std::vector<std::string>> no_topics(std::in_place);
    auto response = co_await metadata(std::move(no_topics), deadline);
    if (!response.ok()) co_return response.error();
    ClusterDescription cluster;
    cluster.id = response->cluster_id.value_or("");
    cluster.controller = response->controller_id;
    for (auto& broker : response->brokers) {
        cluster.brokers.push_back(
            {broker.node_id, std::move(broker.host), broker.port, std::move(broker.rack)});
    }
    std::ranges::sort(cluster.brokers, {}, &BrokerDescription::id);
    co_return cluster;
}

io::Task<Result<EncodedResponse>> Admin::exchange(EncodedRequest encoded, bool to_controller,
                                                  Duration timeout) {
    const auto checked = opaque(&encoded);
    if (!checked.ok()) co_return checked.error();
    const Instant deadline = clock_->now() + timeout;
    Needing<OpaqueRequest> request = *checked;
    if (encoded.broker != no_broker) {
        auto cluster = co_await find_brokers(deadline);
        if (!cluster.ok()) co_return cluster.error();
        auto answer =
            co_await call_at<OpaqueResponse>(encoded.broker, std::move(request), deadline);
        if (!answer.ok()) co_return answer.error();
        co_return EncodedResponse(std::move(*answer));
    }
    if (to_controller) {
        auto cluster = co_await find_brokers(deadline);
        if (!cluster.ok()) co_return cluster.error();
        // The controller's connection becomes the one for all calls.
        const auto controller = nodes_.find(cluster->controller);
        if (controller != nodes_.end()) {
            Node* node = &controller->second;
            const Status connected = co_await connect_to(controller->first, node, deadline);
            if (connected.ok()) connection_ = std::move(node->connection);
        }
    }
    auto response = co_await call<OpaqueResponse>(std::move(request), deadline);
    if (!response.ok()) co_return response.error();
    co_return EncodedResponse(std::move(*response));
}

io::Task<Result<std::vector<Result<EncodedResponse>>>> Admin::exchange_each(
    std::vector<EncodedRequest> requests, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::vector<Result<EncodedResponse>> results(requests.size(), EncodedResponse());
    std::set<BrokerId> brokers;
    for (const EncodedRequest& request : requests) {
        const auto checked = opaque(&request);
        if (!checked.ok()) co_return checked.error();
        brokers.insert(request.broker);
    }
    TaskGroup tasks(clock_);
    for (const BrokerId broker : brokers)
        tasks.start(exchange_with(broker, &requests, &results, deadline));
    co_await tasks.ended();
    co_return results;
}

io::Task<void> Admin::exchange_with(BrokerId broker, const std::vector<EncodedRequest>* requests,
                                    std::vector<Result<EncodedResponse>>* results,
                                    Instant deadline) {
    std::optional<Error> outage;
    for (std::size_t index = 0; index < requests->size(); ++index) {
        if ((*requests)[index].broker != broker) continue;
        if (outage) {
            (*results)[index] = *outage;
            continue;
        }
        Needing<OpaqueRequest> request = opaque(&(*requests)[index]).value();
        auto response = co_await call_at<OpaqueResponse>(broker, std::move(request), deadline);
        if (response.ok()) {
            (*results)[index] = EncodedResponse(std::move(*response));
        } else {
            (*results)[index] = response.error();
            if (response.error().code != ErrorCode::unsupported_version) outage = response.error();
        }
    }
}

io::Task<Result<TopicId>> Admin::await_leaders(std::string topic, std::int32_t count,
                                               Instant deadline) {
    Retries retries(clock_, deadline);
    for (;;) {
        std::string topic_copy = topic;
        const Duration left = deadline - clock_->now();
        auto description = co_await describe_topic(std::move(topic_copy), left);
        if (!description.ok() && !is_retriable(description.error().code)) {
            co_return description.error();
        }
        if (description.ok() && has_leaders(*description) &&
            std::ssize(description->partitions) >= count) {
            co_return description->id;
        }
        if (!retries.remain()) {
            co_return Error{
                ErrorCode::request_timed_out,
                "the partitions of " + topic + " were created, but some have no leader yet"};
        }
        co_await retries.pause();
    }
}

io::Task<Result<TopicId>> Admin::create_topic(NewTopic topic, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::string name = topic.name;
    wire::CreateTopicsRequest request;
    request.timeout_ms = milliseconds_left(clock_->now(), deadline);
    auto& creatable = request.topics.emplace_back();
    creatable.name = std::move(topic.name);
    creatable.num_partitions = topic.partitions;
    creatable.replication_factor = topic.replication_factor;
    for (auto& [key, value] : topic.configs) {
        if (const Status fits = check_length(key, value); !fits.ok()) co_return fits.error();
        creatable.configs.push_back({std::move(key), std::move(value)});
    }
    for (std::size_t index = 0; index < topic.replicas.size(); ++index) {
        creatable.assignments.push_back(
            {PartitionIndex(static_cast<std::int32_t>(index)), std::move(topic.replicas[index])});
    }
    request.validate_only = topic.validate_only;
    const auto code_of = [](const wire::CreateTopicsResponse& answer) {
        return first_error(answer.topics);
    };
    auto response =
        co_await call_controller<wire::CreateTopicsResponse>(std::move(request), code_of, deadline);
    if (!response.ok()) co_return response.error();
    if (response->topics.size() != 1) {
        co_return missing_in_response(name);
    }
    auto& result = response->topics.front();
    const Status created = status_of(result.error_code, result.error_message, "CREATE", name);
    if (!created.ok()) co_return created.error();
    if (topic.validate_only) co_return result.topic_id;
    auto id = co_await await_leaders(std::move(name), 1, deadline);
    // The right to create a topic does not include the right to describe it.
    if (!id.ok() && id.error().code == ErrorCode::topic_authorization_failed) {
        co_return result.topic_id;
    }
    co_return id;
}

io::Task<Status> Admin::delete_topic(std::string name, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    DeleteTopic request;
    request.timeout_ms = milliseconds_left(clock_->now(), deadline);
    request.name = name;
    const auto code_of = [](const wire::DeleteTopicsResponse& answer) {
        return first_error(answer.responses);
    };
    auto response =
        co_await call_controller<wire::DeleteTopicsResponse>(std::move(request), code_of, deadline);
    if (!response.ok()) co_return response.error();
    for (const auto& result : response->responses) {
        if (result.error_code != ErrorCode::none) {
            co_return status_of(result.error_code, result.error_message, "DELETE", name);
        }
    }
    co_return Status();
}

io::Task<Result<TopicDescription>> Admin::describe_topic(std::string name, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::optional<std::vector<std::string>> names;
    names.emplace().push_back(name);
    auto response = co_await metadata(std::move(names), deadline);
    if (!response.ok()) co_return response.error();
    for (auto& topic : response->topics) {
        if (topic.name != name) continue;
        if (topic.error_code != ErrorCode::none) {
            co_return topic_error(name, topic.error_code);
        }
        co_return described(std::move(topic));
    }
    co_return topic_error(name, ErrorCode::unknown_topic_or_partition);
}

io::Task<Result<std::vector<EligibleLeaders>>> Admin::eligible_leaders(std::string topic,
                                                                       Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::vector<EligibleLeaders> leaders;
    wire::DescribeTopicPartitionsRequest request;
    request.topics.emplace_back().name = topic;
    for (;;) {
        wire::DescribeTopicPartitionsRequest page = request;
        auto response =
            co_await call<wire::DescribeTopicPartitionsResponse>(std::move(page), deadline);
        if (!response.ok()) co_return response.error();
        if (response->topics.size() != 1) co_return missing_in_response(topic);
        auto& described = response->topics.front();
        if (described.error_code != ErrorCode::none) {
            co_return topic_error(topic, described.error_code);
        }
        for (auto& partition : described.partitions) {
            leaders.push_back(
                {partition.partition_index,
                 std::move(partition.eligible_leader_replicas).value_or(std::vector<BrokerId>()),
                 std::move(partition.last_known_elr).value_or(std::vector<BrokerId>())});
        }
        // A page without partitions would return the same cursor again, forever.
        if (!response->next_cursor || described.partitions.empty()) co_return leaders;
        auto& cursor = request.cursor.emplace();
        cursor.topic_name = std::move(response->next_cursor->topic_name);
        cursor.partition_index = response->next_cursor->partition_index;
    }
}

io::Task<Result<std::vector<TopicDescription>>> Admin::list_topics(Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::optional<std::vector<std::string>> all_topics;
    auto response = co_await metadata(std::move(all_topics), deadline);
    if (!response.ok()) co_return response.error();
    std::vector<TopicDescription> topics;
    for (auto& topic : response->topics) {
        if (topic.error_code == ErrorCode::none) topics.push_back(described(std::move(topic)));
    }
    co_return topics;
}

io::Task<Status> Admin::create_partitions(std::string topic, std::int32_t count,
                                          std::vector<std::vector<BrokerId>> replicas,
                                          Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    wire::CreatePartitionsRequest request;
    request.timeout_ms = milliseconds_left(clock_->now(), deadline);
    auto& entry = request.topics.emplace_back();
    entry.name = topic;
    entry.count = count;
    if (!replicas.empty()) {
        auto& assignments = entry.assignments.emplace();
        for (auto& brokers : replicas) assignments.push_back({std::move(brokers)});
    }
    const auto code_of = [](const wire::CreatePartitionsResponse& answer) {
        return first_error(answer.results);
    };
    auto response = co_await call_controller<wire::CreatePartitionsResponse>(std::move(request),
                                                                             code_of, deadline);
    if (!response.ok()) co_return response.error();
    if (response->results.size() != 1) co_return missing_in_response(topic);
    const auto& result = response->results.front();
    if (result.error_code != ErrorCode::none) {
        co_return status_of(result.error_code, result.error_message, "ALTER", topic);
    }
    auto id = co_await await_leaders(std::move(topic), count, deadline);
    if (!id.ok()) co_return id.error();
    co_return Status();
}

template <class Response, class Request>
io::Task<Result<Response>> Admin::call_for_configs(ConfigResource resource, std::string name,
                                                   Request request, Instant deadline) {
    const auto broker = broker_of(resource, name);
    if (!broker) {
        auto response = co_await call<Response>(std::move(request), deadline);
        co_return response;
    }
    auto cluster = co_await find_brokers(deadline);
    if (!cluster.ok()) co_return cluster.error();
    const BrokerId node = *broker;
    auto response = co_await call_at<Response>(node, std::move(request), deadline);
    co_return response;
}

io::Task<Result<std::vector<Config>>> Admin::describe_configs(ConfigResource resource,
                                                              std::string name, Duration timeout) {
    return describe_some_configs(resource, std::move(name), {}, timeout);
}

io::Task<Result<std::vector<Config>>> Admin::describe_some_configs(ConfigResource resource,
                                                                   std::string name,
                                                                   std::vector<std::string> keys,
                                                                   Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    Needing<wire::DescribeConfigsRequest> request;
    request.feature = feature_of_resource(resource);
    request.include_synonyms = true;
    auto& entry = request.resources.emplace_back();
    entry.resource_type = static_cast<std::int8_t>(resource);
    entry.resource_name = name;
    if (!keys.empty()) entry.configuration_keys = std::move(keys);
    std::string name_copy = name;
    auto response = co_await call_for_configs<wire::DescribeConfigsResponse>(
        resource, std::move(name_copy), std::move(request), deadline);
    if (!response.ok()) co_return response.error();
    if (response->results.size() != 1) co_return missing_in_response(name);
    auto& result = response->results.front();
    const Status status =
        status_of(result.error_code, result.error_message, "DESCRIBE_CONFIGS", name);
    if (!status.ok()) co_return status.error();
    std::vector<Config> configs;
    for (auto& config : result.configs) {
        Config& description = configs.emplace_back();
        description.name = std::move(config.name);
        description.value = std::move(config.value);
        description.source = config.config_source;
        description.read_only = config.read_only;
        description.sensitive = config.is_sensitive;
        for (auto& synonym : config.synonyms)
            description.synonyms.push_back(
                {std::move(synonym.name), std::move(synonym.value), synonym.source});
    }
    co_return configs;
}

io::Task<Status> Admin::alter_configs(ConfigResource resource, std::string name,
                                      std::vector<ConfigChange> changes, bool validate_only,
                                      Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    Needing<wire::IncrementalAlterConfigsRequest> request;
    request.feature = feature_of_resource(resource);
    request.validate_only = validate_only;
    auto& entry = request.resources.emplace_back();
    entry.resource_type = static_cast<std::int8_t>(resource);
    entry.resource_name = name;
    for (auto& change : changes) {
        const Status fits = check_length(change.name, change.value.value_or(""));
        if (!fits.ok()) co_return fits;
        entry.configs.push_back({std::move(change.name), static_cast<std::int8_t>(change.operation),
                                 std::move(change.value)});
    }
    Retries retries(clock_, deadline);
    for (;;) {
        std::string name_copy = name;
        auto next = request;
        auto response = co_await call_for_configs<wire::IncrementalAlterConfigsResponse>(
            resource, std::move(name_copy), std::move(next), deadline);
        if (!response.ok()) co_return response.error();
        if (response->responses.size() != 1) co_return missing_in_response(name);
        const auto& result = response->responses.front();
        if (result.error_code != ErrorCode::not_controller || !retries.remain()) {
            co_return status_of(result.error_code, result.error_message, "ALTER_CONFIGS", name);
        }
        co_await retries.pause();
    }
}

io::Task<Result<std::vector<std::string>>> Admin::list_config_resources(ConfigResource resource,
                                                                        Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    Needing<wire::ListConfigResourcesRequest> request;
    request.feature = {"listing resources with settings", "4.1", request.api_key, 1};
    request.resource_types.push_back(static_cast<std::int8_t>(resource));
    auto response = co_await call<wire::ListConfigResourcesResponse>(std::move(request), deadline);
    if (!response.ok()) co_return response.error();
    const Status status = status_of(response->error_code, std::nullopt, "DESCRIBE_CONFIGS");
    if (!status.ok()) co_return status.error();
    std::vector<std::string> names;
    for (auto& one : response->config_resources) names.push_back(std::move(one.resource_name));
    co_return names;
}

io::Task<Result<std::vector<PartitionOffset>>> Admin::list_offsets(
    std::string topic, std::optional<std::vector<PartitionIndex>> partitions,
    std::int64_t timestamp, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    Retries retries(clock_, deadline);
    std::optional<Error> last_error;
    for (;;) {
        std::string topic_copy = topic;
        auto requested = partitions;
        auto offsets = co_await list_offsets_once(std::move(topic_copy), std::move(requested),
                                                  timestamp, deadline);
        if (offsets.ok()) co_return offsets;
        if (!needs_new_metadata(offsets.error().code))
            co_return more_specific(offsets.error(), last_error);
        if (!retries.remain()) co_return offsets;
        last_error = offsets.error();
        co_await retries.pause();
    }
}

io::Task<Result<std::vector<PartitionOffset>>> Admin::list_offsets_once(
    std::string topic, std::optional<std::vector<PartitionIndex>> partitions,
    std::int64_t timestamp, Instant deadline) {
    std::string topic_copy = topic;
    const Duration left = deadline - clock_->now();
    auto description = co_await describe_topic(std::move(topic_copy), left);
    if (!description.ok()) co_return description.error();
    if (!partitions) {
        partitions.emplace();
        for (const auto& one : description->partitions) partitions->push_back(one.partition);
    }
    std::map<BrokerId, std::set<PartitionIndex>> by_leader;
    for (const PartitionIndex partition : *partitions) {
        const auto leader = leader_in(*description, partition);
        if (!leader.ok()) co_return leader.error();
        by_leader[*leader].insert(partition);
    }
    std::vector<PartitionOffset> offsets;
    for (const auto& [leader, led] : by_leader) {
        Needing<wire::ListOffsetsRequest> request;
        request.feature = feature_of_timestamp(timestamp);
        request.timeout_ms = milliseconds_left(clock_->now(), deadline);
        request.replica_id = no_broker;
        auto& entry = request.topics.emplace_back();
        entry.name = topic;
        for (const PartitionIndex partition : led) {
            auto& one = entry.partitions.emplace_back();
            one.partition_index = partition;
            one.timestamp = timestamp;
        }
        auto response =
            co_await call_at<wire::ListOffsetsResponse>(leader, std::move(request), deadline);
        if (!response.ok()) co_return leader_failure(response.error());
        if (response->topics.size() != 1) co_return missing_in_response(topic);
        for (const auto& partition : response->topics.front().partitions) {
            const ErrorCode code = leader_error_code(partition.error_code);
            const Status status = of_partition(topic, partition.partition_index, code, "DESCRIBE");
            if (!status.ok())
                co_return of_leader(status.error(), leader, nodes_.at(leader).address);
            offsets.push_back({partition.partition_index, partition.offset});
        }
    }
    sort_by_partition(&offsets);
    co_return offsets;
}

io::Task<Result<std::vector<PartitionOffset>>> Admin::delete_records(
    std::string topic, std::vector<PartitionOffset> before, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::vector<PartitionOffset> starts;
    Retries retries(clock_, deadline);
    std::optional<Error> last_error;
    for (;;) {
        std::string topic_copy = topic;
        // Finished partitions are skipped, because -1 could mean a later offset now.
        const auto done = static_cast<std::ptrdiff_t>(starts.size());
        std::vector<PartitionOffset> rest(before.begin() + done, before.end());
        const Status status =
            co_await delete_records_once(std::move(topic_copy), std::move(rest), &starts, deadline);
        if (status.ok()) co_return starts;
        if (!needs_new_metadata(status.error().code))
            co_return more_specific(status.error(), last_error);
        if (!retries.remain()) co_return status.error();
        last_error = status.error();
        co_await retries.pause();
    }
}

io::Task<Status> Admin::delete_records_once(std::string topic, std::vector<PartitionOffset> before,
                                            std::vector<PartitionOffset>* starts,
                                            Instant deadline) {
    std::string topic_copy = topic;
    const Duration left = deadline - clock_->now();
    auto description = co_await describe_topic(std::move(topic_copy), left);
    if (!description.ok()) co_return description.error();
    for (const PartitionOffset& one : before) {
        const auto found = leader_in(*description, one.partition);
        if (!found.ok()) co_return found.error();
        wire::DeleteRecordsRequest request;
        request.timeout_ms = milliseconds_left(clock_->now(), deadline);
        auto& entry = request.topics.emplace_back();
        entry.name = topic;
        entry.partitions.push_back({one.partition, one.offset});
        const BrokerId leader = *found;
        auto response =
            co_await call_at<wire::DeleteRecordsResponse>(leader, std::move(request), deadline);
        if (!response.ok()) co_return leader_failure(response.error());
        if (response->topics.size() != 1 || response->topics.front().partitions.size() != 1) {
            co_return missing_in_response(topic);
        }
        const auto& partition = response->topics.front().partitions.front();
        const ErrorCode code = leader_error_code(partition.error_code);
        const Status status = of_partition(topic, partition.partition_index, code, "DELETE");
        if (!status.ok()) co_return of_leader(status.error(), leader, nodes_.at(leader).address);
        starts->push_back({partition.partition_index, partition.low_watermark});
    }
    co_return Status();
}

}  // namespace pabal::client

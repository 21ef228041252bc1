#include "client/brokers.h"

#include <algorithm>
#include <set>

#include "base/shuffle.h"
#include "client/broker_listing.h"
#include "client/refusal.h"
#include "client/retry.h"
#include "wire/metadata.h"

namespace pabal::client {
namespace {

constexpr Duration first_short_backoff = Duration::milliseconds(20);
constexpr Duration shortest_attempt = Duration::milliseconds(200);

std::vector<io::Address> addresses_except(const std::map<BrokerId, io::Address>& addresses,
                                          const io::Address& excluded) {
    std::vector<io::Address> others;
    for (const auto& [id, address] : addresses) {
        if (address != excluded) others.push_back(address);
    }
    return others;
}

void update_topic(const wire::MetadataResponse::MetadataResponseTopic& update,
                  Brokers::Topic* topic) {
    topic->name = *update.name;
    topic->error = update.error_code;
    if (update.error_code == ErrorCode::unknown_topic_or_partition) topic->partitions.clear();
    if (update.error_code != ErrorCode::none) return;
    // A broker that lags behind must not take back partitions or leader epochs. Those of a
    // recreated topic start anew, and a topic without an id may always be a recreated one.
    if (topic->id != update.topic_id || topic->id == TopicId()) topic->partitions.clear();
    topic->id = update.topic_id;
    topic->internal = update.is_internal;
    topic->partitions.resize(std::max(topic->partitions.size(), update.partitions.size()));
    for (const auto& partition : update.partitions) {
        const auto index = static_cast<std::size_t>(partition.partition_index.value());
        if (index >= topic->partitions.size()) continue;
        Brokers::Partition& current = topic->partitions[index];
        if (partition.leader_epoch >= current.leader_epoch ||
            partition.leader_epoch == no_leader_epoch) {
            current = {partition.leader_id, partition.leader_epoch, partition.error_code};
        }
    }
}

}  // namespace

bool leader_may_have_moved(ErrorCode code) {
    switch (code) {
        case ErrorCode::not_leader_or_follower:
        case ErrorCode::unknown_topic_or_partition:
        case ErrorCode::unknown_topic_id:
        case ErrorCode::inconsistent_topic_id:
        case ErrorCode::leader_not_available:
        case ErrorCode::replica_not_available:
        case ErrorCode::fenced_leader_epoch:
        case ErrorCode::unknown_leader_epoch:
        case ErrorCode::kafka_storage_error:
        case ErrorCode::offset_not_available:
        case ErrorCode::network_exception:
        case ErrorCode::broker_not_available:
        case ErrorCode::request_timed_out: return true;
        default: return false;
    }
}

bool may_succeed_later(ErrorCode code) {
    return is_retriable(code) || code == ErrorCode::broker_not_available;
}

Brokers::Brokers(const io::Ports* ports, Prng random, Options options)
    : clock_(&ports->clock),
      ports_(ports),
      random_(random),
      options_(std::move(options)),
      dialer_(ports, {options_.bootstrap, options_.client_id,
                      std::min(options_.connect_timeout, options_.request_timeout),
                      options_.credentials, options_.outages, options_.home}) {
    options_.outages->add_client(options_.bootstrap, options_.retry_backoff_max);
    if (is_read_only()) options_.create_topics = false;
}

Brokers::~Brokers() = default;

const Brokers::Topic* Brokers::topic(const std::string& name) const {
    const auto found = topics_.find(name);
    return found == topics_.end() ? nullptr : &found->second;
}

const Brokers::Topic* Brokers::topic(TopicId id) const {
    const auto found = topics_by_id_.find(id);
    return found == topics_by_id_.end() ? nullptr : found->second;
}

TopicId Brokers::topic_id(const std::string& name) const {
    const Topic* found = topic(name);
    return found == nullptr ? TopicId() : found->id;
}

bool Brokers::is_gone(const std::string& name, TopicId id) const {
    const Topic* found = topic(name);
    if (found == nullptr) return false;
    if (found->error == ErrorCode::unknown_topic_or_partition) return true;
    return id != TopicId() && found->id != TopicId() && found->id != id;
}

std::optional<Brokers::Partition> Brokers::partition(const std::string& name,
                                                     PartitionIndex partition) const {
    const Topic* found = topic(name);
    const auto index = static_cast<std::size_t>(partition.value());
    if (found == nullptr || partition.value() < 0 || index >= found->partitions.size()) {
        return std::nullopt;
    }
    return found->partitions[index];
}

bool Brokers::update_leader(const std::string& name, PartitionIndex partition, BrokerId leader,
                            LeaderEpoch epoch) {
    const auto found = topics_.find(name);
    const auto index = static_cast<std::size_t>(partition.value());
    if (found == topics_.end() || index >= found->second.partitions.size()) return false;
    Partition& current = found->second.partitions[index];
    if (leader == no_broker || epoch <= current.leader_epoch || !addresses_.contains(leader)) {
        return false;
    }
    current = {leader, epoch};
    ++changes_;
    return true;
}

void Brokers::learn(BrokerId broker, std::string host, std::int32_t port) {
    if (port <= 0 || port > UINT16_MAX) return;
    addresses_[broker] = {std::move(host), static_cast<std::uint16_t>(port)};
}

bool Brokers::enter_cluster(const std::string& id) {
    if (id.empty() || id == cluster_id_ || std::exchange(cluster_id_, id).empty()) return false;
    ++cluster_changes_;
    return true;
}

Result<std::shared_ptr<Channel>> Brokers::adopt(Dialer::Opened opened) {
    if (!opened.ok()) return opened.error();
    if (closed_) return Error{ErrorCode::network_exception, "the client is closed"};
    if (enter_cluster(options_.home->id().value_or(""))) {
        addresses_.clear();
        for (const auto& channel : opened_)
            channel->fail({ErrorCode::network_exception, "the cluster was replaced"});
    }
    const io::Address address = (*opened)->address();
    std::shared_ptr<Channel> channel = Channel::of(clock_, std::move(**opened), options_.client_id);
    channel->watch(options_.request_timeout, [this, address] { checks_.start(check_on(address)); });
    std::erase_if(opened_, [](const auto& old) { return !old->is_open() && old.use_count() == 1; });
    opened_.push_back(channel);
    return channel;
}

// Asks another broker whether a silent one still belongs to the cluster. Only one such check runs
// at a time.
io::Task<void> Brokers::check_on(io::Address silent) {
    const std::vector<io::Address> others = addresses_except(addresses_, silent);
    if (closed_ || others.empty() || clock_->now() < next_check_) co_return;
    const Instant deadline = clock_->now() + listing_timeout;
    next_check_ = deadline;
    const io::Address other = others[check_count_++ % others.size()];
    auto response =
        co_await list_brokers(ports_, other, options_.client_id, options_.credentials, deadline);
    if (!response.ok() || closed_ || response->cluster_id.value_or("") != cluster_id_) co_return;
    if (!lists_address(*response, silent)) leave_unlisted_brokers(*response);
}

// Closes the connections to brokers that have left the cluster, so that their requests are retried.
void Brokers::leave_unlisted_brokers(wire::MetadataResponse& response) {
    const std::map<BrokerId, io::Address> before = addresses_;
    apply(response, false);
    const auto leave = [](Channel& channel) {
        channel.fail({ErrorCode::network_exception,
                      "no response from " + io::text(channel.address()) +
                          ", and the other brokers no longer list it"});
    };
    for (const auto& [key, channel] : channels_) {
        if (!addresses_.contains(key.first)) leave(*channel);
    }
    // The address of a bootstrap server does not show which broker is behind it.
    const auto has_left = [&](const auto& broker) { return !addresses_.contains(broker.first); };
    const auto serves_any = [&](const auto& broker) { return broker.second == any_->address(); };
    if (any_ && std::ranges::any_of(before, has_left) &&
        std::ranges::none_of(addresses_, serves_any)) {
        leave(*any_);
    }
}

std::shared_ptr<Channel> Brokers::keep(std::shared_ptr<Channel>& place,
                                       std::shared_ptr<Channel> opened) {
    if (place && place->is_open()) {  // Another call opened one meanwhile.
        opened->fail(Error{ErrorCode::network_exception,
                           "another connection to this broker is open already"});
        return place;
    }
    place = opened;
    return opened;
}

io::Task<Result<std::shared_ptr<Channel>>> Brokers::channel(BrokerId broker, Purpose purpose,
                                                            Instant deadline) {
    const auto key = std::make_pair(broker, purpose);
    const auto address = addresses_.find(broker);
    if (address == addresses_.end()) {
        const std::string subject = "broker " + std::to_string(broker.value());
        const Error error{ErrorCode::broker_not_available, subject + " is not alive"};
        note(subject, error);
        co_return error;
    }
    const auto found = channels_.find(key);
    if (found != channels_.end() && found->second->keep_unless_idle(options_.max_idle) &&
        found->second->address() == address->second) {
        co_return found->second;
    }
    const bool has_worked = found != channels_.end();
    Dialer::Attempt attempt{address->second, deadline, broker};
    // The broker may have left since the last metadata, which the caller renews after a failure.
    attempt.is_quick = (purpose == Purpose::data || has_worked) &&
                       addresses_.size() > 1 && !options_.outages->of(broker, clock_->now());
    // A new member of a group knows only its coordinator and the bootstrap servers.
    const auto is_other = [&](const io::Address& one) { return one != attempt.address; };
    attempt.is_brief = addresses_.size() > 1 || std::ranges::any_of(options_.bootstrap, is_other);
    auto connection = co_await dialer_.dial(attempt);
    if (has_worked && !connection.ok() && rpc::is_login_failure(connection.error().code)) {
        // If other brokers accept the login, this address has probably passed to another server.
        std::vector<io::Address> others = addresses_except(addresses_, attempt.address);
        if (others.empty()) co_return connection.error();
        auto witness = co_await dialer_.dial_any(std::move(others), deadline, true);
        if (witness.ok())
            co_return Error{ErrorCode::broker_not_available, connection.error().message};
    }
    auto opened = adopt(std::move(connection));
    if (!opened.ok()) co_return opened;
    auto& place = channels_[key];
    if (place && !(place->address() == (*opened)->address())) {
        place->fail(Error{ErrorCode::network_exception, "the address of the broker has changed"});
    }
    co_return keep(place, std::move(*opened));
}

io::Task<Result<std::shared_ptr<Channel>>> Brokers::any_channel(Instant deadline) {
    if (any_ && any_->keep_unless_idle(options_.max_idle)) co_return any_;
    // Known brokers in random order, then the bootstrap servers, because all brokers may have new
    // addresses (KIP-899).
    std::vector<io::Address> candidates;
    for (const auto& [id, address] : addresses_) candidates.push_back(address);
    shuffle(candidates, random_);
    for (const io::Address& address : options_.bootstrap) {
        if (std::find(candidates.begin(), candidates.end(), address) == candidates.end()) {
            candidates.push_back(address);
        }
    }
    const bool learns_cluster = false;
    auto connection = co_await dialer_.dial_any(std::move(candidates), deadline, learns_cluster);
    auto opened = adopt(std::move(connection));
    if (!opened.ok()) co_return opened;
    co_return keep(any_, std::move(*opened));
}

Error Brokers::unanswered(BrokerId broker, Error error) {
    if (closed_ || !is_unreachable(error.code)) return error;
    const std::string subject = "broker " + std::to_string(broker.value());
    error.message = subject + ": " + error.message;
    note(subject, error);
    return error;
}

Error Brokers::answered(BrokerId broker, const std::string& what, ErrorCode code,
                        const std::string& message) const {
    const std::string id = std::to_string(broker.value());
    const auto found = addresses_.find(broker);
    const std::string place = found == addresses_.end() ? "" : " at " + io::text(found->second);
    std::string sentence =
        "broker " + id + place + " answered " + std::string(error_name(code)) + " for " + what;
    if (!message.empty()) sentence += ": " + message;
    for (const auto& [other, address] : addresses_) {
        if (found == addresses_.end() || other == broker || !(address == found->second)) continue;
        sentence += "; brokers " + id + " and " + std::to_string(other.value()) +
                    " advertise the same address: check their advertised.listeners";
        break;
    }
    return {code, std::move(sentence)};
}

Error Brokers::leaderless(const NamedPartition& name) const {
    const Topic* found = topic(name.topic);
    if (found != nullptr && found->error != ErrorCode::none) {
        return {found->error,
                name.topic + ": " + refusal_text(found->error, "DESCRIBE", name.topic)};
    }
    const auto known = partition(name.topic, name.partition);
    if (found != nullptr && !found->partitions.empty() && !known) {
        return {ErrorCode::unknown_topic_or_partition, text(name) + " does not exist"};
    }
    if (known && known->error == ErrorCode::listener_not_found) {
        return {ErrorCode::leader_not_available,
                "the leader of " + text(name) +
                    " lacks the listener that this client uses: check its advertised.listeners"};
    }
    return {ErrorCode::leader_not_available, text(name) + " has no leader"};
}

void Brokers::note(const std::string& subject, const Error& error) {
    if (!closed_) options_.outages->note(subject, error, clock_->now());
}

std::string Brokers::explain(std::string message) const {
    return options_.outages->explain(std::move(message), clock_->now());
}

io::Task<Status> Brokers::refresh(std::vector<std::string> topics, Instant deadline) {
    // Topics that were known before are created only by `recreate_if_deleted`.
    const auto is_new = [&](const std::string& name) { return topic_id(name) == TopicId(); };
    const bool creates = options_.create_topics && std::ranges::any_of(topics, is_new);
    if (!creates) return refresh_some(Lookup::named, std::move(topics), deadline);
    if (options_.reports_creation || !std::ranges::all_of(topics, is_new))
        return refresh_then_create(std::move(topics), deadline);
    return refresh_some(Lookup::named_or_create, std::move(topics), deadline);
}

// A request creates all of its missing topics or none, and the response does not say which it has
// created. So the first request only looks.
io::Task<Status> Brokers::refresh_then_create(std::vector<std::string> topics, Instant deadline) {
    std::vector<std::string> missing = topics;
    auto refreshed = co_await refresh_some(Lookup::named, std::move(topics), deadline);
    std::erase_if(missing, [&](const std::string& name) {
        return topic_id(name) != TopicId() || !is_gone(name, TopicId());
    });
    if (!refreshed.ok() || missing.empty()) co_return refreshed;
    for (const std::string& name : missing) expect_creation(name);
    co_return co_await refresh_some(Lookup::named_or_create, std::move(missing), deadline);
}

void Brokers::expect_creation(const std::string& name) {
    if (options_.reports_creation) expected_topics_.insert(name);
}

void Brokers::report_creation(const Topic& topic) {
    const bool is_refused = topic.error == ErrorCode::topic_authorization_failed;
    if (topic.error != ErrorCode::none && !is_refused) return;
    if (expected_topics_.erase(topic.name) == 0) return;
    options_.outages->events().warn(
        is_refused ? "topic " + topic.name + " does not exist, and this login may not create it"
                   : "topic " + topic.name + " did not exist, and was created after this reader " +
                         "asked for it; allow_auto_create_topics=False prevents such requests");
}

io::Task<Status> Brokers::refresh_all() {
    return refresh_some(Lookup::all, {}, Instant::never());
}

io::Task<Status> Brokers::refresh_some(Lookup lookup, std::vector<std::string> topics,
                                       Instant deadline) {
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = lookup == Lookup::named_or_create;
    const bool all = lookup == Lookup::all;
    if (!all) {
        auto& requested = request.topics.emplace();
        for (auto& name : topics) requested.emplace_back().name = std::move(name);
    }
    const Instant limit = clock_->now() + request_time(deadline);
    Status status;
    // A connection may have been lost without notice. The second attempt uses another one.
    for (int attempt = 0; attempt < 2; ++attempt) {
        wire::MetadataRequest copy = request;
        auto response =
            co_await call_any<wire::MetadataResponse>(std::move(copy), request_time(limit));
        if (response.ok()) {
            apply(*response, all);
            co_return Status();
        }
        status = response.error();
        if (closed_ || clock_->now() >= limit) break;
        if (response.error().code != ErrorCode::network_exception) break;
    }
    co_return status;
}

void Brokers::apply(wire::MetadataResponse& response, bool all) {
    // Only a proxy can change the cluster behind an open connection.
    const std::string cluster_id = response.cluster_id.value_or("");
    if (enter_cluster(cluster_id) || !options_.home->id()) options_.home->set(cluster_id);
    if (!response.brokers.empty()) {
        std::map<BrokerId, io::Address> addresses;
        for (auto& broker : response.brokers) {
            if (broker.port <= 0 || broker.port > UINT16_MAX) continue;
            addresses[broker.node_id] = {std::move(broker.host),
                                         static_cast<std::uint16_t>(broker.port)};
        }
        addresses_ = std::move(addresses);
    }
    if (all) {
        // A deleted topic keeps its id, or the next refresh would take it for new and create it.
        std::set<std::string> listed;
        for (const auto& topic : response.topics) listed.insert(topic.name.value_or(""));
        for (auto& [name, topic] : topics_) {
            if (topic.error == ErrorCode::unknown_topic_or_partition || listed.contains(name))
                continue;
            topic.error = ErrorCode::unknown_topic_or_partition;
            topic.partitions.clear();
            ++changes_;
        }
    }
    for (auto& update : response.topics) {
        if (!update.name) continue;
        Topic& topic = topics_[*update.name];
        const Topic before = topic;
        update_topic(update, &topic);
        report_creation(topic);
        if (topic != before) ++changes_;
        if (topic.error != ErrorCode::none) continue;
        if (this->topic(before.id) == &topic) topics_by_id_.erase(before.id);
        topics_by_id_[topic.id] = &topic;
    }
}

Duration Brokers::request_time(Instant deadline) const {
    const Instant now = clock_->now();
    return std::min(now + options_.request_timeout, deadline) - now;
}

Duration Brokers::backoff(int failures) {
    return retry_backoff(options_.retry_backoff, options_.retry_backoff_max, failures, &random_);
}

Duration Brokers::short_backoff(int failures) {
    const Duration first = std::min(options_.retry_backoff, first_short_backoff);
    return retry_backoff(first, options_.retry_backoff_max, failures, &random_);
}

io::Task<bool> Brokers::wait_to_retry(int failures, Instant deadline) {
    const Duration pause = short_backoff(failures);
    const Instant next = clock_->now() + pause;
    // An attempt without time to succeed would replace the last error with a time-out.
    if (closed_ || next + std::min(pause, shortest_attempt) >= deadline) co_return false;
    co_await closing_.wait(clock_, next);
    co_return !closed_;
}

void Brokers::close() {
    closed_ = true;
    dialer_.close();
    closing_.notify_all();
    for (const auto& channel : opened_) {
        channel->fail(Error{ErrorCode::network_exception, "the client is closed"});
    }
}

io::Task<void> Brokers::stop() {
    close();
    co_await checks_.ended();
    for (std::size_t index = 0; index < opened_.size(); ++index) {
        const std::shared_ptr<Channel> channel = opened_[index];
        co_await channel->stop();
    }
    any_.reset();
    channels_.clear();
    opened_.clear();
}

}  // namespace pabal::client

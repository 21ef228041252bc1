#include <pybind11/stl.h>
#include <unistd.h>

#include "bindings/module.h"
#include "bindings/options.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/admin.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

struct Topic {
    std::string id;
    std::string name;
    bool internal = false;
    std::vector<std::tuple<int, int, int, std::vector<int>, std::vector<int>>> partitions;
};

std::vector<int> numbers(const std::vector<BrokerId>& ids) {
    std::vector<int> out;
    out.reserve(ids.size());
    for (const BrokerId id : ids) out.push_back(id.value());
    return out;
}

Topic topic(const client::TopicDescription& description) {
    Topic out{description.id.value().text(), description.name, description.internal, {}};
    for (const auto& partition : description.partitions) {
        out.partitions.emplace_back(partition.partition.value(), partition.leader.value(),
                                    partition.leader_epoch.value(), numbers(partition.replicas),
                                    numbers(partition.isr));
    }
    return out;
}

// Name, value and source; in a setting also read-only, sensitive and the synonyms.
using Synonym = std::tuple<std::string, std::optional<std::string>, int>;
using Setting =
    std::tuple<std::string, std::optional<std::string>, int, bool, bool, std::vector<Synonym>>;
// Partition, offset.
using Offsets = std::vector<std::pair<int, std::int64_t>>;
// Id, instance id, client id, host, assignment.
using Member = std::tuple<std::string, std::optional<std::string>, std::string, std::string,
                          std::vector<std::pair<std::string, int>>>;

// Topic, partition.
using Place = std::pair<std::string, int>;
// Member epoch, target assignment, whether the member uses the classic protocol.
using MemberTarget = std::tuple<int, std::vector<Place>, bool>;
// Topic, partition, error code, message.
using Outcome = std::tuple<std::string, int, int, std::string>;
// Listener, host, port.
using VoterEndpoints = std::vector<std::tuple<std::string, std::string, int>>;
// Id, directory id, log end offset, last fetch, last caught up, endpoints.
using Voter =
    std::tuple<int, std::string, std::int64_t, std::int64_t, std::int64_t, VoterEndpoints>;
// Name, lowest version, highest version.
using Feature = std::tuple<std::string, int, int>;
using Bodies = decltype(client::EncodedRequest::bodies);
using Replicas = std::vector<std::vector<int>>;
// Topic, partition, offset.
using NewOffsets = std::vector<std::tuple<std::string, int, std::int64_t>>;
// Topic, partition, start offset, leader epoch, lag.
using ShareOffset = std::tuple<std::string, int, std::int64_t, int, std::int64_t>;
// Why they are unknown, whether they are live, and runs: first and last offset, state and count.
using Deliveries = std::tuple<std::optional<std::string>, bool,
                              std::vector<std::tuple<std::int64_t, std::int64_t, int, int>>>;

std::vector<BrokerId> broker_ids(const std::vector<int>& numbers) {
    return {numbers.begin(), numbers.end()};
}

std::vector<std::vector<BrokerId>> broker_ids(const Replicas& replicas) {
    std::vector<std::vector<BrokerId>> out;
    for (const auto& numbers : replicas) out.push_back(broker_ids(numbers));
    return out;
}

std::optional<std::vector<client::NamedPartition>> named(
    const std::optional<std::vector<Place>>& places) {
    if (!places) return std::nullopt;
    std::vector<client::NamedPartition> out;
    for (const auto& [topic, partition] : *places)
        out.push_back({topic, PartitionIndex(partition)});
    return out;
}

std::vector<Outcome> outcomes(const std::vector<client::PartitionOutcome>& all) {
    std::vector<Outcome> out;
    for (const auto& one : all) {
        out.emplace_back(one.partition.topic, one.partition.partition.value(),
                         static_cast<int>(one.code),
                         one.message.empty() && one.code != ErrorCode::none
                             ? std::string(error_message(one.code))
                             : one.message);
    }
    return out;
}

std::vector<Voter> voters(const std::vector<client::QuorumReplica>& replicas) {
    std::vector<Voter> out;
    for (const auto& one : replicas) {
        VoterEndpoints endpoints;
        for (const auto& [listener, host, port] : one.endpoints)
            endpoints.emplace_back(listener, host, port);
        out.emplace_back(one.id.value(), one.directory.value().text(), one.log_end_offset.value(),
                         one.last_fetch, one.last_caught_up, std::move(endpoints));
    }
    return out;
}

DirectoryId directory_id(const std::string& text) {
    const auto id = Uuid::parse(text);
    if (!id)
        throw py::value_error(
            "a directory id must have 22 characters, as in 'MkU3OEVBNTcwNTJENDM2Qg', not '" + text +
            "'");
    return DirectoryId(*id);
}

std::vector<Feature> features(std::vector<client::FeatureVersions>&& versions) {
    std::vector<Feature> out;
    for (auto& one : versions) out.emplace_back(std::move(one.name), one.least, one.most);
    return out;
}

Offsets offsets(const std::vector<client::PartitionOffset>& found) {
    Offsets out;
    for (const auto& one : found) out.emplace_back(one.partition.value(), one.offset.value());
    return out;
}

std::vector<client::CommittedOffset> new_offsets(const NewOffsets& offsets) {
    std::vector<client::CommittedOffset> out;
    for (const auto& [topic, partition, offset] : offsets) {
        if (offset < 0)
            throw py::value_error("an offset is 0 or more, not " + std::to_string(offset));
        out.push_back({topic, PartitionIndex(partition), Offset(offset)});
    }
    return out;
}

std::vector<Place> places_of(const std::vector<client::NamedPartition>& partitions) {
    std::vector<Place> out;
    for (const auto& [topic, partition] : partitions) out.emplace_back(topic, partition.value());
    return out;
}

// Returns the items, after a RuntimeWarning for each broker whose answer is missing.
template <class Item>
std::vector<Item> warn_of_missing(client::Gathered<Item> gathered, const std::string& what) {
    constexpr int caller_of_admin = 2;
    for (const Error& error : gathered.missing) {
        const std::string text = "cannot list the " + what + " of " + error.message;
        if (PyErr_WarnEx(PyExc_RuntimeWarning, text.c_str(), caller_of_admin) != 0) {
            throw py::error_already_set();
        }
    }
    return std::move(gathered.items);
}

class Admin {
public:
    Admin(const std::string& bootstrap_servers, std::string client_id, double request_timeout,
          std::shared_ptr<rpc::Credentials> credentials)
        : pid_(getpid()),
          admin_(std::make_unique<embedded::Admin>(
              parse_bootstrap(bootstrap_servers),
              client::Admin::Options{std::move(client_id), duration(request_timeout),
                                     std::move(credentials), outages_})) {}
    ~Admin() { close(); }

    std::string create_topic(std::string name, int partitions, int replication_factor,
                             std::vector<std::pair<std::string, std::string>> configs,
                             double timeout, const Replicas& replicas, bool validate_only) {
        if (replication_factor < INT16_MIN || replication_factor > INT16_MAX) {
            throw py::value_error("the replication factor is out of range: " +
                                  std::to_string(replication_factor));
        }
        auto result =
            live().ask(&client::Admin::create_topic,
                       {std::move(name), partitions, static_cast<std::int16_t>(replication_factor),
                        std::move(configs), broker_ids(replicas), validate_only},
                       duration(timeout));
        return value_of(result).value().text();
    }
    void delete_topic(std::string name, double timeout) {
        auto result = live().ask(&client::Admin::delete_topic, std::move(name), duration(timeout));
        check(result);
    }
    Topic describe_topic(std::string name, double timeout) {
        auto result =
            live().ask(&client::Admin::describe_topic, std::move(name), duration(timeout));
        return topic(value_of(result));
    }
    // Returns for each partition its eligible leader replicas and its last known ones.
    std::vector<std::tuple<int, std::vector<int>, std::vector<int>>> eligible_leaders(
        std::string topic, double timeout) {
        auto result =
            live().ask(&client::Admin::eligible_leaders, std::move(topic), duration(timeout));
        std::vector<std::tuple<int, std::vector<int>, std::vector<int>>> leaders;
        for (const auto& one : value_of(result)) {
            leaders.emplace_back(one.partition.value(), numbers(one.eligible),
                                 numbers(one.last_known));
        }
        return leaders;
    }
    std::vector<std::pair<std::string, std::string>> list_topics(double timeout, bool internal) {
        auto result = live().ask(&client::Admin::list_topics, duration(timeout));
        std::vector<std::pair<std::string, std::string>> names;
        for (const auto& description : value_of(result)) {
            if (description.internal && !internal) continue;
            names.emplace_back(description.name, description.id.value().text());
        }
        return names;
    }
    // Returns all topics, including internal ones.
    std::vector<Topic> describe_topics(double timeout) {
        auto result = live().ask(&client::Admin::list_topics, duration(timeout));
        std::vector<Topic> topics;
        for (auto& description : value_of(result)) topics.push_back(topic(std::move(description)));
        return topics;
    }
    // Returns leader, leader epoch, high watermark, voters and observers.
    std::tuple<int, int, std::int64_t, std::vector<Voter>, std::vector<Voter>> quorum(
        double timeout) {
        auto result = live().ask(&client::Admin::describe_quorum, duration(timeout));
        const client::QuorumDescription description = value_of(result);
        return {description.leader.value(), description.leader_epoch.value(),
                description.high_watermark.value(), voters(description.voters),
                voters(description.observers)};
    }
    // An endpoint has listener, host and port.
    void add_raft_voter(int id, const std::string& directory,
                        const std::vector<std::tuple<std::string, std::string, int>>& endpoints,
                        double timeout) {
        std::vector<client::RaftEndpoint> raft_endpoints;
        for (const auto& [listener, host, port] : endpoints)
            raft_endpoints.push_back({listener, host, static_cast<std::uint16_t>(port)});
        auto result =
            live().ask(&client::Admin::add_raft_voter, BrokerId(id), directory_id(directory),
                       std::move(raft_endpoints), duration(timeout));
        check(result);
    }
    void remove_raft_voter(int id, const std::string& directory, double timeout) {
        auto result = live().ask(&client::Admin::remove_raft_voter, BrokerId(id),
                                 directory_id(directory), duration(timeout));
        check(result);
    }
    // Returns cluster id, controller id and brokers, each with id, host, port, rack and fenced
    // state.
    std::tuple<std::string, int,
               std::vector<std::tuple<int, std::string, int, std::optional<std::string>, bool>>>
    describe_cluster(bool fenced, double timeout) {
        auto result = live().ask(&client::Admin::describe_cluster, fenced, duration(timeout));
        client::ClusterDescription description = value_of(result);
        std::vector<std::tuple<int, std::string, int, std::optional<std::string>, bool>> brokers;
        for (auto& broker : description.brokers) {
            brokers.emplace_back(broker.id.value(), std::move(broker.host), broker.port,
                                 std::move(broker.rack), broker.fenced);
        }
        return {std::move(description.id), description.controller.value(), std::move(brokers)};
    }
    // Returns finalized features, supported features and the epoch.
    std::tuple<std::vector<Feature>, std::vector<Feature>, std::int64_t> describe_features(
        double timeout) {
        auto result = live().ask(&client::Admin::describe_features, duration(timeout));
        client::FeatureDescription description = value_of(result);
        return {features(std::move(description.finalized)),
                features(std::move(description.supported)), description.epoch};
    }
    // An update has name, level and upgrade type.
    void update_features(const std::vector<std::tuple<std::string, int, int>>& updates,
                         bool validate_only, double timeout) {
        std::vector<client::FeatureUpdate> requested;
        for (const auto& [name, level, type] : updates) {
            requested.push_back(
                {name, static_cast<std::int16_t>(level), static_cast<std::int8_t>(type)});
        }
        auto result = live().ask(&client::Admin::update_features, std::move(requested),
                                 validate_only, duration(timeout));
        check(result);
    }
    std::vector<Outcome> elect_leaders(bool unclean,
                                       const std::optional<std::vector<Place>>& partitions,
                                       double timeout) {
        auto result = live().ask(&client::Admin::elect_leaders, unclean, named(partitions),
                                 duration(timeout));
        return outcomes(value_of(result));
    }
    // A reassignment has topic, partition and replicas; None cancels an ongoing one.
    std::vector<Outcome> alter_reassignments(
        std::vector<std::tuple<std::string, int, std::optional<std::vector<int>>>> wanted,
        double timeout) {
        std::vector<client::Reassignment> requested;
        for (auto& [topic, partition, replicas] : wanted) {
            auto& one = requested.emplace_back();
            one.partition = {std::move(topic), PartitionIndex(partition)};
            if (replicas) one.replicas = broker_ids(*replicas);
        }
        auto result = live().ask(&client::Admin::alter_reassignments, std::move(requested),
                                 duration(timeout));
        return outcomes(value_of(result));
    }
    // Returns topic, partition, replicas, added replicas and removed replicas.
    std::vector<std::tuple<std::string, int, std::vector<int>, std::vector<int>, std::vector<int>>>
    list_reassignments(const std::optional<std::vector<Place>>& partitions, double timeout) {
        auto result =
            live().ask(&client::Admin::list_reassignments, named(partitions), duration(timeout));
        std::vector<
            std::tuple<std::string, int, std::vector<int>, std::vector<int>, std::vector<int>>>
            out;
        for (const auto& one : value_of(result)) {
            out.emplace_back(one.partition.topic, one.partition.partition.value(),
                             numbers(one.replicas), numbers(one.adding), numbers(one.removing));
        }
        return out;
    }
    // Returns for each log directory broker, path, error code, total and usable bytes of the
    // volume, and its replicas, each with topic, partition, bytes, offset lag and whether it is a
    // future replica.
    std::vector<
        std::tuple<int, std::string, int, std::int64_t, std::int64_t,
                   std::vector<std::tuple<std::string, int, std::int64_t, std::int64_t, bool>>>>
    describe_log_dirs(const std::optional<std::vector<int>>& brokers, double timeout) {
        std::optional<std::vector<BrokerId>> requested;
        if (brokers) requested = broker_ids(*brokers);
        auto result =
            live().ask(&client::Admin::describe_log_dirs, std::move(requested), duration(timeout));
        std::vector<
            std::tuple<int, std::string, int, std::int64_t, std::int64_t,
                       std::vector<std::tuple<std::string, int, std::int64_t, std::int64_t, bool>>>>
            out;
        for (auto& directory : warn_of_missing(value_of(result), "log directories")) {
            std::vector<std::tuple<std::string, int, std::int64_t, std::int64_t, bool>> replicas;
            for (auto& one : directory.replicas) {
                replicas.emplace_back(std::move(one.partition.topic),
                                      one.partition.partition.value(), one.bytes, one.offset_lag,
                                      one.is_future);
            }
            out.emplace_back(directory.broker.value(), std::move(directory.path),
                             static_cast<int>(directory.code), directory.total_bytes,
                             directory.usable_bytes, std::move(replicas));
        }
        return out;
    }
    void create_partitions(std::string topic, int count, double timeout, const Replicas& replicas) {
        auto result = live().ask(&client::Admin::create_partitions, std::move(topic), count,
                                 broker_ids(replicas), duration(timeout));
        check(result);
    }
    std::vector<Setting> describe_configs(int resource, std::string name, double timeout,
                                          std::vector<std::string> keys) {
        auto result = live().ask(&client::Admin::describe_some_configs,
                                 static_cast<client::ConfigResource>(resource), std::move(name),
                                 std::move(keys), duration(timeout));
        std::vector<Setting> settings;
        for (auto& config : value_of(result)) {
            std::vector<Synonym> synonyms;
            for (auto& synonym : config.synonyms) {
                synonyms.emplace_back(std::move(synonym.name), std::move(synonym.value),
                                      synonym.source);
            }
            settings.emplace_back(std::move(config.name), std::move(config.value), config.source,
                                  config.read_only, config.sensitive, std::move(synonyms));
        }
        return settings;
    }
    // A change has name, Kafka's number of the operation, and value.
    void alter_configs(
        int resource, std::string name,
        std::vector<std::tuple<std::string, int, std::optional<std::string>>> changes,
        double timeout, bool validate_only) {
        std::vector<client::ConfigChange> requested;
        for (auto& [key, operation, value] : changes) {
            requested.push_back({std::move(key), static_cast<client::ConfigOperation>(operation),
                                 std::move(value)});
        }
        auto result =
            live().ask(&client::Admin::alter_configs, static_cast<client::ConfigResource>(resource),
                       std::move(name), std::move(requested), validate_only, duration(timeout));
        check(result);
    }
    std::vector<std::string> list_config_resources(int resource, double timeout) {
        auto result = live().ask(&client::Admin::list_config_resources,
                                 static_cast<client::ConfigResource>(resource), duration(timeout));
        return value_of(result);
    }
    Offsets list_offsets(std::string topic, std::int64_t timestamp, double timeout,
                         const std::optional<std::vector<int>>& partitions) {
        std::optional<std::vector<PartitionIndex>> requested;
        if (partitions) requested.emplace(partitions->begin(), partitions->end());
        auto result = live().ask(&client::Admin::list_offsets, std::move(topic),
                                 std::move(requested), timestamp, duration(timeout));
        return offsets(value_of(result));
    }
    Offsets delete_records(std::string topic, const Offsets& before, double timeout) {
        std::vector<client::PartitionOffset> requested;
        for (const auto& [partition, offset] : before) {
            requested.push_back({PartitionIndex(partition), Offset(offset)});
        }
        auto result = live().ask(&client::Admin::delete_records, std::move(topic),
                                 std::move(requested), duration(timeout));
        return offsets(value_of(result));
    }
    std::vector<std::tuple<std::string, std::string, std::string, std::string>> list_groups(
        double timeout) {
        auto result = live().ask(&client::Admin::list_groups, duration(timeout));
        std::vector<std::tuple<std::string, std::string, std::string, std::string>> groups;
        for (auto& group : warn_of_missing(value_of(result), "groups")) {
            groups.emplace_back(std::move(group.id), std::move(group.type),
                                std::move(group.protocol_type), std::move(group.state));
        }
        return groups;
    }
    // Returns type, state, assignor, coordinator, epoch and members.
    std::tuple<std::string, std::string, std::string, int, int, std::vector<Member>> describe_group(
        std::string id, double timeout) {
        auto result = live().ask(&client::Admin::describe_group, std::move(id), duration(timeout));
        client::GroupDescription group = value_of(result);
        std::vector<Member> members;
        for (auto& member : group.members) {
            members.emplace_back(std::move(member.id), std::move(member.instance_id),
                                 std::move(member.client_id), std::move(member.host),
                                 places_of(member.assignment));
        }
        return {std::move(group.type),
                std::move(group.state),
                std::move(group.assignor),
                group.coordinator.value(),
                group.epoch,
                std::move(members)};
    }
    // Returns the epoch of a consumer group's target assignment, and the members by their ids.
    std::pair<int, std::map<std::string, MemberTarget>> target_assignment(std::string id,
                                                                          double timeout) {
        auto result = live().ask(&client::Admin::describe_group, std::move(id), duration(timeout));
        const client::GroupDescription group = value_of(result);
        std::map<std::string, MemberTarget> members;
        for (const auto& member : group.members) {
            members[member.id] = {member.epoch, places_of(member.target_assignment),
                                  member.uses_classic_protocol};
        }
        return {group.target_epoch, std::move(members)};
    }
    std::map<Place, int> committed_leader_epochs(std::string group, double timeout) {
        auto result =
            live().ask(&client::Admin::committed_offsets, std::move(group), duration(timeout));
        std::map<Place, int> epochs;
        for (const auto& offset : value_of(result)) {
            epochs[{offset.topic, offset.partition.value()}] = offset.leader_epoch.value();
        }
        return epochs;
    }
    std::vector<std::tuple<std::string, int, std::int64_t>> committed_offsets(std::string group,
                                                                              double timeout) {
        auto result =
            live().ask(&client::Admin::committed_offsets, std::move(group), duration(timeout));
        std::vector<std::tuple<std::string, int, std::int64_t>> committed;
        for (auto& offset : value_of(result)) {
            committed.emplace_back(std::move(offset.topic), offset.partition.value(),
                                   offset.offset.value());
        }
        return committed;
    }
    void commit_offsets(std::string group, const NewOffsets& offsets, double timeout) {
        auto result = live().ask(&client::Admin::commit_offsets, std::move(group),
                                 new_offsets(offsets), duration(timeout));
        check(result);
    }
    void delete_offsets(std::string group, std::string topic, const std::vector<int>& partitions,
                        double timeout) {
        std::vector<PartitionIndex> requested(partitions.begin(), partitions.end());
        auto result = live().ask(&client::Admin::delete_offsets, std::move(group), std::move(topic),
                                 std::move(requested), duration(timeout));
        check(result);
    }
    std::vector<ShareOffset> share_offsets(std::string group, double timeout) {
        auto result =
            live().ask(&client::Admin::share_offsets, std::move(group), duration(timeout));
        std::vector<ShareOffset> out;
        for (auto& [place, start, epoch, lag] : value_of(result)) {
            out.emplace_back(std::move(place.topic), place.partition.value(), start.value(),
                             epoch.value(), lag);
        }
        return out;
    }
    void alter_share_offsets(std::string group, const NewOffsets& offsets, double timeout) {
        auto result = live().ask(&client::Admin::alter_share_offsets, std::move(group),
                                 new_offsets(offsets), duration(timeout));
        check(result);
    }
    void delete_share_offsets(std::string group, std::string topic, double timeout) {
        auto result = live().ask(&client::Admin::delete_share_offsets, std::move(group),
                                 std::move(topic), duration(timeout));
        check(result);
    }
    std::vector<Deliveries> share_deliveries(std::string group,
                                             const std::vector<ShareOffset>& partitions,
                                             double timeout) {
        std::vector<client::ShareOffset> requested;
        for (const auto& [topic, index, start, epoch, lag] : partitions) {
            requested.push_back(
                {{topic, PartitionIndex(index)}, Offset(start), LeaderEpoch(epoch), lag});
        }
        auto result = live().ask(&client::Admin::share_deliveries, std::move(group),
                                 std::move(requested), duration(timeout));
        std::vector<Deliveries> out;
        for (const auto& one : value_of(result)) {
            auto& [failure, is_live, runs] = out.emplace_back();
            if (!one.ok()) {
                failure = one.error().message;
                continue;
            }
            is_live = one->is_live;
            for (const auto& [first, last, state, count] : one->runs)
                runs.emplace_back(first.value(), last.value(), state, count);
        }
        return out;
    }
    void delete_group(std::string id, double timeout) {
        auto result = live().ask(&client::Admin::delete_group, std::move(id), duration(timeout));
        check(result);
    }
    // Returns the version and the body of the response.
    py::tuple exchange(std::int16_t api, std::int16_t lowest_version, Bodies bodies,
                       std::string feature_name, std::string kafka_release, bool to_controller,
                       double timeout, int broker) {
        auto result =
            live().ask(&client::Admin::exchange,
                       {static_cast<wire::ApiKey>(api), lowest_version, std::move(bodies),
                        std::move(feature_name), std::move(kafka_release), BrokerId(broker)},
                       to_controller, duration(timeout));
        const client::EncodedResponse response = value_of(result);
        return py::make_tuple(response.version, py::bytes(response.body));
    }
    // A request has the arguments of `exchange` up to the release, and a broker. A result has an
    // error code, a version, and the body or the error's message.
    py::list exchange_each(const py::list& requests, double timeout) {
        std::vector<client::EncodedRequest> encoded;
        for (const py::handle request : requests) {
            const auto parts = request.cast<py::tuple>();
            encoded.push_back({static_cast<wire::ApiKey>(parts[0].cast<std::int16_t>()),
                               parts[1].cast<int>(), parts[2].cast<Bodies>(),
                               parts[3].cast<std::string>(), parts[4].cast<std::string>(),
                               BrokerId(parts[5].cast<int>())});
        }
        auto result =
            live().ask(&client::Admin::exchange_each, std::move(encoded), duration(timeout));
        py::list out;
        for (const auto& one : value_of(result)) {
            out.append(py::make_tuple(one.ok() ? 0 : static_cast<int>(one.error().code),
                                      one.ok() ? one->version : 0,
                                      py::bytes(one.ok() ? one->body : one.error().message)));
        }
        return out;
    }
    void close() {
        if (!admin_) return;
        if (pid_ != getpid()) {
            // Its thread exists only in the parent process, so it cannot be joined.
            static_cast<void>(admin_.release());
            return;
        }
        const Released released;
        admin_.reset();
    }

private:
    embedded::Admin& live() const {
        if (pid_ != getpid() || !admin_) {
            raise_unusable(
                admin_ ? "this client belongs to the parent process of a fork; create a new one"
                       : "the client is closed");
        }
        return *admin_;
    }
    // Returns the result of a call. Another thread may close the client meanwhile.
    template <class T>
    T answer(std::future<T>& future) {
        while (!wait_until_ready(future, 0)) {
            static_cast<void>(live());
            warn_of(outages_.get());
        }
        return future.get();
    }
    void check(std::future<Status>& future) {
        const Status status = answer(future);
        if (!status.ok()) raise(status.error());
    }
    template <class T>
    T value_of(std::future<Result<T>>& future) {
        Result<T> result = answer(future);
        if (!result.ok()) raise(result.error());
        return std::move(result).value();
    }

    pid_t pid_;
    std::shared_ptr<client::Outages> outages_ = std::make_shared<client::Outages>();
    std::unique_ptr<embedded::Admin> admin_;
};

void check_topic_pattern(const std::string& expression) {
    const Status status = embedded::check_topic_pattern(expression);
    if (!status.ok()) raise(status.error());
}

}  // namespace

void bind_admin(py::module_& module) {
    module.def("check_topic_pattern", &check_topic_pattern, py::arg("expression"));
    module.def("matches_topic_pattern", &embedded::matches_topic_pattern, py::arg("expression"),
               py::arg("topic"));
    py::class_<Topic>(module, "TopicDescription")
        .def_readonly("id", &Topic::id)
        .def_readonly("name", &Topic::name)
        .def_readonly("internal", &Topic::internal)
        .def_readonly("partitions", &Topic::partitions);
    const double patience = 30.0;
    const Replicas by_the_brokers;
    const std::optional<std::vector<Place>> all;
    py::class_<Admin>(module, "Admin")
        .def(py::init<const std::string&, std::string, double, std::shared_ptr<rpc::Credentials>>(),
             py::arg("bootstrap_servers"), py::arg("client_id") = "pabal-admin",
             py::arg("request_timeout") = patience, py::arg("credentials") = py::none())
        .def("create_topic", &Admin::create_topic, py::arg("name"), py::arg("partitions"),
             py::arg("replication_factor"), py::arg("configs"), py::arg("timeout"),
             py::arg("replicas") = by_the_brokers, py::arg("validate_only") = false)
        .def("delete_topic", &Admin::delete_topic, py::arg("name"), py::arg("timeout"))
        .def("eligible_leaders", &Admin::eligible_leaders, py::arg("topic"),
             py::arg("timeout") = patience)
        .def("describe_topic", &Admin::describe_topic, py::arg("name"),
             py::arg("timeout") = patience)
        .def("list_topics", &Admin::list_topics, py::arg("timeout") = patience,
             py::arg("internal") = false)
        .def("create_partitions", &Admin::create_partitions, py::arg("topic"), py::arg("count"),
             py::arg("timeout") = patience, py::arg("replicas") = by_the_brokers)
        .def("describe_configs", &Admin::describe_configs, py::arg("resource"), py::arg("name"),
             py::arg("timeout") = patience, py::arg("keys") = std::vector<std::string>())
        .def("alter_configs", &Admin::alter_configs, py::arg("resource"), py::arg("name"),
             py::arg("changes"), py::arg("timeout") = patience, py::arg("validate_only") = false)
        .def("list_config_resources", &Admin::list_config_resources, py::arg("resource"),
             py::arg("timeout") = patience)
        .def("list_offsets", &Admin::list_offsets, py::arg("topic"), py::arg("timestamp"),
             py::arg("timeout") = patience, py::arg("partitions") = py::none())
        .def("delete_records", &Admin::delete_records, py::arg("topic"), py::arg("before"),
             py::arg("timeout") = patience)
        .def("list_groups", &Admin::list_groups, py::arg("timeout") = patience)
        .def("describe_group", &Admin::describe_group, py::arg("id"), py::arg("timeout") = patience)
        .def("target_assignment", &Admin::target_assignment, py::arg("id"),
             py::arg("timeout") = patience)
        .def("committed_leader_epochs", &Admin::committed_leader_epochs, py::arg("group"),
             py::arg("timeout") = patience)
        .def("committed_offsets", &Admin::committed_offsets, py::arg("group"),
             py::arg("timeout") = patience)
        .def("commit_offsets", &Admin::commit_offsets, py::arg("group"), py::arg("offsets"),
             py::arg("timeout") = patience)
        .def("delete_offsets", &Admin::delete_offsets, py::arg("group"), py::arg("topic"),
             py::arg("partitions"), py::arg("timeout") = patience)
        .def("share_offsets", &Admin::share_offsets, py::arg("group"),
             py::arg("timeout") = patience)
        .def("alter_share_offsets", &Admin::alter_share_offsets, py::arg("group"),
             py::arg("offsets"), py::arg("timeout") = patience)
        .def("delete_share_offsets", &Admin::delete_share_offsets, py::arg("group"),
             py::arg("topic"), py::arg("timeout") = patience)
        .def("share_deliveries", &Admin::share_deliveries, py::arg("group"), py::arg("partitions"),
             py::arg("timeout") = patience)
        .def("delete_group", &Admin::delete_group, py::arg("id"), py::arg("timeout") = patience)
        .def("describe_topics", &Admin::describe_topics, py::arg("timeout") = patience)
        .def("quorum", &Admin::quorum, py::arg("timeout") = patience)
        .def("add_raft_voter", &Admin::add_raft_voter, py::arg("id"), py::arg("directory"),
             py::arg("endpoints"), py::arg("timeout") = patience)
        .def("remove_raft_voter", &Admin::remove_raft_voter, py::arg("id"), py::arg("directory"),
             py::arg("timeout") = patience)
        .def("describe_cluster", &Admin::describe_cluster, py::arg("fenced") = false,
             py::arg("timeout") = patience)
        .def("describe_features", &Admin::describe_features, py::arg("timeout") = patience)
        .def("update_features", &Admin::update_features, py::arg("updates"),
             py::arg("validate_only") = false, py::arg("timeout") = patience)
        .def("elect_leaders", &Admin::elect_leaders, py::arg("unclean") = false,
             py::arg("partitions") = all, py::arg("timeout") = patience)
        .def("alter_reassignments", &Admin::alter_reassignments, py::arg("reassignments"),
             py::arg("timeout") = patience)
        .def("list_reassignments", &Admin::list_reassignments, py::arg("partitions") = all,
             py::arg("timeout") = patience)
        .def("describe_log_dirs", &Admin::describe_log_dirs, py::arg("brokers") = py::none(),
             py::arg("timeout") = patience)
        .def("exchange", &Admin::exchange)
        .def("exchange_each", &Admin::exchange_each)
        .def("close", &Admin::close);
}

}  // namespace pabal::bindings

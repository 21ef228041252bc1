// Metadata: returns the brokers, as this listener's clients reach them, and topics.
//
// 0     an empty list means all topics; a partition with an unreachable replica carries an error
// 1     null means all topics, an empty list none; rack, controller, internal topics
// 2     cluster id · 4 whether unknown topics are created · 5 offline replicas (KIP-112)
// 6     LISTENER_NOT_FOUND instead of LEADER_NOT_AVAILABLE · 7 leader epochs (KIP-320)
// 8     authorized operations (KIP-430), those of the cluster up to 10 (KIP-700)
// 10    topic ids in responses (KIP-516) · 12 and in requests · 13 a top-level error (KIP-1102)
//
// Differences from Kafka, unless pabal.shortcuts.enable is false:
// - Kafka returns UNKNOWN_TOPIC_OR_PARTITION while it creates a missing topic, and the client has
//   to retry. Here the response waits up to a second for the new topic.
// - A client that has just lost a leader asks for the new one at once. If the response still named
//   the old leader, the client would retry only seconds later. Therefore, if this broker has lost
//   its connection to that leader too, the response waits up to 250 ms for the election.
// - Responses to librdkafka list a lost broker for ten more seconds (broker/lost_brokers.h).
// - A broker that may have been replaced sends its clients to the others (broker/cluster_view.h).
#include <algorithm>
#include <set>
#include <string>

#include "base/probe.h"
#include "broker/access.h"
#include "broker/cluster_view.h"
#include "broker/dispatch.h"
#include "broker/lost_brokers.h"
#include "broker/topic_creation.h"
#include "controller/topic_name.h"
#include "io/gate.h"
#include "metadata/broker_config.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/partitions.h"
#include "runtime/replicas/fetchers.h"
#include "wire/metadata.h"

namespace pabal::broker {
namespace {

using Topic = wire::MetadataResponse::MetadataResponseTopic;
using Partition = wire::MetadataResponse::MetadataResponsePartition;

Topic describe(const metadata::TopicImage& topic, const ClusterView& view, int version) {
    Topic described;
    described.name = topic.name;
    described.topic_id = topic.id;
    described.is_internal = is_internal_topic(topic.name);
    described.partitions.reserve(topic.partitions.size());
    for (std::size_t index = 0; index < topic.partitions.size(); ++index) {
        const metadata::PartitionImage& image = topic.partitions[index];
        Partition partition;
        partition.partition_index = PartitionIndex(static_cast<std::int32_t>(index));
        partition.leader_id = view.reachable_leader(image);
        partition.leader_epoch = image.leader_epoch;
        partition.replica_nodes = image.replicas;
        partition.isr_nodes = image.isr;
        partition.offline_replicas = view.offline_replicas(image);
        if (version == 0) {
            auto unreachable = [&](BrokerId id) { return view.reachable(id) == nullptr; };
            std::erase_if(partition.replica_nodes, unreachable);
            std::erase_if(partition.isr_nodes, unreachable);
            if (partition.replica_nodes.size() < image.replicas.size() ||
                partition.isr_nodes.size() < image.isr.size())
                partition.error_code = ErrorCode::replica_not_available;
        }
        if (partition.leader_id == no_broker) {
            partition.error_code =
                version < 6 ? ErrorCode::leader_not_available : view.leader_error(image);
        }
        described.partitions.push_back(std::move(partition));
    }
    return described;
}

Topic failed_topic(std::optional<std::string> name, TopicId id, ErrorCode error) {
    Topic topic;
    topic.error_code = error;
    topic.is_internal = name && is_internal_topic(*name);
    topic.name = std::move(name);
    topic.topic_id = id;
    return topic;
}

// Moves the topics that the client may not see, or may not create if `creates`, out of `names`.
std::vector<Topic> take_unauthorized(const Access& access, bool creates,
                                     std::vector<std::string>* names) {
    std::vector<Topic> unauthorized;
    const bool checks_creation =
        creates &&
        !access.allows(AclOperation::create, AclResource::cluster, cluster_resource_name);
    std::erase_if(*names, [&](const std::string& name) {
        Status allowed = access.check(AclResource::topic, name);
        if (allowed.ok() && checks_creation && !access.image().topic(name))
            allowed = access.check(AclOperation::create, AclResource::topic, name);
        if (!allowed.ok())
            unauthorized.push_back(failed_topic(name, TopicId(), allowed.error().code));
        return !allowed.ok();
    });
    return unauthorized;
}

// The longest wait for the election of new leaders.
constexpr Duration max_election_wait = Duration::milliseconds(250);
// The client may have noticed the loss of a leader slightly earlier than this broker.
constexpr Duration detection_delay = Duration::milliseconds(2);

// Returns whether a partition of `topic` has lost its leader and another replica can be elected.
bool awaits_leader(const metadata::TopicImage* topic, const std::set<BrokerId>& lost) {
    return topic && std::any_of(topic->partitions.begin(), topic->partitions.end(),
                                [&](const metadata::PartitionImage& partition) {
                                    return lost.contains(partition.leader) &&
                                           partition.isr.size() > 1;
                                });
}

// Waits until the partitions of these topics have new leaders, if their leaders were just lost.
io::Task<void> await_new_leaders(Context* context, const std::vector<std::string>* names,
                                 const std::vector<TopicId>* ids) {
    io::Sleep pause(context->clock, context->clock.now() + detection_delay);
    co_await pause;
    const Instant deadline = context->clock.now() + max_election_wait;
    while (context->clock.now() < deadline) {
        std::set<BrokerId> lost;
        const auto add_lost = [&lost, deadline](Context* there) {
            lost.merge(there->fetchers->lost_leaders(deadline + Duration::milliseconds(-500)));
        };
        for (io::ShardId shard = 0; shard < context->siblings.count(); ++shard)
            co_await context->siblings.call(shard, add_lost);
        if (lost.empty()) break;
        auto image = context->image();
        const bool some = std::any_of(names->begin(), names->end(),
                                      [&](const std::string& name) {
                                          return awaits_leader(image->topic(name).get(), lost);
                                      }) ||
                          std::any_of(ids->begin(), ids->end(), [&](const TopicId& id) {
                              return awaits_leader(image->topic(id).get(), lost);
                          });
        // During shutdown, the metadata no longer changes.
        if (!some || context->link->is_stopped()) break;
        image.reset();
        REACHED("metadata-waits-for-the-next-leader");
        co_await context->link->next_change(deadline);
    }
}

}  // namespace

io::Task<wire::MetadataResponse> handle_metadata(Context* context, RequestContext* request,
                                                 wire::MetadataRequest message) {
    const Access access(context, request);
    int version = request->version;
    bool all_topics = !message.topics || (version == 0 && message.topics->empty());
    wire::MetadataResponse response;

    std::vector<std::string> names;
    std::vector<TopicId> ids;
    bool invalid = false;
    if (!all_topics) {
        std::set<std::string_view> names_seen;
        std::set<TopicId> ids_seen;
        for (const auto& topic : *message.topics) {
            invalid =
                invalid || (version < 12 && (!topic.name || !topic.topic_id.value().is_zero()));
            if (!topic.topic_id.value().is_zero()) {
                if (ids_seen.insert(topic.topic_id).second) ids.push_back(topic.topic_id);
            } else if (topic.name && names_seen.insert(*topic.name).second) {
                names.push_back(*topic.name);
            }
        }
    }
    if (invalid) {
        // Versions 10 and 11 have fields for topic ids and null names, but may not use them.
        for (auto& topic : *message.topics) {
            response.topics.push_back(failed_topic(std::move(topic.name).value_or(""),
                                                   topic.topic_id, ErrorCode::invalid_request));
        }
        request->failed(ErrorCode::invalid_request);
        co_return response;
    }
    // If a topic is identified by id, names are ignored.
    if (!ids.empty()) names.clear();

    const bool creates = !names.empty() && message.allow_auto_topic_creation &&
                         context->config.boolean("auto.create.topics.enable");
    std::vector<Topic> unauthorized = take_unauthorized(access, creates, &names);
    const bool takes_shortcuts = context->takes_shortcuts();
    std::set<std::string> withheld;  // New topics, which only the next response lists.
    std::map<std::string, Error> refused;
    if (creates) {
        std::vector<std::string> missing;
        auto image = context->image();
        for (const std::string& name : names) {
            if (!image->topic(name) && controller::check_topic_name(name).ok())
                missing.push_back(name);
        }
        image.reset();
        if (!takes_shortcuts) withheld.insert(missing.begin(), missing.end());
        if (!missing.empty()) {
            Instant deadline = context->clock.now() + Duration::seconds(1);
            refused =
                co_await context->topic_creation->create(std::move(missing), request, deadline);
        }
    }

    const bool named = !names.empty() || !ids.empty();
    if (takes_shortcuts && named && context->fetchers && context->link &&
        context->image()->brokers().size() > 1)
        co_await await_new_leaders(context, &names, &ids);
    auto image = context->image();
    ClusterView view(*image, context, request);
    for (const metadata::BrokerImage* broker : view.reachable_brokers()) {
        const metadata::Endpoint* endpoint = view.reachable(broker->id);
        response.brokers.push_back({broker->id, endpoint->host, endpoint->port, broker->rack});
    }
    response.cluster_id = context->cluster_id;
    response.controller_id = view.any_broker(&context->random);
    if (all_topics) {
        response.topics.reserve(image->topic_count());
        for (const auto& [name, id] : image->topic_ids()) {
            if (access.allows(AclResource::topic, name))
                response.topics.push_back(describe(*image->topic(id), view, version));
        }
    }
    for (const TopicId& id : ids) {
        auto topic = image->topic(id);
        if (topic && !access.check(AclResource::topic, topic->name).ok()) {
            unauthorized.push_back(
                failed_topic(std::nullopt, id, ErrorCode::topic_authorization_failed));
        } else if (topic) {
            response.topics.push_back(describe(*topic, view, version));
        } else {
            response.topics.push_back(failed_topic(std::nullopt, id, ErrorCode::unknown_topic_id));
        }
    }
    for (const std::string& name : names) {
        auto topic = image->topic(name);
        if (topic && !withheld.contains(name)) {
            response.topics.push_back(describe(*topic, view, version));
            continue;
        }
        ErrorCode error = ErrorCode::unknown_topic_or_partition;
        auto refusal = refused.find(name);
        if (!controller::check_topic_name(name).ok()) {
            error = ErrorCode::invalid_topic_exception;
        } else if (refusal != refused.end() &&
                   refusal->second.code == ErrorCode::invalid_topic_exception) {
            error = refusal->second.code;  // The name collides with that of another topic.
        }
        response.topics.push_back(failed_topic(name, TopicId(), error));
        request->failed(error);
        // Other brokers may know the topic.
        request->is_last |= !context->partitions.successors().empty();
    }
    // Requests for all topics, such as those of admin tools, get the accurate list of brokers.
    if (takes_shortcuts && !all_topics && context->lost_brokers)
        context->lost_brokers->add_to(&response, *image, *request->peer);
    if (version >= 8 && message.include_topic_authorized_operations) {
        for (Topic& topic : response.topics) {
            if (topic.name)
                topic.topic_authorized_operations =
                    access.operations(AclResource::topic, *topic.name);
        }
    }
    if (version >= 8 && version <= 10 && message.include_cluster_authorized_operations)
        response.cluster_authorized_operations =
            access.operations(AclResource::cluster, cluster_resource_name);
    for (Topic& topic : unauthorized) {
        request->failed(topic.error_code);
        response.topics.push_back(std::move(topic));
    }
    co_return response;
}

}  // namespace pabal::broker

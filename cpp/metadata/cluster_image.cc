#include "metadata/cluster_image.h"

#include <algorithm>

#include "metadata/cluster_delta.h"
#include "metadata/record.h"
#include "metadata/security_records.h"
#include "metadata/unshare.h"

namespace pabal::metadata {
namespace {

const ConfigMap no_config;
// Bounds the memory that a wrong partition number can take.
constexpr std::int64_t most_skipped_partitions = 100'000;

Error contradiction(std::string what) {
    return {ErrorCode::corrupt_message, "the metadata log contradicts itself: " + std::move(what)};
}

std::string describe(const TopicId& topic, PartitionIndex partition) {
    return "partition " + std::to_string(partition.value()) + " of topic " + topic.value().text();
}

template <class Endpoints>
std::vector<Endpoint> endpoints_of(const Endpoints& endpoints) {
    std::vector<Endpoint> result;
    for (const auto& endpoint : endpoints)
        result.push_back({endpoint.name, endpoint.host, endpoint.port, endpoint.security_protocol});
    return result;
}

template <class Features>
std::map<std::string, VersionRange> features_of(const Features& features) {
    std::map<std::string, VersionRange> result;
    for (const auto& feature : features)
        result[feature.name] = {feature.min_supported_version, feature.max_supported_version};
    return result;
}

}  // namespace

const Endpoint* BrokerImage::endpoint(std::string_view listener) const {
    for (const Endpoint& candidate : endpoints)
        if (candidate.name == listener) return &candidate;
    return nullptr;
}

bool DelegationToken::is_renewable_by(std::string_view principal) const {
    return principal == owner ||
           std::find(renewers.begin(), renewers.end(), principal) != renewers.end();
}

// Applies records, with one function per type.
struct Replay {
    ClusterImage& image;
    ClusterDelta* delta;

    Status operator()(const wire::TopicRecord& record) {
        if (image.topic_ids_.contains(record.name))
            return contradiction("topic '" + record.name + "' is created twice");
        if (image.topics_.contains(record.topic_id))
            return contradiction("two topics have the id " + record.topic_id.value().text());
        auto topic = std::make_shared<TopicImage>();
        topic->id = record.topic_id;
        topic->name = record.name;
        image.topic_ids_.insert_or_assign(record.name, record.topic_id);
        image.topics_.insert_or_assign(record.topic_id, std::move(topic));
        if (delta) delta->topics[record.topic_id].deleted = false;  // It may be undeleted.
        return {};
    }

    Status operator()(const wire::PartitionRecord& record) {
        const TopicImage* existing = peek(record.topic_id);
        if (!existing)
            return contradiction(describe(record.topic_id, record.partition_id) +
                                 " is created, but there is no such topic");
        const auto index = static_cast<std::int64_t>(record.partition_id.value());
        const auto count = static_cast<std::int64_t>(existing->partitions.size());
        if (index < 0 || index > count + most_skipped_partitions)
            return contradiction(describe(record.topic_id, record.partition_id) +
                                 " is created, but the topic has " + std::to_string(count) +
                                 " partitions so far");
        PartitionImage partition;
        partition.replicas = record.replicas;
        partition.directories = record.directories;
        // Before KIP-858, records had no directories.
        if (partition.directories.empty()) partition.directories.resize(record.replicas.size());
        if (partition.directories.size() != partition.replicas.size() || record.replicas.empty())
            return contradiction(describe(record.topic_id, record.partition_id) +
                                 " does not have one directory for each of its replicas");
        partition.isr = record.isr;
        partition.removing = record.removing_replicas;
        partition.adding = record.adding_replicas;
        if (record.eligible_leader_replicas)
            partition.eligible_leader_replicas = *record.eligible_leader_replicas;
        if (record.last_known_elr) partition.last_known_elr = *record.last_known_elr;
        partition.leader = record.leader;
        partition.leader_recovering = record.leader_recovery_state != 0;
        partition.leader_epoch = record.leader_epoch;
        partition.partition_epoch = record.partition_epoch;
        partition.formerly_eligible = record.formerly_eligible;
        partition.unclean_epoch = record.unclean_epoch;
        note(record.topic_id, record.partition_id);
        TopicImage* topic = image.edit_topic(record.topic_id);
        // A migration from ZooKeeper writes a topic's partitions in any order, in one batch. Copies
        // stand in for those that are still to come.
        if (index >= count) {
            topic->partitions.resize(static_cast<std::size_t>(index) + 1, partition);
            image.partition_count_ += static_cast<std::size_t>(index + 1 - count);
        }
        topic->partitions[static_cast<std::size_t>(index)] = std::move(partition);
        return {};
    }

    Status operator()(const wire::PartitionChangeRecord& record) {
        const TopicImage* existing = peek(record.topic_id);
        if (!existing || !existing->partition(record.partition_id))
            return contradiction(describe(record.topic_id, record.partition_id) +
                                 " changes, but it does not exist");
        note(record.topic_id, record.partition_id);
        TopicImage* topic = image.edit_topic(record.topic_id);
        PartitionImage& partition =
            topic->partitions[static_cast<std::size_t>(record.partition_id.value())];
        if (record.isr) partition.isr = *record.isr;
        if (record.replicas) partition.replicas = *record.replicas;
        if (record.directories) partition.directories = *record.directories;
        if (!record.directories || record.directories->empty())
            partition.directories.resize(partition.replicas.size());
        if (partition.directories.size() != partition.replicas.size() || partition.replicas.empty())
            return contradiction(describe(record.topic_id, record.partition_id) +
                                 " does not have one directory for each of its replicas");
        if (record.removing_replicas) partition.removing = *record.removing_replicas;
        if (record.adding_replicas) partition.adding = *record.adding_replicas;
        if (record.eligible_leader_replicas)
            partition.eligible_leader_replicas = *record.eligible_leader_replicas;
        if (record.last_known_elr) partition.last_known_elr = *record.last_known_elr;
        if (record.leader_recovery_state >= 0)
            partition.leader_recovering = record.leader_recovery_state != 0;
        // -2 means no change. Any other leader starts a new leader epoch, even if it is the same
        // broker.
        if (record.leader.value() != -2) {
            partition.leader = record.leader;
            ++partition.leader_epoch;
            if (record.leader_recovery_state > 0) partition.unclean_epoch = partition.leader_epoch;
        }
        partition.formerly_eligible = record.formerly_eligible;
        ++partition.partition_epoch;
        return {};
    }

    Status operator()(const wire::RemoveTopicRecord& record) {
        std::shared_ptr<TopicImage>* slot = image.topics_.edit(record.topic_id);
        if (!slot)
            return contradiction("topic " + record.topic_id.value().text() +
                                 " is deleted, but it does not exist");
        std::shared_ptr<TopicImage> topic = *slot;
        if (delta) {
            delta->removed_topics.insert(record.topic_id);
            auto found = delta->topics.find(record.topic_id);
            if (found != delta->topics.end() && !found->second.before) {
                delta->topics.erase(found);
            } else {
                TopicDelta& change = delta->topics[record.topic_id];
                if (!change.before) change.before = topic;
                change.deleted = true;
                change.partitions.clear();
            }
        }
        image.partition_count_ -= topic->partitions.size();
        image.topic_ids_.erase(topic->name);
        image.topics_.erase(record.topic_id);
        const ConfigResource resource{ResourceType::topic, topic->name};
        if (image.configs_.erase(resource) && delta) delta->configs.insert(resource);
        return {};
    }

    Status operator()(const wire::ConfigRecord& record) {
        const ConfigResource resource{static_cast<ResourceType>(record.resource_type),
                                      record.resource_name};
        ConfigMap* settings = image.configs_.edit(resource);
        if (record.value) {
            if (!settings) {
                image.configs_.insert_or_assign(resource, ConfigMap{});
                settings = image.configs_.edit(resource);
            }
            (*settings)[record.name] = *record.value;
        } else if (settings) {
            settings->erase(record.name);
            if (settings->empty()) image.configs_.erase(resource);
        }
        if (delta) delta->configs.insert(resource);
        return {};
    }

    Status operator()(const wire::RegisterBrokerRecord& record) {
        BrokerImage broker;
        broker.id = record.broker_id;
        broker.epoch = record.broker_epoch;
        broker.incarnation = record.incarnation_id;
        broker.endpoints = endpoints_of(record.end_points);
        broker.features = features_of(record.features);
        broker.rack = record.rack;
        broker.fenced = record.fenced;
        broker.in_controlled_shutdown = record.in_controlled_shutdown;
        broker.directories = record.log_dirs;
        broker.cordoned_directories = record.cordoned_log_dirs;
        image.brokers_.insert_or_assign(record.broker_id, std::move(broker));
        if (delta) delta->brokers.insert(record.broker_id);
        return {};
    }

    Status operator()(const wire::UnregisterBrokerRecord& record) {
        if (auto existing = broker(record.broker_id, record.broker_epoch); !existing.ok())
            return existing.error();
        image.brokers_.erase(record.broker_id);
        if (delta) delta->brokers.insert(record.broker_id);
        return {};
    }

    Status operator()(const wire::BrokerRegistrationChangeRecord& record) {
        PABAL_TRY_ASSIGN(BrokerImage * changed, broker(record.broker_id, record.broker_epoch));
        if (record.fenced != 0) changed->fenced = record.fenced > 0;
        if (record.in_controlled_shutdown != 0)
            changed->in_controlled_shutdown = record.in_controlled_shutdown > 0;
        if (!record.log_dirs.empty()) changed->directories = record.log_dirs;
        if (record.cordoned_log_dirs) changed->cordoned_directories = record.cordoned_log_dirs;
        return {};
    }

    Status operator()(const wire::FenceBrokerRecord& record) {
        PABAL_TRY_ASSIGN(BrokerImage * changed, broker(record.id, record.epoch));
        changed->fenced = true;
        return {};
    }

    Status operator()(const wire::UnfenceBrokerRecord& record) {
        PABAL_TRY_ASSIGN(BrokerImage * changed, broker(record.id, record.epoch));
        changed->fenced = false;
        return {};
    }

    Status operator()(const wire::RegisterControllerRecord& record) {
        ControllerImage controller;
        controller.id = record.controller_id;
        controller.incarnation = record.incarnation_id;
        controller.zk_migration_ready = record.zk_migration_ready;
        controller.endpoints = endpoints_of(record.end_points);
        controller.features = features_of(record.features);
        image.controllers_.insert_or_assign(record.controller_id, std::move(controller));
        if (delta) delta->controllers.insert(record.controller_id);
        return {};
    }

    Status operator()(const wire::UnregisterControllerRecord& record) {
        image.controllers_.erase(record.controller_id);
        if (delta) delta->controllers.insert(record.controller_id);
        return {};
    }

    Status operator()(const wire::FeatureLevelRecord& record) {
        if (record.name == "metadata.version" && (record.feature_level < lowest_metadata_version ||
                                                  record.feature_level > highest_metadata_version))
            return Error{
                ErrorCode::unsupported_version,
                "the cluster has metadata.version " + std::to_string(record.feature_level) +
                    "; this version of pabal supports " + std::to_string(lowest_metadata_version) +
                    " to " + std::to_string(highest_metadata_version)};
        if (record.feature_level == 0) {
            if (auto found = image.features_.find(record.name); found != image.features_.end())
                image.features_.erase(found);
        } else {
            image.features_[record.name] = record.feature_level;
        }
        if (delta) delta->features.insert(record.name);
        return {};
    }

    Status operator()(const wire::ProducerIdsRecord& record) {
        image.next_producer_id_ = record.next_producer_id;
        if (delta) delta->producer_ids = true;
        return {};
    }

    Status operator()(const wire::ClearElrRecord& record) {
        std::vector<TopicId> cleared;
        if (record.topic_name.empty()) {
            for (const auto& [name, id] : image.topic_ids_) cleared.push_back(id);
        } else {
            const TopicId* id = image.topic_ids_.find(record.topic_name);
            if (!id)
                return contradiction("topic '" + record.topic_name +
                                     "' changes, but it does not exist");
            cleared.push_back(*id);
        }
        for (const TopicId& id : cleared) {
            const TopicImage* topic = peek(id);
            for (std::size_t i = 0; i < topic->partitions.size(); ++i) {
                if (topic->partitions[i].eligible_leader_replicas.empty() &&
                    topic->partitions[i].last_known_elr.empty() &&
                    topic->partitions[i].formerly_eligible.empty())
                    continue;
                note(id, PartitionIndex(static_cast<std::int32_t>(i)));
                TopicImage* edited = image.edit_topic(id);
                PartitionImage& partition = edited->partitions[i];
                // Each node counts the epoch for itself, so this must be exactly Kafka's condition.
                if (!partition.eligible_leader_replicas.empty() ||
                    !partition.last_known_elr.empty())
                    ++partition.partition_epoch;
                partition.eligible_leader_replicas.clear();
                partition.last_known_elr.clear();
                partition.formerly_eligible.clear();
                topic = edited;
            }
        }
        return {};
    }

    Status operator()(const wire::AccessControlEntryRecord& record) {
        image.acls_.add(record.id, acl_of(record));
        return security_changed();
    }

    Status operator()(const wire::RemoveAccessControlEntryRecord& record) {
        image.acls_.remove(record.id);
        return security_changed();
    }

    Status operator()(const wire::UserScramCredentialRecord& record) {
        if (!image.scram_users_.contains(record.name))
            image.scram_users_.insert_or_assign(record.name, {});
        ScramCredentials& credentials = *image.scram_users_.edit(record.name);
        credentials[security::ScramMechanism{record.mechanism}] = {
            std::string(record.salt.text()), std::string(record.stored_key.text()),
            std::string(record.server_key.text()), record.iterations};
        return security_changed();
    }

    Status operator()(const wire::RemoveUserScramCredentialRecord& record) {
        if (ScramCredentials* credentials = image.scram_users_.edit(record.name)) {
            credentials->erase(security::ScramMechanism{record.mechanism});
            if (credentials->empty()) image.scram_users_.erase(record.name);
        }
        return security_changed();
    }

    Status operator()(const wire::DelegationTokenRecord& record) {
        DelegationToken token;
        token.id = record.token_id;
        token.owner = record.owner;
        token.requester = record.requester;
        token.renewers = record.renewers;
        token.issued = WallTime{record.issue_timestamp};
        token.expires = WallTime{record.expiration_timestamp};
        token.latest_expiry = WallTime{record.max_timestamp};
        image.tokens_.insert_or_assign(record.token_id, std::move(token));
        return security_changed();
    }

    Status operator()(const wire::RemoveDelegationTokenRecord& record) {
        image.tokens_.erase(record.token_id);
        return security_changed();
    }

    Status operator()(const wire::ClientQuotaRecord& record) {
        QuotaEntity entity;
        for (const auto& [type, name] : record.entity) {
            const QuotaEntity::Part part = QuotaEntity::part(type);
            if (!part)
                return Error{ErrorCode::unsupported_version,
                             "a quota has the entity type '" + type +
                                 "', which this version of pabal does not know"};
            entity.*part = name.value_or("");
        }
        image.quotas_.set(entity, record.key,
                          record.remove ? std::nullopt : std::optional(record.value));
        return security_changed();
    }

    Status operator()(const wire::NoOpRecord&) { return {}; }
    Status operator()(const wire::ZkMigrationStateRecord&) { return {}; }
    // ImageLoader resolves transactions before records reach an image (see image_loader.h).
    Status operator()(const wire::BeginTransactionRecord&) { return {}; }
    Status operator()(const wire::EndTransactionRecord&) { return {}; }
    Status operator()(const wire::AbortTransactionRecord&) { return {}; }

private:
    const TopicImage* peek(const TopicId& id) const {
        const std::shared_ptr<TopicImage>* topic = image.topics_.find(id);
        return topic ? topic->get() : nullptr;
    }
    // Adds the partition to the delta. Must be called before the partition changes.
    void note(const TopicId& id, PartitionIndex partition) {
        if (!delta) return;
        auto [entry, fresh] = delta->topics.try_emplace(id);
        if (fresh) entry->second.before = *image.topics_.find(id);
        entry->second.partitions.insert(partition);
    }
    Result<BrokerImage*> broker(BrokerId id, BrokerEpoch epoch) {
        BrokerImage* existing = image.brokers_.edit(id);
        if (!existing)
            return contradiction("broker " + std::to_string(id.value()) +
                                 " changes, but it is not registered");
        if (existing->epoch != epoch)
            return contradiction("broker " + std::to_string(id.value()) + " changes in its epoch " +
                                 std::to_string(epoch.value()) +
                                 ", but it is registered with epoch " +
                                 std::to_string(existing->epoch.value()));
        if (delta) delta->brokers.insert(id);
        return existing;
    }
    Status security_changed() {
        if (delta) delta->security = true;
        return {};
    }
};

Status ClusterImage::replay(const Record& record, ClusterDelta* delta) {
    Replay replay{*this, delta};
    return std::visit(replay, record.content);
}

void ClusterImage::advance(Offset offset, LeaderEpoch epoch, WallTime timestamp) {
    offset_ = offset;
    epoch_ = epoch;
    timestamp_ = timestamp;
}

TopicImage* ClusterImage::edit_topic(const TopicId& id) {
    std::shared_ptr<TopicImage>* slot = topics_.edit(id);
    return slot ? &unshare(*slot) : nullptr;
}

std::shared_ptr<const TopicImage> ClusterImage::topic(std::string_view name) const {
    const TopicId* id = topic_ids_.find(name);
    return id ? topic(*id) : nullptr;
}

std::shared_ptr<const TopicImage> ClusterImage::topic(const TopicId& id) const {
    const std::shared_ptr<TopicImage>* topic = topics_.find(id);
    return topic ? *topic : nullptr;
}

const PartitionImage* ClusterImage::partition(const TopicPartition& partition) const {
    const std::shared_ptr<TopicImage>* topic = topics_.find(partition.topic);
    return topic ? (*topic)->partition(partition.partition) : nullptr;
}

std::vector<std::shared_ptr<const TopicImage>> ClusterImage::topics() const {
    std::vector<std::shared_ptr<const TopicImage>> result;
    result.reserve(topic_ids_.size());
    for (const auto& [name, id] : topic_ids_) result.push_back(*topics_.find(id));
    return result;
}

const ConfigMap& ClusterImage::config(ResourceType type, std::string_view name) const {
    const ConfigMap* found = configs_.find(ConfigResource{type, std::string(name)});
    return found ? *found : no_config;
}

const security::ScramCredential* ClusterImage::scram_credential(
    std::string_view user, security::ScramMechanism mechanism) const {
    const ScramCredentials* credentials = scram_users_.find(user);
    if (!credentials) return nullptr;
    const auto found = credentials->find(mechanism);
    return found == credentials->end() ? nullptr : &found->second;
}

std::int16_t ClusterImage::feature(std::string_view name) const {
    auto found = features_.find(name);
    return found == features_.end() ? std::int16_t{0} : found->second;
}

bool PartitionImage::is_only_copy(BrokerId replica) const {
    return replicas.size() == 1 && replicas.front() == replica;
}

}  // namespace pabal::metadata

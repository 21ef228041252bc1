#include "sim/misbehaving/vocabulary.h"

#include <algorithm>

#include "base/assert.h"

namespace pabal::sim {
namespace {

constexpr std::string_view topic_settings =
    "cleanup.policy=compact cleanup.policy=delete retention.ms=100 segment.ms=50 "
    "min.insync.replicas=2 min.insync.replicas=1 compression.type=lz4 max.message.bytes=70 "
    "message.timestamp.type=LogAppendTime unclean.leader.election.enable=false "
    "errors.deadletterqueue.group.enable=true $topic_setting $topic_setting $topic_setting "
    "$topic_setting";

constexpr WordRule general_rules[] = {
    // Fields without a rule of their own.
    {"*", "bool", "0 1", "0 1"},
    {"*", "number", "0 1", "-2 -1 0 1 2 3 7 min max"},
    {"*", "text", "a b null", "_ null a ( \xff $long"},
    {"*", "uuid", "$seat", "_ 1 2 3"},
    {"*", "#array", "1 1 1 2", "null 0 1 2 3"},

    // Ids.
    {"*", "GroupId group_id", "$group", "$group $group _ $long"},
    {"*", "TransactionalId", "$transaction", "$transaction $transaction null _ $long"},
    {"*", "TopicName", "$topic", "$topic $topic null _ .. $long"},
    {"*", "TopicId", "$topic_id", "$topic_id $topic_id _ 9"},
    {"*", "PartitionIndex", "$partition"},
    {"*", "BrokerId", "$seat"},
    {"*", "DirectoryId", "$directory", "$directory _ 9"},
    {"*", "BrokerEpoch", "$broker_epoch", "$broker_epoch -1 max"},
    {"*", "LeaderEpoch", "-1"},
    {"*", "Offset", "0 0 1 2 5"},
    {"*", "key coordinator_keys", "$group $transaction"},
    {"*", "validate_only verify_only shutdown_application is_renew_ack enable2_pc", "0"},
    {"*", "timeout_ms max_wait_ms", "20 300"},
    {"*", "client_software_name", "pabal pabal other"},
    {"*", "client_software_version", "1"},
    {"*", "cluster_id rack_id reason user_data", "null"},
    {"*", "replica_id node_id retention_time_ms", "-1"},

    // Groups.
    {"*", "member_id", "$member", "$member $member $member _ null $long"},
    {"JoinGroupRequest", "member_id", "$member _", "$member _"},
    {"*", "instance_id group_instance_id", "$instance", "$instance i0 i1 i0 i1 null _ $long"},
    {"*", "member_epoch", "$epoch $epoch $epoch $epoch $epoch 0 0 0 -1 -2", "$epoch $epoch 0 max"},
    {"*", "generation_id", "$epoch", "$epoch $epoch -1 max"},
    {"*", "generation_id_or_member_epoch", "$epoch $epoch -1", "$epoch $epoch min max"},
    {"*", "session_timeout_ms", "6000 9000"},
    {"*", "rebalance_timeout_ms", "100 1000"},
    {"*", "protocol_type", "consumer"},
    {"*", "protocol_name", "null range"},
    {"JoinGroupRequestProtocol", "name", "range range range sticky"},
    {"*", "metadata", "$subscription", "$subscription _ a"},
    {"*", "assignment", "$assignment", "$assignment _ a"},
    {"ConsumerProtocolSubscription", "topics", "$topic"},
    {"*", "subscribed_topic_regex", "null null null _ odd-[01]", "odd.* ( $long"},
    {"*", "server_assignor", "null null range uniform"},
    {"*", "#subscribed_topic_names #user_endpoint #client_tags #task_offsets", "null null 1"},
    {"*", "#topic_partitions #active_tasks", "null 0 1 2"},
    {"*", "#standby_tasks #warmup_tasks", "0 0 0 1"},
    {"*", "#topology", "null"},
    {"member_epoch=0", "#subscribed_topic_names #topology", "1 2"},
    {"member_epoch=0", "#topic_partitions #active_tasks #standby_tasks #warmup_tasks", "0"},
    {"*", "subtopology_id", "$element"},
    {"*", "topology_epoch epoch", "0"},
    {"*", "#source_topic_regex #topic_configs #repartition_source_topics", "0"},
    {"*", "#state_changelog_topics #repartition_sink_topics #copartition_groups", "0 1"},
    {"TopicInfo CopartitionGroup", "partitions source_topics repartition_source_topics", "0"},

    // Records and transactions.
    {"*", "ProducerId", "$producer_id", "$producer_id $producer_id -1 min max"},
    {"*", "ProducerEpoch", "$producer_epoch", "$producer_epoch $producer_epoch -1 min max"},
    {"InitProducerIdRequest", "producer_id", "-1 $producer_id", "$producer_id"},
    {"producer_id=-1", "producer_epoch", "-1"},
    {"*", "transaction_timeout_ms", "500 3000"},
    {"*", "acks", "-1 1", "2 min"},
    {"*", "records", "$batch", "$batch $batch $batch null _"},
    {"*", "max_bytes partition_max_bytes", "100 100000"},
    {"*", "session_id", "$session_id", "$session_id 0 -1"},
    {"*", "session_epoch", "$session_epoch $session_epoch 0 -1", "$session_epoch min max"},
    {"*", "#forgotten_topics_data", "0 0 0 1"},
    {"*", "timestamp", "-1 -2 -3 -4 -5 -6 0"},

    // Share groups.
    {"*", "share_session_epoch", "$share_epoch $share_epoch $share_epoch 0", "$share_epoch -1 max"},
    {"*", "#acknowledgement_batches", "0 1 1"},
    {"share_session_epoch=0", "#acknowledgement_batches #forgotten_topics_data", "0"},
    {"AcknowledgementBatch", "first_offset", "$first_offset", "$first_offset 0 min max"},
    {"AcknowledgementBatch", "last_offset", "$first_offset $last_offset", "$last_offset min max"},
    {"*", "#acknowledge_types", "1"},
    {"*", "acknowledge_types delivery_state", "0 1 1 2 2 2 3 4"},
    {"*", "delay_ms", "-1 0 200"},
    {"*", "max_records batch_size", "1 3 50"},

    // Topics and settings.
    {"*", "num_partitions count", "1 2 3 4"},
    {"*", "replication_factor", "1 2 3"},
    {"CreatableTopic", "num_partitions", "-1 2 2 3"},
    {"CreatableTopic CreatePartitionsTopic", "#assignments #configs", "null null null 1"},
    {"num_partitions=-1", "replication_factor", "-1"},
    {"CreatableReplicaAssignment", "partition_index", "$element"},
    {"DeleteTopicState", "name", "null"},
    {"*", "#replicas #broker_ids", "null 1 2 3"},
    {"*", "resource_type", "2 2 32", "0 3 4 8 16 max"},
    {"*", "resource_name", "$topic"},
    {"resource_type=32", "resource_name", "$group"},
    {"resource_type=4", "resource_name", "_ $seat"},
    {"AlterableConfig CreatableTopicConfig", "name", topic_settings, "_ nothing=1 $topic_setting"},
    {"resource_type=32", "name",
     "share.auto.offset.reset=earliest share.auto.offset.reset=earliest "
     "share.delivery.count.limit=2 share.isolation.level=read_committed "
     "errors.deadletterqueue.topic.name=odd-1 consumer.session.timeout.ms=2000 "
     "streams.num.standby.replicas=1 streams.rack.aware.assignment.tags=a $group_setting "
     "$group_setting"},
    {"resource_type=4", "name", "$broker_setting $broker_setting min.insync.replicas=2"},
    {"resource_type=16", "name", "metrics=* interval.ms=100 match=client_id=a match=("},
    {"AlterableConfig CreatableTopicConfig", "value", "$value"},
    {"*", "config_operation", "0 0 0 1 2 3"},
    {"*", "feature", "metadata.version transaction.version eligible.leader.replicas.version"},
    {"*", "max_version_level", "0 1 2 20 33"},
    {"*", "upgrade_type", "1 2 3"},

    // Security.
    {"*", "principal principal_filter", "User:a User:*"},
    {"*", "principal_type owner_principal_type", "User"},
    {"*", "host host_filter", "*"},
    {"*", "resource_pattern_type operation permission_type", "3"},
    {"*", "resource_type_filter pattern_type_filter", "1 2"},
    {"*", "resource_name_filter", "null $topic"},
    {"*", "entity_type", "user client-id ip"},
    {"OpData", "key", "producer_byte_rate request_percentage connection_creation_rate"},
    {"OpData", "value", "1000 0.5", "0 -1 nan inf 1e300"},
    {"*", "mechanism", "1 2"},
    {"*", "iterations", "4096"},
    {"*", "hmac", "$hmac"},
};

Vocabulary::Words words_of(std::string_view text) {
    Vocabulary::Words words;
    while (!text.empty()) {
        words.push_back(text.substr(0, text.find(' ')));
        text.remove_prefix(std::min(text.size(), words.back().size() + 1));
    }
    return words;
}

std::string_view type_word(FieldType type) {
    switch (type) {
        case FieldType::of_bool: return "bool";
        case FieldType::of_uuid: return "uuid";
        case FieldType::of_string:
        case FieldType::of_bytes: return "text";
        default: return "number";
    }
}

}  // namespace

Vocabulary::Vocabulary(std::span<const WordRule> own) {
    for (const WordRule& rule : general_rules) add(rule);
    for (const WordRule& rule : own) add(rule);
}

void Vocabulary::add(const WordRule& rule) {
    for (const std::string_view field : words_of(rule.fields)) {
        auto& by_scope = field.starts_with('#') ? lengths_[field.substr(1)] : values_[field];
        for (const std::string_view scope : words_of(rule.scopes))
            by_scope[scope] = {words_of(rule.usual), words_of(rule.odd)};
    }
}

const Vocabulary::Words& Vocabulary::find(const Choices& choices,
                                          std::span<const std::string_view> scopes,
                                          std::initializer_list<std::string_view> names,
                                          bool is_odd) {
    const Words* found = nullptr;
    for (const std::string_view name : names) {
        const auto by_scope = choices.find(name);
        if (by_scope == choices.end()) continue;
        for (const std::string_view scope : scopes) {
            const auto choice = by_scope->second.find(scope);
            if (choice == by_scope->second.end()) continue;
            const Words& words = is_odd ? choice->second.odd : choice->second.usual;
            if (!found && !words.empty()) found = &words;
        }
        if (found) break;
    }
    ASSERT(found, "each type of field has a rule");
    return *found;
}

const Vocabulary::Words& Vocabulary::values(std::span<const std::string_view> scopes,
                                            const FieldLayout& field, bool is_odd) const {
    return find(values_, scopes, {field.name, field.id_type, type_word(field.type)}, is_odd);
}

const Vocabulary::Words& Vocabulary::lengths(std::span<const std::string_view> scopes,
                                             const FieldLayout& field, bool is_odd) const {
    return find(lengths_, scopes, {field.name, "array"}, is_odd);
}

}  // namespace pabal::sim

#include "metadata/image_records.h"

#include <algorithm>

#include "base/big_endian.h"
#include "metadata/record.h"
#include "metadata/security_records.h"

namespace pabal::metadata {
namespace {

// Returns four bytes that sort as numbers from 0 up do.
std::string sortable(std::int32_t number) {
    std::uint8_t bytes[sizeof number];
    store_big_endian(bytes, number);
    return {std::begin(bytes), std::end(bytes)};
}

template <class Map>
const typename Map::mapped_type* value_in(const Map& map, const typename Map::key_type& key) {
    const auto found = map.find(key);
    return found == map.end() ? nullptr : &found->second;
}

// Calls `visit` once with each key that one of the maps has.
template <class Map, class Visit>
void for_each_key(const Map& before, const Map& after, Visit visit) {
    for (const auto& [key, value] : before)
        if (!after.contains(key)) visit(key);
    for (const auto& [key, value] : after) visit(key);
}

template <class Target>
void fill_endpoints(Target& target, const std::vector<Endpoint>& endpoints,
                    const std::map<std::string, VersionRange>& features) {
    for (const Endpoint& endpoint : endpoints) {
        auto& out = target.end_points.emplace_back();
        out.name = endpoint.name;
        out.host = endpoint.host;
        out.port = endpoint.port;
        out.security_protocol = endpoint.security_protocol;
    }
    for (const auto& [name, range] : features) {
        auto& out = target.features.emplace_back();
        out.name = name;
        out.min_supported_version = range.min;
        out.max_supported_version = range.max;
    }
}

Record controller_record(const ControllerImage& controller) {
    wire::RegisterControllerRecord record;
    record.controller_id = controller.id;
    record.incarnation_id = controller.incarnation;
    record.zk_migration_ready = controller.zk_migration_ready;
    fill_endpoints(record, controller.endpoints, controller.features);
    return record;
}

Record producer_ids_record(ProducerId next) {
    wire::ProducerIdsRecord record;
    record.broker_id = no_broker;
    record.broker_epoch = BrokerEpoch(-1);
    record.next_producer_id = next;
    return record;
}

// Returns a line for each part of the entity. Line ends within names are doubled.
std::string entity_key(const QuotaEntity& entity) {
    std::vector<wire::ClientQuotaRecord::EntityData> parts;
    entity.write_to(parts);
    std::string key;
    for (const auto& [type, name] : parts) {
        key += type + (name ? '=' : '!');
        for (char each : name.value_or("")) key.append(each == '\n' ? 2 : 1, each);
        key += '\n';
    }
    return key;
}

}  // namespace

Record broker_record(const BrokerImage& broker) {
    wire::RegisterBrokerRecord record;
    record.broker_id = broker.id;
    record.broker_epoch = broker.epoch;
    record.incarnation_id = broker.incarnation;
    fill_endpoints(record, broker.endpoints, broker.features);
    record.rack = broker.rack;
    record.fenced = broker.fenced;
    record.in_controlled_shutdown = broker.in_controlled_shutdown;
    record.log_dirs = broker.directories;
    record.cordoned_log_dirs = broker.cordoned_directories;
    return record;
}

Record config_record(const ConfigResource& resource, std::string name,
                     std::optional<std::string> value) {
    wire::ConfigRecord record;
    record.resource_type = static_cast<std::int8_t>(resource.type);
    record.resource_name = resource.name;
    record.name = std::move(name);
    record.value = std::move(value);
    return record;
}

Record partition_record(const TopicId& topic, PartitionIndex index,
                        const PartitionImage& partition) {
    wire::PartitionRecord record;
    record.partition_id = index;
    record.topic_id = topic;
    record.replicas = partition.replicas;
    record.isr = partition.isr;
    record.removing_replicas = partition.removing;
    record.adding_replicas = partition.adding;
    record.leader = partition.leader;
    record.leader_recovery_state = partition.leader_recovering ? 1 : 0;
    record.formerly_eligible = partition.formerly_eligible;
    record.unclean_epoch = partition.unclean_epoch;
    record.leader_epoch = partition.leader_epoch;
    record.partition_epoch = partition.partition_epoch;
    record.directories = partition.directories;
    if (!partition.eligible_leader_replicas.empty())
        record.eligible_leader_replicas = partition.eligible_leader_replicas;
    if (!partition.last_known_elr.empty()) record.last_known_elr = partition.last_known_elr;
    return record;
}

// Compares two images part by part. A key begins with the kind of its record. Existing stores
// contain these keys, so they must not change.
struct Comparison {
    const ClusterImage& before;
    const ClusterImage& after;
    std::int16_t metadata_version;
    const std::function<void(RecordChange)>& visit;

    void run() const {
        // Readers of a snapshot need metadata.version first.
        compare_feature("metadata.version");
        for_each_key(before.features_, after.features_, [&](const std::string& name) {
            if (name != "metadata.version") compare_feature(name);
        });
        after.brokers_.for_each_unshared(before.brokers_, [&](BrokerId id, auto* old, auto* now) {
            compare('b' + sortable(id.value()), old, now, broker_record);
        });
        after.controllers_.for_each_unshared(
            before.controllers_, [&](BrokerId id, auto* old, auto* now) {
                compare('c' + sortable(id.value()), old, now, controller_record);
            });
        after.topics_.for_each_unshared(
            before.topics_, [&](const TopicId& id, auto* old, auto* now) {
                compare_topic(id, old ? old->get() : nullptr, now ? now->get() : nullptr);
            });
        after.configs_.for_each_unshared(
            before.configs_, [&](const ConfigResource& resource, auto* old, auto* now) {
                const ConfigMap none;
                compare_settings(resource, old ? *old : none, now ? *now : none);
            });
        const auto if_used = [](const ProducerId& next) {
            return next > ProducerId(0) ? &next : nullptr;
        };
        compare("p", if_used(before.next_producer_id_), if_used(after.next_producer_id_),
                producer_ids_record);
        compare_security();
    }

private:
    // Reports a change unless both values are equal, or both null.
    template <class Value, class ToRecord>
    void compare(std::string key, const Value* old, const Value* now, ToRecord to_record) const {
        if (old == now || (old && now && *old == *now)) return;
        RecordChange change;
        change.key = std::move(key);
        if (old) change.before = encode(to_record(*old), metadata_version);
        if (now) change.after = encode(to_record(*now), metadata_version);
        visit(std::move(change));
    }

    void compare_feature(const std::string& name) const {
        const auto to_record = [&](std::int16_t level) -> Record {
            wire::FeatureLevelRecord record;
            record.name = name;
            record.feature_level = level;
            return record;
        };
        compare('f' + name, value_in(before.features_, name), value_in(after.features_, name),
                to_record);
    }

    void compare_topic(const TopicId& id, const TopicImage* old, const TopicImage* now) const {
        if (old == now) return;
        const std::string key = 't' + std::string(id.value().bytes.begin(), id.value().bytes.end());
        const auto to_record = [&](const std::string& name) -> Record {
            wire::TopicRecord record;
            record.name = name;
            record.topic_id = id;
            return record;
        };
        compare(key, old ? &old->name : nullptr, now ? &now->name : nullptr, to_record);
        const std::size_t count =
            std::max(old ? old->partitions.size() : 0, now ? now->partitions.size() : 0);
        for (std::size_t i = 0; i < count; ++i) {
            const PartitionIndex index(static_cast<std::int32_t>(i));
            compare(key + sortable(index.value()), old ? old->partition(index) : nullptr,
                    now ? now->partition(index) : nullptr,
                    [&](const PartitionImage& each) { return partition_record(id, index, each); });
        }
    }

    void compare_settings(const ConfigResource& resource, const ConfigMap& old,
                          const ConfigMap& now) const {
        // The length separates the two names, which may contain any character.
        const std::string key = std::string{'s', static_cast<char>(resource.type)} +
                                sortable(static_cast<std::int32_t>(resource.name.size())) +
                                resource.name;
        for_each_key(old, now, [&](const std::string& name) {
            const auto to_record = [&](const std::string& value) -> Record {
                return config_record(resource, name, value);
            };
            compare(key + name, value_in(old, name), value_in(now, name), to_record);
        });
    }

    void compare_security() const {
        after.acls_.by_id().for_each_unshared(
            before.acls_.by_id(), [&](const Uuid& id, auto* old, auto* now) {
                compare("kacl\n" + id.text(), old, now,
                        [&](const auto& acl) { return acl_record(id, *acl); });
            });
        after.quotas_.by_entity().for_each_unshared(
            before.quotas_.by_entity(), [&](const QuotaEntity& entity, auto* old, auto* now) {
                const Quotas::Rates none;
                compare_rates(entity, old ? *old : none, now ? *now : none);
            });
        after.scram_users_.for_each_unshared(
            before.scram_users_, [&](const std::string& user, auto* old, auto* now) {
                const ScramCredentials none;
                compare_credentials(user, old ? *old : none, now ? *now : none);
            });
        after.tokens_.for_each_unshared(before.tokens_,
                                        [&](const std::string& id, auto* old, auto* now) {
                                            compare("ktoken\n" + id, old, now, token_record);
                                        });
    }

    void compare_rates(const QuotaEntity& entity, const Quotas::Rates& old,
                       const Quotas::Rates& now) const {
        for_each_key(old, now, [&](const std::string& key) {
            compare("kquota\n" + entity_key(entity) + key, value_in(old, key), value_in(now, key),
                    [&](double rate) { return quota_record(entity, key, rate); });
        });
    }

    void compare_credentials(const std::string& user, const ScramCredentials& old,
                             const ScramCredentials& now) const {
        for_each_key(old, now, [&](security::ScramMechanism mechanism) {
            compare("kscram\n" + user + '\n' + std::to_string(static_cast<int>(mechanism)),
                    value_in(old, mechanism), value_in(now, mechanism),
                    [&](const auto& each) { return credential_record(user, mechanism, each); });
        });
    }
};

void for_each_change(const ClusterImage& before, const ClusterImage& after,
                     std::int16_t metadata_version,
                     const std::function<void(RecordChange)>& visit) {
    Comparison{before, after, metadata_version, visit}.run();
}

std::vector<Bytes> records_of(const ClusterImage& image, std::int16_t metadata_version) {
    std::vector<Bytes> records;
    for_each_change(ClusterImage(), image, metadata_version,
                    [&](RecordChange change) { records.push_back(std::move(*change.after)); });
    return records;
}

}  // namespace pabal::metadata

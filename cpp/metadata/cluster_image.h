// The cluster metadata of a node as of one offset of the metadata log. Only `replay` changes it,
// record by record. It is published as shared_ptr<const ClusterImage>. It is a value: a copy costs
// a few pointers, and replaying records onto a copy does not change the original. Any thread may
// read and release a published image: const methods change nothing, not even a cache.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "metadata/acls.h"
#include "metadata/persistent_map.h"
#include "metadata/quotas.h"
#include "security/scram_credential.h"

namespace pabal::metadata {

struct Record;
struct ClusterDelta;

struct PartitionImage {
    std::vector<BrokerId> replicas;        // In order of preference; never empty.
    std::vector<DirectoryId> directories;  // The log directory of each replica (KIP-858).
    std::vector<BrokerId> isr;
    std::vector<BrokerId> removing;
    std::vector<BrokerId> adding;
    std::vector<BrokerId> eligible_leader_replicas;  // KIP-966.
    std::vector<BrokerId> last_known_elr;
    BrokerId leader = no_broker;
    bool leader_recovering = false;  // True after an unclean leader election.
    LeaderEpoch leader_epoch;
    PartitionEpoch partition_epoch;
    // Replicas that would be eligible if they had not crashed or lost data since.
    std::vector<BrokerId> formerly_eligible;
    LeaderEpoch unclean_epoch = no_leader_epoch;  // Began with the last unclean election.

    // A replica that is still being added counts too, because it may have every record.
    bool is_only_copy(BrokerId replica) const;
    bool operator==(const PartitionImage&) const = default;
};

struct TopicImage {
    TopicId id;
    std::string name;
    std::vector<PartitionImage> partitions;  // Ordered by index, without gaps.

    const PartitionImage* partition(PartitionIndex index) const {
        if (index.value() < 0 || static_cast<std::size_t>(index.value()) >= partitions.size())
            return nullptr;
        return &partitions[static_cast<std::size_t>(index.value())];
    }
    bool operator==(const TopicImage&) const = default;
};

struct Endpoint {
    std::string name;  // The name of the listener.
    std::string host;
    std::uint16_t port = 0;
    std::int16_t security_protocol = 0;  // 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.

    bool operator==(const Endpoint&) const = default;
};

struct VersionRange {
    std::int16_t min = 0;
    std::int16_t max = 0;
    bool operator==(const VersionRange&) const = default;
};

struct BrokerImage {
    BrokerId id;
    BrokerEpoch epoch;
    Uuid incarnation;
    std::vector<Endpoint> endpoints;
    std::map<std::string, VersionRange> features;  // The feature versions that the broker supports.
    std::optional<std::string> rack;
    bool fenced = true;
    bool in_controlled_shutdown = false;
    std::vector<DirectoryId> directories;
    std::optional<std::vector<DirectoryId>> cordoned_directories;

    const Endpoint* endpoint(std::string_view listener) const;
    bool operator==(const BrokerImage&) const = default;
};

struct ControllerImage {
    BrokerId id;
    Uuid incarnation;
    bool zk_migration_ready = false;
    std::vector<Endpoint> endpoints;
    std::map<std::string, VersionRange> features;
    bool operator==(const ControllerImage&) const = default;
};

// The numbers are those of Kafka's config records.
enum class ResourceType : std::int8_t {
    topic = 2,
    broker = 4,
    broker_logger = 8,
    client_metrics = 16,
    group = 32,
};

struct ConfigResource {
    ResourceType type = ResourceType::topic;
    std::string name;  // Empty for the default of all brokers.
    auto operator<=>(const ConfigResource&) const = default;
};

using ConfigMap = std::map<std::string, std::string, std::less<>>;

using ScramCredentials = std::map<security::ScramMechanism, security::ScramCredential>;

// A delegation token (KIP-48). Its secret is not stored; see security::token_hmac.
struct DelegationToken {
    std::string id;
    std::string owner;  // Principals, such as "User:alice".
    std::string requester;
    std::vector<std::string> renewers;
    WallTime issued;
    WallTime expires;
    WallTime latest_expiry;  // The limit of renewals.

    bool is_expired(WallTime now) const { return expires < now; }
    bool is_renewable_by(std::string_view principal) const;
    bool operator==(const DelegationToken&) const = default;
};

class ClusterImage {
public:
    // Applies the record at `offset` of the metadata log. This is the only way to change an image.
    // Adds the changed objects to `delta` if it is given. An error means that the log is
    // inconsistent or has a record of a later Kafka version; the image must then not be used any
    // more.
    Status replay(const Record& record, ClusterDelta* delta);
    // Sets the last applied offset, with its epoch and timestamp.
    void advance(Offset offset, LeaderEpoch epoch, WallTime timestamp);

    std::shared_ptr<const TopicImage> topic(std::string_view name) const;
    std::shared_ptr<const TopicImage> topic(const TopicId& id) const;
    const PartitionImage* partition(const TopicPartition& partition) const;
    using TopicsByName = PersistentMap<std::string, TopicId>;
    using TopicsById = PersistentMap<TopicId, std::shared_ptr<TopicImage>>;
    // Ordered by name. Topics themselves are looked up by id.
    const TopicsByName& topic_ids() const { return topic_ids_; }
    // Returns all topics ordered by name.
    std::vector<std::shared_ptr<const TopicImage>> topics() const;
    std::size_t topic_count() const { return topic_ids_.size(); }
    std::size_t partition_count() const { return partition_count_; }

    const BrokerImage* broker(BrokerId id) const { return brokers_.find(id); }
    const PersistentMap<BrokerId, BrokerImage>& brokers() const { return brokers_; }
    const PersistentMap<BrokerId, ControllerImage>& controllers() const { return controllers_; }

    // Returns the settings that were set on this resource itself; may be empty.
    const ConfigMap& config(ResourceType type, std::string_view name) const;
    const PersistentMap<ConfigResource, ConfigMap>& configs() const { return configs_; }

    // Returns the finalized level of a feature, or 0.
    std::int16_t feature(std::string_view name) const;
    const std::map<std::string, std::int16_t, std::less<>>& features() const { return features_; }
    std::int16_t metadata_version() const { return feature("metadata.version"); }
    ProducerId next_producer_id() const { return next_producer_id_; }

    const Acls& acls() const { return acls_; }
    const Quotas& quotas() const { return quotas_; }
    // By name. Each user has at least one credential.
    const PersistentMap<std::string, ScramCredentials>& scram_users() const { return scram_users_; }
    bool has_scram_users() const { return !scram_users_.empty(); }
    const security::ScramCredential* scram_credential(std::string_view user,
                                                      security::ScramMechanism mechanism) const;
    using TokensById = PersistentMap<std::string, DelegationToken>;
    // Includes expired tokens until the controller removes them.
    const TokensById& delegation_tokens() const { return tokens_; }
    const DelegationToken* delegation_token(std::string_view id) const { return tokens_.find(id); }

    // The last applied offset, or -1.
    Offset offset() const { return offset_; }
    LeaderEpoch epoch() const { return epoch_; }
    WallTime timestamp() const { return timestamp_; }

private:
    friend struct Replay;
    friend struct Comparison;
    TopicImage* edit_topic(const TopicId& id);

    TopicsByName topic_ids_;
    TopicsById topics_;
    std::size_t partition_count_ = 0;
    PersistentMap<BrokerId, BrokerImage> brokers_;
    PersistentMap<BrokerId, ControllerImage> controllers_;
    PersistentMap<ConfigResource, ConfigMap> configs_;
    std::map<std::string, std::int16_t, std::less<>> features_;
    ProducerId next_producer_id_{0};
    Acls acls_;
    Quotas quotas_;
    PersistentMap<std::string, ScramCredentials> scram_users_;
    TokensById tokens_;
    Offset offset_{-1};
    LeaderEpoch epoch_{-1};
    WallTime timestamp_;
};

}  // namespace pabal::metadata

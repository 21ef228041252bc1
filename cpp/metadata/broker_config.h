// The settings of one node from its properties file, and the effective settings after the dynamic
// settings of the ClusterImage are applied. Names, types, defaults and limits come from the table
// of settings. Unknown settings give an error or a warning. Pure and immutable.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/exported.h"
#include "base/ids.h"
#include "base/result.h"
#include "metadata/cluster_image.h"
#include "metadata/kafka_release.h"

namespace pabal::metadata {

struct ListenerConfig {
    Endpoint bind;  // An empty host means every interface; port 0 means any free port.
    // Port 0 stands for the port that was bound, an empty host for the name of the machine.
    Endpoint advertised;
    bool controller = false;
};

// Returns what the names of a listener's own settings start with.
std::string listener_prefix(std::string_view listener);
// Parses max.connections.per.ip.overrides. The addresses get the form of a peer's.
Result<std::map<std::string, std::int64_t>> parse_address_limits(std::string_view text);

// A voter of the metadata quorum, with the address for other nodes.
struct QuorumVoter {
    BrokerId id;
    std::string host;
    std::uint16_t port = 0;
};

// The settings of a properties file that have no effect.
struct IgnoredSettings {
    std::vector<std::string> warnings;  // For those that change behaviour, and for unknown ones.
    std::vector<std::string> harmless;  // The names of the others.
};

class BrokerConfig {
public:
    // Parses a properties file. INVALID_CONFIG names the setting, its value, and what is expected.
    PABAL_EXPORTED static Result<BrokerConfig> parse(
        const std::map<std::string, std::string>& properties, IgnoredSettings* ignored = nullptr);

    // Return the value in the properties file, or the default. `name` must be a broker setting of
    // that type. Integers of every width; milliseconds and bytes as in Kafka. A null text is "".
    std::int64_t integer(std::string_view name) const;
    double number(std::string_view name) const;
    bool boolean(std::string_view name) const;
    std::string text(std::string_view name) const;
    std::vector<std::string> list(std::string_view name) const;
    // Returns nothing if the default is null.
    std::optional<std::string> value(std::string_view name) const;
    bool is_set(std::string_view name) const;
    const std::map<std::string, std::string, std::less<>>& properties() const {
        return properties_;
    }

    BrokerId node_id() const { return node_id_; }
    bool is_broker() const { return is_broker_; }
    bool is_controller() const { return is_controller_; }
    // The static voters, ordered by id. If there are none here nor in the log, a controller is the
    // only voter, unless it has other controllers to ask.
    const std::vector<QuorumVoter>& quorum_voters() const { return quorum_voters_; }
    // The addresses at which a node asks for the leader if there are no static voters. Their ids
    // are unknown.
    const std::vector<QuorumVoter>& quorum_bootstrap_servers() const {
        return quorum_bootstrap_servers_;
    }
    // The first of controller.listener.names. Nodes use it among themselves.
    const std::string& controller_listener() const { return controller_listener_; }
    const std::vector<ListenerConfig>& listeners() const { return listeners_; }
    const std::string& inter_broker_listener() const { return inter_broker_listener_; }
    // Returns PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
    std::string security_protocol(const std::string& listener) const;
    const std::vector<std::string>& log_directories() const { return log_directories_; }
    const std::string& metadata_log_directory() const { return metadata_log_directory_; }

private:
    Status settle_roles();
    Status settle_quorum();
    Status settle_listeners();
    Status settle_directories();

    std::map<std::string, std::string, std::less<>> properties_;
    BrokerId node_id_;
    bool is_broker_ = true;
    bool is_controller_ = true;
    std::vector<QuorumVoter> quorum_voters_;
    std::vector<QuorumVoter> quorum_bootstrap_servers_;
    std::string controller_listener_;
    std::vector<ListenerConfig> listeners_;
    std::string inter_broker_listener_;
    std::map<std::string, std::string> protocols_;  // By listener.
    std::vector<std::string> log_directories_;
    std::string metadata_log_directory_;
};

// The numbers are those of DescribeConfigs.
enum class ConfigSource : std::int8_t {
    unknown = 0,
    topic = 1,
    dynamic_broker = 2,
    dynamic_default_broker = 3,
    static_broker = 4,
    default_value = 5,
    dynamic_broker_logger = 6,
    client_metrics = 7,
    group = 8,
};

// A possible source of a value; a list of them has the source with the highest precedence first.
struct ConfigSynonym {
    std::string name;
    std::optional<std::string> value;
    ConfigSource source = ConfigSource::unknown;
};

struct EffectiveConfig {
    std::string name;
    std::optional<std::string> value;  // Nothing if it is null or sensitive.
    ConfigSource source = ConfigSource::default_value;
    std::vector<ConfigSynonym> synonyms;  // The effective one first.
    bool read_only = false;
    bool sensitive = false;
    std::int8_t type = 0;  // The number of the type in DescribeConfigs.
    std::string documentation;
};

// Kafka reads this setting only from files. A cluster that pabal founds may store a default for it
// among the cluster-wide settings, which clients do not see there.
inline constexpr std::string_view default_replication_factor = "default.replication.factor";

// The effective settings of one broker for one image. Precedence: the topic setting, the dynamic
// setting of the broker, the dynamic default of all brokers, the properties file, the default.
// Cheap to create. Both arguments must outlive it.
class ConfigView {
public:
    ConfigView(const BrokerConfig& config, const ClusterImage& image)
        : config_(config), image_(image) {}

    const ClusterImage& image() const { return image_; }
    std::optional<std::string> broker_value(std::string_view name) const;
    std::int64_t broker_integer(std::string_view name) const;
    double broker_number(std::string_view name) const;
    bool broker_boolean(std::string_view name) const;

    // `name` is a topic setting such as "retention.ms". `topic` does not have to exist.
    std::optional<std::string> topic_value(std::string_view topic, std::string_view name) const;
    std::int64_t topic_integer(std::string_view topic, std::string_view name) const;
    double topic_number(std::string_view topic, std::string_view name) const;
    bool topic_boolean(std::string_view topic, std::string_view name) const;
    std::vector<std::string> topic_list(std::string_view topic, std::string_view name) const;
    // Whether the topic, the cluster or the file gives the setting a value.
    bool topic_is_set(std::string_view topic, std::string_view name) const;

    // The same for a group setting such as "share.isolation.level".
    std::optional<std::string> group_value(std::string_view group, std::string_view name) const;
    std::int64_t group_integer(std::string_view group, std::string_view name) const;
    bool group_boolean(std::string_view group, std::string_view name) const;

    // Returns all settings of a resource ordered by name, for DescribeConfigs.
    std::vector<EffectiveConfig> describe_topic(std::string_view topic) const;
    // Does the same for a topic with these settings.
    std::vector<EffectiveConfig> describe_topic_with(const ConfigMap& settings) const;
    // `group` does not have to exist.
    std::vector<EffectiveConfig> describe_group(std::string_view group) const;
    // Checks whether these topic settings are consistent with each other. INVALID_CONFIG names
    // those that are not.
    Status validate_topic(const ConfigMap& settings) const;
    std::vector<EffectiveConfig> describe_broker() const;
    // Returns the dynamic defaults of all brokers (an empty broker name).
    std::vector<EffectiveConfig> describe_broker_default() const;

private:
    const BrokerConfig& config_;
    const ClusterImage& image_;
};

// Checks whether `value` is valid for the setting `name` of the resource. INVALID_CONFIG describes
// the problem, and suggests the most similar name for an unknown setting. A setting that pabal
// ignores is valid if clients can set it, and ignoring this value has no consequence.
Status validate_config(ResourceType type, std::string_view name, std::string_view value,
                       const std::optional<KafkaRelease>& imitated = {});
// Does the same for a change at runtime. INVALID_REQUEST rejects settings that are read only at
// startup, and cluster-wide values of settings that belong to a single broker (KIP-226).
Status validate_dynamic_config(const ConfigResource& resource, std::string_view name,
                               std::string_view value, const std::optional<KafkaRelease>& imitated);
// Returns whether clients can append to the setting and subtract from it.
bool is_list_config(ResourceType type, std::string_view name);

}  // namespace pabal::metadata

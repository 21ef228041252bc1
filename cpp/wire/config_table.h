// The table of settings, generated from cpp/schema/configs.table, and the parser of their values.
// server.properties, CreateTopics and IncrementalAlterConfigs all use it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"

namespace pabal::wire {

// The numbers are those of DescribeConfigs (KIP-226).
enum class ConfigType : std::int8_t {
    boolean = 1,
    string = 2,
    int32 = 3,
    int16 = 4,
    int64 = 5,
    float64 = 6,
    list = 7,
    password = 9,
};

// The type of resource that has the setting. The numbers are those of requests and of ConfigRecord.
enum class ConfigScope : std::int8_t { topic = 2, broker = 4, group = 32 };

// Where a broker setting can be changed while the broker runs. Topic and group settings always can.
enum class UpdateMode { read_only, per_broker, cluster_wide };

// A broker setting that provides the default of a topic or group setting, multiplied by `factor`.
struct ConfigSynonym {
    std::string_view name;
    std::int64_t factor;
};

// A value that Kafka accepts and pabal rejects, and the reason.
struct RefusedValue {
    std::string_view value;
    std::string_view reason;
};

struct ConfigRow {
    std::string_view name;
    ConfigScope scope;
    ConfigType type;
    UpdateMode update;
    bool required;                                  // The setting has no default and must be set.
    bool sensitive;                                 // The value is never shown.
    std::optional<std::string_view> default_value;  // pabal's default; nothing if it is null.
    std::optional<std::string_view> kafka_default;
    std::string_view fallback;  // Replaces a stored value that cannot be used.
    std::optional<std::int64_t> min;
    std::optional<std::int64_t> max;
    std::optional<std::int64_t> also;           // Another allowed value, outside of these bounds.
    std::span<const std::string_view> allowed;  // Empty if all values are allowed.
    bool is_set_of_words;                       // The list may be empty, or repeat an element.
    std::span<const ConfigSynonym> synonyms;    // In order of precedence.
    std::span<const RefusedValue> refused;
    std::optional<std::int64_t> sim_min;  // Lower bound of the simulator's random values.
    std::optional<std::int64_t> sim_max;
    std::string_view doc;
    std::string_view reason;  // Why pabal's default differs from Kafka's.
};

struct UnusedConfig {
    ConfigScope scope;
    std::string_view name;
    UpdateMode update;  // Of a broker's setting; read-only if clients cannot set it.
    ConfigType type;
    std::optional<std::int64_t> min;
    std::string_view consequence;     // Of ignoring it; empty if it only tunes Kafka.
    std::string_view harmless_value;  // With this value, there is no consequence.
};

using ConfigValue = std::variant<bool, std::int64_t, double, std::string, std::vector<std::string>>;

// Returns the supported settings, ordered by scope and name.
std::span<const ConfigRow> config_table();
// Returns Kafka's other settings. They are accepted in server.properties and have no effect.
std::span<const UnusedConfig> unused_configs();

// Removes `listener.name.NAME.[MECHANISM.]` from a setting that a listener can have for itself.
std::string_view without_listener(std::string_view name);
// Returns null if the setting is not supported. A listener's setting has the row of the general
// one.
const ConfigRow* find_config(ConfigScope scope, std::string_view name);
// Returns null if the setting is supported, or unknown to Kafka too.
const UnusedConfig* find_unused_config(ConfigScope scope, std::string_view name);
// Returns whether Kafka has the setting and pabal ignores it, which includes `listener.name.…` of
// brokers.
bool is_unused_config(ConfigScope scope, std::string_view name);

// Parses `text` as a value of the row's type and checks its bounds. INVALID_CONFIG says what is
// wrong and what is expected. Integers of every width are std::int64_t.
Result<ConfigValue> parse_config(const ConfigRow& row, std::string_view text);

// Returns the error for a setting that is unused or unknown; it suggests the most similar known
// name.
Error unknown_config(ConfigScope scope, std::string_view name);

}  // namespace pabal::wire

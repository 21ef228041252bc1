#include "metadata/cordon.h"

#include <algorithm>
#include <variant>

#include "wire/config_table.h"

namespace pabal::metadata {

Result<std::vector<std::string>> cordoned_paths(const BrokerConfig& config,
                                                std::string_view value) {
    const wire::ConfigRow& row = *wire::find_config(wire::ConfigScope::broker, cordon_setting);
    PABAL_TRY_ASSIGN(auto parsed, wire::parse_config(row, value));
    const auto& paths = std::get<std::vector<std::string>>(parsed);
    if (paths == std::vector<std::string>{"*"}) return config.log_directories();
    for (const std::string& path : paths) {
        if (std::ranges::count(config.log_directories(), path) > 0) continue;
        return Error{ErrorCode::invalid_config,
                     "cordoned.log.dirs has " + path +
                         ", which is not in log.dirs; name some of those, or * alone for all"};
    }
    return paths;
}

bool is_cordoned(const BrokerConfig& config, const ClusterImage& image, const std::string& path) {
    const auto value = ConfigView(config, image).broker_value(cordon_setting);
    const auto paths = cordoned_paths(config, value.value_or(""));
    return paths.ok() && std::ranges::count(*paths, path) > 0;
}

bool is_cordoned(const ClusterImage& image, BrokerId broker) {
    const ConfigMap& settings = image.config(ResourceType::broker, std::to_string(broker.value()));
    const auto setting = settings.find(std::string(cordon_setting));
    if (setting != settings.end() && setting->second == "*") return true;
    const BrokerImage& registered = *image.broker(broker);
    const auto& cordoned = registered.cordoned_directories;
    const auto is_closed = [&](DirectoryId one) { return std::ranges::count(*cordoned, one) > 0; };
    return cordoned && !cordoned->empty() && std::ranges::all_of(registered.directories, is_closed);
}

}  // namespace pabal::metadata

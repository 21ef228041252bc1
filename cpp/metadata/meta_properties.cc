#include "metadata/meta_properties.h"

#include <charconv>
#include <optional>

#include "metadata/properties.h"
#include "security/text.h"

namespace pabal::metadata {

std::string MetaProperties::text() const {
    return "#\nnode.id=" + std::to_string(node_id.value()) +
           "\ndirectory.id=" + directory_id.value().text() +
           "\nversion=1\ncluster.id=" + cluster_id + "\n";
}

bool MetaProperties::is_of_zookeeper(std::string_view text) {
    const auto lines = parse_properties(text);
    return lines.ok() && lines->contains("broker.id") && !lines->contains("node.id");
}

Result<MetaProperties> MetaProperties::parse(std::string_view text) {
    const auto invalid = [](std::string what) {
        return Error{ErrorCode::invalid_config, std::move(what)};
    };
    PABAL_TRY_ASSIGN(const Properties lines, parse_properties(text));
    auto line = [&](const char* name) -> std::optional<std::string> {
        auto found = lines.find(name);
        if (found == lines.end() || security::trim(found->second).empty()) return std::nullopt;
        return std::string(security::trim(found->second));
    };
    const std::string version = line("version").value_or(line("broker.id") ? "0" : "");
    if (version.empty()) return invalid("it has no version");
    if (version != "0" && version != "1")
        return invalid("its version is " + version + "; this version of pabal supports 0 and 1");
    MetaProperties properties;
    const auto cluster = line("cluster.id");
    if (!cluster) return invalid("it has no cluster.id");
    properties.cluster_id = *cluster;
    const std::string id_name = version == "0" ? "broker.id" : "node.id";
    const auto node = line(id_name.c_str());
    if (!node) return invalid("it has no " + id_name);
    std::int32_t id = -1;
    auto [end, error] = std::from_chars(node->data(), node->data() + node->size(), id);
    if (error != std::errc() || end != node->data() + node->size() || id < 0)
        return invalid("its " + id_name + " '" + *node + "' is not a number of 0 or more");
    properties.node_id = BrokerId(id);
    if (const auto directory = line("directory.id")) {
        const auto parsed = Uuid::parse(*directory);
        if (!parsed) return invalid("its directory.id '" + *directory + "' is not a UUID");
        properties.directory_id = DirectoryId(*parsed);
    }
    return properties;
}

}  // namespace pabal::metadata

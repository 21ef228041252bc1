#include "group/heartbeat.h"

#include <algorithm>
#include <charconv>

#include "metadata/cluster_image.h"

namespace pabal::group {

std::int32_t group_setting(const metadata::ClusterImage& image, const std::string& group,
                           std::string_view name, std::int32_t otherwise, std::int32_t least,
                           std::int32_t most) {
    const auto& set = image.config(metadata::ResourceType::group, group);
    const auto found = set.find(name);
    if (found == set.end()) return otherwise;
    std::int32_t number = 0;
    const char* end = found->second.data() + found->second.size();
    const auto [rest, error] = std::from_chars(found->second.data(), end, number);
    if (error != std::errc() || rest != end) return otherwise;
    return std::max(least, std::min(most, number));
}

Error unknown_member(const std::string& member, const std::string& group) {
    return {ErrorCode::unknown_member_id,
            "Member " + member + " is not a member of group " + group + "."};
}

Error unknown_instance(const std::string& instance) {
    return {ErrorCode::unknown_member_id, "Instance id " + instance + " is unknown."};
}

Error fenced_instance(const std::string& member, const std::string& instance,
                      const std::string& holder) {
    return {ErrorCode::fenced_instance_id, "Static member " + member + " with instance id " +
                                               instance + " was fenced by member " + holder + "."};
}

Error unreleased_instance(const std::string& member, const std::string& instance,
                          const std::string& holder) {
    return {ErrorCode::unreleased_instance_id,
            "Static member " + member + " with instance id " + instance +
                " cannot join the group because the instance id is owned by " + holder +
                " member."};
}

Error fenced_epoch(std::int32_t sent, std::int32_t expected) {
    return {ErrorCode::fenced_member_epoch,
            "The heartbeat has member epoch " + std::to_string(sent) +
                ", but the group coordinator expects " + std::to_string(expected) +
                ". The member must abandon all its partitions and rejoin."};
}

Error group_is_full(std::string_view type, std::size_t max_size) {
    return {ErrorCode::group_max_size_reached, "The " + std::string(type) +
                                                   " group has reached its maximum capacity of " +
                                                   std::to_string(max_size) + " members."};
}

}  // namespace pabal::group

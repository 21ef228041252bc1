// The subscriptions of a ConsumerGroup by regular expression. The log has one list of topics for
// each expression, so with an authorizer that list has the topics that all its subscribers may
// describe.
#include <algorithm>

#include "group/consumer/group.h"
#include "group/consumer/member.h"
#include "group/group_record.h"
#include "metadata/acls.h"
#include "metadata/cluster_image.h"
#include "metadata/topic_pattern.h"

namespace pabal::group {
namespace {

// Principals with their hosts.
using Identities = std::set<std::pair<std::string_view, std::string_view>>;

// A member whose principal is not known yet keeps the topics that matched, and gets no others.
bool all_may_describe(const Identities& subscribers, std::string_view topic, bool matched_before,
                      const metadata::AccessPolicy& policy, const metadata::ClusterImage& image) {
    return std::ranges::all_of(subscribers, [&](const auto& subscriber) {
        auto [principal, host] = subscriber;
        if (principal.empty()) return matched_before;
        if (host.starts_with('/')) host.remove_prefix(1);
        return policy.allows(image, {principal, host, metadata::AclOperation::describe,
                                     metadata::AclResource::topic, topic});
    });
}

}  // namespace

Status ConsumerGroup::check_pattern(const Request& request) const {
    const std::string expression = request.subscribed_topic_regex.value_or("");
    if (expression.empty() || matched_.count(expression) > 0) return Status();
    const auto pattern = metadata::TopicPattern::parse(expression);
    return pattern.ok() ? Status() : Status(pattern.error());
}

bool ConsumerGroup::match_patterns(bool match_all, const metadata::ClusterImage& image,
                                   Moment moment, Effects* effects) {
    std::map<std::string, Identities> used;
    for (const auto& [id, member] : members_) {
        if (!member->pattern.empty())
            used[member->pattern].emplace(member->principal, member->client_host);
    }
    std::erase_if(matched_, [&](const auto& each) {
        if (used.count(each.first) > 0) return false;
        effects->records.push_back(to_record(ConsumerPattern{id_, each.first, std::nullopt}));
        return true;
    });
    bool changed = false;
    for (const auto& [expression, subscribers] : used) {
        const auto previous = matched_.find(expression);
        if (previous != matched_.end() && !match_all) continue;
        std::set<std::string> names;
        auto pattern = metadata::TopicPattern::parse(expression);
        if (pattern.ok()) {
            for (const auto& [name, topic] : image.topic_ids()) {
                if (!pattern->matches(name)) continue;
                const bool before = previous != matched_.end() && previous->second.contains(name);
                if (!settings_->access ||
                    all_may_describe(subscribers, name, before, *settings_->access, image))
                    names.insert(name);
            }
        }
        if (previous != matched_.end() && previous->second == names) continue;
        wire::ConsumerGroupRegularExpressionValue value;
        value.topics.assign(names.begin(), names.end());
        value.version = image.offset().value();
        value.timestamp = moment.wall.milliseconds;
        effects->records.push_back(to_record(ConsumerPattern{id_, expression, std::move(value)}));
        matched_[expression] = std::move(names);
        changed = true;
    }
    return changed;
}

}  // namespace pabal::group

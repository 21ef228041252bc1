#include "share/rules.h"

#include <algorithm>

#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "metadata/features.h"
#include "metadata/share_settings.h"

namespace pabal::share {

Rules Rules::of(const metadata::ConfigView& view, const std::string& group) {
    const auto text = [&](std::string_view name) {
        return view.group_value(group, name).value_or("");
    };
    // The broker's limits may have changed since the group got its value.
    const auto bounded = [&](const std::string& name) {
        const std::int64_t least = view.broker_integer("group.share.min." + name);
        const std::int64_t most = view.broker_integer("group.share.max." + name);
        const std::int64_t value = view.group_integer(group, "share." + name);
        const auto& own = view.image().config(metadata::ResourceType::group, group);
        return own.contains("share." + name) ? std::max(least, std::min(most, value)) : value;
    };
    Rules rules;
    rules.lock_duration = Duration::milliseconds(bounded("record.lock.duration.ms"));
    rules.delivery_limit = static_cast<std::int16_t>(bounded("delivery.count.limit"));
    rules.window = static_cast<std::int32_t>(bounded("partition.max.record.locks"));
    if (!view.group_boolean(group, "pabal.share.retries.enable")) rules.delivery_limit = 1;
    rules.max_unfinished_count =
        static_cast<std::int32_t>(view.group_integer(group, "pabal.share.max.unfinished.records"));
    rules.may_renew = view.group_boolean(group, "share.renew.acknowledge.enable");
    rules.read_committed = text("share.isolation.level") == "read_committed";

    const std::string start = text("share.auto.offset.reset");
    if (start == "earliest") rules.start = Start::earliest;
    if (const auto age = metadata::parse_start_age(start)) {
        rules.start = Start::by_duration;
        rules.start_age = *age;
    }

    const std::string backoff = text("share.release.backoff.mode");
    if (backoff == "fixed") rules.backoff = Backoff::fixed;
    if (backoff == "exponential") rules.backoff = Backoff::exponential;
    rules.first_delay =
        Duration::milliseconds(view.group_integer(group, "share.release.backoff.ms"));
    rules.longest_delay =
        Duration::milliseconds(view.group_integer(group, "share.release.backoff.max.ms"));

    if (view.image().feature(metadata::share_feature) >= metadata::share_version_with_dead_letters)
        rules.dead_letter_topic = text("errors.deadletterqueue.topic.name");
    rules.copies_dead_letters =
        view.group_boolean(group, "errors.deadletterqueue.copy.record.enable");
    return rules;
}

Duration Rules::delay_after(std::int16_t delivery_count) const {
    if (backoff == Backoff::none) return Duration();
    if (backoff == Backoff::fixed) return first_delay;
    Duration delay = first_delay;
    for (int i = 1; i < delivery_count && delay < longest_delay; ++i) delay = delay + delay;
    return std::max(first_delay, std::min(delay, longest_delay));
}

}  // namespace pabal::share

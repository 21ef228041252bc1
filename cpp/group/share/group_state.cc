// The partitions for which the share coordinators hold the state of a ShareGroup. Each intention is
// in the log before they are asked, so that the next coordinator of the group can complete it.
#include "base/mistake.h"
#include "group/share/group.h"
#include "metadata/cluster_image.h"

namespace pabal::group {

std::size_t ShareGroup::memory_bytes() const {
    constexpr std::size_t bytes_of_partition = 48;
    constexpr std::size_t bytes_of_topic = 256;
    return sizeof(ShareGroup) + topic_names_.size() * bytes_of_topic +
           (partition_count(initializing_) + partition_count(initialized_)) * bytes_of_partition;
}

bool ShareGroup::want_state(const TopicPartition& partition, const Image& image) {
    if (contains(initialized_, partition) || contains(initializing_, partition) ||
        deleting_.contains(partition.topic))
        return false;
    add(&initializing_, partition);
    topic_names_[partition.topic] = must_exist(image.topic(partition.topic))->name;
    return true;
}

// The share coordinators drop the state of these topics by themselves.
bool ShareGroup::forget_deleted_topics(const Image& image) {
    const auto forgets = [&](const auto& each) {
        const TopicId& topic = each.first;
        if (image.topic(topic)) return false;
        initializing_.erase(topic);
        initialized_.erase(topic);
        deleting_.erase(topic);
        return true;
    };
    return std::erase_if(topic_names_, forgets) > 0;
}

ShareChores ShareGroup::chores() const {
    ShareChores chores{deleting_, initializing_, {}, epochs_.epoch};
    for (const auto& [topic, partitions] : initialized_) chores.known_topics.insert(topic);
    return chores;
}

void ShareGroup::chores_done(const ShareChores& done, const Image& image, Moment moment,
                             Effects* effects) {
    for (const TopicId& topic : done.to_delete) {
        if (deleting_.erase(topic) > 0) topic_names_.erase(topic);
    }
    for_each(done.to_initialize, [&](const TopicPartition& partition) {
        if (!contains(initializing_, partition)) return;
        remove(&initializing_, partition);
        add(&initialized_, partition);
    });
    write_partitions(effects);
    if (!is_empty()) next_epoch(image, moment, effects);
}

Status ShareGroup::check_empty() const {
    if (is_empty()) return Status();
    return Error{ErrorCode::non_empty_group, "The group is not empty. Stop its consumers first."};
}

Status ShareGroup::begin_reset(const Assignment& partitions, const Image& image, Moment moment,
                               Effects* effects) {
    PABAL_TRY(check_empty());
    next_epoch(image, moment, effects);
    for_each(partitions, [&](const TopicPartition& partition) {
        if (image.topic(partition.topic)) want_state(partition, image);
    });
    write_partitions(effects);
    return Status();
}

Status ShareGroup::begin_deletion(const std::optional<std::set<TopicId>>& topics,
                                  Effects* effects) {
    PABAL_TRY(check_empty());
    for (const auto& [topic, name] : topic_names_) {
        if (topics && !topics->contains(topic)) continue;
        initializing_.erase(topic);
        initialized_.erase(topic);
        deleting_.insert(topic);
    }
    write_partitions(effects);
    return Status();
}

}  // namespace pabal::group

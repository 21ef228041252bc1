#include "application/commit_metadata.h"

#include <algorithm>
#include <charconv>

namespace pabal::application {
namespace {

constexpr std::string_view end_tag = " changelog:";

}  // namespace

std::string with_changelog_ends(std::string checkpoint, std::span<const Mark> marks) {
    for (const Mark& mark : marks) {
        // Without an id, the end could be taken for that of a new topic with the same name.
        if (mark.topic_id == TopicId()) continue;
        checkpoint.append(end_tag).append(mark.topic_id.value().text());
        checkpoint.append("@").append(std::to_string(mark.offset));
    }
    return checkpoint;
}

void take_changelog_ends(std::string* metadata, ChangelogEnds* ends) {
    for (std::size_t at = 0; (at = metadata->rfind(end_tag)) != std::string::npos;) {
        const std::string_view entry = std::string_view(*metadata).substr(at + end_tag.size());
        const std::size_t sign = entry.find('@');
        const auto id = Uuid::parse(entry.substr(0, sign));
        if (id && sign != std::string_view::npos) {
            std::int64_t offset = 0;
            std::from_chars(entry.data() + sign + 1, entry.data() + entry.size(), offset);
            std::int64_t& end = (*ends)[TopicId(*id)];
            end = std::max(end, offset);
        }
        metadata->resize(at);
    }
}

}  // namespace pabal::application

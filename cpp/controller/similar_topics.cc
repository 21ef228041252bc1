#include "controller/similar_topics.h"

#include "controller/topic_name.h"
#include "security/text.h"

namespace pabal::controller {
namespace {

char other_separator(char c) {
    return c == '.' ? '_' : c == '_' ? '.' : c;
}

char other_case(char c) {
    const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    return is_letter ? static_cast<char>(c ^ ('a' - 'A')) : c;
}

bool has_topic_with_prefix(const metadata::ClusterImage& image, std::string_view prefix) {
    const auto first = image.topic_ids().lower_bound(prefix);
    return first != image.topic_ids().end() && first->first.starts_with(prefix);
}

// Returns a topic other than `name` that equals `spelling` once `other` has replaced some of its
// characters from `position` on. Follows only the spellings with which some topic begins.
std::optional<std::string> respelled_topic(const metadata::ClusterImage& image,
                                           const std::string& name, char (*other)(char),
                                           std::string spelling, std::size_t position) {
    while (position < name.size() && other(name[position]) == name[position]) ++position;
    if (position == name.size()) {
        if (spelling == name || !image.topic_ids().contains(spelling)) return std::nullopt;
        return spelling;
    }
    for (const char each : {name[position], other(name[position])}) {
        spelling[position] = each;
        const auto prefix = std::string_view(spelling).substr(0, position + 1);
        if (!has_topic_with_prefix(image, prefix)) continue;
        if (auto found = respelled_topic(image, name, other, spelling, position + 1)) return found;
    }
    return std::nullopt;
}

}  // namespace

std::optional<std::string> topic_with_other_separators(const metadata::ClusterImage& image,
                                                       const std::string& name) {
    return respelled_topic(image, name, other_separator, name, 0);
}

std::optional<std::string> topic_with_other_case(const metadata::ClusterImage& image,
                                                 const std::string& name) {
    if (security::to_lower(name) == cluster_metadata_topic)
        return std::string(cluster_metadata_topic);
    return respelled_topic(image, name, other_case, name, 0);
}

}  // namespace pabal::controller

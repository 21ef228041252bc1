// The settings of a topic that comes from a backup. While it is restored, it is a paused copy whose
// link has no source: a client sends the batches. Afterwards it has no state, and keeps only the
// link's name and, in pabal.link.since, the time of the restore.
#pragma once

#include <string_view>

#include "metadata/links.h"

namespace pabal::metadata {

// No real link can have this name. It is also the transactional id of the restore's requests.
inline constexpr std::string_view restore_link = "(restore)";

inline bool is_from_backup(const TopicLink& link) {
    return link.name == restore_link;
}

inline bool is_being_restored(const TopicLink& link) {
    return link.is_copy() && is_from_backup(link);
}

}  // namespace pabal::metadata

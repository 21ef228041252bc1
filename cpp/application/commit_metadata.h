// The text that is committed with the offset of an input: the task's checkpoint, and how far its
// changelogs reach with that commit. A former leader of a changelog that is cut off from its
// cluster reports an older end, and only this reveals it.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "application/saved_partition.h"

namespace pabal::application {

using ChangelogEnds = std::map<TopicId, std::int64_t>;

std::string with_changelog_ends(std::string checkpoint, std::span<const Mark> marks);
// Leaves only the checkpoint in `metadata`, and raises `ends` to those that it had.
void take_changelog_ends(std::string* metadata, ChangelogEnds* ends);

}  // namespace pabal::application

// Finds the topics that must not exist beside a topic of a given name. The number of other topics
// hardly matters for the time that this takes.
#pragma once

#include <optional>
#include <string>

#include "metadata/cluster_image.h"

namespace pabal::controller {

// Returns another topic whose name equals `name` except for '.' and '_'.
std::optional<std::string> topic_with_other_separators(const metadata::ClusterImage& image,
                                                       const std::string& name);
// Returns another topic, or the metadata log, whose name equals `name` except for case. On a file
// system that ignores case, both would have the same folders.
std::optional<std::string> topic_with_other_case(const metadata::ClusterImage& image,
                                                 const std::string& name);

}  // namespace pabal::controller

// Creates the partitions of a deleted topic again, on the brokers that have kept its folders. The
// request says what these brokers have reported, so the controller needs no memory of deletions.
// Pure. See docs/decisions/0068-brokers-keep-deleted-topics.md.
#pragma once

#include <vector>

#include "base/prng.h"
#include "base/result.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"
#include "wire/create_topics.h"

namespace pabal::controller {

Result<std::vector<wire::PartitionRecord>> undeleted_partitions(
    const wire::CreateTopicsRequest::CreatableTopic& topic, const metadata::ClusterImage& image,
    Prng& random);

}  // namespace pabal::controller

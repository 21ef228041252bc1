// What a controller makes of its metadata when it has to go on without a majority of the voters.
// The others may have committed more, so nothing that they could have handed out is used again, and
// no leader is believed. Pure. See docs/decisions/0057-a-voter-that-lost-data-does-not-vote.md.
#pragma once

#include <string>
#include <vector>

#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::controller {

// Returns the records that fence all brokers, let the logs decide who leads, and skip epochs.
std::vector<metadata::Record> records_after_lost_majority(const metadata::ClusterImage& image);

// Returns sentences on what is lost with the disks of these voters.
std::string losses_without_majority(const metadata::ClusterImage& image,
                                    const std::vector<BrokerId>& lost);

}  // namespace pabal::controller

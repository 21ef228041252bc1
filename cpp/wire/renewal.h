// The prefix that marks an OffsetCommit as a renewal. A renewal commits the stored offsets again,
// so that they do not expire. The network may deliver it after a later commit, which it would then
// undo, and Kafka's protocol has no conditional commit. So pabal's consumers put this prefix before
// their member id, and pabal's coordinator skips each offset of such a request that differs from
// the stored one. Kafka does not know the prefix, and answers a member's marked request with
// unknown_member_id.
#pragma once

#include <string_view>

namespace pabal::wire {

inline constexpr std::string_view renewal_prefix = "pabal.renewal/";

}  // namespace pabal::wire

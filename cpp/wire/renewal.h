// The mark of an OffsetCommit that only repeats stored offsets, so that they do not expire. A
// network may deliver such a request after a later commit, which it must not undo. Kafka's protocol
// has no conditional commit, so pabal's consumers put a prefix before the member id. A coordinator
// that does not know the prefix refuses the request of a member with unknown_member_id.
#pragma once

#include <string_view>

namespace pabal::wire {

inline constexpr std::string_view renewal_prefix = "pabal.renewal/";

}  // namespace pabal::wire

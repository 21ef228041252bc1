// The bytes of faults and logged requests in a FaultFile. The file ends with its cluster, so the
// format has no versions.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "broker/faults/fault.h"
#include "broker/faults/logged_request.h"

namespace pabal::embedded {

Bytes encode_faults(const std::vector<broker::Fault>& faults);
std::vector<broker::Fault> decode_faults(ByteView bytes);

Bytes encode_request(const broker::LoggedRequest& request);
broker::LoggedRequest decode_request(ByteView bytes);

}  // namespace pabal::embedded

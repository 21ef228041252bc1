// Takes records out of the response to a fetch, as if the later ones were not written yet.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/rope.h"

namespace pabal::broker {

// Returns the batches up to the `count`th record from `from` on. The last one may be split. A
// legacy message or a damaged batch stays whole.
Rope first_records(const Bytes& batches, Offset from, std::int32_t count);

}  // namespace pabal::broker

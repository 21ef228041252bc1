// What a coordinator has to know about an idle group without loading it: how to list it, and
// whether expiry or the deletion of a topic may affect it. Independent of the broker's settings,
// which may change while the summary is in the store.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "base/bytes.h"
#include "base/time.h"
#include "record/key_value.h"
#include "wire/list_groups.h"

namespace pabal::group {

struct Summary {
    wire::ListGroupsResponse::ListedGroup listed;
    bool has_members = false;
    std::set<std::string> topics;  // Those with committed offsets.
    // No offset's retention time starts earlier, and none has an earlier expire timestamp.
    std::int64_t retained_since = INT64_MAX;
    std::int64_t expire_timestamp = INT64_MAX;

    // Returns whether offsets of the group, or the group itself, may have expired.
    bool may_expire(WallTime now, Duration retention) const;
    // Returns whether the record is an offset commit after which this summary is still true.
    bool covers(const record::KeyValue& record) const;

    Bytes encode() const;
    // `bytes` are a result of `encode`.
    static Summary decode(const Bytes& bytes);
};

}  // namespace pabal::group

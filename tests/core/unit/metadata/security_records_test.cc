#include "metadata/security_records.h"

#include <gtest/gtest.h>

#include "metadata/cluster_delta.h"
#include "metadata/image_records.h"

namespace pabal::metadata {
namespace {

// Stores that exist contain these keys.
TEST(SecurityRecords, an_image_returns_them_unchanged_under_stable_keys) {
    const Acl acl{AclResource::group, "g", AclPattern::prefixed, "User:a", "*", AclOperation::read,
                  AclPermission::deny};
    const DelegationToken token{"id", "User:a", "User:b", {"User:c"}, {1}, {2}, {3}};
    const std::map<std::string, Record> records = {
        {"kacl\n" + Uuid().text(), acl_record(Uuid(), acl)},
        {"kscram\na\n2",
         credential_record("a", security::ScramMechanism::sha512, {"s", "t", "u", 5000})},
        {"ktoken\nid", token_record(token)},
        {"kquota\nip!\nk", quota_record({{}, {}, ""}, "k", 1)},
        {"kquota\nclient-id=c\nuser=a\nk", quota_record({"a", "c", {}}, "k", 2)},
        {"kquota\nclient-id=c\n\nuser=a\nk", quota_record({{}, "c\nuser=a", {}}, "k", 3)},
    };
    ClusterImage image;
    std::map<std::string, Bytes> expected, stored;
    for (const auto& [key, record] : records) {
        ClusterDelta delta;
        ASSERT_TRUE(image.replay(record, &delta).ok());
        EXPECT_FALSE(delta.empty()) << key;
        expected[key] = encode(record, highest_metadata_version);
    }
    for_each_change({}, image, highest_metadata_version,
                    [&](RecordChange change) { stored[change.key] = *change.after; });
    EXPECT_EQ(stored, expected);
    for_each_change(image, {}, highest_metadata_version,
                    [&](RecordChange change) { stored.erase(change.key); });
    EXPECT_TRUE(stored.empty());
}

}  // namespace
}  // namespace pabal::metadata

#include "wire/consumer_protocol.h"

#include <gtest/gtest.h>

#include "wire/versioned.h"

namespace pabal::wire {
namespace {

ConsumerProtocolSubscription subscription_to(std::string topic) {
    ConsumerProtocolSubscription subscription;
    subscription.topics.push_back(std::move(topic));
    return subscription;
}

TEST(ConsumerProtocol, ReadsEveryVersionOfASubscription) {
    for (int version = 0; version <= ConsumerProtocolSubscription::max_version; ++version) {
        const auto parsed = parse_subscription(encode_versioned(subscription_to("a"), version));
        ASSERT_TRUE(parsed);
        EXPECT_EQ(parsed->topics, (std::vector<std::string>{"a"}));
    }
}

TEST(ConsumerProtocol, ReadsTheKnownFieldsOfALaterVersion) {
    constexpr int newest = ConsumerProtocolSubscription::max_version;
    const Bytes later = encode_behind(newest + 1, subscription_to("a"), newest);
    const Bytes with_more = Bytes::copy_of(std::string(later.text()) + "another field");
    ASSERT_TRUE(parse_subscription(with_more));
    EXPECT_EQ(parse_subscription(with_more)->topics, (std::vector<std::string>{"a"}));
}

TEST(ConsumerProtocol, RejectsMalformedBytes) {
    for (const std::string text : {"x", "\xff\xff", "garbage"}) {
        EXPECT_FALSE(parse_subscription(Bytes::copy_of(text)));
        EXPECT_FALSE(parse_assignment(Bytes::copy_of(text)));
    }
    EXPECT_FALSE(parse_subscription(Bytes()));
    EXPECT_TRUE(parse_assignment(Bytes()));  // Of a member that has no assignment yet.
}

TEST(ConsumerProtocol, WritesAnAssignmentInTheVersionOfTheSubscription) {
    ConsumerProtocolAssignment assignment;
    assignment.assigned_partitions.push_back({"a", {PartitionIndex(2)}});
    for (const int version : {0, 1, 3}) {
        const Bytes subscription = encode_versioned(subscription_to("a"), version);
        const Bytes bytes = encode_assignment(assignment, subscription);
        EXPECT_EQ(Reader(bytes).int16("version"), version);
        EXPECT_EQ(parse_assignment(bytes), assignment);
    }
    EXPECT_EQ(Reader(encode_assignment(assignment, Bytes())).int16("version"), 0);
}

}  // namespace
}  // namespace pabal::wire

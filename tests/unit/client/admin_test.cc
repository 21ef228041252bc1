#include "client/admin.h"

#include <gtest/gtest.h>

#include <functional>
#include <vector>

#include "tests/unit/client/scripted_broker.h"
#include "wire/delete_records.h"
#include "wire/list_offsets.h"

namespace pabal::client {
namespace {

// Leads partitions that end at 100 + their index, and returns the errors that a test sets.
class Leader final : public ScriptedBroker {
public:
    using ScriptedBroker::ScriptedBroker;

    // The result of the n-th request about offsets, from 0.
    std::function<ErrorCode(int number)> outcome = [](int) { return ErrorCode::none; };
    // Whether the connection breaks instead of the n-th response.
    std::function<bool(int number)> breaks = [](int) { return false; };

    int asked = 0;
    // Offsets of each successful DeleteRecords request.
    std::vector<PartitionIndex> deleted;

private:
    std::vector<Served> served() const override {
        return {{wire::MetadataRequest::api_key, 3, 12},
                {wire::ListOffsetsRequest::api_key, 1, 9},
                {wire::DeleteRecordsRequest::api_key, 0, 2}};
    }

    bool answer(wire::ApiKey api, int version, wire::Reader* reader,
                wire::Writer* writer) override {
        if (api == wire::MetadataRequest::api_key) {
            encode(*writer, itself(2), version);
            return true;
        }
        const int number = asked++;
        const ErrorCode code = outcome(number);
        if (api == wire::ListOffsetsRequest::api_key) {
            wire::ListOffsetsRequest request;
            EXPECT_TRUE(decode(*reader, request, version).ok());
            wire::ListOffsetsResponse response;
            auto& topic = response.topics.emplace_back();
            topic.name = request.topics[0].name;
            for (const auto& one : request.topics[0].partitions) {
                auto& partition = topic.partitions.emplace_back();
                partition.partition_index = one.partition_index;
                partition.error_code = code;
                partition.offset = Offset(100 + one.partition_index.value());
            }
            encode(*writer, response, version);
        } else {
            wire::DeleteRecordsRequest request;
            EXPECT_TRUE(decode(*reader, request, version).ok());
            const auto& one = request.topics[0].partitions[0];
            if (code == ErrorCode::none) deleted.push_back(one.partition_index);
            wire::DeleteRecordsResponse response;
            auto& topic = response.topics.emplace_back();
            topic.name = request.topics[0].name;
            auto& partition = topic.partitions.emplace_back();
            partition.partition_index = one.partition_index;
            partition.error_code = code;
            partition.low_watermark = one.offset;
            encode(*writer, response, version);
        }
        return !breaks(number);
    }
};

class AdminTest : public ScriptedBrokerTest {
protected:
    using Answer = Result<std::vector<PartitionOffset>>;

    AdminTest() { broker.serve(); }
    ~AdminTest() override {
        admin.close();
        broker.stop();
        EXPECT_TRUE(soon([&] { return broker.is_idle(); }));
    }
    Answer wait(io::Task<Answer> call) { return sim::run_task(scheduler, std::move(call)); }
    Answer ends(Duration timeout = Duration::seconds(10)) {
        return wait(admin.list_offsets("orders", std::nullopt, -1, timeout));
    }
    Answer delete_both() {
        return wait(admin.delete_records(
            "orders", {{PartitionIndex(0), Offset(7)}, {PartitionIndex(1), Offset(8)}},
            Duration::seconds(10)));
    }

    Leader broker{broker_process.get()};
    io::Ports admin_ports = client->ports();
    Admin admin{&admin_ports, {{"broker", ScriptedBroker::port}}, Admin::Options()};
};

TEST_F(AdminTest, ListOffsetsIsRetriedWhileTheLeaderChanges) {
    for (const ErrorCode code :
         {ErrorCode::not_leader_or_follower, ErrorCode::unknown_topic_or_partition,
          ErrorCode::offset_not_available}) {
        broker.outcome = [code, first = broker.asked](int number) {
            return number < first + 3 ? code : ErrorCode::none;
        };
        const auto offsets = ends();
        ASSERT_TRUE(offsets.ok()) << offsets.error().message;
        ASSERT_EQ(offsets->size(), 2U);
        EXPECT_EQ((*offsets)[0].offset, Offset(100));
        EXPECT_EQ((*offsets)[1].offset, Offset(101));
    }
}

TEST_F(AdminTest, ListOffsetsIsRetriedWhenTheConnectionBreaks) {
    broker.breaks = [](int number) { return number < 2; };
    const auto offsets = ends();
    ASSERT_TRUE(offsets.ok()) << offsets.error().message;
    EXPECT_EQ(broker.asked, 3);
}

TEST_F(AdminTest, ATimeoutReturnsTheLastError) {
    broker.outcome = [](int) { return ErrorCode::offset_not_available; };
    const auto offsets = ends(Duration::seconds(1));
    ASSERT_FALSE(offsets.ok());
    EXPECT_EQ(offsets.error().code, ErrorCode::offset_not_available);
}

TEST_F(AdminTest, APermanentErrorIsNotRetried) {
    broker.outcome = [](int) { return ErrorCode::topic_authorization_failed; };
    EXPECT_EQ(ends().error().code, ErrorCode::topic_authorization_failed);
    EXPECT_EQ(delete_both().error().code, ErrorCode::topic_authorization_failed);
    EXPECT_EQ(broker.asked, 2);
}

TEST_F(AdminTest, RecordsAreDeletedOnceByTheNewLeader) {
    broker.outcome = [](int number) {
        return number >= 1 && number < 4 ? ErrorCode::not_leader_or_follower : ErrorCode::none;
    };
    const auto starts = delete_both();
    ASSERT_TRUE(starts.ok()) << starts.error().message;
    ASSERT_EQ(starts->size(), 2U);
    EXPECT_EQ((*starts)[0].offset, Offset(7));
    EXPECT_EQ((*starts)[1].offset, Offset(8));
    EXPECT_EQ(broker.deleted, (std::vector{PartitionIndex(0), PartitionIndex(1)}));
}

}  // namespace
}  // namespace pabal::client

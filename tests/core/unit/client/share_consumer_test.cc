#include "client/share_consumer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>
#include "record/batch_builder.h"
#include "tests/core/unit/client/scripted_broker.h"
#include "wire/find_coordinator.h"
#include "wire/share_acknowledge.h"
#include "wire/share_group_heartbeat.h"

namespace pabal::client {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Returns a batch from `base` to `last` that has records at these offsets.
std::string batch_with(std::int64_t base, std::int64_t last, const std::vector<int>& offsets) {
    record::RecordBatchBuilder builder({.base_offset = Offset(base)});
    for (const int offset : offsets) {
        builder.append_at(static_cast<std::int32_t>(offset - base), WallTime{0}, std::nullopt,
                          as_bytes("job"));
    }
    builder.cover(static_cast<std::int32_t>(last - base));
    return std::string(builder.build().text());
}

// Coordinates a share group and leads its one partition. Locks last for 30 seconds.
class ShareBroker final : public ScriptedBroker {
public:
    using ScriptedBroker::ScriptedBroker;

    // Makes the next fetch acquire these offsets.
    void offer(const std::string& batches, std::int64_t first, std::int64_t last) {
        auto& data = offers_.emplace_back();
        data.records = Rope(Bytes::copy_of(batches));
        data.acquired_records.push_back({Offset(first), Offset(last), 1});
    }

    std::vector<std::string> acknowledged;   // Such as "3-5 accept".
    std::deque<ErrorCode> partition_errors;  // For the next acknowledgements.
    std::deque<ErrorCode> request_errors;    // For the next ShareAcknowledge requests.
    int session_count = 0;

private:
    std::vector<Served> served() const override {
        return {{wire::MetadataRequest::api_key, 3, 12},
                {wire::FindCoordinatorRequest::api_key, 4, 4},
                {wire::ShareGroupHeartbeatRequest::api_key, 1, 1},
                {wire::ShareFetchRequest::api_key, 1, 2},
                {wire::ShareAcknowledgeRequest::api_key, 1, 2}};
    }
    bool answer(wire::ApiKey api, int version, wire::Reader* reader,
                wire::Writer* writer) override {
        if (api == wire::MetadataRequest::api_key) {
            encode(*writer, itself(1), version);
        } else if (api == wire::FindCoordinatorRequest::api_key) {
            wire::FindCoordinatorResponse response;
            response.coordinators.push_back({"workers", BrokerId(0), "broker", port});
            encode(*writer, response, version);
        } else if (api == wire::ShareGroupHeartbeatRequest::api_key) {
            wire::ShareGroupHeartbeatRequest request;
            EXPECT_TRUE(decode(*reader, request, version).ok());
            wire::ShareGroupHeartbeatResponse response;
            response.member_epoch = 1;
            if (request.member_epoch == 0) {
                response.assignment.emplace().topic_partitions = {{topic_, {PartitionIndex(0)}}};
            }
            encode(*writer, response, version);
        } else if (api == wire::ShareFetchRequest::api_key) {
            wire::ShareFetchResponse response;
            auto& data = begin<wire::ShareFetchRequest>(reader, version, &response);
            data.records.emplace();
            if (!offers_.empty()) data = next_of(&offers_);
            data.acknowledge_error_code = verdict_;
            encode(*writer, response, version);
        } else {
            wire::ShareAcknowledgeResponse response;
            auto& data = begin<wire::ShareAcknowledgeRequest>(reader, version, &response);
            data.error_code = verdict_;
            response.error_code = next_of(&request_errors);
            encode(*writer, response, version);
        }
        return true;
    }

    // Checks the session's epoch and notes the acknowledgements. Returns the partition's entry.
    template <class Request, class Response>
    auto begin(wire::Reader* reader, int version, Response* response)
        -> decltype(response->responses[0].partitions[0]) {
        Request request;
        EXPECT_TRUE(decode(*reader, request, version).ok());
        session_count += request.share_session_epoch == 0;
        EXPECT_THAT(request.share_session_epoch, testing::AnyOf(-1, 0, epoch_ + 1));
        epoch_ = request.share_session_epoch;
        const std::size_t count = acknowledged.size();
        for (const auto& topic : request.topics) {
            for (const auto& run : topic.partitions.at(0).acknowledgement_batches) {
                const char* names[] = {"gap", "accept", "release", "reject", "renew"};
                acknowledged.push_back(fmt::format(
                    "{}-{} {}{}", run.first_offset.value(), run.last_offset.value(),
                    names[run.acknowledge_types.at(0)], run.is_unstarted ? " unstarted" : ""));
            }
        }
        verdict_ = acknowledged.size() > count ? next_of(&partition_errors) : ErrorCode::none;
        response->acquisition_lock_timeout_ms = 30'000;
        response->responses.emplace_back().topic_id = topic_;
        return response->responses[0].partitions.emplace_back();
    }
    template <class T>
    static T next_of(std::deque<T>* script) {
        if (script->empty()) return T();
        T next = std::move(script->front());
        script->pop_front();
        return next;
    }

    const TopicId topic_{Uuid{{1}}};
    std::deque<wire::ShareFetchResponse::PartitionData> offers_;
    std::int32_t epoch_ = 0;
    ErrorCode verdict_ = ErrorCode::none;
};

class ShareConsumerTest : public ScriptedBrokerTest {
protected:
    ShareConsumerTest() {
        broker.serve();
        ShareConsumer::Options options{.group_id = "workers", .topics = {"orders"}};
        options.brokers.bootstrap = {{"broker", ScriptedBroker::port}};
        options.longest_hold = Duration::seconds(35);
        consumer.emplace(&ports, Prng(1), std::move(options), records);
    }
    ~ShareConsumerTest() override {
        run_a_second();
        sim::run_task(scheduler, consumer->stop());
        consumer.reset();
        broker.stop();
        EXPECT_TRUE(soon([&] { return broker.is_idle(); }));
    }

    void run_a_second() { scheduler.run_for(Duration::seconds(1)); }
    std::vector<AcquiredRecord> poll(std::size_t most) {
        AcquiredRecords::Poll wish(records.get(), most, Instant::never());
        run_a_second();
        return *wish.take(Duration());
    }
    void accept(const std::vector<AcquiredRecord>& taken) {
        for (const auto& one : taken) records->decide({one.receipt, Acknowledgement::accept});
        run_a_second();
    }
    static std::vector<std::int64_t> offsets_of(const std::vector<AcquiredRecord>& taken) {
        std::vector<std::int64_t> offsets;
        for (const auto& one : taken) offsets.push_back(one.receipt.offset.value());
        return offsets;
    }

    ShareBroker broker{broker_process.get()};
    io::Ports ports = client->ports();
    std::shared_ptr<AcquiredRecords> records = std::make_shared<AcquiredRecords>(
        [this] { client->clock().post([this] { consumer->pump(); }); });
    std::optional<ShareConsumer> consumer;
};

TEST_F(ShareConsumerTest, acquired_offsets_without_a_record_are_gaps) {
    broker.offer(batch_with(0, 5, {0, 2, 3}) + batch_with(8, 11, {8, 11}), 1, 10);
    const auto taken = poll(10);
    EXPECT_THAT(offsets_of(taken), ElementsAre(2, 3, 8));
    accept(taken);
    EXPECT_THAT(broker.acknowledged,
                ElementsAre("1-1 gap", "4-7 gap", "9-10 gap", "2-3 accept", "8-8 accept"));
}

TEST_F(ShareConsumerTest, the_offsets_of_a_damaged_batch_are_released) {
    std::string damaged = batch_with(1, 2, {1, 2});
    damaged.back() ^= 1;
    broker.offer(batch_with(0, 0, {0}) + damaged, 0, 2);
    broker.offer(damaged, 1, 2);
    EXPECT_THAT(offsets_of(poll(3)), ElementsAre(0));
    EXPECT_THAT(broker.acknowledged, ElementsAre("1-2 release", "1-2 release"));
    EXPECT_THAT(records->take_warnings(), ElementsAre(HasSubstr("orders-0 at offset 1")));
}

TEST_F(ShareConsumerTest, a_lock_is_renewed_until_the_longest_hold) {
    broker.offer(batch_with(0, 0, {0}), 0, 0);
    poll(1);
    scheduler.run_for(Duration::seconds(200));
    EXPECT_THAT(broker.acknowledged, ElementsAre("0-0 renew", "0-0 renew", "0-0 renew"));
}

TEST_F(ShareConsumerTest, a_record_that_no_poller_takes_is_released) {
    broker.offer(batch_with(0, 0, {0}), 0, 0);
    {
        const AcquiredRecords::Poll abandoned(records.get(), 1, Instant::never());
        run_a_second();
    }
    scheduler.run_for(Duration::seconds(10));
    EXPECT_THAT(broker.acknowledged, ElementsAre("0-0 release unstarted"));
    EXPECT_THAT(poll(1), IsEmpty());
}

TEST_F(ShareConsumerTest, a_decision_that_could_not_be_stored_is_repeated) {
    broker.offer(batch_with(0, 0, {0}), 0, 0);
    broker.partition_errors = {ErrorCode::coordinator_not_available};
    accept(poll(1));
    EXPECT_THAT(broker.acknowledged, ElementsAre("0-0 accept", "0-0 accept"));
    EXPECT_TRUE(records->await_settled(records->last_wish(), Duration()));
    EXPECT_EQ(records->refused_count(), 0u);
}

TEST_F(ShareConsumerTest, a_decision_is_sent_although_the_renewal_was_refused) {
    broker.offer(batch_with(0, 0, {0}), 0, 0);
    broker.partition_errors = {ErrorCode::invalid_record_state};
    const auto taken = poll(1);
    scheduler.run_for(Duration::seconds(25));
    accept(taken);
    EXPECT_THAT(broker.acknowledged, ElementsAre("0-0 renew", "0-0 accept"));
}

TEST_F(ShareConsumerTest, a_lost_session_is_reported_and_replaced) {
    broker.offer(batch_with(0, 1, {0, 1}), 0, 1);
    broker.request_errors = {ErrorCode::share_session_not_found};
    const auto taken = poll(2);
    accept({taken.at(0)});
    accept({taken.at(1)});
    EXPECT_EQ(records->refused_count(), 2u);
    broker.offer(batch_with(0, 1, {0, 1}), 0, 1);
    EXPECT_THAT(offsets_of(poll(2)), ElementsAre(0, 1));
    EXPECT_EQ(broker.session_count, 2);
}

}  // namespace
}  // namespace pabal::client

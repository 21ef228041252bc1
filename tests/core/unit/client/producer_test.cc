#include "client/producer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <vector>

#include "record/compression.h"
#include "record/record.h"
#include "record/record_batch.h"
#include "tests/core/unit/client/scripted_broker.h"
#include "wire/init_producer_id.h"
#include "wire/produce.h"

namespace pabal::client {
namespace {

// Keeps one partition in memory, checks sequence numbers as Kafka does, and returns the errors that
// a test sets.
class PartitionInMemory final : public ScriptedBroker {
public:
    using ScriptedBroker::ScriptedBroker;

    // The result of the n-th Produce request, from 0; `none` appends.
    std::function<ErrorCode(int number)> outcome = [](int) { return ErrorCode::none; };
    // Whether the connection breaks after the n-th Produce request, before its response.
    std::function<bool(int number)> breaks = [](int) { return false; };
    // Batches that are larger or contain this record are rejected as too large.
    std::size_t most_bytes = SIZE_MAX;
    int refuses = -1;
    bool has_topic = true;
    ErrorCode producer_id_error = ErrorCode::none;

    std::vector<std::string> values;
    int produces = 0;
    int producer_ids = 0;

private:
    std::vector<Served> served() const override {
        return {{wire::MetadataRequest::api_key, 3, 12},
                {wire::ProduceRequest::api_key, 3, 12},
                {wire::InitProducerIdRequest::api_key, 3, 4}};
    }

    bool answer(wire::ApiKey api, int version, wire::Reader* reader,
                wire::Writer* writer) override {
        if (api == wire::MetadataRequest::api_key) {
            encode(*writer, has_topic ? itself(1) : without_topic(), version);
        } else if (api == wire::InitProducerIdRequest::api_key) {
            wire::InitProducerIdResponse response;
            response.producer_id = ProducerId(70 + producer_ids++);
            response.error_code = producer_id_error;
            encode(*writer, response, version);
        } else {
            wire::ProduceRequest request;
            EXPECT_TRUE(decode(*reader, request, version).ok());
            const int number = produces++;
            wire::ProduceResponse response;
            auto& topic = response.responses.emplace_back();
            topic.name = request.topic_data[0].name;
            auto& partition = topic.partition_responses.emplace_back();
            partition.error_code = outcome(number);
            if (partition.error_code == ErrorCode::none) {
                partition.error_code =
                    append(*request.topic_data[0].partition_data[0].records->flatten(), &partition);
            }
            if (breaks(number)) return false;
            encode(*writer, response, version);
        }
        return true;
    }

    ErrorCode append(const Bytes& bytes,
                     wire::ProduceResponse::PartitionProduceResponse* partition) {
        const auto batch = record::RecordBatchView::parse(bytes);
        EXPECT_TRUE(batch.ok() && batch->crc_is_right());
        const auto inflated = record::inflate_records(bytes, *batch, codecs_, 1 << 20);
        EXPECT_TRUE(inflated.ok());
        std::vector<std::string> content;
        WallTime latest;
        record::RecordReader records(*batch, *inflated);
        for (;;) {
            const auto next = records.next();
            EXPECT_TRUE(next.ok());
            if (!*next) break;
            content.emplace_back(as_text(*(*next)->value));
            latest = std::max(latest, (*next)->timestamp);
        }
        EXPECT_EQ(batch->max_timestamp(), latest);
        const bool is_refused = std::any_of(content.begin(), content.end(), [&](const auto& one) {
            return std::stoi(one) == refuses;
        });
        if (is_refused || bytes.size() > most_bytes) return ErrorCode::message_too_large;
        if (batch->producer_epoch() > epoch_ || batch->producer_id() != producer_id_) {
            // An unknown producer may start at any sequence number.
            const bool is_unknown = batch->producer_id() != producer_id_;
            producer_id_ = batch->producer_id();
            epoch_ = batch->producer_epoch();
            next_sequence_ = is_unknown ? batch->base_sequence() : 0;
        }
        if (batch->base_sequence() < next_sequence_) {
            return ErrorCode::duplicate_sequence_number;
        }
        if (batch->base_sequence() > next_sequence_) {
            return ErrorCode::out_of_order_sequence_number;
        }
        next_sequence_ = record::sequence_after(next_sequence_, batch->record_count());
        partition->base_offset = Offset(static_cast<std::int64_t>(values.size()));
        values.insert(values.end(), content.begin(), content.end());
        return ErrorCode::none;
    }

    record::Codecs codecs_;
    ProducerId producer_id_ = no_producer_id;
    ProducerEpoch epoch_ = no_producer_epoch;
    std::int32_t next_sequence_ = 0;
};

// A record and its result.
struct Sent {
    std::shared_ptr<Delivery> delivery;
    std::uint32_t index = 0;

    std::int64_t offset() const { return delivery->offset(index); }
    ErrorCode code() const {
        const auto& error = delivery->outcome(index).error;
        return error ? error->code : ErrorCode::none;
    }
};

class ProducerTest : public ScriptedBrokerTest {
protected:
    explicit ProducerTest(std::uint64_t seed = 1) : ScriptedBrokerTest(seed) {
        broker.serve();
        options.brokers.bootstrap = {{"broker", ScriptedBroker::port}};
    }
    ~ProducerTest() override {
        sim::run_task(scheduler, producer->stop());
        producer.reset();
        broker.stop();
        EXPECT_TRUE(soon([&] { return broker.is_idle(); }));
    }
    void start() {
        RecordAccumulator::Options collecting;
        collecting.batch_size = batch_size;
        collecting.linger = Duration();
        accumulator = std::make_shared<RecordAccumulator>(
            collecting, Prng(1), [this] { return client->clock().now(); },
            [this] { client->clock().post([this] { producer->pump(); }); }, [] {});
        ports.emplace(client->ports());
        producer = std::make_unique<Producer>(&*ports, Prng(2), options, accumulator);
    }
    // Sends numbers, each in its own batch unless `batch_size` is larger.
    void send(int count) {
        ProducedTopic* topic = nullptr;
        {
            const auto lock = accumulator->lock();
            topic = accumulator->topic(lock, "orders").value();
        }
        ASSERT_TRUE(soon([&] { return !topic->lanes.empty(); }));
        const auto lock = accumulator->lock();
        for (int number = 0; number < count; ++number) {
            const WallTime timestamp{1000 - sent};
            const std::string value = std::to_string(sent++) + std::string(60, ' ');
            const auto appended = accumulator->append(lock, &topic->lanes[0], timestamp,
                                                      std::nullopt, as_bytes(value));
            deliveries.push_back({*appended.delivery, appended.index});
        }
    }
    bool all_done() {
        return std::all_of(deliveries.begin(), deliveries.end(),
                           [](const Sent& one) { return one.delivery->done.load(); });
    }
    std::vector<int> arrived() const {
        std::vector<int> numbers;
        for (const auto& value : broker.values) numbers.push_back(std::stoi(value));
        return numbers;
    }
    std::vector<int> numbers(int count) const {
        std::vector<int> all(static_cast<std::size_t>(count));
        for (int number = 0; number < count; ++number)
            all[static_cast<std::size_t>(number)] = number;
        return all;
    }

    PartitionInMemory broker{broker_process.get()};
    Producer::Options options;
    std::shared_ptr<RecordAccumulator> accumulator;
    std::optional<io::Ports> ports;
    std::unique_ptr<Producer> producer;
    std::size_t batch_size = 100;
    std::vector<Sent> deliveries;
    int sent = 0;
};

TEST_F(ProducerTest, SeveralRequestsAreInFlight) {
    start();
    send(50);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(50));
    EXPECT_GT(broker.most_waiting, 1);
    EXPECT_LE(broker.most_waiting, 5);
    EXPECT_EQ(broker.producer_ids, 1);
    for (std::size_t number = 0; number < deliveries.size(); ++number) {
        EXPECT_EQ(deliveries[number].offset(), static_cast<std::int64_t>(number));
    }
}

TEST_F(ProducerTest, TemporaryErrorsKeepTheOrder) {
    broker.outcome = [](int number) {
        if (number % 7 == 2) return ErrorCode::not_leader_or_follower;
        if (number % 11 == 5) return ErrorCode::not_enough_replicas;
        return ErrorCode::none;
    };
    start();
    send(60);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(60));
    for (const auto& delivery : deliveries) EXPECT_EQ(delivery.code(), ErrorCode::none);
}

TEST_F(ProducerTest, ALateLeaderKeepsTheOrder) {
    broker.outcome = [](int number) {
        return number < 2 ? ErrorCode::not_leader_or_follower : ErrorCode::none;
    };
    start();
    send(20);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(20));
    for (const auto& delivery : deliveries) EXPECT_EQ(delivery.code(), ErrorCode::none);
}

TEST_F(ProducerTest, ALostResponseCausesNoDuplicate) {
    broker.breaks = [](int number) { return number == 3 || number == 12 || number == 13; };
    start();
    send(40);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(40));
    for (const auto& delivery : deliveries) EXPECT_EQ(delivery.code(), ErrorCode::none);
}

TEST_F(ProducerTest, APermanentErrorDoesNotDelayLaterBatches) {
    broker.outcome = [](int number) {
        return number == 4 ? ErrorCode::message_too_large : ErrorCode::none;
    };
    start();
    send(20);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    std::vector<int> expected = numbers(20);
    expected.erase(expected.begin() + 4);
    EXPECT_EQ(arrived(), expected);
    EXPECT_EQ(deliveries[4].code(), ErrorCode::message_too_large);
    EXPECT_EQ(deliveries[5].code(), ErrorCode::none);
}

TEST_F(ProducerTest, ABatchThatIsTooLargeIsSplit) {
    batch_size = 2000;
    broker.most_bytes = 400;
    start();
    send(100);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(100));
    for (std::size_t number = 0; number < deliveries.size(); ++number) {
        EXPECT_EQ(deliveries[number].code(), ErrorCode::none);
        EXPECT_EQ(deliveries[number].offset(), static_cast<std::int64_t>(number));
    }
    // Later batches are small enough from the start.
    const int refused_and_taken = broker.produces;
    send(20);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_LE(broker.produces - refused_and_taken, 20 / 2);
}

TEST_F(ProducerTest, ARecordThatIsTooLargeFailsAlone) {
    options.compression = record::Compression::lz4;
    batch_size = 2000;
    broker.refuses = 7;
    start();
    send(50);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    std::vector<int> expected = numbers(50);
    expected.erase(expected.begin() + 7);
    EXPECT_EQ(arrived(), expected);
    EXPECT_EQ(deliveries[7].code(), ErrorCode::message_too_large);
    EXPECT_EQ(deliveries[6].offset(), 6);
    EXPECT_EQ(deliveries[8].offset(), 7);
}

TEST_F(ProducerTest, RecordsFailAfterTheDeliveryTimeoutAndLaterOnesAreSent) {
    bool refusing = true;
    broker.outcome = [&](int) {
        return refusing ? ErrorCode::not_enough_replicas : ErrorCode::none;
    };
    options.delivery_timeout = Duration::seconds(3);
    start();
    send(5);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    for (const auto& delivery : deliveries) {
        EXPECT_EQ(delivery.code(), ErrorCode::request_timed_out);
        EXPECT_NE(delivery.delivery->outcome(0).error->message.find("delivery.timeout.ms"),
                  std::string::npos);
    }
    refusing = false;
    deliveries.clear();
    send(5);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), (std::vector<int>{5, 6, 7, 8, 9}));
}

TEST_F(ProducerTest, AProducerUnknownToTheBrokerStartsNewSequences) {
    broker.outcome = [](int number) {
        return number == 6 ? ErrorCode::unknown_producer_id : ErrorCode::none;
    };
    start();
    send(20);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(20));
}

TEST_F(ProducerTest, AGapInTheSequenceNumbersStartsANewEpoch) {
    broker.outcome = [](int number) {
        return number == 6 ? ErrorCode::out_of_order_sequence_number : ErrorCode::none;
    };
    start();
    send(20);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(20));
}

TEST_F(ProducerTest, ARefusedProducerIdFailsRecordsWithThatError) {
    broker.producer_id_error = ErrorCode::cluster_authorization_failed;
    start();
    send(1);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(deliveries[0].code(), ErrorCode::cluster_authorization_failed);
    EXPECT_EQ(broker.producer_ids, 1);
    broker.producer_id_error = ErrorCode::none;
    send(1);
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), std::vector{1});
}

TEST_F(ProducerTest, MetadataRequestsForAMissingTopicBackOff) {
    broker.has_topic = false;
    start();
    ASSERT_TRUE(accumulator->topic(accumulator->lock(), "orders").ok());
    scheduler.run_for(Duration::seconds(60));
    EXPECT_LT(broker.request_counts[wire::MetadataRequest::api_key], 80);
    broker.has_topic = true;
    send(1);
    EXPECT_TRUE(soon([&] { return all_done(); }));
}

class ProducerSeedTest : public ProducerTest, public testing::WithParamInterface<std::uint64_t> {
protected:
    ProducerSeedTest() : ProducerTest(GetParam()) {}
};

TEST_P(ProducerSeedTest, EachRecordArrivesOnceAndInOrderDespiteErrors) {
    Prng random(GetParam());
    broker.outcome = [&](int) {
        const ErrorCode codes[] = {ErrorCode::not_leader_or_follower, ErrorCode::request_timed_out,
                                   ErrorCode::not_enough_replicas,
                                   ErrorCode::unknown_topic_or_partition};
        return random.chance(1, 5) ? codes[random.below(4)] : ErrorCode::none;
    };
    broker.breaks = [&](int) { return random.chance(1, 12); };
    options.max_in_flight = static_cast<int>(random.between(1, 5));
    if (random.chance(1, 2)) {
        batch_size = static_cast<std::size_t>(random.between(100, 2000));
        broker.most_bytes = static_cast<std::size_t>(random.between(200, 1000));
        if (random.chance(1, 2)) options.compression = record::Compression::lz4;
    }
    start();
    for (int round = 0; round < 4; ++round) {
        send(25);
        scheduler.run_for(Duration::milliseconds(random.between(0, 20)));
    }
    ASSERT_TRUE(soon([&] { return all_done(); }));
    EXPECT_EQ(arrived(), numbers(100));
    for (const auto& delivery : deliveries) EXPECT_EQ(delivery.code(), ErrorCode::none);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ProducerSeedTest, testing::Range<std::uint64_t>(0, 100));

}  // namespace
}  // namespace pabal::client

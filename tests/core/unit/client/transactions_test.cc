#include "client/transactions.h"

#include <gtest/gtest.h>

#include "tests/core/unit/client/scripted_broker.h"
#include "wire/end_txn.h"
#include "wire/find_coordinator.h"

namespace pabal::client {
namespace {

class TransactionCoordinatorInMemory final : public ScriptedBroker {
public:
    using ScriptedBroker::ScriptedBroker;

    // The results of the EndTxn requests; the last one is repeated.
    std::deque<ErrorCode> end_errors;

private:
    std::vector<Served> served() const override {
        return {{wire::MetadataRequest::api_key, 3, 12},
                {wire::FindCoordinatorRequest::api_key, 4, 4},
                {wire::EndTxnRequest::api_key, 3, 5}};
    }

    bool answer(wire::ApiKey api, int version, wire::Reader*, wire::Writer* writer) override {
        if (api == wire::MetadataRequest::api_key) {
            encode(*writer, itself(1), version);
        } else if (api == wire::FindCoordinatorRequest::api_key) {
            wire::FindCoordinatorResponse response;
            response.coordinators.push_back(
                {"till", BrokerId(0), "broker", port, ErrorCode::none, std::nullopt});
            encode(*writer, response, version);
        } else {
            wire::EndTxnResponse response;
            response.error_code = end_errors.front();
            if (end_errors.size() > 1) end_errors.pop_front();
            encode(*writer, response, version);
        }
        return true;
    }
};

class TransactionsTest : public ScriptedBrokerTest {
protected:
    TransactionsTest() { broker.serve(); }
    ~TransactionsTest() override {
        sim::run_task(scheduler, brokers.stop());
        broker.stop();
        EXPECT_TRUE(soon([&] { return broker.is_idle(); }));
    }
    static Brokers::Options options() {
        Brokers::Options result;
        result.bootstrap = {{"broker", ScriptedBroker::port}};
        return result;
    }
    ErrorCode commit(std::deque<ErrorCode> end_errors) {
        broker.end_errors = std::move(end_errors);
        const ProducerIdentity self{ProducerId(70), ProducerEpoch(0)};
        const Instant deadline = client->clock().now() + Duration::seconds(60);
        const auto ended = sim::run_task(scheduler, transactions.end(self, true, deadline));
        return ended.ok() ? ErrorCode::none : ended.error().code;
    }

    TransactionCoordinatorInMemory broker{broker_process.get()};
    io::Ports ports = client->ports();
    Brokers brokers{&ports, Prng(1), options()};
    Transactions transactions{&brokers, {"till"}};
};

TEST_F(TransactionsTest, a_commit_while_kafka_fences_the_producer_reports_the_fence) {
    EXPECT_EQ(commit({ErrorCode::unknown_server_error, ErrorCode::unknown_server_error,
                      ErrorCode::concurrent_transactions, ErrorCode::producer_fenced}),
              ErrorCode::producer_fenced);
}

TEST_F(TransactionsTest, a_lasting_server_error_is_reported_after_a_few_attempts) {
    EXPECT_EQ(commit({ErrorCode::unknown_server_error}), ErrorCode::unknown_server_error);
    EXPECT_LT(broker.request_counts[wire::EndTxnRequest::api_key], 10);
}

}  // namespace
}  // namespace pabal::client

#include "client/admin.h"

#include <gtest/gtest.h>

#include <functional>
#include <vector>

#include "tests/core/unit/client/scripted_broker.h"
#include "wire/delete_records.h"
#include "wire/list_offsets.h"

namespace pabal::client {
namespace {

// Answers ListOffsets with the body of its request.
class Echo final : public ScriptedBroker {
public:
    using ScriptedBroker::ScriptedBroker;

    // Whether the connection breaks instead of the n-th response.
    std::function<bool(int number)> breaks = [](int) { return false; };

    int asked = 0;

private:
    std::vector<Served> served() const override {
        return {{wire::MetadataRequest::api_key, 3, 12}, {wire::ListOffsetsRequest::api_key, 1, 9}};
    }

    bool answer(wire::ApiKey api, int version, wire::Reader* reader,
                wire::Writer* writer) override {
        if (api == wire::MetadataRequest::api_key) {
            encode(*writer, itself(2), version);
            return true;
        }
        const std::string body(reader->rest().text());
        writer->raw(as_bytes(body));
        return !breaks(asked++);
    }
};

class AdminTest : public ScriptedBrokerTest {
protected:
    AdminTest() { broker.serve(); }
    ~AdminTest() override {
        admin.close();
        broker.stop();
        EXPECT_TRUE(soon([&] { return broker.is_idle(); }));
    }
    Result<EncodedResponse> send(BrokerId to, int version = 9,
                                 wire::ApiKey api = wire::ListOffsetsRequest::api_key) {
        const std::vector<EncodedRequest> requests{{to, api, version, "tea"}};
        return sim::run_task(scheduler, admin.exchange(requests, Duration::seconds(10))).front();
    }
    bool read_metadata() {
        return sim::run_task(scheduler, admin.metadata(std::nullopt, Duration::seconds(10))).ok();
    }

    Echo broker{broker_process.get()};
    io::Ports admin_ports = client->ports();
    Admin admin{&admin_ports, {{"broker", ScriptedBroker::port}}, Admin::Options()};
};

TEST_F(AdminTest, ABrokerIsReachedByItsIdOnceMetadataHasNamedIt) {
    EXPECT_EQ(send(no_broker)->body, "tea");
    EXPECT_EQ(send(BrokerId(0)).error().code, ErrorCode::broker_not_available);
    ASSERT_TRUE(read_metadata());
    EXPECT_EQ(send(BrokerId(0))->body, "tea");
}

TEST_F(AdminTest, ARequestInAnotherVersionIsNotSent) {
    EXPECT_EQ(send(no_broker, 11)->version, 9);
    EXPECT_EQ(send(no_broker, 2, wire::DeleteRecordsRequest::api_key)->version, -1);
    EXPECT_EQ(broker.asked, 0);
}

TEST_F(AdminTest, ARequestIsRepeatedOnlyIfAnOldConnectionBreaks) {
    ASSERT_TRUE(read_metadata());
    broker.breaks = [](int number) { return number == 0 || number == 2; };
    EXPECT_EQ(send(BrokerId(0)).error().code, ErrorCode::network_exception);
    EXPECT_TRUE(send(BrokerId(0)).ok());
    EXPECT_TRUE(send(BrokerId(0)).ok());
    EXPECT_EQ(broker.asked, 4);
}

}  // namespace
}  // namespace pabal::client

// When a connection is replaced because a stale name may have led it to another broker.

#include "rpc/session.h"

#include <gtest/gtest.h>

#include <memory>

#include "sim/machine.h"
#include "sim/network.h"
#include "sim/scheduler.h"
#include "wire/heartbeat.h"
#include "wire/list_groups.h"
#include "wire/list_transactions.h"

namespace pabal::rpc {
namespace {

class SessionTest : public testing::Test {
protected:
    Session open() { return {&ports_, {"broker", 9092}, "10.0.0.1", nullptr}; }
    void wait(int seconds) { scheduler_.run_for(Duration::seconds(seconds)); }

    template <class Listing>
    void expect_replacement_after() {
        Session session = open();
        session.doubt_node();
        session.received(Listing());
        wait(29);
        EXPECT_FALSE(session.may_be_misdirected());
        wait(2);
        EXPECT_TRUE(session.may_be_misdirected());
    }

private:
    sim::Scheduler scheduler_{1};
    sim::Network network_{scheduler_};
    sim::Machine machine_{scheduler_, network_, "client", 1u << 20, sim::Skew()};
    std::unique_ptr<sim::Process> process_ = machine_.boot();
    io::Ports ports_ = process_->ports();
};

TEST_F(SessionTest, an_unconfirmed_peer_that_has_listed_is_replaced_after_30_seconds) {
    expect_replacement_after<wire::ListGroupsResponse>();
    expect_replacement_after<wire::ListTransactionsResponse>();
}

TEST_F(SessionTest, a_confirmed_peer_is_kept) {
    Session session = open();
    session.received(wire::ListGroupsResponse());
    wait(60);
    EXPECT_FALSE(session.may_be_misdirected());
}

TEST_F(SessionTest, an_unconfirmed_peer_that_can_deny_is_kept_until_its_fifth_denial) {
    Session session = open();
    session.doubt_node();
    wire::HeartbeatResponse denial;
    denial.error_code = ErrorCode::not_coordinator;
    for (int count = 0; count < 5; ++count) {
        wait(60);
        EXPECT_FALSE(session.may_be_misdirected());
        session.received(denial);
    }
    EXPECT_TRUE(session.may_be_misdirected());
}

}  // namespace
}  // namespace pabal::rpc

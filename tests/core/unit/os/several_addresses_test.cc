// Connections to a name with several addresses, all of them ports of the loopback interface.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <future>

#include "os/machine.h"
#include "os/network.h"
#include "os/socket_address.h"
#include "tests/core/unit/os/os_world.h"

namespace pabal::os {
namespace {

class SeveralAddressesTest : public testing::Test {
protected:
    ~SeveralAddressesTest() override {
        for (const int descriptor : sockets_) close(descriptor);
    }

    SocketAddress refusing() {
        SocketAddress address = parse_address({"127.0.0.1", 0}, Purpose::listen).front();
        sockets_.push_back(socket(AF_INET, SOCK_STREAM, 0));
        EXPECT_EQ(bind(sockets_.back(), address.get(), address.length), 0);
        EXPECT_EQ(getsockname(sockets_.back(), address.get(), &address.length), 0);
        return address;
    }
    // Has room for one connection.
    SocketAddress listening() {
        const SocketAddress address = refusing();
        EXPECT_EQ(listen(sockets_.back(), 0), 0);
        return address;
    }
    // A listener with a full queue ignores connections, as a dead host does.
    SocketAddress silent() {
        const SocketAddress address = listening();
        pollfd queue{sockets_.back(), POLLIN, 0};
        sockets_.push_back(socket(AF_INET, SOCK_STREAM, 0));
        EXPECT_EQ(connect(sockets_.back(), address.get(), address.length), 0);
        EXPECT_EQ(poll(&queue, 1, 20'000), 1);
        return address;
    }

    // Returns the address that was reached.
    IoResult<io::Address> reach(std::vector<SocketAddress> addresses,
                                Duration timeout = Duration::seconds(3600)) {
        machine_->resolver = [addresses](const io::Address&, Purpose) { return addresses; };
        return reach_name("localhost", timeout);
    }
    IoResult<io::Address> reach_name(const std::string& host,
                                     Duration timeout = Duration::seconds(3600)) {
        IoResult<io::Address> reached = IoError{};
        const io::Address name{host, 0};
        world_.run([&, this]() -> io::Task<void> {
            const Instant deadline = world_.clock().now() + timeout;
            auto stream = co_await network_.connect(name, deadline);
            if (stream.ok()) {
                reached = (*stream)->peer();
            } else {
                reached = stream.error();
            }
        });
        return reached;
    }

    OsWorld world_;
    std::shared_ptr<Machine> machine_ = std::make_shared<Machine>(4);
    Network network_{machine_, std::make_shared<Power>(), &world_.node().shard()};
    std::vector<int> sockets_;
};

TEST_F(SeveralAddressesTest, dead_addresses_do_not_use_up_the_time) {
    const SocketAddress alive = listening();
    const auto reached = reach({silent(), refusing(), silent(), alive, silent()});
    ASSERT_TRUE(reached.ok()) << reached.error().message;
    EXPECT_EQ(*reached, alive.address());
}

TEST_F(SeveralAddressesTest, a_connection_is_refused_if_all_addresses_refuse_it) {
    EXPECT_EQ(reach({refusing(), refusing()}).error().errno_value, ECONNREFUSED);
}

TEST_F(SeveralAddressesTest, the_deadline_ends_all_attempts) {
    EXPECT_EQ(reach({silent(), silent()}, Duration::seconds(1)).error().errno_value, ETIMEDOUT);
}

TEST_F(SeveralAddressesTest, a_name_is_looked_up_again_while_its_address_is_silent) {
    const SocketAddress old = silent(), fresh = listening();
    const auto count = std::make_shared<std::atomic<int>>();
    machine_->resolver = [=](const io::Address&, Purpose) {
        return std::vector{++*count == 1 ? old : fresh};
    };
    EXPECT_EQ(reach_name("pod").value(), fresh.address());
}

TEST_F(SeveralAddressesTest, hung_look_ups_are_shared_and_hold_up_neither_names_nor_disks) {
    const SocketAddress alive = listening();
    std::promise<void> end;
    const auto count = std::make_shared<std::atomic<int>>();
    machine_->resolver = [=, ended = end.get_future().share()](const io::Address& name, Purpose) {
        ++*count;
        if (name.host != "alive") ended.wait();
        return std::vector{alive};
    };
    const int hung_count = static_cast<int>(core_count()) + 3;
    for (int i = 0; i < 3 * hung_count; ++i) {
        const std::string host = "hung-" + std::to_string(i % hung_count);
        EXPECT_EQ(reach_name(host, Duration::milliseconds(1)).error().errno_value, ETIMEDOUT);
    }
    world_.run([this] {
        return machine_->disk_pool(io::DiskQueue::general).run(&world_.node().shard(), [] {});
    });
    EXPECT_TRUE(reach_name("alive").ok());
    EXPECT_LE(*count, hung_count + 1);
    end.set_value();
}

TEST_F(SeveralAddressesTest, the_last_answer_serves_however_a_look_up_fails) {
    const SocketAddress alive = listening();
    ASSERT_EQ(listen(sockets_.back(), 8), 0);
    ASSERT_TRUE(reach({alive}).ok());
    machine_->resolver = [](const io::Address&, Purpose) { return IoError{EAGAIN, "no DNS"}; };
    EXPECT_TRUE(reach_name("localhost").ok());
    std::promise<void> end;
    machine_->resolver = [ended = end.get_future().share()](const io::Address&, Purpose) {
        ended.wait();
        return IoError{EHOSTUNREACH, "no such name"};
    };
    EXPECT_TRUE(reach_name("localhost").ok());
    end.set_value();
    EXPECT_TRUE(reach_name("localhost").ok());
    EXPECT_EQ(machine_->lookups->last_answer({"localhost", 0}).size(), 1U);
}

}  // namespace
}  // namespace pabal::os

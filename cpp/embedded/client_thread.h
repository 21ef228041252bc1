// The thread on which a client runs, and the calls that other threads have started there. The
// client stops in the two steps that `Stoppable` describes. Only the destructor joins the thread.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <utility>

#include "client/task_group.h"
#include "embedded/stoppable.h"
#include "io/task.h"
#include "os/node_ports.h"

namespace pabal::embedded {

template <class Client>
class ClientThread {
public:
    // A client needs neither disk nor store, so these ports stay unused.
    explicit ClientThread(std::string name)
        : ports(std::move(name), std::make_shared<os::PolicyTime>(), nullptr) {}
    ~ClientThread() { kill(); }
    ClientThread(const ClientThread&) = delete;
    ClientThread& operator=(const ClientThread&) = delete;

    StopWait begin_stop() {
        if (!stopped_.valid()) {
            stopped_ = stop_ended_.get_future();
            ports.shard().post([this] { io::detach(stop()); });
        }
        return stop_wait_of(stopped_);
    }
    void kill() {
        if (!client) return;
        const StopWait has_stopped_within = begin_stop();
        ports.shard().run([] {});  // An idle client needs no more time to close its connections.
        if (!has_stopped_within(Duration())) ports.kill();
        stopped_.wait();
        ports.shard().run([this] { client.reset(); });
    }

    os::NodePorts ports;
    // Used on the shard only.
    std::unique_ptr<Client> client;
    pabal::client::TaskGroup calls{&ports.shard()};

private:
    io::Task<void> stop() {
        if constexpr (requires { client->stop(); }) {
            co_await client->stop();
        }
        co_await calls.ended();
        stop_ended_.set_value();
    }

    std::promise<void> stop_ended_;
    std::shared_future<void> stopped_;  // Valid once the stop has begun.
};

}  // namespace pabal::embedded

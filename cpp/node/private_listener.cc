#include "node/private_listener.h"

#include <cerrno>
#include <utility>

#include "broker/log_limit.h"
#include "io/gate.h"

namespace pabal::node {
namespace {

class PrivateListener final : public io::Listener {
public:
    PrivateListener(std::unique_ptr<io::Listener> below, CheckUser check_user, io::Clock* clock,
                    Logger log)
        : below_(std::move(below)),
          check_user_(std::move(check_user)),
          clock_(clock),
          log_(std::move(log)) {}

    io::Task<IoResult<std::unique_ptr<io::Stream>>> accept() override {
        while (true) {
            auto accepted = co_await below_->accept();
            if (!accepted.ok() || admits(**accepted)) co_return accepted;
            (*accepted)->close();
            io::Turn turn(*clock_);  // Clients that retry must not occupy the shard.
            co_await turn;
        }
    }
    const io::Address& local() const override { return below_->local(); }
    void close() override { below_->close(); }

private:
    bool admits(const io::Stream& stream) {
        const IoStatus user = check_user_(stream.local(), stream.peer());
        if (!user.ok() && user.error().errno_value == EACCES && refusals_.admit(clock_->now())) {
            log_.warning(
                "refused a connection of another user; to admit all users, give pabal.Cluster a "
                "port=, or take the listener out of pabal.private.listeners",
                {{"reason", user.error().message}});
        }
        return user.ok();
    }

    std::unique_ptr<io::Listener> below_;
    CheckUser check_user_;
    io::Clock* clock_;
    Logger log_;
    broker::LogLimit refusals_{1, Duration::seconds(60)};
};

}  // namespace

std::unique_ptr<io::Listener> private_listener(std::unique_ptr<io::Listener> listener,
                                               CheckUser check_user, io::Clock* clock, Logger log) {
    return std::make_unique<PrivateListener>(std::move(listener), std::move(check_user), clock,
                                             std::move(log));
}

}  // namespace pabal::node

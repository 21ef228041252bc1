#include "embedded/admin.h"

#include "embedded/client_thread.h"
#include "io/turnstile.h"
#include "metadata/topic_pattern.h"

namespace pabal::embedded {
namespace {

io::Task<void> call_in_turn(io::Turnstile* turns, io::Clock* clock, client::Admin* admin,
                            std::function<io::Task<void>(client::Admin*)> call) {
    io::Turnstile::Pass pass(turns, clock);
    co_await pass.admitted();
    auto task = call(admin);
    co_await task;
}

}  // namespace

struct Admin::Parts {
    io::Turnstile turns;  // Used on the shard only.
    ClientThread<client::Admin> thread{"pabal-admin"};
};

Admin::Admin(std::vector<io::Address> bootstrap, client::Admin::Options options)
    : parts_(std::make_unique<Parts>()) {
    auto& thread = parts_->thread;
    thread.ports.shard().run([&] {
        thread.client = std::make_unique<client::Admin>(&thread.ports.ports(), std::move(bootstrap),
                                                        std::move(options));
    });
}

Admin::~Admin() = default;

StopWait Admin::begin_stop() {
    return parts_->thread.begin_stop();
}

void Admin::kill() {
    parts_.reset();
}

void Admin::post(std::function<io::Task<void>(client::Admin* admin)> call) {
    parts_->thread.ports.shard().post([parts = parts_.get(), call = std::move(call)]() mutable {
        auto& thread = parts->thread;
        thread.calls.start(call_in_turn(&parts->turns, &thread.ports.shard(), thread.client.get(),
                                        std::move(call)));
    });
}

Status check_topic_pattern(const std::string& expression) {
    const auto pattern = metadata::TopicPattern::parse(expression);
    if (!pattern.ok()) return pattern.error();
    return {};
}

bool matches_topic_pattern(const std::string& expression, const std::string& topic) {
    const auto pattern = metadata::TopicPattern::parse(expression);
    return pattern.ok() && pattern->matches(topic);
}

}  // namespace pabal::embedded

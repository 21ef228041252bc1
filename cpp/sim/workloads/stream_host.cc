#include "sim/workloads/stream_host.h"

#include "io/gate.h"
#include "sim/cluster/server.h"

namespace pabal::sim {
namespace {

constexpr Duration stop_patience = Duration::seconds(5);
constexpr Duration burial_interval = Duration::milliseconds(50);

Skew wall_skew(Prng& random) {
    return {.wall_offset = Duration::milliseconds(random.between(-2000, 2000))};
}

}  // namespace

StreamHost::StreamHost(Load* load, Client* keeper)
    : load_(*load),
      keeper_(*keeper),
      machine_(load->scheduler, load->network, "instance-" + std::to_string(keeper->id()), 1 << 20,
               wall_skew(keeper->random())) {}

void StreamHost::start(const streams::Layout& layout, bool is_exactly_once) {
    Prng& random = keeper_.random();
    application::Settings settings;
    for (const std::string& host : load_.broker_hosts) {
        settings.brokers.bootstrap.push_back({host, broker_port});
    }
    settings.brokers.request_timeout = settings.brokers.connect_timeout = Duration::seconds(5);
    settings.state_directory = "/state-" + std::to_string(disk_count_);
    settings.is_exactly_once = is_exactly_once;
    settings.thread_count = 1 + random.below(2);
    settings.standby_count = random.below(2);
    settings.session_timeout = Duration::seconds(2);
    settings.transaction_timeout = Duration::seconds(10);
    if (random.chance(1, 3)) settings.memory_bytes = 32 << 10;

    process_ = machine_.boot();
    std::vector<io::Ports*> shards = {&ports_.emplace_back(process_->ports())};
    while (shards.size() <= settings.thread_count) {
        shards.push_back(&ports_.emplace_back(process_->add_shard()));
    }
    board_ =
        std::make_unique<application::Board>(settings.thread_count, layout.plan->topics.size());
    has_ended_ = false;
    instance_ = application::Instance::start(std::move(shards), layout, std::move(settings),
                                             board_.get(), [this] { has_ended_ = true; })
                    .value();
}

void StreamHost::list_tasks(std::vector<application::TaskReport>* tasks) const {
    if (!is_up()) return;
    application::Report report = board_->report(keeper_.clock().now());
    for (application::TaskReport& task : report.tasks) {
        if (task.role == application::Role::active) tasks->push_back(std::move(task));
    }
}

io::Task<void> StreamHost::stop() {
    instance_->stop();
    const Instant deadline = keeper_.after(stop_patience);
    while (!has_ended_ && keeper_.clock().now() < deadline) {
        io::Sleep sleep(keeper_.clock(), keeper_.after(burial_interval));
        co_await sleep;
    }
    check();
    co_await bury();
}

io::Task<void> StreamHost::die(Death death) {
    check();
    process_->die(death);
    co_await bury();
}

io::Task<void> StreamHost::bury() {
    instance_->abandon();
    // The last wait lets the shards run what was posted to them.
    for (bool is_over = false; !is_over;) {
        is_over = has_ended_;
        io::Sleep sleep(keeper_.clock(), keeper_.after(burial_interval));
        co_await sleep;
    }
    instance_.reset();
    ports_.clear();
    process_.reset();
}

io::Task<void> StreamHost::pause(Duration duration) {
    process_->set_paused(true);
    io::Sleep sleep(keeper_.clock(), keeper_.after(duration));
    co_await sleep;
    process_->set_paused(false);
}

io::Task<void> StreamHost::cut_off(Duration duration) {
    std::vector<std::string> brokers = load_.broker_hosts;
    if (keeper_.random().chance(1, 2))
        brokers.assign(1, load_.broker_hosts[keeper_.random().below(brokers.size())]);
    const auto direction = keeper_.random().below(3);
    for (const std::string& broker : brokers) {
        if (direction != 0) load_.network.cut(machine_.name(), broker);
        if (direction != 1) load_.network.cut(broker, machine_.name());
    }
    io::Sleep sleep(keeper_.clock(), keeper_.after(duration));
    co_await sleep;
    for (const std::string& broker : brokers) {
        load_.network.heal(machine_.name(), broker);
        load_.network.heal(broker, machine_.name());
    }
}

void StreamHost::check() {
    const application::Report report = board_->report(Instant());
    if (report.state != application::State::failed) return;
    load_.ledger.each([&](Checker& checker) { checker.application_failed(report.error); });
}

}  // namespace pabal::sim

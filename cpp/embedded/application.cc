#include "embedded/application.h"

#include <chrono>

#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "application/instance.h"
#include "kv/rocks_store.h"
#include "os/node_ports.h"
#include "os/threads.h"

namespace pabal::embedded {
namespace {

using application::State;

// The time to leave the group after a stop has timed out, and for connection attempts to end.
constexpr Duration stop_grace = Duration::milliseconds(500);

bool is_over(State state) {
    return state == State::stopped || state == State::failed;
}

// glibc keeps freed state in the arena of the thread that allocated it, where other threads cannot
// use it. The next instance of this process could then take as much memory again.
void return_free_memory() {
#ifdef __GLIBC__
    malloc_trim(0);
#endif
}

// An instance and its threads.
struct Threads {
    explicit Threads(const application::Settings& settings)
        : ports("pabal-streams", std::make_shared<os::PolicyTime>(),
                [bytes = application::Budget(settings).store_bytes](const std::string& directory) {
                    return kv::open_large_store(directory, bytes);
                }) {
        for (std::size_t count = 0; count < settings.thread_count; ++count) ports.add_shard();
    }
    // Waits for the instance, which must be stopping.
    ~Threads() {
        if (!instance) return;
        if (!has_ended_within(stop_grace)) ports.kill();
        ended.wait();
        for (std::size_t shard = 0; shard < ports.shard_count(); ++shard) {
            ports.shard(shard).run([] {});
        }
    }

    bool has_ended_within(Duration limit) const {
        const std::chrono::nanoseconds time(limit.to_nanoseconds());
        return ended.wait_for(time) == std::future_status::ready;
    }

    std::shared_ptr<application::Board> board;
    os::NodePorts ports;
    std::promise<void> end;
    std::future<void> ended = end.get_future();
    std::unique_ptr<application::Instance> instance;
};

}  // namespace

struct Application::Parts {
    streams::Layout layout;
    std::shared_ptr<application::Board> board;
    std::unique_ptr<Threads> threads;  // Null after `kill`.
};

Result<std::unique_ptr<Application>> Application::start(streams::Layout layout,
                                                        application::Settings settings) {
    auto parts = std::make_unique<Parts>();
    parts->layout = layout;
    parts->board =
        std::make_shared<application::Board>(settings.thread_count, layout.plan->topics.size());
    parts->threads = std::make_unique<Threads>(settings);
    Threads* threads = parts->threads.get();
    threads->board = parts->board;
    std::vector<io::Ports*> shards;
    for (std::size_t shard = 0; shard < threads->ports.shard_count(); ++shard) {
        shards.push_back(&threads->ports.ports(shard));
    }
    PABAL_TRY_ASSIGN(
        threads->instance,
        application::Instance::start(std::move(shards), std::move(layout), std::move(settings),
                                     parts->board.get(), [threads] { threads->end.set_value(); }));
    return std::unique_ptr<Application>(new Application(std::move(parts)));
}

Application::Application(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Application::~Application() {
    kill();
}

State Application::wait_until_ended(Duration timeout) const {
    return parts_->board->wait(is_over, timeout);
}

StopWait Application::begin_stop() {
    parts_->threads->instance->stop();
    return [board = parts_->board](Duration limit) { return is_over(board->wait(is_over, limit)); };
}

void Application::kill() {
    std::unique_ptr<Threads> threads = std::move(parts_->threads);
    if (!threads) return;
    if (!is_over(wait_until_ended(Duration()))) threads->instance->abandon();
    // A thread whose function hangs cannot be joined, nor can a thread join itself.
    if (!threads->has_ended_within(stop_grace) || os::Shard::on_any()) {
        os::destroy_in_background(std::move(threads));
    } else {
        threads.reset();
        return_free_memory();
    }
}

void Application::set_paused(std::size_t topic, bool is_paused) const {
    parts_->board->set_paused(topic, is_paused);
}

std::future<application::Answer> Application::ask(application::Query query) {
    auto answer = std::make_shared<std::promise<application::Answer>>();
    auto future = answer->get_future();
    parts_->threads->instance->ask(std::move(query), [answer](application::Answer given) {
        answer->set_value(std::move(given));
    });
    return future;
}

std::optional<std::string> Application::owner_of(streams::TaskId task) const {
    return parts_->board->owner_of(task);
}

application::Report Application::report() const {
    return parts_->board->report(os::Shard::steady_now());
}

const streams::Layout& Application::layout() const {
    return parts_->layout;
}

}  // namespace pabal::embedded

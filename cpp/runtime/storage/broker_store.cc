#include "runtime/storage/broker_store.h"

#include <cerrno>

#include "io/gate.h"
#include "io/ports.h"

namespace pabal::runtime {

BrokerStore::BrokerStore(io::Ports* ports, std::string directory, Logger log)
    : ports_(ports), directory_(std::move(directory)), log_(std::move(log)) {}

BrokerStore::~BrokerStore() = default;

io::Task<IoResult<io::Store*>> BrokerStore::opened() {
    if (!store_ && !siblings.on_first()) {
        auto shared = co_await siblings.call(io::first_shard, &BrokerStore::opened);
        if (shared.ok()) store_ = *shared;
        co_return shared;
    }
    if (opening_) {
        co_await opened_.wait(&ports_->clock);
    } else if (!store_ && !error_) {
        opening_ = true;
        std::optional<IoResult<std::unique_ptr<io::Store>>> answer;
        std::function<void()> work = [this, &answer] {
            answer.emplace(ports_->open_store(directory_));
            // Without an errno, the content is at fault and not the disk.
            if (answer->ok() || answer->error().errno_value != 0) return;
            if (remove(answer->error())) answer.emplace(ports_->open_store(directory_));
        };
        co_await ports_->disk.run(work);
        opening_ = false;
        // A node that is being killed runs no more jobs on the pool.
        if (!answer) {
            error_ = IoError{0, "the store in " + directory_ + " was not opened"};
        } else if (answer->ok()) {
            owned_ = std::move(*answer).value();
            store_ = owned_.get();
        } else {
            error_ = answer->error();
            if (error_->errno_value == EIO)
                error_->message += "; if the disk works, delete that folder to have it rebuilt";
        }
        opened_.notify_all();
    }
    if (!store_) co_return IoResult<io::Store*>(*error_);
    co_return IoResult<io::Store*>(store_);
}

bool BrokerStore::remove(const IoError& damage) {
    log_.warning("the store is damaged and is made again from the logs", {{"why", damage.message}});
    return ports_->disk.remove(directory_).ok();
}

io::Task<void> BrokerStore::replace(IoError damage) {
    store_ = nullptr;
    std::function<void()> work = [this, &damage] {
        owned_.reset();
        remove(damage);
    };
    co_await ports_->disk.run(work);
}

io::Task<void> BrokerStore::close() {
    if (opening_) {
        co_await opened_.wait(&ports_->clock);
    }
    std::function<void()> work = [this] {
        // If this fails, the next start replays more of the logs.
        if (owned_) static_cast<void>(owned_->flush());
        owned_.reset();
    };
    co_await ports_->disk.run(work);
    store_ = nullptr;
    error_ = IoError{0, "the store in " + directory_ + " is closed"};
}

}  // namespace pabal::runtime

// The broker's key-value store, opened on the disk pool at its first use, so that the start of the
// broker does not wait for it. Each shard has one of these objects; the first one owns the store. A
// damaged store is replaced by an empty one. If it cannot be opened, every call returns that error.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "io/condition.h"
#include "io/siblings.h"
#include "io/task.h"

namespace pabal::io {
class Gate;
class Store;
struct Ports;
}  // namespace pabal::io

namespace pabal::runtime {

class BrokerStore {
public:
    // `ports` outlives this object.
    BrokerStore(io::Ports* ports, std::string directory, Logger log = {});
    ~BrokerStore();

    // The open store. The first call opens it; others wait for that.
    io::Task<IoResult<io::Store*>> opened();
    // Replaces a store whose damage showed only when it was read. On the first shard, before any
    // other part uses the store.
    io::Task<void> replace(IoError damage);
    // Null unless the store is open.
    io::Store* if_open() const { return store_; }
    const std::string& directory() const { return directory_; }

    // Flushes and closes the store on the disk pool. No shard may use it any more.
    io::Task<void> close();

    io::Siblings<BrokerStore> siblings{this};

private:
    // Blocks.
    bool remove(const IoError& damage);

    io::Ports* ports_;
    std::string directory_;
    Logger log_;
    std::unique_ptr<io::Store> owned_;
    io::Store* store_ = nullptr;
    std::optional<IoError> error_;
    bool opening_ = false;
    io::Condition opened_;
};

}  // namespace pabal::runtime

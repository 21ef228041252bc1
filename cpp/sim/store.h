// The simulated store: an ordered map and the history of its batches. A StoreImage is the content
// of the store's directory on a machine; a Store is the port through which one process uses it.
// After a process is killed, every logged batch and a random prefix of the rebuildable ones are
// left. After a loss of power, the synced and flushed batches are left, and a random prefix of the
// others of each kind. The simulated disk has no influence on this.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>

#include "base/prng.h"
#include "io/store.h"
#include "sim/scheduler.h"

namespace pabal::sim {

struct StoreSabotage {
    bool loses_logged = false;  // A killed process loses logged batches: no write-ahead log.
    bool loses_synced = false;  // A loss of power loses synced batches: the sync lied.
    bool keeps_suffix = false;  // Rebuildable batches come back without earlier ones.
};

// The content of the store, which outlives the processes that open it.
class StoreImage {
public:
    StoreImage(Scheduler& scheduler, std::string name);

    StoreSabotage sabotage;
    // Makes every write fail, as on a full or broken disk.
    bool refuses_writes = false;

    void process_died();
    void power_lost();
    bool is_open() const { return open_; }

private:
    friend class Store;

    struct Batch {
        io::StoreBatch batch;
        io::Durability durability;
        bool synced = false;
    };
    using Map = std::map<std::string, std::string, std::less<>>;

    static void apply(Map& map, const io::StoreBatch& batch);
    void make_durable(bool everything);
    // Drops the batches for which `keep` returns false, and rebuilds `shown_` from the others.
    void keep_if(const std::function<bool(const Batch& batch)>& keep);
    // Returns how many of `count` batches are kept.
    std::size_t prefix_of(std::size_t count);

    Scheduler& scheduler_;
    std::string name_;
    Prng random_;
    Map durable_;
    std::deque<Batch> history_;  // The batches since `durable_`.
    std::size_t seen_ = 0;  // How many batches at the front of `history_` were marked as synced, if
                            // their kind can be.
    Map shown_;
    bool open_ = false;
};

class Store final : public io::Store {
public:
    explicit Store(std::shared_ptr<StoreImage> image);
    // Flushes everything, unless the process was killed.
    ~Store() override;

    // Makes every later call fail without an effect, because the process was killed.
    void die() { dead_ = true; }

    IoResult<std::optional<std::string>> get(std::string_view key) override;
    IoStatus write(const io::StoreBatch& batch, io::Durability durability) override;
    IoStatus scan(std::string_view prefix,
                  const std::function<bool(std::string_view key, std::string_view value)>& visit,
                  std::string_view from = {}) override;
    IoStatus flush() override;

private:
    IoStatus admit(const char* what, bool changes) const;

    std::shared_ptr<StoreImage> image_;
    bool dead_ = false;
};

}  // namespace pabal::sim

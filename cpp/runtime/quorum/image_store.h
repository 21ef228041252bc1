// Keeps the committed metadata image in the broker's store, so that a start replays only the tail
// of the metadata log. The log stays the only truth: a stored image is used only if the log
// contains the very records from which it was derived, and is replaced otherwise. Owned by the
// publisher; lives on the shard, and reads and writes the store on the disk pool.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "io/condition.h"
#include "io/ports.h"
#include "runtime/quorum/store_access.h"
#include "runtime/quorum/stored_image.h"

namespace pabal {
class Logger;
}

namespace pabal::runtime {

class Quorum;

class ImageStore {
public:
    // A log that ends below this offset is replayed faster than the store is opened. Its image is
    // read and written only while the store is open anyway.
    static constexpr Offset short_log_end{1000};
    // The changes of this period share a write.
    static constexpr Duration save_delay = Duration::seconds(1);

    // The pointers outlive this object; `log` may be null. `quorum` is open.
    ImageStore(io::Ports* ports, Quorum* quorum, StoreAccess access, const Logger* log);

    // Reads the stored image. Returns false if there is no intact one.
    io::Task<bool> load();
    // Returns the loaded image if it was derived from records that the log has below `end`.
    // Otherwise discards it and returns null. This is not part of load(), because the leader may
    // truncate or replace the log in between.
    std::shared_ptr<const metadata::ClusterImage> image_below(Offset end);

    // Writes a committed image after `save_delay`, unless a newer one is given until then.
    void save_soon(std::shared_ptr<const metadata::ClusterImage> image);
    // Writes the last image if the quorum is still running, and ends when nothing is being written.
    io::Task<void> stop();

private:
    bool is_worthwhile() const;
    // Returns the empty range of records at the end of the latest snapshot.
    AppliedRecords origin() const;
    // Extends `applied` by the records of the log up to `end`.
    IoResult<AppliedRecords> extended(AppliedRecords applied, Offset end) const;
    // Returns why an image of these records cannot be used, if so.
    std::optional<std::string_view> mismatch(const AppliedRecords& applied, Offset end) const;
    void discard(std::string_view reason);
    void schedule();
    io::Task<void> save();
    io::Task<IoStatus> write();
    void report(const IoStatus& status);

    io::Ports* ports_;
    Quorum* quorum_;
    StoreAccess access_;
    const Logger* log_;
    std::optional<StoredImage> stored_;  // Nothing if the next write has to replace everything.
    AppliedRecords applied_;             // Of the newest image.
    std::optional<StoredImage> unsaved_;
    io::TimerId timer_ = 0;
    bool saving_ = false;
    bool failing_ = false;  // The last write failed, which is logged once.
    bool stopping_ = false;
    io::Condition saved_;
};

}  // namespace pabal::runtime

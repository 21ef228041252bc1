#include "runtime/quorum/image_store.h"

#include <utility>

#include "base/big_endian.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/probe.h"
#include "runtime/quorum/quorum.h"

namespace pabal::runtime {

ImageStore::ImageStore(io::Ports* ports, Quorum* quorum, StoreAccess access,
                       const Logger* log)
    : ports_(ports), quorum_(quorum), access_(std::move(access)), log_(log), applied_(origin()) {}

bool ImageStore::is_worthwhile() const {
    return access_.is_open() || quorum_->log_end_offset() >= short_log_end;
}

AppliedRecords ImageStore::origin() const {
    const Offset start = quorum_->latest_snapshot().value_or(metadata::SnapshotId{}).end_offset;
    return {quorum_->cluster_id(), start, start, 0};
}

IoResult<AppliedRecords> ImageStore::extended(AppliedRecords applied, Offset end) const {
    PABAL_TRY(quorum_->read(applied.end, end, [&](const MetadataEntry& entry) -> Status {
        // An image ends inside a batch if a metadata transaction begins there.
        if (entry.offset >= end) return {};
        std::uint8_t stamp[12];
        store_big_endian(stamp, entry.epoch.value());
        store_big_endian(stamp + 4, entry.timestamp.milliseconds);
        applied.checksum = crc32c(crc32c(applied.checksum, stamp), entry.value.view());
        return {};
    }));
    applied.end = end;
    return applied;
}

// --- at the start

io::Task<bool> ImageStore::load() {
    if (!is_worthwhile()) co_return false;
    const auto store = co_await access_.opened();
    if (!store.ok()) {
        discard(store.error().message);
        co_return false;
    }
    IoResult<std::optional<StoredImage>> read = std::optional<StoredImage>();
    std::function<void()> work = [&] { read = read_stored_image(**store); };
    co_await ports_->disk.run(work);
    if (read.ok()) {
        stored_ = std::move(*read);
    } else {
        discard(read.error().message);
    }
    co_return stored_.has_value();
}

std::optional<std::string_view> ImageStore::mismatch(const AppliedRecords& applied,
                                                     Offset end) const {
    const AppliedRecords first = origin();
    if (applied.cluster_id != first.cluster_id) return "it belongs to another cluster";
    if (applied.end > end) return "it is ahead of the metadata log";
    if (applied.start < first.start) return "it is older than the latest snapshot";
    // Offset and epoch do not suffice: two copies of a directory reach the same ones by different
    // records.
    const auto in_log = extended(first, applied.end);
    if (!in_log.ok() || *in_log != applied) return "it was derived from another metadata log";
    return std::nullopt;
}

std::shared_ptr<const metadata::ClusterImage> ImageStore::image_below(Offset end) {
    if (!stored_) return nullptr;
    // Invariant: metadata-never-lost.
    if (const auto reason = mismatch(stored_->applied, end)) {
        discard(*reason);
        return nullptr;
    }
    REACHED("metadata-is-read-from-the-store");
    applied_ = stored_->applied;
    if (log_)
        log_->info("metadata image read from the store",
                   {{"end_offset", applied_.end}, {"records_to_replay", end - applied_.end}});
    return stored_->image;
}

void ImageStore::discard(std::string_view reason) {
    stored_.reset();
    applied_ = origin();
    if (log_)
        log_->warning("cannot use the metadata image in the store; replaying the metadata log",
                      {{"reason", reason}});
}

// --- following the published images

void ImageStore::save_soon(std::shared_ptr<const metadata::ClusterImage> image) {
    if (!quorum_->is_running()) return;
    if (AppliedRecords first = origin(); applied_.start != first.start) applied_ = std::move(first);
    // The snapshot contains this image.
    if (image->offset() < applied_.start) return;
    // For each image rather than each write, so that the shard reads little at a time.
    auto applied = extended(applied_, image->offset() + 1);
    if (!applied.ok()) return report(applied.error());
    applied_ = std::move(*applied);
    unsaved_ = StoredImage{std::move(image), applied_};
    schedule();
}

void ImageStore::schedule() {
    if (!unsaved_ || timer_ != 0 || saving_ || stopping_) return;
    timer_ = ports_->clock.at(ports_->clock.now() + save_delay, [this] {
        timer_ = 0;
        io::detach(save());
    });
}

io::Task<void> ImageStore::save() {
    if (!unsaved_ || !quorum_->is_running() || !is_worthwhile()) co_return;
    saving_ = true;
    const auto written = co_await write();
    report(written);
    saving_ = false;
    saved_.notify_all();
    schedule();
}

void ImageStore::report(const IoStatus& status) {
    if (!status.ok() && !failing_ && log_)
        log_->warning("cannot write the metadata image to the store; the next start takes longer",
                      {{"reason", status.error().message}});
    failing_ = !status.ok();
}

io::Task<IoStatus> ImageStore::write() {
    StoredImage next = *std::exchange(unsaved_, std::nullopt);
    const auto store = co_await access_.opened();
    if (!store.ok()) co_return store.error();
    auto previous = std::exchange(stored_, std::nullopt);
    IoStatus written = IoError{0, "the node is being killed"};
    std::function<void()> work = [&] {
        written = write_stored_image(**store, previous, &next);
        previous.reset();  // Frees the outdated parts of the image off the shard.
    };
    co_await ports_->disk.run(work);
    if (written.ok()) stored_ = std::move(next);
    co_return written;
}

io::Task<void> ImageStore::stop() {
    stopping_ = true;
    ports_->clock.cancel(std::exchange(timer_, 0));
    while (saving_) co_await saved_.wait(&ports_->clock);
    co_await save();
}

}  // namespace pabal::runtime

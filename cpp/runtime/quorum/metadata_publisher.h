// Replays the committed part of the metadata log onto a ClusterImage, hands each new image to its
// subscribers on this node, keeps it in the broker's store, and writes the snapshots that keep the
// log short. Owned by the node; lives on the shard. On the active controller the images come from
// its own proposals; every other node reads the records from the log.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/ports.h"
#include "io/task.h"
#include "metadata/cluster_delta.h"
#include "metadata/cluster_image.h"
#include "runtime/quorum/store_access.h"

namespace pabal {
class Logger;
}
namespace pabal::metadata {
class BrokerConfig;
class ImageLoader;
}  // namespace pabal::metadata

namespace pabal::runtime {

class Quorum;
struct MetadataEntry;

using ImagePointer = std::shared_ptr<const metadata::ClusterImage>;
// Called with each new image, in order. The next call follows once the task has ended; then image()
// returns the new one.
using ImageSubscriber =
    std::function<io::Task<void>(std::shared_ptr<const metadata::ClusterDelta>, ImagePointer)>;

// The metadata.version in which records are written: the newest for a cluster without one.
std::int16_t level_of(const metadata::ClusterImage& image);

Status replay_entry(metadata::ImageLoader* loader, const MetadataEntry& entry);

class MetadataPublisher {
public:
    // All arguments outlive this object; `log` may be null.
    MetadataPublisher(io::Ports ports, const metadata::BrokerConfig& config, Quorum* quorum,
                      const Logger* log);
    ~MetadataPublisher();

    // Before open().
    void subscribe(ImageSubscriber subscriber);
    // Called on the shard whenever image() has become a newer one.
    void on_publish(std::function<void()> action);
    // Called once when this node can no longer follow the metadata log; it must stop.
    void on_failure(std::function<void(IoError)> action);

    // Opens the quorum and reads its snapshot, which is published once it is known to be committed.
    // Blocks (start-up). Errors name the file.
    Status open();
    // Does the same, but starts from the image in the store if that fits the log, and keeps the
    // store up to date until stop(). A store that cannot be used is not an error.
    io::Task<Status> open_with(StoreAccess store);
    // Ends when no task of this object is running. Publishes nothing after the image that
    // subscribers are working on. To be called before the quorum stops.
    io::Task<void> stop();

    // The committed metadata. Never null; empty until something is committed.
    const ImagePointer& image() const { return image_; }
    // Whether an image was published.
    bool ready() const;

    // For the active controller: the image with every record in the log, committed or not, and its
    // difference from the published one.
    struct Head {
        metadata::ClusterImage image;
        metadata::ClusterDelta delta;
        // An earlier leader left a metadata transaction open; the image has none of it.
        bool abandoned_transaction = false;
    };
    Result<Head> head() const;
    // `image` contains everything up to `last`, the last offset of a proposal, and is published
    // once that offset is committed. The first proposal follows on head().
    void proposed(Offset last, metadata::ClusterImage image, metadata::ClusterDelta delta);
    // This node no longer leads: its proposals may never be committed.
    void forget_proposed();

private:
    struct State;

    Status open_quorum();
    Status load_snapshot();
    IoStatus follow(metadata::ImageLoader* loader, Offset* next, Offset end,
                    metadata::ClusterDelta* delta) const;
    void committed(Offset high_watermark);
    void fail(IoError error);
    io::Task<void> publish();
    // Collects everything that is committed and not published yet. False if there is nothing.
    bool take_committed(metadata::ClusterDelta* delta, ImagePointer* image);
    bool snapshot_is_due() const;
    void schedule_snapshot();
    io::Task<void> take_snapshot();
    io::Task<void> replace_snapshot();

    io::Ports ports_;
    const metadata::BrokerConfig& config_;
    Quorum* quorum_;
    const Logger* log_;
    ImagePointer image_;
    std::unique_ptr<State> state_;
};

}  // namespace pabal::runtime

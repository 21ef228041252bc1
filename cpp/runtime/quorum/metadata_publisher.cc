#include "runtime/quorum/metadata_publisher.h"

#include <deque>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "io/condition.h"
#include "log/partition_log.h"
#include "metadata/broker_config.h"
#include "metadata/image_loader.h"
#include "metadata/image_records.h"
#include "metadata/record.h"
#include "metadata/snapshot.h"
#include "runtime/quorum/image_store.h"
#include "runtime/quorum/quorum.h"

namespace pabal::runtime {
namespace {

using metadata::ClusterDelta;
using metadata::ClusterImage;
using metadata::ImageLoader;

// Returns the topics that were deleted between a node's image and a later snapshot. A topic is also
// missing if the cluster has lost metadata, so the snapshot must continue the image's history: it
// shares a random id with it, and no recovery of a lost majority has made the offsets leap.
std::set<TopicId> removed_between(const ClusterImage& image, const ClusterImage& snapshot) {
    constexpr std::int64_t least_leap = 500'000'000;
    const std::int64_t distance = snapshot.offset() - image.offset();
    if (distance <= 0 || distance >= least_leap) return {};
    std::set<TopicId> removed;
    for (const auto& topic : image.topics()) {
        if (!snapshot.topic(topic->id)) removed.insert(topic->id);
    }
    bool shares_an_id = removed.size() < image.topic_count();
    for (const auto& [id, broker] : image.brokers()) {
        const auto* listed = snapshot.broker(id);
        shares_an_id |= listed && listed->incarnation == broker.incarnation;
    }
    return shares_an_id ? removed : std::set<TopicId>();
}

}  // namespace

Status replay_entry(ImageLoader* loader, const MetadataEntry& entry) {
    if (entry.control) {
        loader->skip(entry.offset, entry.epoch, entry.timestamp);
        return {};
    }
    PABAL_TRY_ASSIGN(const metadata::Record record, metadata::decode(entry.value));
    return loader->replay(record, entry.offset, entry.epoch, entry.timestamp);
}

std::int16_t level_of(const ClusterImage& image) {
    return image.metadata_version() > 0 ? image.metadata_version()
                                        : metadata::highest_metadata_version;
}

struct MetadataPublisher::State {
    // A proposal of this node that is not published yet.
    struct Pending {
        Offset last;
        ClusterImage image;  // With everything up to `last`.
        ClusterDelta delta;
    };

    ImageLoader loader;  // Contains all records below `next`, which are committed.
    Offset next{0};
    std::deque<Pending> pending;
    std::optional<ImageStore> store;
    // What the log had when a snapshot replaced it, if that was before the first image.
    std::optional<ClusterImage> replaced;
    std::vector<ImageSubscriber> subscribers;
    std::vector<std::function<void()>> publish_actions;
    std::function<void(IoError)> failure_action;
    Offset committed_end{0};
    bool first_image = true;  // No image was published yet.
    bool publishing = false;
    bool snapshotting = false;  // A snapshot is being written on the disk pool.
    bool stopping = false;
    bool failed = false;
    io::TimerId snapshot_timer = 0;
    io::Condition idle;  // Notified when an image is published or a snapshot written.
};

MetadataPublisher::MetadataPublisher(io::Ports ports, const metadata::BrokerConfig& config,
                                     Quorum* quorum, const Logger* log)
    : ports_(std::move(ports)),
      config_(config),
      quorum_(quorum),
      log_(log),
      image_(std::make_shared<const ClusterImage>()),
      state_(std::make_unique<State>()) {
    quorum_->on_commit([this](Offset high_watermark) { committed(high_watermark); });
    quorum_->on_snapshot_needed([this] { return replace_snapshot(); });
    quorum_->on_snapshot_fetched([this] {
        if (!state_->first_image || state_->replaced) return;
        if (auto own = head(); own.ok()) state_->replaced = std::move(own->image);
    });
    quorum_->on_failure([this](IoError error) {
        if (log_) log_->error("metadata log failed", {{"reason", error.message}});
        fail(std::move(error));
    });
}

MetadataPublisher::~MetadataPublisher() = default;

void MetadataPublisher::subscribe(ImageSubscriber subscriber) {
    state_->subscribers.push_back(std::move(subscriber));
}

void MetadataPublisher::on_publish(std::function<void()> action) {
    state_->publish_actions.push_back(std::move(action));
}

void MetadataPublisher::on_failure(std::function<void(IoError)> action) {
    state_->failure_action = std::move(action);
}

bool MetadataPublisher::ready() const {
    return !state_->first_image;
}

Status MetadataPublisher::open() {
    PABAL_TRY(open_quorum());
    return load_snapshot();
}

io::Task<Status> MetadataPublisher::open_with(StoreAccess store) {
    auto opened = open_quorum();
    if (!opened.ok()) co_return opened;
    state_->store.emplace(&ports_, quorum_, std::move(store), log_);
    const bool loaded = co_await state_->store->load();
    // If the stored image turns out not to fit the log, follow() reads the snapshot.
    if (loaded) co_return Status();
    co_return load_snapshot();
}

Status MetadataPublisher::load_snapshot() {
    auto read = quorum_->read_snapshot(
        [this](const MetadataEntry& entry) { return replay_entry(&state_->loader, entry); });
    if (!read.ok()) return Error{ErrorCode::kafka_storage_error, read.error().message};
    if (const auto snapshot = quorum_->latest_snapshot()) state_->next = snapshot->end_offset;
    static_cast<void>(state_->loader.take_delta());
    return {};
}

Status MetadataPublisher::open_quorum() {
    auto opened = quorum_->open();
    if (!opened.ok()) return Error{ErrorCode::kafka_storage_error, opened.error().message};
    if (const auto* repair = quorum_->repair(); repair && log_) {
        log_->warning("truncated the metadata log at its first damaged batch",
                      {{"file", repair->path},
                       {"position", repair->position},
                       {"offset", repair->offset.value()},
                       {"dropped_bytes", repair->dropped_bytes},
                       {"why", repair->reason}});
    }
    schedule_snapshot();
    return {};
}

// Reads the log up to `end`. If the log begins after the last record read, its snapshot replaces
// the image. The first image begins with the stored one.
IoStatus MetadataPublisher::follow(ImageLoader* loader, Offset* next, Offset end,
                                   ClusterDelta* delta) const {
    auto visit = [&](const MetadataEntry& entry) { return replay_entry(loader, entry); };
    // The first image is published as a whole, and takes only the removed topics from `delta`.
    if (state_->first_image && state_->store) {
        if (const ImagePointer stored = state_->store->image_below(end)) {
            *loader = ImageLoader(*stored);
            *next = stored->offset() + 1;
        }
    }
    if (*next < quorum_->log_start_offset()) {
        REACHED("metadata-is-read-from-a-fetched-snapshot");
        const ClusterImage before = loader->image();
        *loader = ImageLoader();
        PABAL_TRY(quorum_->read_snapshot(visit));
        *next = quorum_->latest_snapshot()->end_offset;
        static_cast<void>(loader->take_delta());
        if (!state_->first_image) *delta = ClusterDelta::between(before, loader->image());
        delta->removed_topics =
            removed_between(state_->replaced.value_or(before), loader->image());
    }
    if (*next < end) {
        PABAL_TRY(quorum_->read(*next, end, visit));
        *next = end;
    }
    delta->merge(loader->take_delta());
    return {};
}

Result<MetadataPublisher::Head> MetadataPublisher::head() const {
    ImageLoader loader = state_->loader;
    Offset next = state_->next;
    Head head;
    auto read = follow(&loader, &next, quorum_->log_end_offset(), &head.delta);
    if (!read.ok()) return Error{ErrorCode::kafka_storage_error, read.error().message};
    head.abandoned_transaction = loader.in_transaction();
    loader.abandon_transaction();
    head.delta.merge(loader.take_delta());
    head.image = loader.image();
    return head;
}

void MetadataPublisher::proposed(Offset last, ClusterImage image, ClusterDelta delta) {
    state_->pending.push_back({last, std::move(image), std::move(delta)});
}

void MetadataPublisher::forget_proposed() {
    state_->pending.clear();
    committed(state_->committed_end);
}

void MetadataPublisher::fail(IoError error) {
    if (state_->failed) return;
    state_->failed = true;
    for (const auto& action : state_->publish_actions) action();
    if (state_->failure_action) state_->failure_action(std::move(error));
}

void MetadataPublisher::committed(Offset high_watermark) {
    State& state = *state_;
    state.committed_end = high_watermark;
    if (state.publishing || state.stopping || state.failed) return;
    if (state.pending.empty() ? state.next >= high_watermark
                              : state.pending.front().last >= high_watermark)
        return;
    state.publishing = true;
    io::detach(publish());
}

bool MetadataPublisher::take_committed(ClusterDelta* delta, ImagePointer* image) {
    State& state = *state_;
    if (!state.pending.empty()) {
        if (state.pending.front().last >= state.committed_end) return false;
        while (!state.pending.empty() && state.pending.front().last < state.committed_end) {
            State::Pending& next = state.pending.front();
            delta->merge(std::move(next.delta));
            state.loader = ImageLoader(std::move(next.image));
            state.next = next.last + 1;
            state.pending.pop_front();
        }
    } else {
        if (state.next >= std::max(state.committed_end, quorum_->log_start_offset())) return false;
        // A damaged log was set aside, and is being fetched again.
        if (state.committed_end > quorum_->high_watermark()) return false;
        // On copies, so that a read that fails halfway can be repeated.
        ImageLoader loader = state.loader;
        Offset next = state.next;
        auto read = follow(&loader, &next, state.committed_end, delta);
        if (!read.ok()) {
            if (!quorum_->is_healing()) fail(read.error());
            return false;
        }
        state.loader = std::move(loader);
        state.next = next;
    }
    *image = std::make_shared<const ClusterImage>(state.loader.image());
    // The first image is published as a whole.
    if (state.first_image) {
        auto removed = std::move(delta->removed_topics);
        *delta = ClusterDelta::all_of(**image);
        delta->removed_topics = std::move(removed);
        state.replaced.reset();
    }
    return true;
}

io::Task<void> MetadataPublisher::publish() {
    State& state = *state_;
    while (!state.stopping && !state.failed) {
        ClusterDelta merged;
        ImagePointer image;
        if (!take_committed(&merged, &image)) break;
        const bool worth_telling = state.first_image || !merged.empty();
        state.first_image = false;
        auto delta = std::make_shared<const ClusterDelta>(std::move(merged));
        for (std::size_t i = 0; worth_telling && i < state.subscribers.size(); ++i) {
            ImageSubscriber subscriber = state.subscribers[i];
            std::shared_ptr<const ClusterDelta> next_delta = delta;
            ImagePointer next_image = image;
            co_await subscriber(next_delta, next_image);
        }
        image_ = image;
        if (state.store) state.store->save_soon(image);
        for (const auto& action : state.publish_actions) action();
        if (snapshot_is_due()) io::detach(take_snapshot());
    }
    state.publishing = false;
    state.idle.notify_all();
}

bool MetadataPublisher::snapshot_is_due() const {
    return !state_->snapshotting && !state_->stopping && !state_->failed &&
           quorum_->bytes_since_snapshot() >=
               config_.integer("metadata.log.max.record.bytes.between.snapshots");
}

// A snapshot is also due when the last one is too old.
void MetadataPublisher::schedule_snapshot() {
    const std::int64_t interval = config_.integer("metadata.log.max.snapshot.interval.ms");
    if (interval == 0 || state_->stopping) return;
    const io::PeriodicCheck check{Duration::milliseconds(interval), nullptr};
    state_->snapshot_timer =
        ports_.clock.at_check(ports_.clock.policy_now() + check.period, check, [this] {
            if (!state_->snapshotting && !state_->failed && ready() &&
                quorum_->bytes_since_snapshot() > 0)
                io::detach(take_snapshot());
            schedule_snapshot();
        });
}

io::Task<void> MetadataPublisher::replace_snapshot() {
    // The image that is being published may be the first to contain the damaged record.
    if (state_->publishing) {
        const Instant deadline = ports_.clock.now() + Duration::seconds(1);
        co_await state_->idle.wait(&ports_.clock, deadline);
    }
    while (state_->snapshotting) co_await state_->idle.wait(&ports_.clock);
    if (state_->stopping || !quorum_->is_running() || image_->offset() < Offset(0)) co_return;
    co_await take_snapshot();
}

io::Task<void> MetadataPublisher::take_snapshot() {
    state_->snapshotting = true;
    const ImagePointer image = image_;
    std::function<std::vector<Bytes>()> records = [image] {
        return metadata::records_of(*image, level_of(*image));
    };
    const metadata::SnapshotId id{image->offset() + 1, image->epoch()};
    const WallTime last_contained = image->timestamp();
    auto written = co_await quorum_->snapshot(id, last_contained, std::move(records));
    if (log_ && written.ok())
        log_->info("metadata snapshot written", {{"end_offset", id.end_offset}});
    if (log_ && !written.ok())
        log_->error("cannot write a metadata snapshot", {{"reason", written.error().message}});
    // The stored image has to name the snapshot that it follows.
    if (state_->store) state_->store->save_soon(image_);
    state_->snapshotting = false;
    state_->idle.notify_all();
}

io::Task<void> MetadataPublisher::stop() {
    state_->stopping = true;
    ports_.clock.cancel(state_->snapshot_timer);
    while (state_->publishing || state_->snapshotting) co_await state_->idle.wait(&ports_.clock);
    if (state_->store) co_await state_->store->stop();
}

}  // namespace pabal::runtime

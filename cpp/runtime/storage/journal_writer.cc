#include "runtime/storage/journal_writer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "io/disk_error.h"
#include "io/gate.h"
#include "io/ports.h"
#include "log/journal_replay.h"
#include "runtime/storage/storage.h"

namespace pabal::runtime {
namespace {

// How long a journal is left alone after a failed write, for example on a full disk.
constexpr Duration retry_interval = Duration::seconds(1);
// Flushes that make room may fail, and are then repeated.
constexpr Duration longest_wait_for_room = Duration::seconds(1);
// With fewer bytes in flight, producers do not stream, and a commit does not wait for them.
constexpr std::uint64_t least_expected_bytes = 128 << 10;
// After a quicker commit, the disk would lose more by standing still than a larger frame saves.
constexpr Duration slow_commit = Duration::milliseconds(3);
constexpr Duration longest_gathering = Duration::milliseconds(2);
constexpr Duration renewal_interval = Duration::seconds(60);
// How long a renewal waits for the flushes, before it is put off.
constexpr Duration drain_step = Duration::milliseconds(50);
constexpr int drain_step_count = 100;

}  // namespace

JournalWriter::JournalWriter(Storage* storage, LogDirectory* directory, std::string name,
                             std::uint64_t capacity_bytes)
    : storage_(storage),
      directory_(directory),
      name_(std::move(name)),
      capacity_bytes_(capacity_bytes) {}

JournalWriter::~JournalWriter() {
    ASSERT(!committing_, "a commit ends before the journal goes");
}

bool JournalWriter::running() const {
    return !storage_->background.stopping() && directory_->online();
}

bool JournalWriter::usable() const {
    if (giving_up_ || draining_ || !enabled_ || !running()) return false;
    return retry_at_ == Instant() || storage_->ports->clock.now() >= retry_at_;
}

std::uint64_t JournalWriter::tail(std::uint64_t frame) const {
    for (const auto& [id, need] : needs_) frame = std::min(frame, need.first);
    return frame;
}

// --- adding

bool JournalWriter::add(const Source& source, const std::vector<log::WrittenBatches>& written) {
    if (!usable()) return false;
    if (!journal_) {
        log::CommitJournal::Options options;
        options.directory = directory_->path;
        options.directory_id = directory_->id;
        options.id = Uuid::random(storage_->ports->random);
        options.capacity_bytes = capacity_bytes_;
        options.name = name_;
        journal_ = std::make_unique<log::CommitJournal>(&storage_->ports->disk, options);
        next_frame_ = 1;
    }
    std::vector<log::JournalEntry> entries;
    std::uint64_t bytes = 0;
    for (const auto& each : written) {
        log::JournalEntry entry;
        entry.partition = source.id;
        entry.directory = source.directory_name;
        entry.segment_base = each.segment_base;
        entry.position = each.position;
        entry.from = each.from;
        entry.end = each.end;
        entry.head = each.head;
        entry.body = each.body;
        if (entry.size() > journal_->most_bytes()) return false;
        bytes += entry.size();
        entries.push_back(std::move(entry));
    }
    // At most half of the capacity may be pending.
    if (pending_bytes_ + bytes > journal_->capacity_bytes() / 2) return false;
    for (auto& entry : entries) {
        pending_.push_back({std::move(entry), source.log, source.life});
        ++enqueued_;
    }
    pending_bytes_ += bytes;
    auto& need = needs_[source.id];
    if (!need.log) need = {next_frame_, next_frame_, source.log};
    need.last = next_frame_;
    if (gathered_ && pending_bytes_ >= expected_bytes_) gathered_->open();
    start();
    return true;
}

void JournalWriter::flushed(const TopicPartition& partition, std::uint64_t mark) {
    mark -= std::min(mark, earlier_frames_);
    const auto need = needs_.find(partition);
    if (need == needs_.end() || need->second.first >= mark) return;
    if (need->second.last < mark) {
        needs_.erase(need);
    } else {
        need->second.first = mark;
    }
    if (room_) room_->open();
}

void JournalWriter::forget(const TopicPartition& partition,
                           const std::shared_ptr<const std::string>& directory_name) {
    needs_.erase(partition);
    if (room_) room_->open();
    if (!journal_ || !running()) return;
    REACHED("journal-forgets-a-partition");
    log::JournalEntry entry;
    entry.kind = log::JournalEntry::Kind::reset;
    entry.partition = partition;
    entry.directory = directory_name;
    pending_bytes_ += entry.size();
    pending_.push_back({std::move(entry), nullptr, 0});
    ++enqueued_;
    start();
}

io::Task<bool> JournalWriter::written() {
    if (done_ == enqueued_) co_return true;
    if (!running()) co_return false;
    io::Gate gate(storage_->ports->clock);
    Waiter waiter{enqueued_, &gate};
    waiters_.push_back(&waiter);
    co_await gate.opened(Instant::never());
    co_return waiter.done;
}

void JournalWriter::count_done(std::uint64_t count) {
    done_ += count;
    std::erase_if(waiters_, [&](Waiter* waiter) {
        if (waiter->count > done_) return false;
        waiter->done = true;
        waiter->gate->open();
        return true;
    });
}

// --- commits

void JournalWriter::start() {
    if (committing_) return;
    committing_ = true;
    io::detach(commit_while_needed());
}

// The number of pending entries that fit into one frame.
std::size_t JournalWriter::next_group(std::uint64_t* bytes) const {
    std::size_t count = 0;
    for (const auto& each : pending_) {
        const std::uint64_t size = each.entry.size();
        if (count > 0 && *bytes + size > journal_->most_bytes()) break;
        *bytes += size;
        ++count;
    }
    return count;
}

io::Task<void> JournalWriter::commit_while_needed() {
    const BackgroundWork::Running task(&storage_->background);
    // Appends of the same turn share a commit.
    io::Turn turn(storage_->ports->clock);
    co_await turn;
    // Only this task uses the file, so only it may remove it.
    if (draining_ && needs_.empty()) co_await give_up_file();
    while (!pending_.empty() && running()) {
        if (expected_bytes_ >= least_expected_bytes) {
            co_await gather();
            continue;
        }
        std::uint64_t bytes = 0;
        std::size_t count = next_group(&bytes);
        if (!journal_->fits(bytes)) {
            REACHED("journal-is-full");
            // Freed space can be used once a frame with the new tail is synced.
            const bool has_freed = tail(next_frame_) > journal_->synced_tail();
            if (!has_freed) {
                co_await wait_for_room();
                continue;
            }
            count = 0;
        }
        const bool committed = co_await commit(count);
        if (committed || !running()) continue;
        REACHED("journal-is-given-up");
        co_await give_up_file();
        retry_at_ = storage_->ports->clock.now() + retry_interval;
    }
    drop_pending();
    committing_ = false;
}

// A producer has few requests in flight, and sends the next ones when it is answered. If they just
// missed this commit, each sync of a slow disk would serve only half of them.
io::Task<void> JournalWriter::gather() {
    if (pending_bytes_ < expected_bytes_ && storage_->ports->clock.now() < expected_until_) {
        io::Gate gate(storage_->ports->clock);
        gathered_ = &gate;
        co_await storage_->background.wait(&gate, expected_until_);
        gathered_ = nullptr;
    }
    expected_bytes_ = 0;
}

// Writes one frame with the first `count` entries and syncs it. False if it could not be written.
io::Task<bool> JournalWriter::commit(std::size_t count) {
    std::vector<Pending> group;
    std::vector<const log::JournalEntry*> entries;
    group.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
        pending_bytes_ -= pending_.front().entry.size();
        group.push_back(std::move(pending_.front()));
        pending_.pop_front();
    }
    for (const auto& each : group) {
        // Skips records that were truncated or flushed meanwhile.
        const bool needed = !each.log || each.log->needs_journal(each.life, each.entry.end);
        if (needed) entries.push_back(&each.entry);
    }
    const std::uint64_t oldest = tail(next_frame_);
    ++next_frame_;
    IoStatus written;
    IoStatus synced;
    log::CommitJournal* journal = journal_.get();
    std::function<void()> work = [&] {
        if (!journal->created()) written = journal->create();
        if (written.ok()) written = journal->append(entries, oldest);
        if (written.ok()) synced = journal->sync();
    };
    const Instant began = storage_->ports->clock.now();
    co_await storage_->ports->disk.run(work);
    // The sync could not open the file. A sync that has lost writes fails with EIO instead.
    if (!synced.ok() && io::may_pass(synced.error())) written = synced;
    if (!written.ok() && io::is_disk_failure(written.error())) {
        if (running()) storage_->directories.fail(directory_, written.error().message);
        co_return false;
    }
    if (!written.ok()) {
        if (running()) {
            storage_->log->warning(
                "the commit journal cannot be written; partitions are flushed one by one",
                {{"directory", directory_->path}, {"why", written.error().message}});
        }
        for (const auto& each : group) {
            if (each.log) each.log->want_flush();
        }
        co_return false;
    }
    ++storage_->traffic.journal_syncs;
    if (!synced.ok()) {
        if (running()) storage_->directories.fail(directory_, synced.error().message);
        co_return true;
    }
    const Instant ended = storage_->ports->clock.now();
    expected_until_ = ended - began >= slow_commit ? ended + longest_gathering : ended;
    expected_bytes_ = pending_bytes_;
    std::vector<JournaledLog*> changed;
    for (const auto& each : group) {
        if (!each.log) continue;
        storage_->traffic.journal_bytes += each.entry.size();
        expected_bytes_ += each.entry.size();
        if (!each.log->journaled(each.life, each.entry.from, each.entry.end)) continue;
        if (changed.empty() || changed.back() != each.log.get()) changed.push_back(each.log.get());
    }
    for (auto* log : changed) log->made_durable();
    count_done(count);
    if (journal_->used_bytes() > journal_->capacity_bytes() / 2) flush_oldest();
    co_return true;
}

// The broker stops or the directory is offline: all waits end without success.
void JournalWriter::drop_pending() {
    if (pending_.empty() && waiters_.empty()) return;
    pending_.clear();
    pending_bytes_ = 0;
    done_ = enqueued_;
    for (auto* waiter : waiters_) waiter->gate->open();
    waiters_.clear();
}

// --- space

// Flushes one partition at a time, so that the disk pool has time for commits.
void JournalWriter::flush_oldest() {
    const auto current = needs_.find(releasing_);
    if (current != needs_.end() && current->second.log->flushing()) return;
    const auto oldest = std::min_element(
        needs_.begin(), needs_.end(),
        [](const auto& a, const auto& b) { return a.second.first < b.second.first; });
    if (oldest == needs_.end()) return;
    releasing_ = oldest->first;
    oldest->second.log->want_flush();
}

io::Task<void> JournalWriter::wait_for_room() {
    for (const auto& [id, need] : needs_) need.log->want_flush();
    io::Gate gate(storage_->ports->clock);
    room_ = &gate;
    const auto until = storage_->ports->clock.now() + longest_wait_for_room;
    co_await storage_->background.wait(&gate, until);
    room_ = nullptr;
}

// The file is needed until all partitions in it are flushed, and is then removed, with everything
// that was to be forgotten.
io::Task<void> JournalWriter::give_up_file() {
    giving_up_ = true;
    while (running()) {
        for (const auto& each : pending_) {
            if (each.log) each.log->want_flush();
        }
        pending_.clear();
        pending_bytes_ = 0;
        if (needs_.empty()) {
            IoStatus removed;
            std::function<void()> work = [&] { removed = remove_file(); };
            co_await storage_->ports->disk.run(work);
            if (removed.ok()) {
                journal_.reset();
                // What was forgotten during the removal has gone with the file.
                pending_.clear();
                pending_bytes_ = 0;
                earlier_frames_ += std::exchange(next_frame_, 1);
                count_done(enqueued_ - done_);
                break;
            }
        }
        co_await wait_for_room();
    }
    giving_up_ = false;
}

void JournalWriter::renew_soon() {
    if (!journal_ || !running()) return;
    renewal_wanted_ = true;
    if (!std::exchange(renewing_, true)) io::detach(renew_while_wanted());
}

// Unlike give_up_file, this does not hold up commits for a log that cannot be flushed.
io::Task<void> JournalWriter::renew_while_wanted() {
    const BackgroundWork::Running task(&storage_->background);
    while (renewal_wanted_ && running()) {
        draining_ = true;
        for (int step = 0; step < drain_step_count && journal_ && running(); ++step) {
            for (const auto& [id, need] : needs_) {
                if (!need.log->flushing()) need.log->want_flush();
            }
            if (needs_.empty()) start();
            co_await storage_->background.sleep(drain_step);
        }
        draining_ = false;
        renewal_wanted_ = journal_ != nullptr;
        co_await storage_->background.policy_sleep(renewal_interval);
    }
    renewing_ = false;
}

IoStatus JournalWriter::remove_file() {
    if (!journal_) return {};
    return log::remove_journal(storage_->ports->disk, directory_->path, name_);
}

}  // namespace pabal::runtime

#include "runtime/quorum/quorum.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "io/gate.h"
#include "log/partition_log.h"
#include "metadata/broker_config.h"
#include "record/control_record.h"
#include "record/record.h"
#include "record/record_batch.h"

namespace pabal::runtime {
namespace {

constexpr std::int32_t read_bytes = 4 << 20;
constexpr Duration mark_delay = Duration::milliseconds(200);

IoError at(const std::string& path, const Error& error) {
    return {0, path + ": " + error.message};
}

// With Kafka's topic id of the metadata log.
constexpr std::string_view partition_metadata = "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ";

}  // namespace

QuorumOptions QuorumOptions::of(const metadata::BrokerConfig& config) {
    QuorumOptions options;
    options.directory = config.metadata_log_directory();
    options.node_id = config.node_id();
    options.segment_bytes = static_cast<std::int32_t>(config.integer("metadata.log.segment.bytes"));
    options.segment_milliseconds = config.integer("metadata.log.segment.ms");
    options.votes = config.is_controller();
    options.listener = config.controller_listener();
    for (const metadata::QuorumVoter& voter : config.quorum_voters())
        options.voters.push_back({voter.id, {voter.host, voter.port}});
    for (const metadata::QuorumVoter& server : config.quorum_bootstrap_servers())
        options.bootstrap.push_back({server.host, server.port});
    auto duration = [&](const char* name) { return Duration::milliseconds(config.integer(name)); };
    options.settings.election_timeout = duration("controller.quorum.election.timeout.ms");
    options.settings.fetch_timeout = duration("controller.quorum.fetch.timeout.ms");
    options.settings.election_backoff_max = duration("controller.quorum.election.backoff.max.ms");
    options.settings.retry_backoff = duration("controller.quorum.retry.backoff.ms");
    options.request_timeout = duration("controller.quorum.request.timeout.ms");
    options.settings.eligible = options.votes;
    options.adds_itself = options.votes && config.boolean("controller.quorum.auto.join.enable");
    return options;
}

// Waits until the state of a version is durable.
struct Quorum::SavedWait {
    SavedWait(io::Clock& clock, std::uint64_t wanted) : gate(clock), version(wanted) {}
    io::Gate gate;
    std::uint64_t version;
};

Quorum::Quorum(io::Ports ports, QuorumOptions options)
    : ports_(std::move(ports)),
      options_(std::move(options)),
      directory_(options_.directory + "/__cluster_metadata-0"),
      files_(&ports_.disk, directory_),
      mark_(&ports_.disk, directory_),
      machine_(options_.node_id, options_.directory_id, options_.settings,
               ports_.random.fork("raft")),
      random_(ports_.random.fork("quorum")),
      peers_(&ports_, "pabal-quorum-" + std::to_string(options_.node_id.value()),
             options_.credentials) {
    for (const raft::VoterEndpoint& own : options_.settings.endpoints)
        if (own.name == options_.listener) addresses_[options_.node_id] = {own.host, own.port};
    for (const QuorumOptions::Member& voter : options_.voters) addresses_[voter.id] = voter.address;
}

Quorum::~Quorum() {
    if (mark_timer_ != 0) ports_.clock.cancel(mark_timer_);
    if (timer_ != 0) ports_.clock.cancel(timer_);
}

void Quorum::on_leader_change(std::function<void(BrokerId, LeaderEpoch)> action) {
    leader_actions_.push_back(std::move(action));
}
void Quorum::on_commit(std::function<void(Offset)> action) {
    commit_action_ = std::move(action);
}
void Quorum::on_snapshot_needed(std::function<io::Task<void>()> action) {
    snapshot_action_ = std::move(action);
}
void Quorum::on_failure(std::function<void(IoError)> action) {
    failure_action_ = std::move(action);
}

raft::Now Quorum::now() const {
    return {ports_.clock.now(), ports_.clock.wall_now()};
}

bool Quorum::is_leader() const {
    return machine_.role() == raft::Role::leader;
}
bool Quorum::is_lonely() const {
    const Instant heard = is_leader() ? machine_.majority_heard_at() : Instant::never();
    return heard != Instant::never() &&
           heard + options_.settings.fetch_timeout < ports_.clock.now();
}
BrokerId Quorum::leader() const {
    return machine_.leader();
}
LeaderEpoch Quorum::epoch() const {
    return machine_.epoch();
}
std::optional<io::Address> Quorum::leader_address() const {
    const BrokerId id = leader();
    if (id == no_broker || id == options_.node_id) return std::nullopt;
    return address_of(id);
}
Offset Quorum::high_watermark() const {
    return machine_.high_watermark();
}
const log::LogRepair* Quorum::repair() const {
    return log_ && log_->repair() ? &*log_->repair() : nullptr;
}
Offset Quorum::log_start_offset() const {
    return log_->log_start_offset();
}
Offset Quorum::log_end_offset() const {
    return log_->log_end_offset();
}

bool Quorum::has_other_voters() const {
    return voters().size() > 1 || !machine_.votes() || machine_.state().incomplete;
}

IoStatus Quorum::make_directory() {
    PABAL_TRY_ASSIGN(const bool existed, ports_.disk.exists(directory_));
    if (!existed) PABAL_TRY(ports_.disk.make_directories(directory_));
    const std::string topic = directory_ + "/partition.metadata";
    const auto content = io::read_file(ports_.disk, topic, read_bytes);
    if (content.ok() && content->starts_with(partition_metadata)) return {};
    return io::replace_file_unsynced(ports_.disk, topic, partition_metadata);
}

// Reads the voters from the newest snapshot, or else from the snapshot 0-0 with which the directory
// was formatted.
IoStatus Quorum::read_voters() {
    const metadata::SnapshotId id = latest_snapshot_.value_or(metadata::SnapshotId{});
    const std::string path = directory_ + "/" + id.file_name();
    PABAL_TRY_ASSIGN(const bool exists, ports_.disk.exists(path));
    if (!exists) return {};
    PABAL_TRY_ASSIGN(const std::string content,
                     io::read_file(ports_.disk, path, snapshot_limit_bytes));
    auto history = voters_of(content, id.end_offset - 1);
    if (!history.ok()) return at(path, history.error());
    found_voters_ = std::move(*history);
    return {};
}

Result<raft::VoterHistory> Quorum::voters_of(const std::string& snapshot, Offset last_contained) {
    raft::VoterHistory history;
    PABAL_TRY_ASSIGN(
        const metadata::SnapshotHeader header,
        metadata::read_snapshot(Bytes::copy_of(snapshot), [](Bytes) -> Status { return {}; }));
    for (const record::QuorumControlRecord& each : header.quorum)
        PABAL_TRY(history.append(last_contained, each.type, each.value.view()));
    return history;
}

IoStatus Quorum::open_log() {
    log::LogConfig config;
    config.segment_bytes = options_.segment_bytes;
    config.segment_age = Duration::milliseconds(options_.segment_milliseconds);
    config.max_message_bytes = INT32_MAX;
    // Only a snapshot may replace records.
    config.retention_milliseconds = -1;
    log::LogCheckpoint checkpoint;
    if (latest_snapshot_) checkpoint.log_start_offset = latest_snapshot_->end_offset;
    PABAL_TRY_ASSIGN(const auto mark, mark_.read());
    if (mark) {
        checkpoint.recovery_point = mark->end;
        checkpoint.writes_survived = mark->stayed_up;
    }
    PABAL_TRY_ASSIGN(log_, log::PartitionLog::open(ports_.disk, directory_, config, checkpoint,
                                                   ports_.clock.wall_now()));
    Offset synced = mark ? mark->end : Offset(0);
    SyncedMark::Notes noted = mark && mark->notes ? *mark->notes : SyncedMark::Notes();
    found_committed_ = noted.committed;
    if (latest_snapshot_) {
        const Offset begin = latest_snapshot_->end_offset;
        // The snapshot was synced before the log was. It replaces the whole log.
        const bool ends_before = log_->log_end_offset() < begin;
        // The snapshot was fetched because this log had diverged from the leader's, and the node
        // ended before the log was truncated. What follows is not part of the leader's log.
        const bool parted =
            log_->log_end_offset() > begin && found_committed_ <= begin &&
            log_->latest_epoch().value_or(no_leader_epoch) < latest_snapshot_->epoch;
        if (parted && synced > begin) {
            noted.has_other_voters = true;
            PABAL_TRY(mark_.lower(begin, noted));
            synced = begin;
        }
        if (ends_before || parted) PABAL_TRY(log_->truncate_fully_and_start_at(begin));
    }
    const Offset end = log_->log_end_offset();
    // Invariant: metadata-never-lost.
    if (end < synced) {
        return IoError{0, log_->file_of(end) + " ends at offset " + std::to_string(end.value()) +
                              ", but had been synced up to offset " +
                              std::to_string(synced.value()) +
                              ": confirmed changes of the metadata are lost. Restore the file, or "
                              "remove " +
                              mark_.path() + " to continue without them"};
    }
    durable_end_ = log_->log_start_offset();
    return {};
}

IoStatus Quorum::find_snapshot() {
    PABAL_TRY_ASSIGN(const std::vector<io::DirectoryEntry> entries, ports_.disk.list(directory_));
    for (const io::DirectoryEntry& entry : entries) {
        const auto id = metadata::SnapshotId::parse(entry.name);
        // The snapshot at offset 0 replaces no records: it holds what formatting chose.
        if (!id || id->end_offset == Offset(0)) continue;
        if (!latest_snapshot_ || *id > *latest_snapshot_) latest_snapshot_ = *id;
    }
    return {};
}

IoStatus Quorum::read_snapshot(const std::function<Status(const MetadataEntry&)>& visit) {
    if (!latest_snapshot_) return {};
    const std::string path = directory_ + "/" + latest_snapshot_->file_name();
    const auto content = io::read_file(ports_.disk, path, snapshot_limit_bytes);
    if (!content.ok()) return unreadable(Offset(0), content.error());
    Status visited;
    MetadataEntry entry;
    entry.offset = latest_snapshot_->end_offset - 1;
    entry.epoch = latest_snapshot_->epoch;
    auto header = metadata::read_snapshot(Bytes::copy_of(*content), [&](Bytes value) -> Status {
        entry.value = std::move(value);
        visited = visit(entry);
        return visited;
    });
    if (!visited.ok()) return at(path, visited.error());
    if (!header.ok()) return unreadable(Offset(0), at(path, header.error()));
    entry.timestamp = header->last_contained;
    entry.control = true;
    entry.value = Bytes();
    visited = visit(entry);
    if (!visited.ok()) return at(path, visited.error());
    return {};
}

IoError Quorum::damage_at(Offset offset, const std::string& reason) const {
    return {0, log_->file_of(offset) + " is damaged at offset " + std::to_string(offset.value()) +
                   ": " + reason};
}

// Returns at least one batch. All are checked, so that damage does not reach other nodes.
IoResult<Bytes> Quorum::read_batches(Offset from, Offset to, std::int32_t max_bytes) {
    if (from < log_start_offset() || from >= log_end_offset())
        return IoError{0, directory_ + " has no offset " + std::to_string(from.value())};
    Offset next = from;
    const auto failed = [&](const std::string& reason) {
        return unreadable(from, damage_at(next, reason));
    };
    auto read = log_->read(from, to, max_bytes, true);
    if (!read.ok()) return failed(read.error().message);
    Bytes bytes = read->records.flatten().value_or(Bytes());
    record::BatchWalker walker(bytes);
    do {
        const auto batch = walker.next();
        if (!batch.ok()) return failed(batch.error().message);
        if (!*batch) return failed("its batch cannot be read");
        if (const char* flaw = metadata_batch_flaw(**batch, next, *log_)) return failed(flaw);
        if (next != from && (*batch)->base_offset() != next) return failed("batches overlap");
        next = (*batch)->next_offset();
    } while (walker.position() < bytes.size());
    return bytes;
}

IoStatus Quorum::read(Offset from, Offset to,
                      const std::function<Status(const MetadataEntry&)>& visit) {
    Offset next = from;
    while (next < to) {
        const auto bytes = read_batches(next, to, read_bytes);
        if (!bytes.ok()) return bytes.error();
        record::BatchWalker walker(*bytes);
        auto wrong = [&](const Error& error) { return damage_at(next, error.message); };
        for (;;) {
            auto batch = walker.next();
            if (!batch.ok()) return wrong(batch.error());
            if (!*batch) break;
            const record::RecordBatchView& view = **batch;
            if (view.compression() != record::Compression::none)
                return wrong(
                    {ErrorCode::corrupt_message, "the batch is compressed; metadata never is"});
            record::RecordReader reader(view, view.records());
            for (;;) {
                auto record = reader.next();
                if (!record.ok()) return wrong(record.error());
                if (!*record) break;
                if ((*record)->offset < from) continue;
                MetadataEntry entry;
                entry.offset = (*record)->offset;
                entry.epoch = view.leader_epoch();
                entry.timestamp = (*record)->timestamp;
                entry.control = view.is_control();
                if (entry.control)
                    entry.control_type =
                        record::control_record_type((*record)->key.value_or(ByteView()));
                if (const auto value = (*record)->value)
                    entry.value = bytes->slice(
                        static_cast<std::size_t>(value->data() - bytes->data()), value->size());
                auto visited = visit(entry);
                if (!visited.ok()) return wrong(visited.error());
            }
            next = view.next_offset();
        }
    }
    return {};
}

raft::Found Quorum::found_on_disk() {
    raft::Found found;
    found.state = std::move(found_state_);
    if (marked_incomplete_) {
        if (!found.state) found.state.emplace();
        found.state->incomplete = true;
    }
    found.is_blank = fresh_ && !found.state;
    found.committed = found_committed_;
    found.voters = std::move(found_voters_);
    found.log_start = log_->log_start_offset();
    found.log_end = log_->log_end_offset();
    if (latest_snapshot_)
        found.snapshot =
            raft::OffsetAndEpoch{latest_snapshot_->end_offset, latest_snapshot_->epoch};
    // From the last epoch back to the first.
    for (auto epoch = log_->latest_epoch(); epoch;) {
        const auto earlier = log_->end_of_epoch(*epoch - 1);
        const bool first = !earlier || earlier->epoch >= *epoch;
        found.epochs.push_back({*epoch, first ? found.log_start : earlier->end_offset});
        epoch.reset();
        if (!first) epoch = earlier->epoch;
    }
    std::reverse(found.epochs.begin(), found.epochs.end());
    return found;
}

Status Quorum::start() {
    std::vector<BrokerId> voters;
    for (const QuorumOptions::Member& voter : options_.voters) voters.push_back(voter.id);
    // With this version of quorum-state, the voters are in the log.
    const bool dynamic = found_state_ && found_state_->data_version >= raft::dynamic_voters;
    if (voters.empty() && options_.votes && !options_.joins && !dynamic && !marked_incomplete_) {
        voters.push_back(options_.node_id);
        if (options_.log && options_.bootstrap.size() > 1 && !found_voters_.voters())
            options_.log->warning(
                "this node is the only voter of its cluster, and ignores the other addresses in "
                "controller.quorum.bootstrap.servers");
    }
    started_ = true;
    // The first sync, which covers the directory's name, also writes quorum-state.
    new_directory_ = !found_state_;
    if (found_state_) saved_epoch_ = found_state_->epoch;
    // The other nodes of a cluster may start a little later.
    next_connection_warning_ = ports_.clock.now() + Duration::seconds(10);
    next_incomplete_warning_ = ports_.clock.now() + options_.settings.fetch_timeout;
    auto begun = machine_.start(found_on_disk(), std::move(voters), now());
    if (!begun.ok()) return Error{begun.error().code, directory_ + ": " + begun.error().message};
    if (options_.log && options_.votes && machine_.voters().empty() && log_end_offset() > Offset(0))
        options_.log->warning(
            "this controller knows no voters, so it cannot help to elect a leader: set "
            "controller.quorum.voters. controller.quorum.bootstrap.servers can replace that "
            "setting only after the feature kraft.version was raised to 1");
    if (!carry_out())
        return Error{ErrorCode::kafka_storage_error,
                     directory_ + ": the first record of a new epoch cannot be written"};
    following_ = true;
    io::detach(follow());
    return {};
}

Result<Offset> Quorum::propose(const std::vector<Bytes>& records) {
    if (failed_)
        return Error{ErrorCode::kafka_storage_error,
                     "the metadata log failed earlier; this node is about to stop"};
    auto last = machine_.propose(records, ports_.clock.wall_now());
    if (!last.ok())
        return Error{ErrorCode::not_controller, "this node is not the active controller"};
    if (!carry_out())
        return Error{ErrorCode::kafka_storage_error,
                     "the change could not be written to the metadata log; check the disk"};
    return *last;
}

bool Quorum::carry_out() {
    bool written = true;
    raft::Ready ready = machine_.take_ready();
    learn_voters();
    if (ready.state) {
        unsaved_state_ = std::move(ready.state);
        ++state_version_;
    }
    if (ready.truncate_to) {
        auto cut = truncate(*ready.truncate_to);
        if (!cut.ok()) fail(cut.error());
    }
    for (const raft::AppendedRecords& appended : ready.batches) {
        if (failed_) break;
        if (is_leader() && log_->latest_epoch().value_or(LeaderEpoch(-1)) < machine_.epoch())
            log_->assign_epoch(machine_.epoch());
        auto end = log_->append_as_follower(appended.batch, ports_.clock.wall_now());
        if (!end.ok()) {
            written = false;
            if (options_.log)
                options_.log->error("cannot write to the metadata log",
                                    {{"reason", end.error().message}});
            machine_.refused(appended.base_offset, now());
            if (!log_->usable()) fail(IoError{0, directory_ + ": " + end.error().message});
            break;
        }
        bytes_since_snapshot_ += static_cast<std::int64_t>(appended.batch.size());
    }
    for (raft::Message& message : ready.messages)
        outbox_.emplace_back(state_version_, std::move(message));
    start_sync();
    send_saved();
    report();
    arm();
    if (fetch_wanted_.has_waiters() && machine_.next_fetch()) fetch_wanted_.notify_all();
    return written && !failed_;
}

// Truncates the log where it diverges from the leader's. Blocks the shard, which is rare; nothing
// may read the log meanwhile.
IoStatus Quorum::truncate(Offset end) {
    ASSERT(!syncing_, "a log is cut off only when nothing of it is on its way to the disk");
    if (options_.log)
        options_.log->warning("truncated the metadata log where it diverges from the leader's",
                              {{"offset", end.value()},
                               {"dropped_records", log_->log_end_offset() - end},
                               {"leader", machine_.leader().value()}});
    if (end < durable_end_) PABAL_TRY(mark_.lower(end, notes()));
    durable_end_ = std::min(durable_end_, end);
    PABAL_TRY(log_->truncate_to(end));
    // Logs of one quorum part between two batches.
    if (log_->log_end_offset() != end)
        return IoError{0, directory_ + ": the leader's log has other batches in the same epoch; " +
                              "check whether the other voters have lost their data"};
    return {};
}

// Reports changes of the leader and the high watermark to the rest of this node.
void Quorum::report() {
    if (leader() != reported_leader_ || epoch() != reported_epoch_) {
        if (fetching_from_ != no_broker && (leader() != fetching_from_ || epoch() != fetching_in_))
            abandon_fetch();
        reported_leader_ = leader();
        reported_epoch_ = epoch();
        // Leaves a new leader time to begin its epoch.
        next_membership_update_ = ports_.clock.now() + options_.settings.fetch_timeout;
        if (options_.log && !stopped_)
            options_.log->info("metadata quorum", {{"role", raft::name(machine_.role())},
                                                   {"leader", reported_leader_.value()},
                                                   {"epoch", reported_epoch_.value()}});
        const BrokerId now_leading = reported_leader_;
        const LeaderEpoch in_epoch = reported_epoch_;
        for (std::size_t i = 0; i < leader_actions_.size(); ++i)
            leader_actions_[i](now_leading, in_epoch);
    }
    wake_delayed_fetches();
    changed_.notify_all();
    // A broker that has started can be relied on as a voter.
    if (marked_incomplete_ || machine_.state().incomplete) return;
    if (caught_up_ || machine_.has_committed()) {
        const Offset high_watermark = machine_.high_watermark();
        if (high_watermark > reported_high_watermark_) {
            reported_high_watermark_ = high_watermark;
            caught_up_ = true;
            sync_mark_soon();
            if (commit_action_) commit_action_(high_watermark);
        }
    }
}

void Quorum::arm() {
    const Instant next = stopped_ ? Instant::never() : machine_.next_timer();
    if (next == timer_at_) return;
    if (timer_ != 0) ports_.clock.cancel(timer_);
    timer_ = 0;
    timer_at_ = next;
    if (next == Instant::never()) return;
    timer_ = ports_.clock.at(next, [this] {
        timer_ = 0;
        timer_at_ = Instant::never();
        machine_.elapsed(now());
        carry_out();
    });
}

struct Quorum::Sync {
    std::string directory;
    std::optional<raft::QuorumState> state;
    std::string parent;  // Empty if the entry of `directory` in it is durable already.
    Offset end{0};
    std::optional<bool> incomplete;  // Set if the marker has to change.
    SyncedMark::Notes notes;
    bool with_mark = false;
    log::LogFlush flush;
    IoStatus outcome;
};

// One sync of the directory makes the names of quorum-state and of new segments durable.
IoStatus Quorum::sync_all(io::Disk& disk, Sync& sync, SyncedMark& mark) {
    const QuorumFiles files(&disk, sync.directory);
    if (sync.incomplete == true) PABAL_TRY(files.mark_incomplete(true));
    if (sync.state && !SABOTAGED("vote-is-not-saved")) PABAL_TRY(files.write_state(*sync.state));
    if (SABOTAGED("synced-mark-runs-ahead")) PABAL_TRY(mark.write(sync.end, sync.notes));
    if (!SABOTAGED("metadata-is-not-synced")) PABAL_TRY(sync.flush.run());
    if (sync.state) PABAL_TRY(disk.sync_directory(sync.directory));
    if (!sync.parent.empty()) PABAL_TRY(disk.sync_directory(sync.parent));
    // A failure is ignored: the mark may lag, and the records are durable.
    if (mark.write(sync.end, sync.notes).ok() && sync.with_mark) static_cast<void>(mark.sync());
    if (sync.incomplete == false) PABAL_TRY(files.mark_incomplete(false));
    return {};
}

SyncedMark::Notes Quorum::notes() const {
    return {machine_.committed(), saved_epoch_, has_other_voters()};
}

// After a loss of power, only a durable mark tells lost records from an unfinished write.
void Quorum::sync_mark_soon() {
    if (mark_timer_ != 0 || !is_running() || !has_other_voters()) return;
    mark_timer_ = ports_.clock.at(ports_.clock.now() + mark_delay, [this] {
        mark_timer_ = 0;
        mark_is_due_ = true;
        start_sync();
    });
}

bool Quorum::needs_sync() const {
    return unsaved_state_ || durable_end_ < machine_.log_end() || mark_is_due_;
}

void Quorum::start_sync() {
    if (syncing_ || failed_ || stopped_ || !needs_sync()) return;
    syncing_ = true;
    // In the next turn, so that everything proposed in this one shares the sync.
    ports_.clock.post([this] { io::detach(sync_until_done()); });
}

io::Task<void> Quorum::sync_until_done() {
    while (!failed_ && needs_sync()) {
        auto prepared = log_->prepare_flush();
        if (!prepared.ok()) {
            fail(prepared.error());
            break;
        }
        Sync sync;
        sync.directory = directory_;
        sync.state = std::exchange(unsaved_state_, std::nullopt);
        if (std::exchange(new_directory_, false)) sync.parent = options_.directory;
        sync.end = machine_.log_end();
        if (sync.state && sync.state->incomplete != marked_incomplete_)
            sync.incomplete = sync.state->incomplete;
        sync.notes = notes();
        if (sync.state) sync.notes.epoch = sync.state->epoch;
        sync.with_mark = std::exchange(mark_is_due_, false);
        if (!sync.with_mark) sync_mark_soon();
        sync.flush = std::move(prepared).value();
        const std::uint64_t version = state_version_;
        io::Disk* disk = &ports_.disk;
        Sync* work = &sync;
        SyncedMark* mark = &mark_;
        std::function<void()> run = [disk, work, mark] {
            work->outcome = sync_all(*disk, *work, *mark);
        };
        co_await ports_.disk.run_in(io::DiskQueue::metadata_log, run);
        if (!sync.outcome.ok()) {
            fail(sync.outcome.error());
            break;
        }
        log_->flushed(sync.flush);
        durable_end_ = sync.end;
        saved_version_ = version;
        saved_epoch_ = sync.notes.epoch;
        if (sync.incomplete) {
            marked_incomplete_ = *sync.incomplete;
            if (options_.log)
                options_.log->info(marked_incomplete_
                                       ? "this voter has no metadata and must catch up to vote"
                                       : "this controller has caught up with the metadata");
        }
        if (failed_) break;
        machine_.durable(sync.end);
        carry_out();
    }
    syncing_ = false;
    sync_ended_.notify_all();
    for (SavedWait* wait : saved_waits_)
        if (failed_ || stopped_) wait->gate.open();
}

// Ends when no sync is running.
io::Task<void> Quorum::wait_for_sync() {
    while (syncing_) co_await sync_ended_.wait(&ports_.clock);
}

// Returns whether the current state is durable. It gives up when the node that asked has, so that
// requests and their connections do not pile up behind a hung disk.
io::Task<bool> Quorum::wait_for_save() {
    if (saved_version_ >= state_version_ || failed_ || stopped_) co_return is_running();
    SavedWait wait(ports_.clock, state_version_);
    saved_waits_.push_back(&wait);
    const Instant deadline = ports_.clock.now() + options_.request_timeout;
    const bool in_time = co_await wait.gate.opened(deadline);
    std::erase(saved_waits_, &wait);
    co_return in_time && is_running();
}

void Quorum::send_saved() {
    for (SavedWait* wait : saved_waits_)
        if (wait->version <= saved_version_) wait->gate.open();
    if (outbox_.empty() || failed_) return;
    std::vector<raft::Message> ready;
    std::erase_if(outbox_, [&](auto& each) {
        if (each.first > saved_version_) return false;
        ready.push_back(std::move(each.second));
        return true;
    });
    for (raft::Message& message : ready) io::detach(deliver(std::move(message)));
}

void Quorum::fail(IoError error) {
    if (failed_) return;
    failed_ = true;
    failure_ = error;
    machine_.halt();
    abandon_fetch();
    for (SavedWait* wait : saved_waits_) wait->gate.open();
    report();
    arm();
    if (failure_action_) failure_action_(std::move(error));
}

io::Task<IoStatus> Quorum::snapshot(metadata::SnapshotId id, WallTime last_contained,
                                    std::function<std::vector<Bytes>()> records) {
    if (id.end_offset > high_watermark())
        co_return IoError{0, directory_ + ": the log is still being fetched again"};
    ++snapshot_count_;
    auto written = co_await write_snapshot(id, last_contained, std::move(records));
    --snapshot_count_;
    sync_ended_.notify_all();
    co_return written;
}

io::Task<IoStatus> Quorum::write_snapshot(metadata::SnapshotId id, WallTime last_contained,
                                          std::function<std::vector<Bytes>()> records) {
    const std::string path = directory_ + "/" + id.file_name();
    const std::string directory = directory_;
    const WallTime now = ports_.clock.wall_now();
    io::Disk* disk = &ports_.disk;
    IoStatus outcome;
    IoStatus* result = &outcome;
    metadata::QuorumRecords quorum;
    const raft::VoterHistory& history = machine_.voter_history();
    if (const std::int16_t level = history.level_before(id.end_offset); level > 0)
        quorum.push_back(
            {record::ControlRecordType::kraft_version, raft::kraft_version_record(level)});
    if (const raft::Voters* voters = history.voters_before(id.end_offset))
        quorum.push_back({record::ControlRecordType::kraft_voters, raft::voters_record(*voters)});
    std::function<void()> work = [=] {
        std::string file;
        for (const Bytes& batch :
             metadata::snapshot_batches(records(), id.epoch, last_contained, now, quorum))
            file.append(batch.text());
        *result = io::replace_file(*disk, path, file);
        if (!result->ok()) return;
        // If an older snapshot cannot be deleted now, the next snapshot tries again.
        auto entries = disk->list(directory);
        if (!entries.ok()) return;
        for (const io::DirectoryEntry& entry : *entries) {
            const auto other = metadata::SnapshotId::parse(entry.name);
            if (!other || *other >= id) continue;
            auto removed = disk->remove(directory + "/" + entry.name);
            if (!removed.ok()) *result = removed;
        }
    };
    co_await ports_.disk.run(work);
    if (!outcome.ok() || stopped_) co_return outcome;
    // A newer snapshot was fetched meanwhile.
    if (latest_snapshot_ && *latest_snapshot_ > id) co_return outcome;
    latest_snapshot_ = id;
    bytes_since_snapshot_ = 0;
    // Starts a new segment, so that the old one can be deleted.
    const WallTime later = ports_.clock.wall_now();
    co_await wait_for_sync();
    if (stopped_ || failed_ || *latest_snapshot_ != id) co_return outcome;
    outcome = log_->roll(later);
    if (outcome.ok()) outcome = log_->raise_log_start_offset(id.end_offset);
    if (!outcome.ok()) co_return outcome;
    machine_.snapshot_taken({id.end_offset, id.epoch});
    carry_out();
    auto retained = log_->apply_retention(machine_.high_watermark(), later);
    if (!retained.ok()) co_return retained.error();
    const auto segments = log_->take_deleted_files(WallTime{INT64_MAX});
    std::function<void()> remove = [disk, &segments, result] {
        for (const std::string& file : segments)
            if (result->ok()) *result = disk->remove(file);
    };
    co_await ports_.disk.run(remove);
    co_return outcome;
}

// Ends when no task of this object is running.
io::Task<void> Quorum::wait_for_tasks() {
    while (tasks_ > 0 || following_) co_await tasks_ended_.wait(&ports_.clock);
    co_await wait_for_sync();
}

void Quorum::resign() {
    machine_.resign(now());
    carry_out();
}

io::Task<void> Quorum::stop() {
    if (is_leader() && machine_.voters().size() > 1) {
        resign();
        co_await wait_for_sync();
        // A node that receives this starts an election at once. The others find out by their
        // election timeout.
        co_await resignation_sent();
    }
    if (mark_timer_ != 0) {
        mark_is_due_ = true;
        start_sync();
    }
    co_await wait_for_sync();
    stopped_ = true;
    machine_.halt();
    abandon_fetch();
    outbox_.clear();
    for (SavedWait* wait : saved_waits_) wait->gate.open();
    report();
    arm();
    co_await peers_.stop();
    co_await wait_for_tasks();
    if (!log_ || failed_) co_return;
    log::PartitionLog* log = log_.get();
    const WallTime wall = ports_.clock.wall_now();
    IoStatus closed;
    IoStatus* result = &closed;
    std::function<void()> work = [log, wall, result] { *result = log->close(wall); };
    co_await ports_.disk.run(work);
    if (!closed.ok()) fail(closed.error());
}

io::Task<void> Quorum::kill() {
    stopped_ = true;
    failed_ = true;  // No sync follows the one in progress.
    machine_.halt();
    if (fetch_connection_) fetch_connection_->reset();
    abandon_fetch();
    outbox_.clear();
    for (SavedWait* wait : saved_waits_) wait->gate.open();
    changed_.notify_all();
    wake_delayed_fetches();
    arm();
    co_await peers_.kill();
    co_await wait_for_tasks();
}

}  // namespace pabal::runtime

// How a follower (a voter or an observer) fetches the leader's log and snapshots, and how it
// detects that the leader's process has died: its connection ends, and reconnecting is refused.
#include <cerrno>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "log/partition_log.h"
#include "runtime/quorum/quorum.h"
#include "runtime/quorum/wire.h"
#include "wire/fetch.h"
#include "wire/fetch_snapshot.h"

namespace pabal::runtime {
namespace {

constexpr std::int32_t fetch_bytes = 8 << 20;
constexpr Duration most_wait = Duration::milliseconds(500);
constexpr Duration probe_wait = Duration::milliseconds(200);

}  // namespace

std::optional<io::Address> Quorum::fetch_address() {
    const BrokerId to = leader();
    if (to != no_broker) return address_of(to);
    // Without a known leader, a random controller is asked for it.
    const std::vector<io::Address> all = other_controllers();
    if (all.empty()) return std::nullopt;
    return all[random_.below(all.size())];
}

// Ends the fetch in progress: its leader does not lead any more.
void Quorum::abandon_fetch() {
    fetch_outdated_ = true;
    if (fetch_connection_) fetch_connection_->close();
    pause_over_.notify_all();
    fetch_wanted_.notify_all();
}

io::Task<void> Quorum::pause(Duration duration) {
    if (stopped_) co_return;
    const Instant deadline = ports_.clock.now() + duration;
    co_await pause_over_.wait(&ports_.clock, deadline);
}

io::Task<void> Quorum::follow() {
    while (!stopped_ && !failed_) {
        co_await wait_for_save();
        // After stop() or a failure nothing would open the gate below.
        if (stopped_ || failed_) break;
        // The state has changed again during the wait.
        if (saved_version_ < state_version_) continue;
        warn_while_incomplete();
        stop_if_log_has_recovered();
        if (failed_) break;
        const std::optional<raft::FetchAsk> ask = machine_.next_fetch();
        if (!ask) {
            co_await fetch_wanted_.wait(&ports_.clock);
            continue;
        }
        const std::optional<io::Address> address = fetch_address();
        if (!address) {
            co_await pause(options_.settings.retry_backoff);
            continue;
        }
        fetching_from_ = leader();
        fetching_in_ = epoch();
        fetch_outdated_ = false;
        raft::FetchAsk asked = *ask;
        io::Address to = *address;
        auto connected = co_await connect(asked, to);
        if (connected && !fetch_outdated_) co_await fetch_once(asked);
        if (fetch_connection_ && !fetch_outdated_) co_await update_membership();
        fetching_from_ = no_broker;
        if (fetch_outdated_) fetch_connection_.reset();
    }
    fetch_connection_.reset();
    following_ = false;
    tasks_ended_.notify_all();
}

void Quorum::connection_failed(const io::Address& address, const Error& error) {
    if (stopped_) return;
    const std::string text = io::text(address);
    const bool names_address = error.message.find(text) != std::string::npos;
    connection_failure_ = names_address ? error.message : text + ": " + error.message;
    const bool of_login = rpc::is_login_failure(error.code);
    const Instant now = ports_.clock.now();
    const bool is_news = of_login && !std::exchange(login_failure_told_, true);
    if (!options_.log || (!is_news && now < next_connection_warning_)) return;
    next_connection_warning_ = now + Duration::seconds(10);
    options_.log->warning(
        of_login ? "could not log in to a controller" : "a controller cannot be reached",
        {{"reason", connection_failure_}});
}

// Connects to `address`. On failure returns false after a pause, or at once if the leader is known
// to be dead.
io::Task<bool> Quorum::connect(raft::FetchAsk ask, io::Address address) {
    if (fetch_connection_ && fetch_connection_->address() == address &&
        !fetch_connection_->session().may_be_misdirected())
        co_return true;
    fetch_connection_.reset();
    // Without a known leader, other controllers can be asked instead, so the timeout is short.
    const Duration timeout = fetching_from_ == no_broker ? options_.settings.election_timeout
                                                         : options_.settings.fetch_timeout;
    const Instant deadline = ports_.clock.now() + timeout;
    std::string client_id = "pabal-quorum-" + std::to_string(options_.node_id.value());
    io::Address target = address;
    auto opened = co_await rpc::Connection::open(&ports_, std::move(target), std::move(client_id),
                                                 deadline, options_.credentials.controllers);
    if (opened.ok()) {
        fetch_connection_ = std::move(*opened);
        fetch_connection_->doubt_node();  // Each fetch names the cluster.
        co_return true;
    }
    if (stopped_ || fetch_outdated_) co_return false;
    connection_failed(address, opened.error());
    const bool of_leader = fetching_from_ != no_broker && leader() == fetching_from_;
    if (of_leader && opened.error().code == ErrorCode::broker_not_available) {
        // A refused connection proves that the process has died; a timeout does not.
        const Instant until = ports_.clock.now() + probe_wait;
        auto probe = co_await ports_.network.connect(address, until);
        if (!probe.ok() && probe.error().errno_value == ECONNREFUSED && !stopped_) {
            if (options_.log)
                options_.log->warning(
                    "lost the leader of the metadata quorum",
                    {{"leader", fetching_from_.value()}, {"reason", probe.error().message}});
            machine_.leader_died(ask.epoch, now());
            carry_out();
        }
    }
    if (!fetch_outdated_) co_await pause(options_.settings.retry_backoff);
    co_return false;
}

io::Task<void> Quorum::fetch_once(raft::FetchAsk ask) {
    wire::FetchRequest request;
    if (!options_.cluster_id.empty()) request.cluster_id = options_.cluster_id;
    request.replica_state.replica_id = ask.replica;
    // Short enough for leader and follower to see that the other is alive.
    Duration wait = std::min(
        most_wait, Duration::milliseconds(options_.settings.fetch_timeout.to_milliseconds() / 3));
    // An incomplete voter may fetch under its own id at any moment.
    if (ask.replica == no_broker) wait = std::min(wait, options_.settings.retry_backoff);
    const bool searches = fetching_from_ == no_broker;
    request.max_wait_ms = searches ? 0 : static_cast<std::int32_t>(wait.to_milliseconds());
    request.max_bytes = fetch_bytes;
    auto& topic = request.topics.emplace_back();
    topic.topic_id = TopicId(*Uuid::parse(metadata_topic_id));
    auto& partition = topic.partitions.emplace_back();
    partition.current_leader_epoch = ask.epoch;
    partition.fetch_offset = ask.from.offset;
    partition.last_fetched_epoch = ask.from.epoch;
    partition.partition_max_bytes = fetch_bytes;
    partition.replica_directory_id = options_.directory_id;
    partition.high_watermark = ask.high_watermark;
    const Instant deadline = ports_.clock.now() + (searches ? options_.settings.election_timeout
                                                            : wait + options_.request_timeout);
    rpc::Connection* connection = fetch_connection_.get();
    auto response = co_await connection->call<wire::FetchResponse>(std::move(request), deadline);
    if (stopped_ || failed_) co_return;
    if (!response.ok()) {
        fetch_connection_.reset();
        if (response.error().code == ErrorCode::unsupported_version) {
            if (options_.log)
                options_.log->error("cannot follow the metadata quorum",
                                    {{"reason", response.error().message}});
            co_await pause(options_.settings.fetch_timeout);
        }
        co_return;
    }
    for (const auto& node : response->node_endpoints)
        learn_address(node.node_id, node.host, node.port);
    raft::FetchReply reply;
    if (response->responses.size() == 1 && response->responses[0].partitions.size() == 1) {
        auto& answer = response->responses[0].partitions[0];
        reply.error = answer.error_code;
        reply.leader = answer.current_leader.leader_id;
        reply.epoch = answer.current_leader.leader_epoch;
        reply.high_watermark = answer.high_watermark;
        reply.log_start = answer.log_start_offset;
        if (answer.diverging_epoch.end_offset >= Offset(0))
            reply.diverging = raft::OffsetAndEpoch{answer.diverging_epoch.end_offset,
                                                   answer.diverging_epoch.epoch};
        if (answer.snapshot_id.end_offset >= Offset(0))
            reply.snapshot =
                raft::OffsetAndEpoch{answer.snapshot_id.end_offset, answer.snapshot_id.epoch};
        if (answer.records) reply.records = answer.records->flatten().value_or(Bytes());
    } else {
        reply.error = ErrorCode::invalid_request;
    }
    if (response->error_code != ErrorCode::none) reply.error = response->error_code;
    heard_from(connection->address(), response->error_code);
    // The log may only be truncated while no sync is running.
    if (reply.diverging) co_await wait_for_sync();
    if (stopped_ || failed_) co_return;
    auto taken = machine_.fetched(ask, reply, now());
    if (reply.error == ErrorCode::none && reply.epoch == epoch() &&
        machine_.log_end() >= reply.high_watermark && reply.high_watermark >= Offset(0) &&
        !reply.diverging && !reply.snapshot)
        caught_up_ = true;
    carry_out();
    if (!taken.ok()) {
        fail(IoError{0, directory_ + ": " + taken.error().message +
                            ". If that leader was started on an empty disk, it has probably "
                            "founded a second cluster with the same id: stop it, empty its log "
                            "directories, start it with --no-initial-controllers, and restart "
                            "this node. If the other voters have lost data, this folder may be "
                            "the last copy. To give it up, move it out of the log directory and "
                            "restart"});
        co_return;
    }
    if (reply.error != ErrorCode::none) {
        if (leader() == fetching_from_ && epoch() == fetching_in_)
            co_await pause(options_.settings.retry_backoff);
    } else if (reply.snapshot && leader() == fetching_from_ && epoch() == ask.epoch) {
        const raft::OffsetAndEpoch id = *reply.snapshot;
        co_await load_snapshot(ask, id);
    } else if (!reply.records.empty() && machine_.log_end() == ask.from.offset && !failed_) {
        // The records were damaged or the disk is full: fetch them again.
        co_await pause(options_.settings.retry_backoff);
    }
}

// Fetches the leader's snapshot in pieces, and restarts the log after it.
io::Task<void> Quorum::load_snapshot(raft::FetchAsk ask, raft::OffsetAndEpoch id) {
    std::string content;
    std::int64_t size = 1;
    while (static_cast<std::int64_t>(content.size()) < size) {
        wire::FetchSnapshotRequest request;
        if (!options_.cluster_id.empty()) request.cluster_id = options_.cluster_id;
        request.replica_id = ask.replica;
        request.max_bytes = fetch_bytes;
        auto& topic = request.topics.emplace_back();
        topic.name = metadata_topic;
        auto& partition = topic.partitions.emplace_back();
        partition.current_leader_epoch = ask.epoch;
        partition.snapshot_id = {id.offset, id.epoch};
        partition.position = static_cast<std::int64_t>(content.size());
        partition.replica_directory_id = options_.directory_id;
        const Instant deadline = ports_.clock.now() + options_.request_timeout;
        rpc::Connection* connection = fetch_connection_.get();
        auto response =
            co_await connection->call<wire::FetchSnapshotResponse>(std::move(request), deadline);
        if (stopped_ || failed_ || fetch_outdated_) co_return;
        const auto* answer = response.ok() ? only_partition(*response) : nullptr;
        std::string problem;
        if (!response.ok()) problem = response.error().message;
        if (response.ok() && (!answer || answer->error_code != ErrorCode::none ||
                              response->error_code != ErrorCode::none))
            problem = error_name(answer ? answer->error_code : response->error_code);
        const auto piece = problem.empty() && answer->unaligned_records
                               ? answer->unaligned_records->flatten()
                               : std::nullopt;
        if (problem.empty() && (!piece || piece->empty() || answer->size > snapshot_limit_bytes))
            problem = "the response is empty or too large";
        if (!problem.empty()) {
            if (options_.log)
                options_.log->warning("cannot fetch the metadata snapshot", {{"reason", problem}});
            if (!response.ok()) fetch_connection_.reset();
            co_await pause(options_.settings.retry_backoff);
            co_return;
        }
        // Each piece shows that the leader is alive.
        machine_.heard_of_leader(ask.epoch, now());
        arm();
        size = answer->size;
        content.append(piece->text());
    }
    if (fetched_action_) fetched_action_();
    const metadata::SnapshotId snapshot{id.offset, id.epoch};
    const std::string path = directory_ + "/" + snapshot.file_name();
    const std::string directory = directory_;
    io::Disk* disk = &ports_.disk;
    IoStatus written;
    Status valid;
    raft::VoterHistory voters;
    std::function<void()> work = [&, disk, path] {
        auto history = voters_of(content, id.offset - 1);
        if (history.ok()) {
            voters = std::move(*history);
        } else {
            valid = history.error();
        }
        if (valid.ok()) written = io::replace_file(*disk, path, content);
    };
    co_await ports_.disk.run(work);
    co_await wait_for_sync();
    if (stopped_ || failed_) co_return;
    if (!valid.ok()) {
        if (options_.log)
            options_.log->error(
                "the fetched metadata snapshot is damaged",
                {{"snapshot", snapshot.file_name()}, {"reason", valid.error().message}});
        co_await pause(options_.settings.fetch_timeout);
        co_return;
    }
    // The leader or the log may have changed meanwhile.
    const auto expected = machine_.next_fetch();
    if (written.ok() && (!expected || expected->from != ask.from || expected->epoch != ask.epoch))
        co_return;
    if (written.ok()) written = mark_.lower(log_->log_start_offset(), notes());
    if (written.ok()) written = log_->truncate_fully_and_start_at(id.offset);
    if (!written.ok()) {
        fail(written.error());
        co_return;
    }
    latest_snapshot_ = snapshot;
    bytes_since_snapshot_ = 0;
    durable_end_ = id.offset;
    machine_.snapshot_loaded(id, std::move(voters), now());
    if (options_.log)
        options_.log->info("metadata snapshot fetched", {{"end_offset", id.offset.value()}});
    carry_out();
}

}  // namespace pabal::runtime

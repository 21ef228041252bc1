#include "runtime/controller/controller.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "controller/brokers.h"
#include "controller/eligible_leaders.h"
#include "controller/leadership.h"
#include "controller/replication_defaults.h"
#include "metadata/features.h"
#include "metadata/kafka_release.h"
#include "metadata/record.h"
#include "metadata/snapshot.h"
#include "runtime/controller/node_time.h"
#include "runtime/controller/state.h"
#include "wire/add_raft_voter.h"
#include "wire/describe_quorum.h"
#include "wire/remove_raft_voter.h"

namespace pabal::runtime {
namespace {

using metadata::ClusterDelta;
using metadata::ClusterImage;
using metadata::Record;

constexpr std::uint64_t bootstrap_limit_bytes = 1 << 20;
// Kafka's limit for a batch of the metadata log, which every node has to fetch in one piece.
constexpr std::size_t proposal_limit_bytes = 8 << 20;

Record feature_level(std::string name, std::int16_t level) {
    wire::FeatureLevelRecord record;
    record.name = std::move(name);
    record.feature_level = level;
    return record;
}

// The features of a new cluster, in the order of Kafka's own bootstrap records.
std::vector<Record> first_features() {
    return {feature_level("metadata.version", metadata::highest_metadata_version),
            feature_level(std::string(metadata::eligible_leaders_feature),
                          metadata::eligible_leaders_version),
            feature_level(std::string(metadata::group_feature), metadata::group_version),
            feature_level(std::string(metadata::share_feature),
                          metadata::share_version_with_dead_letters),
            feature_level(std::string(metadata::streams_feature), metadata::streams_version),
            feature_level("transaction.version", metadata::transaction_version)};
}

// Returns the records with which `directory` was formatted, or else the defaults. Kafka 4.4 puts
// them into the snapshot at offset 0 (KIP-1170); earlier releases have a file for them.
Result<std::vector<Record>> bootstrap_records(io::Disk& disk, const std::string& directory) {
    for (const std::string& path :
         {directory + "/__cluster_metadata-0/" + metadata::SnapshotId{}.file_name(),
          directory + "/" + std::string(metadata::bootstrap_file)}) {
        auto exists = disk.exists(path);
        if (!exists.ok()) return Error{ErrorCode::kafka_storage_error, exists.error().message};
        if (!*exists) continue;
        auto content = io::read_file(disk, path, bootstrap_limit_bytes);
        if (!content.ok()) return Error{ErrorCode::kafka_storage_error, content.error().message};
        std::vector<Record> records;
        ClusterImage checked;
        auto read = metadata::read_snapshot(Bytes::copy_of(*content), [&](Bytes value) -> Status {
            PABAL_TRY_ASSIGN(Record record, metadata::decode(value));
            PABAL_TRY(checked.replay(record, nullptr));
            records.push_back(std::move(record));
            return {};
        });
        if (!read.ok()) return Error{read.error().code, path + ": " + read.error().message};
        if (!records.empty()) return records;
    }
    return first_features();
}

}  // namespace

wire::BrokerRegistrationRequest registration_of(const metadata::BrokerConfig& config,
                                                const std::string& cluster_id, Uuid incarnation,
                                                const std::vector<metadata::Endpoint>& endpoints,
                                                const std::vector<DirectoryId>& directories) {
    wire::BrokerRegistrationRequest request;
    request.broker_id = config.node_id();
    request.cluster_id = cluster_id;
    request.incarnation_id = incarnation;
    for (const metadata::Endpoint& endpoint : endpoints)
        request.listeners.push_back(
            {endpoint.name, endpoint.host, endpoint.port, endpoint.security_protocol});
    for (const auto& [name, range] : metadata::supported_features())
        request.features.push_back({std::string(name), range.min, range.max});
    const auto& [own_name, own_range] = metadata::pabal_feature;
    request.features.push_back({std::string(own_name), own_range.min, own_range.max});
    request.features.push_back({controller::file_minimum, 0, controller::minimum_in(config)});
    request.rack = config.value("broker.rack");
    request.log_dirs = directories;
    return request;
}

Controller::Controller(io::Ports ports, const metadata::BrokerConfig& config, Quorum* quorum,
                       MetadataPublisher* publisher, ControllerOptions options)
    : ports_(std::move(ports)),
      config_(config),
      options_(std::move(options)),
      quorum_(quorum),
      publisher_(publisher),
      state_(std::make_unique<State>(config, ports_.random.fork("controller"), options_)) {
    quorum_->on_leader_change([this](BrokerId leader, LeaderEpoch) { leader_changed(leader); });
    publisher_->on_publish([this] { wake_waiters(); });
    // Until a fail-over is complete, nothing expires in the partitions of the lost broker.
    state_->fail_over.emplace(&ports_.clock, [this] {
        return quorum_->leader() == no_broker || (quorum_->is_leader() && !active_) ||
               !state_->probing.empty();
    });
}

Controller::~Controller() = default;

void Controller::leader_changed(BrokerId leader) {
    if (active_) resign();
    if (leader != config_.node_id() || state_->stopping) return;
    auto status = activate();
    if (status.ok()) return;
    state_->refusal = status.error();
    if (options_.log)
        options_.log->error("this node cannot be the active controller",
                            {{"reason", status.error().message}});
    if (status.error().code == ErrorCode::unsupported_version && options_.on_unsupported)
        options_.on_unsupported(status.error().message);
}

// The head image holds every record in the log: the first record of this epoch commits them all.
Status Controller::activate() {
    state_->refusal.reset();
    PABAL_TRY_ASSIGN(MetadataPublisher::Head head, publisher_->head());
    state_->head = std::move(head.image);
    publisher_->proposed(quorum_->log_end_offset() - 1, state_->head, std::move(head.delta));
    active_ = true;
    if (head.abandoned_transaction) {
        Record record;
        record.content = wire::AbortTransactionRecord();
        PABAL_TRY(propose({record}, state_->head, ClusterDelta()));
    }
    PABAL_TRY(bootstrap());
    PABAL_TRY(register_controller());
    const Instant now = ports_.clock.now();
    state_->sessions.begin(state_->head, now);
    state_->sick_brokers.begin();
    state_->next_balance =
        now + Duration::seconds(config_.integer("leader.imbalance.check.interval.seconds"));
    state_->next_unclean_election =
        now + Duration::milliseconds(config_.integer("unclean.leader.election.interval.ms"));
    // Brokers may have died while no controller was active.
    for (const auto& [id, broker] : state_->head.brokers())
        if (!broker.fenced && id != config_.node_id()) probe_soon(id);
    arm_tick();
    if (config_.is_set("delegation.token.secret.key")) schedule_token_expiry();
    return {};
}

// Logins check the expiry of a token themselves, so its removal can wait.
void Controller::schedule_token_expiry() {
    const Duration interval =
        Duration::milliseconds(config_.integer("delegation.token.expiry.check.interval.ms"));
    const Instant due = ports_.clock.policy_now() + interval;
    state_->token_timer = ports_.clock.at_check(due, {interval, nullptr}, [this] {
        schedule_token_expiry();
        if (options_.time && !options_.time->allows_expiry()) return;
        auto submitted = submit_in_parts(
            controller::remove_expired_tokens(state_->head, ports_.clock.wall_now()));
        if (!submitted.ok() && options_.log)
            options_.log->warning("expired delegation tokens were not removed",
                                  {{"reason", submitted.error().message}});
    });
}

void Controller::resign() {
    active_ = false;
    ports_.clock.cancel(state_->tick_timer);
    ports_.clock.cancel(state_->token_timer);
    state_->tick_timer = 0;
    for (auto& [broker, gate] : state_->probing) gate->open();
    publisher_->forget_proposed();
    wake_waiters();
}

io::Task<Status> Controller::start(std::vector<metadata::Endpoint> endpoints,
                                   std::vector<DirectoryId> directories,
                                   BrokerEpoch previous_epoch) {
    if (state_->refusal) co_return *state_->refusal;
    auto status = register_local_broker(endpoints, directories, previous_epoch);
    if (!status.ok()) co_return status;
    const Instant never = Instant::never();
    auto published = co_await wait_until_published(never);
    co_return published;
}

// Proposes the first records of a cluster.
Status Controller::bootstrap() {
    if (state_->head.metadata_version() > 0) return {};
    PABAL_TRY_ASSIGN(std::vector<Record> records,
                     bootstrap_records(ports_.disk, config_.metadata_log_directory()));
    metadata::leave_features_off(config_, &records);
    const bool keeps_eligible_leaders =
        std::any_of(records.begin(), records.end(), [](const Record& record) {
            const auto* feature = std::get_if<wire::FeatureLevelRecord>(&record.content);
            return feature && feature->name == metadata::eligible_leaders_feature &&
                   feature->feature_level > 0;
        });
    if (keeps_eligible_leaders) controller::agree_on_min_in_sync(config_, state_->head, records);
    controller::replicate_new_cluster(config_, quorum_->voters().size(), records);
    records.insert(records.end(), options_.first_records.begin(), options_.first_records.end());
    return submit(records);
}

// Nothing of it changes while this process runs.
Status Controller::register_controller() {
    if (state_->head.metadata_version() < metadata::controller_registration_level) return {};
    const metadata::ControllerImage* known = state_->head.controllers().find(config_.node_id());
    if (known && known->incarnation == options_.incarnation) return {};
    wire::RegisterControllerRecord record;
    record.controller_id = config_.node_id();
    record.incarnation_id = options_.incarnation;
    for (const metadata::Endpoint& endpoint : options_.controller_endpoints)
        record.end_points.push_back(
            {endpoint.name, endpoint.host, endpoint.port, endpoint.security_protocol});
    for (const auto& [name, range] : metadata::supported_features())
        record.features.push_back({std::string(name), range.min, range.max});
    record.features.push_back({controller::file_minimum, 0, controller::minimum_in(config_)});
    std::vector<Record> records{std::move(record)};
    controller::follow_raised_minimum(state_->head, records);
    return submit(records);
}

Status Controller::register_local_broker(const std::vector<metadata::Endpoint>& endpoints,
                                         const std::vector<DirectoryId>& directories,
                                         BrokerEpoch previous_epoch) {
    wire::BrokerRegistrationRequest request = registration_of(
        config_, options_.cluster_id, options_.incarnation, endpoints, directories);
    request.previous_broker_epoch = previous_epoch;
    const bool lost_its_end = controller::lost_its_end(request, state_->head);
    auto outcome = controller::register_broker(request, controller::Predecessor::is_replaced,
                                               options_.cluster_id, quorum_->log_end_offset(),
                                               config_, state_->head);
    if (outcome.response.error_code != ErrorCode::none)
        return Error{outcome.response.error_code,
                     "the broker of this node could not register with its controller"};
    broker_epoch_ = outcome.response.broker_epoch;
    metadata::BrokerImage self;
    self.id = request.broker_id;
    self.epoch = broker_epoch_;
    outcome.records.push_back(controller::registration_change(self, -1, 0));
    // The elections depend on the log directories that the broker has now.
    ClusterImage registered = state_->head;
    ClusterDelta delta;
    for (const Record& record : outcome.records) PABAL_TRY(registered.replay(record, &delta));
    controller::broker_restarted(registered, config_, self.id, lost_its_end, outcome.records);
    controller::follow_raised_minimum(state_->head, outcome.records);
    return submit(outcome.records);
}

Status Controller::submit(const std::vector<Record>& records) {
    if (records.empty()) return {};
    ClusterImage next = state_->head;
    ClusterDelta delta;
    for (const Record& record : records) {
        auto replayed = next.replay(record, &delta);
        ASSERT(replayed.ok(), "what the controller decides can be replayed");
    }
    return propose(records, std::move(next), std::move(delta));
}

Status Controller::submit_in_parts(const std::vector<Record>& records) {
    for (std::size_t from = 0; from < records.size(); from += controller::max_records_per_request) {
        const std::size_t to = std::min(records.size(), from + controller::max_records_per_request);
        const std::vector<Record> part(records.begin() + static_cast<std::ptrdiff_t>(from),
                                       records.begin() + static_cast<std::ptrdiff_t>(to));
        PABAL_TRY(submit(part));
    }
    return {};
}

Status Controller::propose(const std::vector<Record>& records, ClusterImage next,
                           ClusterDelta delta) {
    if (state_->refusal) return *state_->refusal;
    const std::int16_t level = level_of(next);
    std::vector<Bytes> frames;
    frames.reserve(records.size());
    std::size_t requested_bytes = 0;
    for (const Record& record : records) {
        frames.push_back(metadata::encode(record, level));
        // Elections must not fail, however many partitions a broker has.
        if (!std::holds_alternative<wire::PartitionChangeRecord>(record.content))
            requested_bytes += frames.back().size();
        if (requested_bytes > proposal_limit_bytes)
            return Error{ErrorCode::policy_violation,
                         "The changes of the request exceed 8 MiB; split it into several."};
    }
    PABAL_TRY_ASSIGN(const Offset last, quorum_->propose(frames));
    next.advance(last, quorum_->epoch(), ports_.clock.wall_now());
    state_->head = next;
    publisher_->proposed(last, std::move(next), std::move(delta));
    return {};
}

void Controller::wake_waiters() {
    for (Waiter* waiter : state_->waiters)
        if (quorum_->failure() || state_->stopping || !active_ ||
            waiter->offset <= image()->offset())
            waiter->gate.open();
}

io::Task<Status> Controller::wait_until_published(Instant deadline) {
    const Offset wanted = state_->head.offset();
    if (wanted <= image()->offset()) co_return Status();
    Waiter waiter(ports_.clock, wanted);
    state_->waiters.push_back(&waiter);
    auto opened = co_await waiter.gate.opened(deadline);
    std::erase(state_->waiters, &waiter);
    if (wanted <= image()->offset()) co_return Status();
    if (const auto& failure = quorum_->failure())
        co_return Error{ErrorCode::kafka_storage_error,
                        "the metadata log failed: " + failure->message};
    if (opened)
        co_return Error{ErrorCode::not_controller, "this node is no longer the active controller"};
    co_return Error{ErrorCode::request_timed_out,
                    "the change was not committed in time; it may still take effect"};
}

wire::DescribeQuorumResponse Controller::describe_quorum(const wire::DescribeQuorumRequest& request,
                                                         int) const {
    wire::DescribeQuorumResponse response = quorum_->describe(request);
    // As in Kafka, the nodes are listed only with a successful response.
    const auto described = [](const auto& topic) {
        return std::any_of(topic.partitions.begin(), topic.partitions.end(),
                           [](const auto& each) { return each.error_code == ErrorCode::none; });
    };
    if (std::none_of(response.topics.begin(), response.topics.end(), described)) return response;
    for (const auto& [id, registered] : image()->controllers()) {
        auto& node = response.nodes.emplace_back();
        node.node_id = id;
        for (const metadata::Endpoint& endpoint : registered.endpoints)
            node.listeners.push_back({endpoint.name, endpoint.host, endpoint.port});
    }
    return response;
}

io::Task<wire::DescribeQuorumResponse> Controller::answer(wire::DescribeQuorumRequest request,
                                                          int version, CallContext) {
    co_return describe_quorum(request, version);
}

io::Task<wire::AddRaftVoterResponse> Controller::answer(wire::AddRaftVoterRequest request, int,
                                                        CallContext context) {
    auto response = co_await quorum_->add_voter(std::move(request), context.deadline);
    if (response.error_code == ErrorCode::not_leader_or_follower)
        response.error_code = ErrorCode::not_controller;
    co_return response;
}

io::Task<wire::RemoveRaftVoterResponse> Controller::answer(wire::RemoveRaftVoterRequest request,
                                                           int, CallContext context) {
    auto response = co_await quorum_->remove_voter(std::move(request), context.deadline);
    if (response.error_code == ErrorCode::not_leader_or_follower)
        response.error_code = ErrorCode::not_controller;
    co_return response;
}

// Ends when no task of this object is running.
io::Task<void> Controller::drain() {
    ports_.clock.cancel(state_->tick_timer);
    ports_.clock.cancel(state_->token_timer);
    for (auto& [broker, gate] : state_->probing) gate->open();
    while (!state_->probing.empty()) co_await state_->idle.wait(&ports_.clock);
}

// Leadership was handed over before, unless the local broker is the only one left.
io::Task<void> Controller::stop() {
    const metadata::BrokerImage* self = state_->head.broker(config_.node_id());
    const bool takes_leave = active_ && self && !self->fenced && !self->in_controlled_shutdown;
    bool deserted = false;
    if (takes_leave) deserted = co_await quorum_->resign_if_deserted();
    self = state_->head.broker(config_.node_id());
    if (takes_leave && !deserted && active_ && self) {
        std::vector<Record> records{controller::registration_change(*self, 0, 1)};
        controller::broker_leaves(state_->head, config_, self->id, records);
        auto submitted = submit(records);
        if (submitted.ok()) {
            const Instant patience = ports_.clock.now() + Duration::milliseconds(500);
            auto done = co_await wait_until_published(patience);
            static_cast<void>(done);
        }
    }
    state_->stopping = true;
    wake_waiters();
    co_await drain();
}

io::Task<void> Controller::kill() {
    state_->stopping = true;
    wake_waiters();
    co_await drain();
}

}  // namespace pabal::runtime

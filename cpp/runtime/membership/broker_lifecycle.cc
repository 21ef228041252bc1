#include "runtime/membership/broker_lifecycle.h"

#include <algorithm>

#include "base/assert.h"
#include "base/log.h"
#include "controller/directories.h"
#include "metadata/cordon.h"
#include "metadata/features.h"
#include "runtime/controller/node_time.h"
#include "wire/broker_registration.h"

namespace pabal::runtime {
namespace {

constexpr Duration registration_pause = Duration::milliseconds(50);
constexpr Duration shutdown_pause = Duration::milliseconds(20);
// How long a shutdown waits for an election. Without a controller, leadership cannot move.
constexpr Duration election_patience = Duration::milliseconds(1000);
// After so long without a response, checks whether a majority of the voters is left.
constexpr Duration majority_check_interval = Duration::milliseconds(50);

}  // namespace

BrokerLifecycle::BrokerLifecycle(io::Clock* clock, const metadata::BrokerConfig* config,
                                 Controller* controller, ControllerLink* link,
                                 MetadataPublisher* publisher, const Logger* log, Options options)
    : clock_(clock),
      config_(config),
      controller_(controller),
      link_(link),
      publisher_(publisher),
      log_(log),
      options_(std::move(options)),
      interval_(Duration::milliseconds(config->integer("broker.heartbeat.interval.ms"))) {
    publisher_->on_publish([this] { published(); });
}

BrokerLifecycle::~BrokerLifecycle() {
    ASSERT(!running_, "stop() ends the heartbeats");
}

bool BrokerLifecycle::serves() const {
    const metadata::BrokerImage* self = publisher_->image()->broker(config_->node_id());
    return registered_ && self && self->epoch == epoch_ && !self->fenced;
}

std::optional<std::vector<DirectoryId>> BrokerLifecycle::cordon_to_report() const {
    const metadata::ClusterImage& image = *publisher_->image();
    const metadata::BrokerImage* self = image.broker(config_->node_id());
    if (!options_.cordoned || !self ||
        image.metadata_version() < metadata::cordoned_directories_level)
        return std::nullopt;
    std::vector<DirectoryId> cordoned = options_.cordoned();
    if (cordoned == self->cordoned_directories.value_or(std::vector<DirectoryId>()))
        return std::nullopt;
    return cordoned;
}

bool BrokerLifecycle::is_alone() const {
    for (const auto& [id, broker] : publisher_->image()->brokers())
        if (id != config_->node_id() && !broker.fenced) return false;
    return true;
}

void BrokerLifecycle::wake() {
    changed_.notify_all();
}

void BrokerLifecycle::published() {
    const auto& image = publisher_->image();
    const metadata::BrokerImage* self = image->broker(config_->node_id());
    // A registration from before metadata.version had directories is repeated with them (KIP-858).
    if (serves() && !want_shut_down_ && self->directories.empty() &&
        image->metadata_version() >= controller::first_level_with_directories) {
        registered_ = false;
        heartbeat_due_ = true;
    }
    // A fenced broker reports at once that it has caught up, and one in shutdown that it has
    // applied the change.
    if (registered_ && (!self || self->fenced || want_shut_down_)) heartbeat_due_ = true;
    if (registered_ && cordon_to_report()) heartbeat_due_ = true;
    // A broker that has just joined may have settled whose clock is right.
    if (registered_ && options_.time && options_.time->awaits_confirmation()) heartbeat_due_ = true;
    // Brokers in controlled shutdown wait until all others have applied that.
    std::set<BrokerId> leaving;
    for (const auto& [id, broker] : image->brokers())
        if (!broker.fenced && broker.in_controlled_shutdown) leaving.insert(id);
    if (!std::includes(leaving_.begin(), leaving_.end(), leaving.begin(), leaving.end()))
        heartbeat_due_ = true;
    leaving_ = std::move(leaving);
    wake();
}

void BrokerLifecycle::directory_failed(DirectoryId directory) {
    failed_directories_.insert(directory);
    failures_reported_ = false;
    heartbeat_due_ = true;
    wake();
}

void BrokerLifecycle::report_log(const TopicPartition& partition,
                                 const std::optional<ReportedLog>& log) {
    if (!log) {
        logs_.erase(partition);
    } else if (std::exchange(logs_[partition], *log) != *log) {
        heartbeat_due_ = true;
        wake();
    }
}

void BrokerLifecycle::give_up() {
    want_fence_ = true;
    failures_reported_ = false;
    heartbeat_due_ = true;
    wake();
}

wire::BrokerRegistrationRequest BrokerLifecycle::registration() const {
    std::vector<DirectoryId> directories;
    for (DirectoryId directory : options_.directories)
        if (!failed_directories_.contains(directory)) directories.push_back(directory);
    wire::BrokerRegistrationRequest request =
        registration_of(*config_, options_.cluster_id, options_.incarnation, options_.endpoints,
                        directories);
    request.previous_broker_epoch = options_.previous_epoch;
    return request;
}

io::Task<void> BrokerLifecycle::pause(Duration time) {
    if (stopped_ || time <= Duration()) co_return;
    const Instant until = clock_->now() + time;
    co_await changed_.wait(clock_, until);
}

io::Task<Status> BrokerLifecycle::register_broker() {
    bool warned = false;
    const std::int64_t patience_ms = config_->integer("initial.broker.registration.timeout.ms");
    const Instant give_up = clock_->now() + Duration::milliseconds(patience_ms);
    while (!stopped_) {
        wire::BrokerRegistrationRequest request = registration();
        Instant deadline = clock_->now() + Duration::seconds(10);
        if (epoch_ == BrokerEpoch(-1)) deadline = std::min(deadline, give_up);
        // Until the finalized features are known, UNSUPPORTED_VERSION may pass.
        const bool knows_features = publisher_->image()->metadata_version() > 0;
        auto response =
            co_await link_->call<wire::BrokerRegistrationResponse>(std::move(request), deadline);
        if (response.ok() && response->error_code == ErrorCode::none) {
            epoch_ = response->broker_epoch;
            registered_ = true;
            heartbeat_due_ = true;
            if (log_) log_->info("registered with the controller", {{"epoch", epoch_.value()}});
            co_return Status();
        }
        const ErrorCode code = response.ok() ? response->error_code : response.error().code;
        const bool final = code == ErrorCode::inconsistent_cluster_id ||
                           code == ErrorCode::invalid_registration ||
                           (code == ErrorCode::unsupported_version && knows_features);
        if (final) {
            std::string why = "the controller rejected this broker: ";
            why += error_name(code);
            if (code == ErrorCode::inconsistent_cluster_id)
                why +=
                    "; its directories were formatted for another cluster than that of "
                    "controller.quorum.voters";
            if (const Status known = metadata::check_features(*publisher_->image()); !known.ok())
                why += "; " + known.error().message;
            co_return Error{code, why};
        }
        const bool duplicate = code == ErrorCode::duplicate_broker_registration;
        if (log_ && !warned && duplicate) {
            log_->warning("another process with this node.id is registered; waiting until it stops",
                          {});
            warned = true;
        }
        // A broker that was registered before never gives up.
        if (epoch_ == BrokerEpoch(-1) && clock_->now() >= give_up) {
            const std::string id = std::to_string(config_->node_id().value());
            if (duplicate)
                co_return Error{code, "another process with node.id " + id +
                                          " is registered and running: stop it, or change the "
                                          "node.id of this one"};
            co_return Error{
                code, "broker " + id +
                          " could not register within initial.broker.registration.timeout.ms: no "
                          "active controller accepted it. Check that a majority of the controllers "
                          "is running, that this node can reach them, and that its log directories "
                          "belong to their cluster"};
        }
        co_await pause(registration_pause);
    }
    co_return Error{ErrorCode::not_controller, "this node is stopping"};
}

io::Task<bool> BrokerLifecycle::send_heartbeat() {
    wire::BrokerHeartbeatRequest request;
    request.broker_id = config_->node_id();
    request.broker_epoch = epoch_;
    request.current_metadata_offset = publisher_->image()->offset();
    request.want_shut_down = want_shut_down_;
    request.want_fence = want_fence_;
    if (options_.time) options_.time->fill(&request);
    options_.health->fill(&request);
    request.reports_logs = true;
    for (const auto& [partition, log] : logs_) request.logs.push_back(log);
    request.cordoned_log_dirs = cordon_to_report();
    const std::size_t reported = failed_directories_.size();
    for (DirectoryId directory : failed_directories_) request.offline_log_dirs.push_back(directory);
    heartbeat_due_ = false;
    // After a session timeout without a heartbeat, the controller has fenced this broker.
    const Instant deadline =
        clock_->now() + Duration::milliseconds(config_->integer("broker.session.timeout.ms"));
    auto response =
        co_await link_->call<wire::BrokerHeartbeatResponse>(std::move(request), deadline);
    if (!response.ok()) co_return false;
    const ErrorCode code = response->error_code;
    if (code == ErrorCode::stale_broker_epoch || code == ErrorCode::broker_id_not_registered) {
        registered_ = false;
        co_return want_shut_down_;
    }
    // A response that has waited in a paused process tells an old time.
    const bool is_fresh = code == ErrorCode::none && clock_->now() <= deadline;
    if (options_.time && is_fresh && !controller_->active()) options_.time->answered(*response);
    if (is_fresh) options_.health->answered(*response);
    if (code == ErrorCode::none && reported == failed_directories_.size())
        failures_reported_ = !want_fence_ || response->is_fenced;
    const bool should_end = code == ErrorCode::none && response->should_shut_down;
    if (should_end && !want_shut_down_ && log_)
        log_->error("an older controller cannot end this broker's suspension; restart the broker");
    co_return should_end;
}

io::Task<void> BrokerLifecycle::send_heartbeats() {
    while (!stopped_) {
        if (!registered_ && !want_shut_down_) {
            auto status = co_await register_broker();
            if (!status.ok()) {
                refused_ = status.error();
                break;
            }
        }
        // A single-node cluster skips heartbeats.
        const bool skips_heartbeats = controller_->active() && is_alone() && serves() &&
                                      logs_.empty() && options_.health->is_quiet();
        if (!skips_heartbeats || want_shut_down_ || !failures_reported_ || cordon_to_report()) {
            auto end = co_await send_heartbeat();
            if (end) may_end_ = true;
        } else {
            heartbeat_due_ = false;
            if (options_.time) options_.time->count_votes(*publisher_->image());
        }
        if (may_end_) break;
        const Duration time = want_shut_down_ ? shutdown_pause : interval_;
        const Instant next = clock_->now() + time;
        while (!heartbeat_due_ && !stopped_ && clock_->now() < next) {
            const Duration rest = next - clock_->now();
            co_await pause(rest);
        }
    }
    running_ = false;
    wake();
}

io::Task<Status> BrokerLifecycle::start() {
    if (controller_->active()) {
        // An only voter registers its broker with the first sync of its log.
        std::vector<metadata::Endpoint> endpoints = options_.endpoints;
        std::vector<DirectoryId> directories = options_.directories;
        const BrokerEpoch previous = options_.previous_epoch;
        auto started =
            co_await controller_->start(std::move(endpoints), std::move(directories), previous);
        if (!started.ok() && started.error().code != ErrorCode::not_controller) co_return started;
        if (started.ok()) {
            epoch_ = controller_->broker_epoch();
            registered_ = true;
        }
    }
    running_ = true;
    io::detach(send_heartbeats());
    const Duration interval = interval_;
    while (!serves() && !refused_ && !stopped_) co_await pause(interval);
    if (refused_) co_return *refused_;
    if (stopped_) co_return Error{ErrorCode::not_controller, "this node is stopping"};
    co_return Status();
}

io::Task<void> BrokerLifecycle::shut_down(Instant deadline) {
    if (!running_ || !registered_ || is_alone()) co_return;
    want_shut_down_ = true;
    heartbeat_due_ = true;
    wake();
    Instant last_controller = clock_->now();
    Instant next_check = last_controller + majority_check_interval;
    while (running_ && !may_end_ && !stopped_ && !is_alone() && clock_->now() < deadline) {
        const Instant now = clock_->now();
        if (link_->knows_controller()) last_controller = now;
        if (now - last_controller > election_patience || controller_->quorum().is_lonely()) break;
        if (now >= next_check) {
            auto deserted = co_await link_->resign_if_deserted();
            if (deserted) break;
            next_check = clock_->now() + majority_check_interval;
            continue;
        }
        const Duration rest = std::min({shutdown_pause, deadline - now, next_check - now});
        co_await pause(rest);
    }
    if (!may_end_ && !is_alone() && log_)
        log_->warning("the controlled shutdown was not confirmed in time; stopping anyway", {});
}

io::Task<void> BrokerLifecycle::stop() {
    stopped_ = true;
    wake();
    while (running_) co_await changed_.wait(clock_);
}

}  // namespace pabal::runtime

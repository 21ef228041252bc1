#include "node/node.h"

#include <algorithm>
#include <cerrno>
#include <deque>

#include "base/probe.h"
#include "broker/client_quotas.h"
#include "broker/internal_replicas.h"
#include "broker/lost_brokers.h"
#include "broker/metrics_endpoint.h"
#include "broker/producer_ids.h"
#include "broker/security.h"
#include "broker/telemetry/client_telemetry.h"
#include "broker/topic_creation.h"
#include "controller/users.h"
#include "io/gate.h"
#include "links/links.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_delta.h"
#include "metadata/cordon.h"
#include "metadata/features.h"
#include "node/broker_shard.h"
#include "node/checked_clock.h"
#include "node/foreign_data.h"
#include "node/health.h"
#include "node/ineffective_settings.h"
#include "node/kerberos_logins.h"
#include "node/listeners.h"
#include "node/log_directories.h"
#include "node/node_metrics.h"
#include "node/reserve.h"
#include "node/start_checks.h"
#include "runtime/controller/controller.h"
#include "runtime/membership/broker_lifecycle.h"
#include "runtime/membership/controller_link.h"
#include "runtime/membership/controller_registration.h"
#include "runtime/membership/directory_assignments.h"
#include "runtime/partitions/balancer.h"

namespace pabal::node {
namespace {

// The time that stop() gives clients to read their last responses.
constexpr Duration farewell = Duration::seconds(5);

// Returns the time that stop() gives the controller to move leaderships to other brokers. Kafka's
// brokers confirm that only with their next heartbeats.
Duration handover_time(const metadata::ClusterImage& image) {
    for (const auto& [id, broker] : image.brokers())
        if (!broker.fenced && metadata::may_be_kafka(broker)) return Duration::seconds(20);
    return Duration::seconds(5);
}

// A stall is a delay that no test outlasts.
bool stalls_disk(const std::vector<broker::Fault>& faults, BrokerId node) {
    return std::ranges::any_of(faults, [node](const broker::Fault& fault) {
        return fault.effect == broker::FaultEffect::delay_disk &&
               fault.delay >= Duration::seconds(3600) &&
               (fault.broker < 0 || fault.broker == node.value());
    });
}

// Keeps a dry run from the other nodes, which would take it for the node that is running.
class NoNetwork final : public io::Network {
public:
    IoResult<std::unique_ptr<io::Listener>> listen(io::Address) override { return refusal(); }
    io::Task<IoResult<std::unique_ptr<io::Stream>>> connect(io::Address, Instant) override {
        co_return refusal();
    }

private:
    static IoError refusal() { return {ENETUNREACH, "a dry run contacts no other node"}; }
};

io::Task<std::vector<std::pair<std::string, std::string>>> report_sick_brokers(
    const runtime::BrokerHealth* health) {
    std::vector<std::pair<std::string, std::string>> entries;
    for (const auto& broker : health->sick_brokers())
        entries.emplace_back(std::to_string(broker.broker_id.value()), broker.reason);
    co_return entries;
}

}  // namespace

struct Node::Parts {
    Parts(std::vector<io::Ports> node_ports, metadata::BrokerConfig node_config,
          NodeOptions node_options, Logger node_log)
        : config(std::move(node_config)),
          options(std::move(node_options)),
          log(node_log.with({{"node", config.node_id()}})),
          time(options.compares_clocks ? std::make_unique<runtime::NodeTime>(
                                             &node_ports.front().clock, config.node_id(), &log)
                                       : nullptr),
          ports(with_checked_clock(node_ports.front())) {
        std::vector<io::Clock*> clocks;
        std::vector<BrokerShard*> all;
        for (io::Ports& each : node_ports) {
            clocks.push_back(&each.clock);
            all.push_back(&shards.emplace_back(with_checked_clock(each), &config, &log));
        }
        mailboxes = io::Mailbox::connect(clocks);
        for (const auto& mailbox : mailboxes)
            all[mailbox->shard()]->siblings.connect(mailbox.get(), all);
        first = all.front();
    }

    io::Ports with_checked_clock(const io::Ports& shard);
    void close_metadata_folder();
    // The part of the start that needs nothing but this node's settings and files.
    io::Task<Status> prepare(runtime::ControllerOptions* controller_options);
    // Opens the node's files, and starts its part in the quorum.
    io::Task<Status> open(runtime::ControllerOptions controller_options);
    io::Task<Status> start();
    io::Task<Status> dry_run();
    // Returns the directories that have a reserve, unless they are offline.
    std::vector<std::string> reserving_directories() const;
    void report_unclean_directories();
    // Stops everything that start() has started, in the order of a clean shutdown.
    io::Task<void> stop();
    io::Task<void> kill();
    io::Task<void> end_start();
    io::Task<void> tell_shards(std::shared_ptr<const metadata::ClusterDelta> delta,
                               runtime::ImagePointer image);
    bool is_member(const metadata::ClusterImage& image) const;
    void make_broker(runtime::ControllerOptions controller_options,
                     std::vector<metadata::Endpoint> endpoints);
    void serve(bool controllers);
    io::Task<void> end_control();
    io::Task<void> release();
    void failed(const std::string& why);
    io::Task<void> apply_faults();
    io::Task<std::string> render_metrics();
    std::string why_not_ready() const;

    metadata::BrokerConfig config;
    NodeOptions options;
    Logger log;
    std::unique_ptr<runtime::NodeTime> time;  // Null if no clocks are compared.
    std::deque<CheckedClock> checked_clocks;
    io::Ports ports;  // Of the first shard, on which everything here lives.
    NoNetwork no_network;
    rpc::NodeCredentials credentials{std::make_shared<rpc::Credentials>(),
                                     std::make_shared<rpc::Credentials>()};
    broker::Security security{&ports, &config, &log, credentials, options.read_provided};
    broker::ClientQuotas quotas{config, &ports.clock};
    std::vector<std::unique_ptr<io::Mailbox>> mailboxes;
    std::deque<BrokerShard> shards;
    BrokerShard* first = nullptr;
    // Keeps metrics and faults away while the shards are released.
    io::Turnstile shards_in_use;
    LogDirectories directories;
    Listeners bound;
    std::vector<Endpoint> listeners;

    // In the order of creation; they are destroyed in reverse order.
    std::unique_ptr<runtime::Quorum> quorum;
    std::unique_ptr<runtime::MetadataPublisher> publisher;
    std::unique_ptr<runtime::Controller> controller;
    std::unique_ptr<runtime::ControllerLink> link;
    std::unique_ptr<runtime::ControllerRegistration> controller_registration;
    std::unique_ptr<runtime::BrokerHealth> health;
    std::unique_ptr<runtime::BrokerLifecycle> lifecycle;
    std::unique_ptr<runtime::DirectoryAssignments> assignments;
    std::unique_ptr<broker::ProducerIds> producer_ids;
    std::unique_ptr<broker::TopicCreation> topic_creation;
    std::unique_ptr<broker::ClientTelemetry> telemetry;
    std::unique_ptr<broker::InternalReplicas> internal_replicas;
    std::unique_ptr<broker::LostBrokers> lost_brokers;
    std::unique_ptr<broker::MetricsEndpoint> metrics_endpoint;
    std::unique_ptr<runtime::Balancer> balancer;
    std::unique_ptr<links::Links> links;
    bool partitions_started = false;
    bool controller_started = false;
    std::optional<std::string> failure;  // Why this node has given up.
    bool has_unclean_directory = false;
    Uuid incarnation;  // Identifies this run of the broker.
    std::int32_t last_applied_fault = 0;
    bool knows_partitions = false;
    std::set<TopicId> missed_deletions;  // Until it does.
    std::optional<DryRun> forecast;  // Only in a dry run.
    bool starting = false;
    bool stopping = false;
    bool killed = false;
    io::Gate* start_awaited = nullptr;
};

Node::Node(std::vector<io::Ports> ports, metadata::BrokerConfig config, NodeOptions options,
           Logger log)
    : parts_(std::make_unique<Parts>(std::move(ports), std::move(config), std::move(options),
                                     std::move(log))) {}

Node::~Node() = default;

const std::vector<Endpoint>& Node::listeners() const {
    return parts_->listeners;
}

const std::string& Node::cluster_id() const {
    return parts_->directories.cluster_id;
}

io::Task<std::string> Node::metrics() {
    return parts_->render_metrics();
}

std::shared_ptr<const metadata::ClusterImage> Node::image() const {
    return parts_->controller ? parts_->controller->image() : nullptr;
}

io::Task<void> Node::apply_faults() {
    return parts_->apply_faults();
}

io::Task<Status> Node::start() {
    Parts* parts = parts_.get();
    parts->starting = true;
    Status status = co_await parts->start();
    if (!status.ok() && !parts->killed && !parts->stopping) co_await parts->stop();
    parts->starting = false;
    if (parts->start_awaited) parts->start_awaited->open();
    co_return status;
}

io::Task<Result<DryRun>> Node::dry_run() {
    Parts* parts = parts_.get();
    const Status status = co_await parts->dry_run();
    co_await parts->kill();
    if (!status.ok()) co_return status.error();
    co_return *parts->forecast;
}

io::Task<void> Node::stop() {
    parts_->stopping = true;
    co_await parts_->end_start();
    co_await parts_->stop();
}

bool Node::has_stopped_cleanly() const {
    return !parts_->has_unclean_directory;
}

io::Task<void> Node::kill() {
    return parts_->kill();
}

io::Ports Node::Parts::with_checked_clock(const io::Ports& shard) {
    if (!time) return shard;
    const auto& [clock, network, disk, random, open_store, compute, give_way] = shard;
    io::Clock& checked = checked_clocks.emplace_back(&clock, time.get());
    return {checked, network, disk, random, open_store, compute, give_way};
}

// The log, its snapshots and the store hold SCRAM credentials and the passwords of links. Blocks.
void Node::Parts::close_metadata_folder() {
    const std::string folder = config.metadata_log_directory() + "/__cluster_metadata-0";
    // The quorum reports a folder that cannot be created.
    if (!options.make_private || !ports.disk.make_directories(folder).ok()) return;
    // Only the folder's owner can do this, and some file systems have no modes.
    if (const IoStatus closed = options.make_private(folder); !closed.ok()) {
        log.warning("other users can read the passwords in the metadata; run chmod o= on it",
                    {{"reason", closed.error().message}});
    }
}

io::Task<Status> Node::Parts::prepare(runtime::ControllerOptions* controller_options) {
    for (const std::string& each : options.scram_users) {
        auto user = controller::parse_scram_user(each);
        if (!user.ok()) co_return user.error();
        controller_options->first_records.push_back(std::move(*user));
    }
    Status secured = co_await security.start();
    if (!secured.ok()) co_return secured;
    std::optional<Result<LogDirectories>> claimed;
    Prng random = ports.random.fork("log directories");
    const WallTime now = ports.clock.wall_now();
    std::function<void()> claim = [this, &claimed, random, now] {
        claimed.emplace(claim_log_directories(ports.disk, config, options, random, now));
        if (!claimed->ok()) return;
        directories = std::move(**claimed);
        close_metadata_folder();
        keep_reserves(ports.disk, reserving_directories(), random, log);
    };
    co_await ports.disk.run(claim);
    if (!claimed->ok()) co_return claimed->error();
    auto opened = open_listeners(ports.network, config, directories.host_names,
                                 forecast ? &forecast->busy_ports : nullptr);
    if (!opened.ok()) co_return opened.error();
    bound = std::move(*opened);
    co_return make_listeners_private(&bound, config, options.check_user, &ports.clock, log);
}

// Runs the start as far as it gets without other nodes and without the partitions' logs. The real
// start meets the partitions' metadata and the dynamic settings only after it has joined its
// cluster, so they are read from the disk here.
io::Task<Status> Node::Parts::dry_run() {
    forecast.emplace();
    runtime::ControllerOptions controller_options;
    Status prepared = co_await prepare(&controller_options);
    if (!prepared.ok()) co_return prepared;
    bound.metrics.reset();
    for (BoundListener& each : bound.kafka) {
        each.listener.reset();
        const metadata::Endpoint& endpoint = each.advertised;
        forecast->advertised.push_back({endpoint.name, endpoint.host, endpoint.port});
    }
    const StoredMetadata stored(ports.disk, config, StoredMetadata::Scope::whole);
    Status status = co_await open(std::move(controller_options));
    if (status.ok()) status = refuse_foreign_data(ports.disk, config, stored);
    if (status.ok())
        status = check_access(ports.disk, config, directories.metadata_directory,
                              *first->partitions, stored.image(), log);
    // An only voter needs no other node to lead, and to register its broker.
    if (status.ok() && !failure && config.is_broker() && quorum->is_leader())
        status = co_await lifecycle->start();
    if (failure) co_return Error{ErrorCode::kafka_storage_error, *failure};
    if (!status.ok()) co_return status;
    if (directories.holds_partitions && stored.image().offset() < Offset(0)) {
        log.warning("this node has partitions but no metadata, so it starts only if another voter "
                    "can send it a copy; check metadata.log.dir",
                    {{"directory", stored.folder()}});
    }
    forecast->formatted = directories.formatted;
    forecast->slips = options.slips;
    forecast->founds_cluster = quorum->is_leader() && stored.image().offset() < Offset(0);
    if (config.is_broker()) review_absent_disks(*first->partitions, stored.image(), log);
    security.apply(stored.image());
    co_await security.reload();
    log_unusable_settings(config, metadata::ClusterDelta::all_of(stored.image()), stored.image(),
                          log);
    review_advertised_hosts(bound, directories.host_names, config, security, log);
    security.review_trust_stores();
    if (!quorum->is_leader() || stored.image().brokers().size() > 1)
        security.review_own_certificates();
    co_return co_await try_kerberos_logins(&ports, &config, &security, &directories.host_names,
                                           &log);
}

io::Task<Status> Node::Parts::open(runtime::ControllerOptions controller_options) {
    runtime::Partitions::Options partition_options;
    partition_options.log_directories = directories.directories;
    if (time) partition_options.allows_expiry = [this] { return time->allows_expiry(); };
    partition_options.directory_failed = [this](DirectoryId directory, const std::string& why) {
        // Without its metadata log, a node cannot work.
        if (directory == directories.metadata_directory) return failed(why);
        if (!lifecycle) return;
        const Status status = check_offline_directories(*first->partitions, *publisher->image());
        if (!status.ok()) return failed(status.error().message);
        lifecycle->directory_failed(directory);
    };
    partition_options.placed = [this](TopicPartition partition, DirectoryId directory) {
        assignments->report(partition, directory);
    };
    partition_options.report_log = [this](TopicPartition partition, const auto& reported) {
        lifecycle->report_log(partition, reported);
    };
    partition_options.all_directories_failed = [this](std::string why) { failed(why); };
    credentials.cluster_id = directories.cluster_id;
    co_await first->siblings.call_each(&BrokerShard::make_parts, partition_options,
                                       directories.cluster_id, credentials, options.faults.get());
    co_await first->siblings.call_each(&BrokerShard::connect_parts);
    co_await first->siblings.call_each(&BrokerShard::connect_connections);
    lost_brokers = std::make_unique<broker::LostBrokers>(&ports.clock);
    // The probes answer while the logs are recovered and the quorum is awaited.
    if (bound.metrics) {
        std::string address = io::text(bound.metrics->local());
        metrics_endpoint = std::make_unique<broker::MetricsEndpoint>(
            &ports.clock, &log, [this] { return render_metrics(); },
            [this] { return why_not_ready(); });
        metrics_endpoint->serve(std::move(bound.metrics));
        log.info("metrics", {{"address", address}});
    }

    controller_options.cluster_id = directories.cluster_id;
    Prng incarnation_random = ports.random.fork("incarnation");
    controller_options.incarnation = incarnation = Uuid::random(incarnation_random);
    controller_options.metadata_directory = directories.metadata_directory;
    controller_options.ignores_case = directories.ignores_case;
    controller_options.log = &log;
    controller_options.time = time.get();
    // A test may repeat a fault, and expects the same recovery each time.
    controller_options.counts_relapses = !options.faults;
    controller_options.on_unsupported = [this](const std::string& why) { failed(why); };
    std::vector<metadata::Endpoint> broker_endpoints;
    for (const BoundListener& each : bound.kafka) {
        if (each.config.controller) {
            controller_options.controller_endpoints.push_back(each.advertised);
        } else {
            broker_endpoints.push_back(each.advertised);
            listeners.push_back({each.advertised.name, each.advertised.host, each.advertised.port,
                                 each.listener ? each.listener->local() : io::Address()});
        }
    }
    runtime::QuorumOptions quorum_options = runtime::QuorumOptions::of(config);
    quorum_options.cluster_id = directories.cluster_id;
    quorum_options.directory_id = directories.metadata_directory;
    quorum_options.holds_partitions = directories.holds_partitions;
    quorum_options.joins = directories.joins;
    for (const metadata::Endpoint& each : controller_options.controller_endpoints)
        quorum_options.settings.endpoints.push_back({each.name, each.host, each.port});
    quorum_options.credentials = credentials;
    quorum_options.log = &log;
    io::Network& network = forecast ? no_network : ports.network;
    const io::Ports to_nodes{ports.clock,      network,       ports.disk,    ports.random,
                             ports.open_store, ports.compute, ports.give_way};
    quorum = std::make_unique<runtime::Quorum>(to_nodes, std::move(quorum_options));
    publisher = std::make_unique<runtime::MetadataPublisher>(ports, config, quorum.get(), &log);
    controller = std::make_unique<runtime::Controller>(to_nodes, config, quorum.get(),
                                                       publisher.get(), controller_options);
    if (config.is_broker() && !forecast) {
        publisher->subscribe([this](std::shared_ptr<const metadata::ClusterDelta> delta,
                                    runtime::ImagePointer image) {
            return tell_shards(std::move(delta), std::move(image));
        });
    }
    publisher->on_failure([this](IoError error) { failed(error.message); });

    // A node that is only a controller has no partitions and is not registered as a broker.
    if (config.is_broker()) {
        partitions_started = true;
        Status partitions_status = co_await first->partitions->start();
        if (!partitions_status.ok()) co_return partitions_status;
    }
    // From here on, stop() and kill() can end the waits for other nodes.
    if (killed) co_return Error{ErrorCode::broker_not_available, "the node was killed"};
    if (stopping) co_return Error{ErrorCode::broker_not_available, "this node is stopping"};
    make_broker(controller_options, std::move(broker_endpoints));
    controller_started = true;
    runtime::StoreAccess access;
    access.opened = [this] { return first->store->opened(); };
    access.is_open = [this] { return first->store->if_open() != nullptr; };
    Status opened = co_await publisher->open_with(access);
    serve(true);
    co_return opened.ok() ? quorum->start() : opened;
}

io::Task<Status> Node::Parts::start() {
    runtime::ControllerOptions controller_options;
    Status prepared = co_await prepare(&controller_options);
    if (!prepared.ok()) co_return prepared;
    if (!options.may_found && config.is_controller() &&
        std::ranges::count(directories.formatted, config.metadata_log_directory()) > 0) {
        log.info("the metadata directory was empty, so this node waits for its cluster. For a new "
                 "cluster, stop it, empty the directory, and run it once with --format");
    }
    Status opened = co_await open(std::move(controller_options));
    if (!opened.ok()) co_return opened;
    if (config.is_controller()) controller_registration->start();
    if (config.is_broker()) {
        Status joined = co_await lifecycle->start();
        if (joined.ok())
            joined = check_offline_directories(*first->partitions, *publisher->image());
        if (!joined.ok()) co_return joined;
        log_ineffective(config, *controller->image(), log);
    }
    // By now, the dynamic key stores are loaded.
    review_advertised_hosts(bound, directories.host_names, config, security, log);
    serve(false);
    balancer =
        std::make_unique<runtime::Balancer>(first->partitions.get(), config, &first->metrics, &log);
    if (config.is_broker()) {
        internal_replicas =
            std::make_unique<broker::InternalReplicas>(&ports.clock, link.get(), &config, &log);
        io::detach(internal_replicas->run());
        health->watch();
    }
    log.info("serving", {{"cluster", directories.cluster_id},
                         {"topics", controller->image()->topic_count()},
                         {"partitions", controller->image()->partition_count()},
                         {"shards", shards.size()},
                         {"formatted", !directories.formatted.empty()}});
    co_return Status();
}

// Creates the components that need the cluster's addresses, and those that serve clients.
void Node::Parts::make_broker(runtime::ControllerOptions controller_options,
                              std::vector<metadata::Endpoint> endpoints) {
    link = std::make_unique<runtime::ControllerLink>(&ports.clock, controller.get(), quorum.get(),
                                                     publisher.get(), first->peers.get());
    controller_registration = std::make_unique<runtime::ControllerRegistration>(
        &ports.clock, config.node_id(), controller.get(), link.get(), publisher.get(),
        controller_options);
    health = std::make_unique<runtime::BrokerHealth>(
        first->partitions.get(), first->peers.get(), link.get(), &config, &log,
        [this](const std::vector<BrokerId>& successors) {
            first->siblings.notify_each(
                [successors](BrokerShard* each) { each->set_successors(successors); });
        },
        [this] { return first->faults && stalls_disk(first->faults->faults(), config.node_id()); });
    runtime::BrokerLifecycle::Options broker_options;
    broker_options.health = health.get();
    broker_options.cluster_id = directories.cluster_id;
    broker_options.incarnation = controller_options.incarnation;
    broker_options.time = time.get();
    broker_options.endpoints = std::move(endpoints);
    for (const auto& directory : first->partitions->log_directories())
        if (directory->online()) broker_options.directories.push_back(directory->id);
    broker_options.cordoned = [this] {
        std::vector<DirectoryId> cordoned;
        for (const auto& directory : first->partitions->log_directories()) {
            if (metadata::is_cordoned(config, *publisher->image(), directory->path))
                cordoned.push_back(directory->id);
        }
        return cordoned;
    };
    broker_options.previous_epoch = first->partitions->previous_broker_epoch();
    lifecycle = std::make_unique<runtime::BrokerLifecycle>(&ports.clock, &config, controller.get(),
                                                           link.get(), publisher.get(), &log,
                                                           std::move(broker_options));
    assignments = std::make_unique<runtime::DirectoryAssignments>(
        &ports.clock, config.node_id(), link.get(), &log, [this] { return lifecycle->epoch(); });
    producer_ids = std::make_unique<broker::ProducerIds>(&ports.clock, link.get(), config.node_id(),
                                                         [this] { return lifecycle->epoch(); });
    topic_creation =
        std::make_unique<broker::TopicCreation>(&ports.clock, link.get(), &config, &log);
    links = std::make_unique<links::Links>(
        links::Surroundings{&ports, &config, &log, first->partitions.get(), first->fetchers.get(),
                            link.get(), credentials.brokers, directories.cluster_id});
    broker::Context* context = first->context.get();
    context->link_status = [this] { return links->status(); };
    context->link_inventories = [this] { return links->inventories(); };
    context->sick_brokers = [this] { return report_sick_brokers(health.get()); };
    context->controller = controller.get();
    context->producer_ids = producer_ids.get();
    context->topic_creation = topic_creation.get();
    context->link = link.get();
    context->quorum = quorum.get();
    context->lost_brokers = lost_brokers.get();
    context->security = &security;
    context->quotas = &quotas;
    context->check_descriptors = options.check_descriptors;
    telemetry = std::make_unique<broker::ClientTelemetry>(context);
    context->telemetry = telemetry.get();
    // Accepts clients as soon as this broker's partitions are known. Other brokers send clients
    // here once they learn that this broker is unfenced, so it must be ready by then.
    publisher->on_publish([this] {
        security.apply(*controller->image());
        if (knows_partitions) serve(false);
        if (options.on_metadata) options.on_metadata();
        if (knows_partitions && !starting) health->watch();
    });
}

// Starts to accept connections of other nodes, or of clients.
void Node::Parts::serve(bool controllers) {
    for (BoundListener& each : bound.kafka) {
        if (each.config.controller != controllers || !each.listener) continue;
        first->connections->serve(
            std::move(each.listener), each.config.bind.name,
            controllers ? broker::ListenerRole::controller : broker::ListenerRole::broker);
        log.info("listening", {{"listener", each.advertised.name},
                               {"host", each.advertised.host},
                               {"port", each.advertised.port}});
    }
}

// Ends a start() that is still running, before anything is freed. It may be waiting for other
// nodes.
io::Task<void> Node::Parts::end_start() {
    if (!starting) co_return;
    io::Gate gate(ports.clock);
    start_awaited = &gate;
    if (link) link->stop();
    if (lifecycle) co_await lifecycle->stop();
    const Instant never = Instant::never();
    auto ended = gate.opened(never);
    if (starting) co_await ended;
    start_awaited = nullptr;
}

// Stops the components that talk to the active controller before the link that they use.
io::Task<void> Node::Parts::end_control() {
    if (!lifecycle) co_return;
    link->stop();
    co_await assignments->stop();
    co_await lifecycle->stop();
    co_await controller_registration->stop();
}

io::Task<void> Node::Parts::stop() {
    stopping = true;
    if (!first->context) co_return co_await release();
    if (lifecycle) {
        health->stop();
        const Instant deadline = ports.clock.now() + handover_time(*publisher->image());
        co_await lifecycle->shut_down(deadline);
    }
    log.info("stopping", {{"connections", first->connections->count()}});
    std::vector<std::string> released =
        co_await release_reserves(&ports, reserving_directories(), &log);
    first->connections->stop_clients();
    // Otherwise the closed connections would cost the records that members hold a try.
    first->siblings.notify_each([](BrokerShard* each) {
        each->shares->context.background.stop();  // So that no waiting fetch opens them again.
        each->shares->partitions.stop();
    });
    if (metrics_endpoint) co_await metrics_endpoint->stop();
    // Ends the waits of group members, fetches and acknowledgements, so that their responses can be
    // sent.
    if (balancer) co_await balancer->stop();
    if (links) links->close();
    co_await first->siblings.call_each(&BrokerShard::stop_coordinators);
    // Stops the components that follow other brokers or call the controller before the partitions.
    if (link) link->stop();
    co_await first->siblings.call_each(&BrokerShard::stop_replication, false);
    if (partitions_started) {
        BrokerEpoch epoch = lifecycle ? lifecycle->epoch() : BrokerEpoch(-1);
        co_await first->partitions->stop(epoch);
        report_unclean_directories();
    }
    co_await end_control();
    if (controller_started) {
        co_await controller->stop();
        co_await publisher->stop();
        co_await quorum->stop();
    }
    co_await first->siblings.call_each(&BrokerShard::stop_peers);
    first->connections->stop();
    Instant deadline = ports.clock.now() + farewell;
    bool ended = co_await first->connections->ended(deadline);
    if (!ended) {
        log.warning("some clients did not read their responses in time",
                    {{"connections", first->connections->count()}});
        first->connections->reset();
        co_await first->connections->ended(Instant::never());
    }
    if (topic_creation) co_await topic_creation->idle();
    if (internal_replicas) co_await internal_replicas->ended();
    if (links) co_await links->ended();
    co_await release();
    co_await refill_reserves(&ports, std::move(released));
    log.info("stopped");
}

std::vector<std::string> Node::Parts::reserving_directories() const {
    if (!options.reserves_space) return {};
    std::vector<std::string> paths{config.metadata_log_directory()};
    for (std::size_t i = 0; config.is_broker() && i < directories.directories.size(); ++i) {
        const runtime::LogDirectory& directory =
            first->partitions ? *first->partitions->log_directories()[i]
                              : directories.directories[i];
        if (directory.online() && directory.path != paths.front()) paths.push_back(directory.path);
    }
    return paths;
}

void Node::Parts::report_unclean_directories() {
    for (const auto& directory : first->partitions->log_directories()) {
        if (directory->online()) continue;
        has_unclean_directory = true;
        log.error("a log directory is not marked as cleanly shut down. Before Kafka runs on it, "
                  "fix the cause, start pabal until it serves, and stop it again",
                  {{"directory", directory->path}, {"why", directory->failure}});
    }
}

io::Task<void> Node::Parts::kill() {
    killed = true;
    co_await end_start();
    if (!first->context) co_return co_await release();
    if (health) health->stop();
    first->connections->reset();
    if (metrics_endpoint) co_await metrics_endpoint->stop();
    if (balancer) co_await balancer->stop();
    if (links) links->close();
    co_await first->siblings.call_each(&BrokerShard::stop_coordinators);
    if (link) link->stop();
    co_await first->siblings.call_each(&BrokerShard::stop_replication, true);
    if (partitions_started) co_await first->partitions->kill();
    co_await end_control();
    if (controller_started) {
        co_await controller->kill();
        co_await quorum->kill();
        co_await publisher->stop();
    }
    co_await first->siblings.call_each(&BrokerShard::stop_peers);
    co_await first->connections->ended(Instant::never());
    if (topic_creation) co_await topic_creation->idle();
    if (internal_replicas) co_await internal_replicas->ended();
    if (links) co_await links->ended();
    co_await release();
}

// Returns whether the metadata contains the registration of this run. The metadata log of a node
// that was away may still name it as leader. So it serves partitions and groups only after the log
// contains its new registration, and thereby all changes in between. Invariant: acked-never-lost.
bool Node::Parts::is_member(const metadata::ClusterImage& image) const {
    const auto* self = image.broker(config.node_id());
    return self && self->incarnation == incarnation;
}

io::Task<void> Node::Parts::tell_shards(std::shared_ptr<const metadata::ClusterDelta> delta,
                                        runtime::ImagePointer image) {
    if (!knows_partitions) {
        missed_deletions.insert(delta->removed_topics.begin(), delta->removed_topics.end());
        if (!is_member(*image) && !SABOTAGED("leads-before-it-is-registered")) co_return;
        // The first client must already meet the dynamic settings.
        security.apply(*image);
        co_await security.reload();
        knows_partitions = true;
        auto whole = metadata::ClusterDelta::all_of(*image);
        whole.removed_topics = std::move(missed_deletions);
        delta = std::make_shared<const metadata::ClusterDelta>(std::move(whole));
    }
    log_unusable_settings(config, *delta, *image, log);
    lost_brokers->apply(*delta, *image);
    co_await first->partitions->apply(delta, image);
    co_await first->siblings.call_each(&BrokerShard::apply, delta, image);
    links->apply(*image);
}

io::Task<void> Node::Parts::release() {
    co_await security.stop();
    if (health) co_await health->ended();
    io::Turnstile::Pass pass(&shards_in_use, &ports.clock);
    co_await pass.admitted();
    if (first->context) {
        // Twice, because a notification may have caused another.
        co_await first->siblings.call_each(&BrokerShard::drain);
        co_await first->siblings.call_each(&BrokerShard::drain);
        co_await first->store->close();
    }
    links.reset();
    balancer.reset();
    metrics_endpoint.reset();
    lost_brokers.reset();
    internal_replicas.reset();
    telemetry.reset();
    topic_creation.reset();
    producer_ids.reset();
    assignments.reset();
    lifecycle.reset();
    health.reset();
    controller_registration.reset();
    link.reset();
    controller.reset();
    publisher.reset();
    quorum.reset();
    co_await first->siblings.call_each(&BrokerShard::release);
    bound = {};
    directories.locks.clear();
    partitions_started = false;
    controller_started = false;
}

void Node::Parts::failed(const std::string& why) {
    if (failure) return;
    failure = why;
    log.error("this node failed and stops serving", {{"reason", why}});
    if (lifecycle) lifecycle->give_up();
    // Ends the wait for the registration. In a real start, `on_failure` stops the node.
    if (lifecycle && forecast) io::detach(lifecycle->stop());
    if (options.on_failure) options.on_failure(why);
}

io::Task<void> Node::Parts::apply_faults() {
    io::Turnstile::Pass pass(&shards_in_use, &ports.clock);
    co_await pass.admitted();
    if (starting || stopping || killed || !first->faults) co_return;
    const std::vector<broker::Fault> faults = first->faults->faults();
    const std::int32_t applied = last_applied_fault;
    if (!faults.empty()) last_applied_fault = std::max(applied, faults.back().id);
    co_await first->siblings.call_each(&BrokerShard::read_faults);
    for (const broker::Fault& fault : faults) {
        if (fault.id <= applied || !broker::happens_once(fault.effect)) continue;
        co_await first->siblings.call_each(&BrokerShard::carry_out, &fault);
        options.faults->confirm(fault.id);
    }
}

io::Task<std::string> Node::Parts::render_metrics() {
    Metrics sum;
    if (health && config.is_broker()) health->add_metrics(&sum);
    // The other metrics would wait for that part.
    if (health && health->hung_part()) co_return sum.render();
    io::Turnstile::Pass pass(&shards_in_use, &ports.clock);
    co_await pass.admitted();
    if (starting || !telemetry) co_return render_while_starting(quorum.get(), &sum);
    co_return co_await render_node_metrics(first, links.get(), time.get(), &sum);
}

std::string Node::Parts::why_not_ready() const {
    if (stopping || killed || failure) return "this node is stopping";
    if (!link) return "this node is reading its log directories";
    if (std::string why = quorum->why_incomplete(); !why.empty()) return why;
    if (std::string why = health->why_unfit(); !why.empty()) return why;
    if (!link->knows_controller()) {
        const std::string& failure = quorum->connection_failure();
        return "this node knows no active controller" + (failure.empty() ? "" : "; " + failure);
    }
    const metadata::ClusterImage& image = *link->image();
    // A restarted node remembers a leader and an image; only the high watermark confirms them.
    if (image.epoch() != quorum->epoch() || image.offset() >= quorum->high_watermark())
        return "this node is catching up with the metadata log";
    if (starting) return "this node is joining the cluster";
    if (quorum->awaits_its_vote()) return "this controller is not a voter with its present disk";
    return config.is_broker() ? why_broker_is_behind(config, image) : std::string();
}

}  // namespace pabal::node

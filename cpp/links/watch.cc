#include "links/watch.h"

#include <algorithm>

#include "controller/placement.h"
#include "io/disk.h"
#include "io/hold.h"
#include "links/group_copy.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/partitions.h"
#include "security/text.h"

namespace pabal::links {
namespace {

using client::NamedPartition;
using Kind = Finding::Kind;

constexpr Duration shortest_pause = Duration::milliseconds(2);
// Settings rarely change and are long, so most rounds do not read them.
constexpr int rounds_between_settings = 10;
// A fail-over goes by the last inventory, so it is also read when no operator asks.
constexpr Duration inventory_interval = Duration::seconds(60);
constexpr std::size_t most_partitions_in_request = 2000;

Result<std::vector<io::Address>> bootstrap_in(const security::Settings& settings) {
    std::vector<io::Address> addresses;
    const std::string servers = settings.text("bootstrap.servers");
    for (const std::string_view server : security::split(servers, ',')) {
        const auto address = io::parse_address(security::trim(server));
        if (!address || address->host.empty() || address->port == 0)
            return security::invalid_setting("bootstrap.servers is '" + servers +
                                             "'; expected HOST:PORT, separated by commas");
        addresses.push_back(*address);
    }
    return addresses;
}

Result<std::shared_ptr<rpc::Credentials>> credentials_in(security::Settings settings,
                                                         io::Disk* disk) {
    PABAL_TRY(settings.read_files([disk](const std::string& path) {
        return io::read_file(*disk, path, security::max_file_bytes);
    }));
    PABAL_TRY_ASSIGN(auto profile, rpc::Credentials::Profile::make(settings));
    return std::make_shared<rpc::Credentials>(std::move(profile), nullptr);
}

// The answer of the source about one partition.
struct Listed {
    TopicPartition id;
    Result<Offset> end;
    LeaderEpoch epoch;
};

void tell_ends(runtime::Partitions* shard, const std::vector<Listed>* ends, Instant asked,
               WallTime when) {
    for (const Listed& each : *ends) {
        const auto partition = shard->find(each.id);
        if (partition) partition->source_listed(each.end, each.epoch, asked, when);
    }
}

// A passing failure leaves the topic pending.
template <class Answer>
void note_refusal(const std::string& topic, const Answer& answer, Findings* findings) {
    const ErrorCode code = answer.error_code;
    if (code == ErrorCode::none || code == ErrorCode::topic_already_exists) return;
    (*findings)[topic] = {client::may_succeed_later(code) ? Kind::pending : Kind::problem,
                          answer.error_message.value_or(std::string(error_name(code)))};
}

}  // namespace

Watch::Watch(const Surroundings* broker, std::string name)
    : broker_(broker),
      name_(std::move(name)),
      log_(broker->log->with({{"link", name_}})),
      inventory_due_(broker->ports->clock.now() + inventory_interval) {}

void Watch::configure(metadata::LinkSettings settings) {
    if (settings.client != settings_.client) {
        sighting_ = {};
        if (source_) source_->brokers.close();
    }
    if (settings != settings_) sighting_.checked_at.reset();
    settings_ = std::move(settings);
    quota_->set_rate(settings_.bytes_per_second);
    wake(false);
}

void Watch::wake(bool thorough) {
    woken_ = true;
    wants_thorough_ = wants_thorough_ || thorough;
    wait_over_.notify_all();
}

void Watch::renew_inventory() {
    inventory_due_ = std::min(inventory_due_, broker_->ports->clock.now());
    wake(false);
}

void Watch::close() {
    publish(nullptr);
    closed_ = true;
    if (source_) source_->brokers.close();
    if (home_) home_->brokers.close();
    wait_over_.notify_all();
}

io::Task<void> Watch::run() {
    const auto self = shared_from_this();
    io::Clock* clock = &broker_->ports->clock;
    const io::Hold hold(clock, [this] { return is_renewal_overdue_; });
    for (int count = 0; !closed_; count = (count + 1) % rounds_between_settings) {
        const Instant began = clock->now();
        const bool thorough = std::exchange(wants_thorough_, false) || count == 0;
        const metadata::LinkSettings before = settings_;
        const Instant next_renewal = group_memory_.next_renewal;
        woken_ = false;
        const Status status = co_await round(thorough);
        if (closed_) break;
        if (hold.has_effect() && group_memory_.next_renewal != next_renewal) schedule_renewal();
        if (!woken_) is_renewal_overdue_ = false;
        if (settings_ != before) continue;
        const std::string problem = status.ok() ? "" : status.error().message;
        if (!status.ok() && sighting_.problem.empty())
            log_.warning("a link cannot follow its source", {{"why", problem}});
        sighting_.problem = problem;
        if (!status.ok()) sighting_.failed_at = began;
        sighting_.is_lasting = !status.ok() && !client::may_succeed_later(status.error().code);
        if (status.ok() && thorough) sighting_.checked_at = began;

        // However often it is woken, the link leaves the source alone for half of the time.
        const Duration rest = std::clamp(clock->now() - began, shortest_pause, settings_.interval);
        const Instant earliest = clock->now() + rest;
        const Instant latest = clock->now() + settings_.interval;
        while (!closed_ && clock->now() < (woken_ ? earliest : latest)) {
            const Instant until = woken_ ? earliest : latest;
            co_await wait_over_.wait(clock, until);
        }
    }
    clock->cancel(renewal_timer_);
    if (source_) co_await source_->brokers.stop();
    if (home_) co_await home_->brokers.stop();
}

// Rounds follow link time. If policy time is advanced, the copied offsets need a round in between,
// or they would expire.
void Watch::schedule_renewal() {
    io::Clock* clock = &broker_->ports->clock;
    const std::int64_t minutes = broker_->config->integer("offsets.retention.minutes");
    // The longest retention would overflow the time of the timer.
    const Duration half_of_retention =
        std::min(Duration::seconds(minutes * 30), Duration::seconds(100LL * 365 * 24 * 3600));
    clock->cancel(renewal_timer_);
    renewal_timer_ = clock->at_policy(group_memory_.next_renewal + half_of_retention, [this] {
        is_renewal_overdue_ = true;
        wake(false);
    });
}

bool Watch::coordinates() const {
    const metadata::ClusterImage& image = *broker_->partitions->image();
    for (const auto& [id, broker] : image.brokers()) {
        if (controller::is_active(image, id)) return id == broker_->config->node_id();
    }
    return false;
}

io::Task<Status> Watch::round(bool thorough) {
    if (sighting_.coordinates != coordinates()) sighting_.checked_at.reset();
    sighting_.coordinates = coordinates();
    auto source = co_await describe_source();
    if (!source.ok()) co_return source.error();
    const SeenCluster* seen = &*source;
    publish(seen);
    co_await list_ends(seen);
    if (!sighting_.coordinates) {
        sighting_.topics.clear();
        sighting_.groups.clear();
        sighting_.inventory = {};
        co_return Status();
    }
    co_await take_inventory(seen);
    const Status topics = co_await copy_topics(seen, thorough);
    if (!topics.ok()) co_return topics;
    const Status groups = co_await copy_offsets(seen, thorough);
    co_return groups;
}

io::Task<Status> Watch::connect() {
    if (source_) co_await source_->brokers.stop();
    source_.reset();
    const security::Settings settings{settings_.client, {}};
    auto bootstrap = bootstrap_in(settings);
    if (!bootstrap.ok()) co_return bootstrap.error();
    std::optional<Result<std::shared_ptr<rpc::Credentials>>> credentials;
    io::Disk* disk = &broker_->ports->disk;
    std::function<void()> load = [&] { credentials.emplace(credentials_in(settings, disk)); };
    co_await disk->run(load);
    if (!credentials->ok()) co_return credentials->error();
    if (closed_) co_return Error{ErrorCode::broker_not_available, "the link is closed"};
    source_ = std::make_unique<ClusterReader>(broker_->ports, std::move(*bootstrap),
                                              "pabal-link-" + name_, **credentials);
    connected_with_ = settings.values;
    co_return Status();
}

io::Task<Result<SeenCluster>> Watch::describe_source() {
    if (!source_ || source_->brokers.is_closed() || connected_with_ != settings_.client) {
        const Status connected = co_await connect();
        if (!connected.ok()) co_return connected.error();
    }
    std::optional<std::vector<std::string>> topics;
    if (!sighting_.coordinates) topics = copies_of(name_, *broker_->partitions->image());
    const Instant asked = broker_->ports->clock.now();
    auto source = co_await source_->describe(std::move(topics));
    // The files with the certificates may be renewed by the next round.
    if (!source.ok() && rpc::is_login_failure(source.error().code)) connected_with_.reset();
    if (!source.ok()) co_return source;
    sighting_.cluster_id = source->id;
    sighting_.brokers = source->brokers;
    if (!settings_.cluster_id.empty() && source->id != settings_.cluster_id) {
        publish(nullptr);
        connected_with_.reset();
        co_return Error{ErrorCode::inconsistent_cluster_id,
                        "the source is another cluster now: it has the id " + source->id +
                            ", the link was made for " + settings_.cluster_id};
    }
    sighting_.heard_at = asked;
    co_return source;
}

// Tells the fetchers of all shards where the copies' originals are led; nowhere without `source`.
void Watch::publish(const SeenCluster* source) {
    if (closed_) return;
    auto known = std::make_shared<runtime::LinkSource>();
    const metadata::ClusterImage& image = *broker_->partitions->image();
    for (const std::string& name : source ? copies_of(name_, image) : std::vector<std::string>()) {
        const auto copy = image.topic(name);
        if (!why_not_original(*copy, *source).empty()) continue;
        PartitionIndex index(0);
        for (const auto& partition : source->topics.at(name).partitions) {
            if (partition.leader != no_broker)
                known->leaders[{copy->id, index}] = {partition.leader, partition.leader_epoch};
            ++index;
        }
    }
    if (source) {
        known->credentials = source_->brokers.options().credentials;
        known->cluster_id = source->id;
        known->quota = quota_;
        known->addresses = source->brokers;
    }
    if (published_ && *published_ == *known) return;
    published_ = known;
    const std::weak_ptr<Watch> watch = weak_from_this();
    broker_->fetchers->siblings.notify_each([name = name_, known, watch](runtime::Fetchers* shard) {
        shard->set_source(name, known, [shard, watch] {
            shard->siblings.notify(io::first_shard, [watch](runtime::Fetchers*) {
                if (const auto alive = watch.lock()) alive->wake(false);
            });
        });
    });
}

io::Task<void> Watch::list_ends(const SeenCluster* source) {
    const auto image = broker_->partitions->image();
    std::vector<NamedPartition> led;
    for (const std::string& name : copies_of(name_, *image)) {
        const auto copy = image->topic(name);
        if (!why_not_original(*copy, *source).empty()) continue;
        PartitionIndex index(0);
        for (const auto& partition : copy->partitions) {
            if (partition.leader == broker_->config->node_id()) led.push_back({name, index});
            ++index;
        }
    }
    if (led.empty()) co_return;
    const Instant asked = broker_->ports->clock.now();
    const WallTime when = broker_->ports->clock.wall_now();
    auto ends = co_await source_->ends(source, std::move(led));
    std::vector<Listed> listed;
    for (auto& [name, end] : ends) {
        const auto index = static_cast<std::size_t>(name.partition.value());
        const SeenTopic& topic = source->topics.at(name.topic);
        const LeaderEpoch epoch = end.ok() ? topic.partitions[index].leader_epoch : no_leader_epoch;
        listed.push_back({{topic.id, name.partition}, std::move(end), epoch});
    }
    const auto tell = [&](runtime::Partitions* shard) { tell_ends(shard, &listed, asked, when); };
    if (!closed_) co_await broker_->partitions->siblings().call_each(tell);
}

io::Task<void> Watch::take_inventory(const SeenCluster* source) {
    // The reading is as old as `source`, so a request during a round waits for the next one.
    const std::optional<Instant> asked = sighting_.heard_at;
    if (!asked || *asked < inventory_due_) co_return;
    inventory_due_ = *asked + inventory_interval;
    const auto image = broker_->partitions->image();
    auto read =
        co_await read_inventory(source_.get(), source, image.get(), name_, settings_.topics);
    if (!read) co_return;
    read->read_at = asked;
    sighting_.inventory = std::move(*read);
}

io::Task<Status> Watch::copy_topics(const SeenCluster* source, bool thorough) {
    const auto image = broker_->partitions->image();
    const metadata::ConfigView view(*broker_->config, *image);
    const metadata::LinkSettings settings = settings_;
    const TopicPlanner planner(name_, settings, *source, view, broker_->cluster_id);
    std::vector<std::string> unknown = planner.wanted();
    if (thorough) source_settings_.clear();
    // A new copy must not get the settings of a deleted topic of its name.
    std::erase_if(unknown, [&](const std::string& topic) {
        const auto known = source_settings_.find(topic);
        return known != source_settings_.end() && known->second.ok() && image->topic(topic);
    });
    auto described = co_await source_->settings(std::move(unknown));
    if (!described.ok()) co_return described.error();
    for (auto& [topic, seen] : *described)
        source_settings_.insert_or_assign(topic, std::move(seen));

    TopicPlan plan = planner.plan(source_settings_, broker_->ports->clock.wall_now());
    Status status;
    if (settings_.paused || settings_.cluster_id.empty()) plan.created.clear();
    if (!closed_) status = co_await carry_out(&plan);
    report("topic", std::move(plan.findings), &sighting_.topics);
    co_return status;
}

io::Task<Status> Watch::carry_out(TopicPlan* plan) {
    const Instant deadline = broker_->ports->clock.now() + Duration::seconds(30);
    while (!plan->created.empty()) {
        wire::CreateTopicsRequest request;
        std::size_t record_count = 0;
        do {
            auto& topic = request.topics.emplace_back(std::move(plan->created.back()));
            record_count += static_cast<std::size_t>(topic.num_partitions) + topic.configs.size();
            plan->created.pop_back();
        } while (!plan->created.empty() && record_count < most_partitions_in_request);
        auto response = co_await broker_->controller->call<wire::CreateTopicsResponse>(
            std::move(request), deadline);
        if (!response.ok()) co_return response.error();
        for (const auto& topic : response->topics) note_refusal(topic.name, topic, &plan->findings);
    }
    for (auto& change : plan->changed) {
        wire::IncrementalAlterConfigsRequest request;
        request.resources.push_back(std::move(change));
        auto response = co_await broker_->controller->call<wire::IncrementalAlterConfigsResponse>(
            std::move(request), deadline);
        if (!response.ok()) co_return response.error();
        for (const auto& topic : response->responses)
            note_refusal(topic.resource_name, topic, &plan->findings);
    }
    co_return Status();
}

io::Task<Status> Watch::copy_offsets(const SeenCluster* source, bool thorough) {
    auto pattern = metadata::TopicPattern::parse(settings_.groups);
    const auto image = broker_->partitions->image();
    std::set<std::string> topics;
    for (const std::string& topic : copies_of(name_, *image)) {
        if (metadata::TopicLink::of(*image, topic).state == metadata::LinkState::copying &&
            why_not_original(*image->topic(topic), *source).empty())
            topics.insert(topic);
    }
    if (settings_.groups.empty() || !pattern.ok() || topics.empty()) {
        sighting_.groups.clear();
        co_return Status();
    }
    const auto* self = image->broker(broker_->config->node_id());
    const auto* own = self ? self->endpoint(broker_->config->inter_broker_listener()) : nullptr;
    if (closed_ || !own) co_return Error{ErrorCode::broker_not_available, "the broker stops"};
    if (!home_) {
        home_ = std::make_unique<ClusterReader>(
            broker_->ports, std::vector<io::Address>{{own->host, own->port}},
            "pabal-link-" + name_ + "-offsets", broker_->credentials);
        home_->brokers.options().home->pin(broker_->cluster_id);
    }
    if (thorough) group_memory_ = {.next_renewal = group_memory_.next_renewal};
    const metadata::ConfigView view(*broker_->config, *image);
    GroupCopy copy{broker_->ports, source_.get(),     source,        home_.get(), &view,
                   &*pattern,      std::move(topics), &group_memory_};
    Findings findings;
    const Status copied = co_await copy_groups(std::move(copy), &findings);
    // What was said about the groups that this round has missed still holds.
    if (!copied.ok()) findings.insert(sighting_.groups.begin(), sighting_.groups.end());
    report("group", std::move(findings), &sighting_.groups);
    co_return copied;
}

// Logs the problems that are new.
void Watch::report(std::string_view kind, Findings found, Findings* known) {
    for (const auto& [name, finding] : found) {
        const auto before = known->find(name);
        if (finding.kind == Kind::problem && (before == known->end() || before->second != finding))
            log_.warning("a link cannot copy", {{kind, name}, {"why", finding.text}});
    }
    *known = std::move(found);
}

}  // namespace pabal::links

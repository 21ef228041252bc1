#include "group/streams/group.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <tuple>

#include "base/mistake.h"
#include "group/group_record.h"
#include "group/streams/assignor.h"
#include "metadata/cluster_image.h"

namespace pabal::group {
namespace {

// Kafka 4.4 has no public settings for these two, which every response contains.
constexpr std::int32_t task_offset_interval_ms = 60'000;
constexpr std::int64_t acceptable_recovery_lag = 10'000;

bool has_task(const Tasks& tasks, const Tasks::value_type& task) {
    const auto found = tasks.find(task.first);
    return found != tasks.end() && found->second == task.second;
}

// A heartbeat without task lists confirms nothing.
bool may_own_any(const std::optional<Tasks>& owned, const Tasks& tasks) {
    return std::ranges::any_of(tasks,
                               [&](const auto& task) { return !owned || has_task(*owned, task); });
}

// Returns null if the member has no such tag.
const std::string* client_tag(const StreamsMember& member, const std::string& key) {
    for (const auto& tag : member.metadata.client_tags) {
        if (tag.key == key) return &tag.value;
    }
    return nullptr;
}

std::vector<std::string> comma_separated(std::string_view text) {
    std::vector<std::string> items;
    for (const auto part : std::views::split(text, ',')) {
        const std::string item(part.begin(), part.end());
        const std::size_t first = item.find_first_not_of(' ');
        if (first != std::string::npos)
            items.push_back(item.substr(first, item.find_last_not_of(' ') - first + 1));
    }
    return items;
}

}  // namespace

Status check_streams_heartbeat(const wire::StreamsGroupHeartbeatRequest& request) {
    const auto invalid = [](const char* why) { return Error{ErrorCode::invalid_request, why}; };
    PABAL_TRY(check_heartbeat_fields(request));
    if (request.member_id.empty()) return invalid("MemberId can't be empty.");
    const bool joins = request.member_epoch == join_epoch;
    for (const auto* list :
         {&request.active_tasks, &request.standby_tasks, &request.warmup_tasks}) {
        if (joins && !(*list && (*list)->empty()))
            return invalid("The lists of tasks must be empty when a member joins.");
        if (list->has_value() != request.active_tasks.has_value())
            return invalid("The lists of tasks must be all null or all present.");
    }
    if (joins != request.topology.has_value())
        return invalid("A heartbeat must have a topology when its member joins, and only then.");
    return joins ? check_topology(topology_from_wire(*request.topology)) : Status();
}

StreamsGroup::StreamsGroup(std::string id, const StreamsSettings* settings)
    : id_(std::move(id)), settings_(settings) {
    // Members that wait for the first target assignment need an epoch above join_epoch.
    epochs_.epoch = target_.assignment_epoch = 1;
}

std::string_view StreamsGroup::state() const {
    if (members_.empty()) return "Empty";
    if (!topology_ || topology_->epoch != epochs_.validated_topology_epoch) return "NotReady";
    if (epochs_.epoch > target_.assignment_epoch) return "Assigning";
    for (const auto& [id, member] : members_) {
        if (member.current.state != MemberState::stable ||
            member.current.epoch != target_.assignment_epoch)
            return "Reconciling";
    }
    return "Stable";
}

bool StreamsGroup::subscribes(const std::string& topic) const {
    return !members_.empty() && readers_.contains(topic);
}

std::size_t StreamsGroup::memory_bytes() const {
    constexpr std::size_t topic_bytes = 512;  // A name with its settings.
    std::size_t topic_count = readers_.size();
    if (topology_) {
        for (const auto& each : topology_->subtopologies)
            topic_count += each.state_changelog_topics.size();
    }
    return sizeof(StreamsGroup) + topic_count * topic_bytes;
}

// --- heartbeats

StreamsGroup::Config StreamsGroup::read_config(const metadata::ClusterImage& image) const {
    const StreamsSettings& broker = *settings_;
    Config config;
    config.heartbeat_interval_ms =
        group_setting(image, id_, "streams.heartbeat.interval.ms", broker.heartbeat_interval_ms,
                      broker.min_heartbeat_interval_ms, broker.max_heartbeat_interval_ms);
    config.session_timeout_ms =
        group_setting(image, id_, "streams.session.timeout.ms", broker.session_timeout_ms,
                      broker.min_session_timeout_ms, broker.max_session_timeout_ms);
    config.initial_delay_ms = group_setting(image, id_, "streams.initial.rebalance.delay.ms",
                                            broker.initial_rebalance_delay_ms, 0, INT32_MAX);
    config.standby_count = group_setting(image, id_, "streams.num.standby.replicas",
                                         broker.standby_count, 0, broker.max_standby_count);
    const auto& own = image.config(metadata::ResourceType::group, id_);
    const auto tags = own.find("streams.rack.aware.assignment.tags");
    config.rack_tags = tags == own.end() ? broker.rack_tags : comma_separated(tags->second);
    return config;
}

Result<StreamsReply> StreamsGroup::heartbeat(const Request& request, int version,
                                             const Caller& caller,
                                             const metadata::ClusterImage& image, Moment moment,
                                             Effects* effects) {
    std::optional<Tasks> owned;
    if (request.active_tasks)
        owned =
            tasks_from_wire(*request.active_tasks, *request.standby_tasks, *request.warmup_tasks);
    PABAL_TRY(check_member(request, owned));
    StreamsReply reply;
    auto& response = reply.response;
    response.member_id = request.member_id;
    if (request.member_epoch < 0) {
        leave(request, effects);
        response.member_epoch = request.member_epoch;
        response.status.emplace();
        return reply;
    }
    const bool joins = request.member_epoch == join_epoch;
    if (joins) PABAL_TRY(accept_topology(*request.topology, effects));
    // Only a damaged log has members without a topology. They bring it when they join again.
    if (!topology_) return unknown_member(request.member_id, id_);
    if (!layout_) layout_ = lay_out(*topology_, image);
    if (owned) PABAL_TRY(check_owned(*owned));

    const Config config = read_config(image);
    if (members_.empty())
        assign_from_ = moment.now + Duration::milliseconds(config.initial_delay_ms);
    Member* member = joins ? join(request, effects) : &must_find(members_, request.member_id);
    if (request.shutdown_application && !shutdown_requester_)
        shutdown_requester_ = request.member_id;
    refresh_epoch(update(member, request, caller, effects), config, effects);
    member->expires = moment.now + Duration::milliseconds(config.session_timeout_ms);
    if (epochs_.epoch > target_.assignment_epoch && moment.now >= assign_from_)
        compute_target(config, moment, effects);

    const Member::Progress before = member->current;
    reconcile(member, owned);
    const Member::Progress& current = member->current;
    if (current != before) {
        write_current(request.member_id, effects);
        // A member that revokes its tasks in time may confirm it with its next heartbeat.
        const Duration patience = Duration::milliseconds(member->metadata.rebalance_timeout_ms) +
                                  Duration::milliseconds(config.heartbeat_interval_ms);
        member->revoke_by =
            current.state == MemberState::unrevoked ? moment.now + patience : Instant::never();
    }
    const bool reassigned = current.assigned != before.assigned;
    if (reassigned && member->metadata.user_endpoint) ++endpoint_epoch_;

    response.member_epoch = current.epoch;
    response.heartbeat_interval_ms = config.heartbeat_interval_ms;
    response.task_offset_interval_ms = task_offset_interval_ms;
    response.acceptable_recovery_lag = acceptable_recovery_lag;
    response.status = statuses(*member, config, version, moment);
    // A member that missed a response reports an older epoch, or other tasks than it should have.
    const bool is_behind =
        request.member_epoch != before.epoch || (owned && *owned != current.assigned);
    if (joins || reassigned || is_behind) {
        tasks_to_wire(current.assigned, &response.active_tasks.emplace(),
                      &response.standby_tasks.emplace(), &response.warmup_tasks.emplace());
    }
    response.topology_description_required =
        version >= 1 && !description_ && member->metadata.topology_epoch == topology_->epoch;
    response.endpoint_information_epoch = endpoint_epoch_;
    const bool was_loaded = std::exchange(member->was_loaded, false);
    if (was_loaded || request.endpoint_information_epoch != endpoint_epoch_)
        response.partitions_by_user_endpoint = endpoints();
    reply.missing_topics = layout_->missing_topics;
    return reply;
}

StreamsGroup::Members::const_iterator StreamsGroup::find_instance(
    const std::string& instance) const {
    return std::ranges::find_if(
        members_, [&](const auto& each) { return each.second.metadata.instance_id == instance; });
}

Status StreamsGroup::check_member(const Request& request, const std::optional<Tasks>& owned) const {
    const std::string& id = request.member_id;
    const bool joins = request.member_epoch == join_epoch;
    if (request.instance_id) {
        const std::string& instance = *request.instance_id;
        const auto holder = find_instance(instance);
        if (holder == members_.end()) {
            if (!joins) return unknown_instance(instance);
        } else if (holder->first != id) {
            if (!joins) return fenced_instance(id, instance, holder->first);
            if (holder->second.current.epoch == leave_static_epoch) return Status();
            return unreleased_instance(id, instance, holder->first);
        }
    }
    const auto found = members_.find(id);
    if (found == members_.end()) {
        if (!joins) return unknown_member(id, id_);
        if (members_.size() >= settings_->max_size)
            return group_is_full("streams", settings_->max_size);
        return Status();
    }
    const Member::Progress& current = found->second.current;
    if (request.member_epoch <= join_epoch || request.member_epoch == current.epoch)
        return Status();
    // The member may have missed the last response, with the new epoch. It may go on if it owns no
    // tasks outside of its assignment.
    const auto is_assigned = [&](const auto& task) { return has_task(current.assigned, task); };
    if (request.member_epoch < current.epoch && request.member_epoch == current.previous_epoch &&
        owned && std::ranges::all_of(*owned, is_assigned))
        return Status();
    return fenced_epoch(request.member_epoch, current.epoch);
}

Status StreamsGroup::check_owned(const Tasks& owned) const {
    if (layout_->problem) return Status();
    for (const auto& [task, role] : owned) {
        const auto count = layout_->task_counts.find(task.subtopology);
        const std::int32_t index = task.partition.value();
        if (count == layout_->task_counts.end() || index < 0 || index >= count->second) {
            return Error{ErrorCode::invalid_request,
                         fmt::format("The topology has no task {}_{}.", task.subtopology, index)};
        }
    }
    return Status();
}

Status StreamsGroup::accept_topology(const Request::Topology& sent, Effects* effects) {
    Topology topology = topology_from_wire(sent);
    if (!topology_) {
        effects->records.push_back(to_record(StreamsTopology{id_, topology}));
        set_topology(std::move(topology));
    } else if (topology.epoch >= topology_->epoch && topology != *topology_) {
        return Error{ErrorCode::invalid_request,
                     "Group " + id_ +
                         " has another topology, which cannot be updated; use a new "
                         "application.id, or stop the application and delete the group."};
    }
    return Status();
}

void StreamsGroup::set_topology(Topology topology) {
    readers_.clear();
    for (const auto& subtopology : topology.subtopologies) {
        for (const std::string& topic : input_topics(subtopology))
            readers_.emplace(topic, subtopology.subtopology_id);
    }
    topology_ = std::move(topology);
    layout_.reset();
}

StreamsGroup::Member* StreamsGroup::join(const Request& request, Effects* effects) {
    const std::string& id = request.member_id;
    const auto holder = request.instance_id ? find_instance(*request.instance_id) : members_.end();
    if (holder != members_.end() && holder->first != id) {
        if (members_.contains(id)) remove_member(id, effects);
        write_removal(holder->first, effects);
        auto node = members_.extract(holder);
        node.key() = id;
        members_.insert(std::move(node));
        write_metadata(id, effects);
        write_target(id, effects);
    }
    Member* member = &members_[id];
    member->current.epoch = std::max(member->current.epoch, join_epoch);
    return member;
}

bool StreamsGroup::update(Member* member, const Request& request, const Caller& caller,
                          Effects* effects) {
    const auto take = [](const auto& reported, std::map<TaskId, Offset>* offsets) {
        if (!reported) return;
        offsets->clear();
        for (const auto& each : *reported)
            (*offsets)[{each.subtopology_id, each.partition}] = each.offset;
    };
    take(request.task_offsets, &member->offsets);
    take(request.task_end_offsets, &member->end_offsets);

    auto& metadata = member->metadata;
    const auto before = metadata;
    metadata.client_id = caller.client_id;
    metadata.client_host = caller.client_host;
    if (request.instance_id) metadata.instance_id = request.instance_id;
    if (request.rack_id) metadata.rack_id = request.rack_id;
    if (request.rebalance_timeout_ms != -1)
        metadata.rebalance_timeout_ms = request.rebalance_timeout_ms;
    if (request.process_id) metadata.process_id = *request.process_id;
    if (request.topology) {
        metadata.topology_epoch = request.topology->epoch;
        metadata.user_endpoint.reset();
    }
    if (request.user_endpoint)
        metadata.user_endpoint = {request.user_endpoint->host, request.user_endpoint->port};
    if (request.client_tags) {
        metadata.client_tags.clear();
        for (const auto& [key, value] : *request.client_tags)
            metadata.client_tags.push_back({key, value});
    }
    const bool is_new = member->expires == Instant::never();
    if (!is_new && metadata == before) return false;
    write_metadata(request.member_id, effects);
    if (metadata.user_endpoint != before.user_endpoint) ++endpoint_epoch_;
    const auto placement = [](const auto& of) {
        return std::tie(of.topology_epoch, of.process_id, of.rack_id, of.client_tags);
    };
    // A static member may restart with another client id or endpoint, and keep its tasks.
    return is_new || !metadata.instance_id || placement(metadata) != placement(before);
}

void StreamsGroup::leave(const Request& request, Effects* effects) {
    if (request.shutdown_application && !shutdown_requester_)
        shutdown_requester_ = request.member_id;
    if (request.member_epoch == leave_epoch) return remove_member(request.member_id, effects);
    // A static member keeps its tasks until its session ends.
    Member& member = must_find(members_, request.member_id);
    Member::Progress& current = member.current;
    current.epoch = leave_static_epoch;
    current.state = MemberState::stable;
    current.pending_revocation.clear();
    std::erase_if(current.assignment_epochs, [&](const auto& each) {
        return !has_task(current.assigned, {each.first, TaskRole::active});
    });
    member.revoke_by = Instant::never();
    write_current(request.member_id, effects);
}

void StreamsGroup::remove_member(const std::string& id, Effects* effects) {
    write_removal(id, effects);
    if (must_find(members_, id).metadata.user_endpoint) ++endpoint_epoch_;
    members_.erase(id);
    ++epochs_.epoch;
    write_epoch(effects);
    if (!members_.empty()) return;
    target_ = {epochs_.epoch, 0};
    write_target_epoch(effects);
    layout_.reset();
    shutdown_requester_.reset();
    description_.reset();
}

// --- epochs and targets

void StreamsGroup::refresh_epoch(bool changed, const Config& config, Effects* effects) {
    auto updated = epochs_;
    updated.metadata_hash = layout_->metadata_hash;
    updated.validated_topology_epoch = layout_->problem ? -1 : topology_->epoch;
    auto& settings = updated.last_assignment_configs.emplace();
    settings.push_back({"num.standby.replicas", std::to_string(config.standby_count)});
    if (!config.rack_tags.empty()) {
        settings.push_back(
            {"rack.aware.assignment.tags", fmt::format("{}", fmt::join(config.rack_tags, ","))});
    }
    if (!changed && updated == epochs_) return;
    epochs_ = std::move(updated);
    ++epochs_.epoch;
    write_epoch(effects);
}

void StreamsGroup::compute_target(const Config& config, Moment moment, Effects* effects) {
    TaskAssignorInput input;
    input.standby_count = config.standby_count;
    for (const auto& each : topology_->subtopologies) {
        if (layout_->problem) break;
        input.subtopologies.push_back({each.subtopology_id,
                                       must_find(layout_->task_counts, each.subtopology_id),
                                       !each.state_changelog_topics.empty()});
    }
    for (const auto& [id, member] : members_) {
        input.members.push_back({member.metadata.process_id, &member.target, &member.offsets, {}});
        for (const std::string& key : config.rack_tags) {
            const std::string* value = client_tag(member, key);
            input.members.back().location.push_back(value ? *value : std::string_view());
        }
    }
    std::vector<Tasks> targets = assign_sticky(input);
    std::size_t index = 0;
    for (auto& [id, member] : members_) {
        Tasks& target = targets[index++];
        if (target == member.target) continue;
        member.target = std::move(target);
        write_target(id, effects);
    }
    target_ = {epochs_.epoch, moment.wall.milliseconds};
    write_target_epoch(effects);
}

// --- reconciliation of members with their targets

// Invariant: one-owner-per-partition-per-generation.
bool StreamsGroup::must_wait(const Member& member, const TaskId& task, TaskRole role) const {
    for (const auto& [id, other] : members_) {
        if (&other == &member) continue;
        for (const Tasks* held : {&other.current.assigned, &other.current.pending_revocation}) {
            const auto found = held->find(task);
            if (found == held->end()) continue;
            if (role == TaskRole::active && found->second == TaskRole::active) return true;
            if (other.metadata.process_id == member.metadata.process_id) return true;
        }
    }
    return false;
}

void StreamsGroup::reconcile(Member* member, const std::optional<Tasks>& owned) const {
    Member::Progress& current = member->current;
    if (current.state == MemberState::stable && current.epoch == target_.assignment_epoch) return;
    if (may_own_any(owned, current.pending_revocation)) return;

    Member::Progress next;
    for (const auto& [task, role] : current.assigned) {
        const auto target = member->target.find(task);
        const bool stays = target != member->target.end();
        const bool is_promoted = stays && target->second == TaskRole::active;
        // A standby runs until it can become active. An active task becomes a standby at once.
        if (stays) next.assigned[task] = is_promoted ? role : target->second;
        if (!stays || (role == TaskRole::active && !is_promoted))
            next.pending_revocation[task] = role;
    }
    if (may_own_any(owned, next.pending_revocation)) {
        next.state = MemberState::unrevoked;
        next.epoch = current.epoch + (current.state == MemberState::unrevoked);
    } else {
        next.pending_revocation.clear();
        next.epoch = target_.assignment_epoch;
        for (const auto& task : member->target) {
            if (has_task(next.assigned, task)) continue;
            if (must_wait(*member, task.first, task.second)) {
                next.state = MemberState::unreleased;
            } else {
                next.assigned[task.first] = task.second;
            }
        }
    }
    next.previous_epoch = next.epoch == current.epoch ? current.previous_epoch : current.epoch;
    for (const Tasks* held : {&next.assigned, &next.pending_revocation}) {
        for (const auto& [task, role] : *held) {
            if (role != TaskRole::active) continue;
            const auto since = current.assignment_epochs.find(task);
            next.assignment_epochs[task] =
                since == current.assignment_epochs.end() ? next.epoch : since->second;
        }
    }
    current = std::move(next);
}

std::vector<StreamsStatus> StreamsGroup::statuses(const Member& member, const Config& config,
                                                  int version, Moment moment) const {
    std::vector<StreamsStatus> all;
    const auto add = [&](StatusCode code, std::string detail) {
        all.push_back(streams_status(code, std::move(detail)));
    };
    if (member.metadata.topology_epoch < topology_->epoch) {
        add(StatusCode::stale_topology,
            fmt::format("The member has topology epoch {}, but the group has {}.",
                        member.metadata.topology_epoch, topology_->epoch));
    }
    if (moment.now < assign_from_) {
        add(StatusCode::assignment_delayed,
            "The group waits for more members (streams.initial.rebalance.delay.ms).");
    }
    if (layout_->problem) all.push_back(*layout_->problem);
    if (shutdown_requester_) {
        add(StatusCode::shutdown_application,
            "Member " + *shutdown_requester_ + " failed, and asked the application to shut down.");
    }
    std::vector<std::string> missing;
    for (const std::string& key : config.rack_tags) {
        if (!client_tag(member, key)) missing.push_back("client.tag." + key);
    }
    // Clients of version 0 do not know this code.
    if (version >= 1 && !missing.empty()) {
        add(StatusCode::missing_client_tags,
            fmt::format("Standbys are placed by tags that the member lacks; set {}.",
                        fmt::join(missing, ", ")));
    }
    return all;
}

// --- offsets

ErrorCode StreamsGroup::check_fetch(const std::optional<std::string>& member,
                                    std::int32_t epoch) const {
    if (!member && epoch < 0) return ErrorCode::none;
    const auto found = members_.find(member.value_or(""));
    if (found == members_.end()) return ErrorCode::unknown_member_id;
    return found->second.current.epoch == epoch ? ErrorCode::none : ErrorCode::stale_member_epoch;
}

ErrorCode StreamsGroup::check_commit(const std::string& member, std::int32_t epoch, int version,
                                     bool* older_epoch) const {
    if (epoch < 0 && members_.empty()) return ErrorCode::none;
    const auto found = members_.find(member);
    if (found == members_.end()) return ErrorCode::unknown_member_id;
    if (version < first_commit_version_with_epochs) return ErrorCode::unsupported_version;
    *older_epoch = epoch < found->second.current.epoch;
    return epoch > found->second.current.epoch ? ErrorCode::stale_member_epoch : ErrorCode::none;
}

ErrorCode StreamsGroup::check_partition_commit(const std::string& member, std::int32_t epoch,
                                               const std::string& topic,
                                               PartitionIndex partition) const {
    const auto& epochs = must_find(members_, member).current.assignment_epochs;
    for (auto [reader, end] = readers_.equal_range(topic); reader != end; ++reader) {
        const auto since = epochs.find({reader->second, partition});
        if (since != epochs.end() && epoch >= since->second) return ErrorCode::none;
    }
    return ErrorCode::stale_member_epoch;
}

// --- time

Instant StreamsGroup::deadline() const {
    Instant earliest = Instant::never();
    for (const auto& [id, member] : members_) earliest = std::min(earliest, member.deadline());
    return earliest;
}

void StreamsGroup::elapsed(Moment moment, Effects* effects) {
    std::vector<std::string> overdue;
    for (const auto& [id, member] : members_) {
        if (member.deadline() <= moment.now) overdue.push_back(id);
    }
    for (const std::string& id : overdue) remove_member(id, effects);
}

}  // namespace pabal::group

#include "group/consumer/group.h"

#include <algorithm>
#include <tuple>

#include "base/mistake.h"
#include "base/probe.h"
#include "group/consumer/assignment_wire.h"
#include "group/consumer/assignor.h"
#include "group/consumer/member.h"
#include "group/consumer/metadata_hash.h"
#include "group/group_record.h"
#include "metadata/cluster_image.h"

namespace pabal::group {
namespace {

bool overlap(const Assignment& a, const Assignment& b) {
    bool found = false;
    for_each(a, [&](const TopicPartition& partition) { found |= contains(b, partition); });
    return found;
}

bool subset(const Assignment& part, const Assignment& whole) {
    bool all = true;
    for_each(part, [&](const TopicPartition& partition) { all &= contains(whole, partition); });
    return all;
}

}  // namespace

ConsumerGroup::ConsumerGroup(std::string id, const Settings* settings)
    : id_(std::move(id)),
      settings_(settings),
      heartbeat_interval_ms_(settings->consumer_heartbeat_interval_ms),
      session_timeout_ms_(settings->consumer_session_timeout_ms) {}

ConsumerGroup::~ConsumerGroup() = default;

std::string_view ConsumerGroup::state() const {
    if (members_.empty()) return "Empty";
    if (epoch_ > target_epoch_) return "Assigning";
    for (const auto& [id, member] : members_) {
        if (member->state != MemberState::stable || member->epoch != target_epoch_)
            return "Reconciling";
    }
    return "Stable";
}

bool ConsumerGroup::subscribes(const std::string& topic) const {
    for (const auto& [id, member] : members_) {
        if (std::binary_search(member->topic_names.begin(), member->topic_names.end(), topic))
            return true;
        const auto matched = matched_.find(member->pattern);
        if (matched != matched_.end() && matched->second.count(topic) > 0) return true;
    }
    return false;
}

// --- heartbeats

void ConsumerGroup::read_config(const metadata::ClusterImage& image) {
    heartbeat_interval_ms_ = group_setting(image, id_, "consumer.heartbeat.interval.ms",
                                           settings_->consumer_heartbeat_interval_ms,
                                           settings_->consumer_min_heartbeat_interval_ms,
                                           settings_->consumer_max_heartbeat_interval_ms);
    session_timeout_ms_ = group_setting(
        image, id_, "consumer.session.timeout.ms", settings_->consumer_session_timeout_ms,
        settings_->consumer_min_session_timeout_ms, settings_->consumer_max_session_timeout_ms);
}

Duration ConsumerGroup::heartbeat(const Request& request, const Caller& caller,
                                  const metadata::ClusterImage& image, Moment moment,
                                  Effects* effects) {
    read_config(image);
    if (request.member_epoch < 0) {
        const Status allowed = check_leave(request);
        if (allowed.ok()) {
            leave(must_find(members_, request.member_id).get(), request, caller, image, moment,
                  effects);
        } else {
            refuse(caller.call, allowed.error().code, allowed.error().message, effects);
        }
        return Duration();
    }
    const bool joins = request.member_epoch == join_epoch;
    const Status pattern_status = check_pattern(request);
    // A new member is rejected before anything in the group changes.
    if (joins && !pattern_status.ok()) {
        refuse(caller.call, pattern_status.error().code, pattern_status.error().message, effects);
        return Duration();
    }
    const std::size_t count_before = members_.size();
    auto found = find_or_join(request, effects);
    if (!found.ok() && request.member_epoch > 0 && SABOTAGED("fenced-member-is-served")) {
        wire::ConsumerGroupHeartbeatResponse response;
        response.member_epoch = request.member_epoch;
        effects->replies.push_back({caller.call, std::move(response)});
        return Duration();
    }
    if (!found.ok()) {
        refuse(caller.call, found.error().code, found.error().message, effects);
        return Duration();
    }
    Member* member = *found;
    if (!pattern_status.ok()) {
        refuse(caller.call, pattern_status.error().code, pattern_status.error().message, effects);
        return Duration();
    }
    const bool new_identity = settings_->access && (member->principal != caller.principal ||
                                                    member->client_host != caller.client_host);
    const Change changed = update(member, request, caller);
    // An earlier heartbeat that still waits needs no response: its connection is closed.
    member->delayed_heartbeat = 0;
    member->last_heartbeat = caller.received;
    begin_session(member, moment);
    if (changed != Change::none) write_metadata(*member, effects);
    const std::int32_t epoch_before = epoch_;
    const bool subscriptions_changed =
        std::exchange(was_adopted_in_rebalance_, false) || changed == Change::subscription ||
        members_.size() < count_before ||
        (new_identity && match_patterns(true, image, moment, effects));
    refresh(subscriptions_changed, image, moment, effects);

    std::optional<Assignment> owned;
    if (request.topic_partitions) owned = from_wire(*request.topic_partitions);
    const Assignment before = member->assigned;
    const bool moved = reconcile(member, owned, moment);
    if (moved) write_current(*member, effects);
    const bool full = request.rebalance_timeout_ms != -1 && request.topic_partitions &&
                      (request.subscribed_topic_names || request.subscribed_topic_regex);
    const bool with_assignment = joins || full || before != member->assigned;
    const bool has_changes = with_assignment || request.member_epoch != member->epoch;
    if (moved || epoch_ != epoch_before) answer_delayed_heartbeats(moment, effects);
    // A new member waits for its first partitions instead of getting an empty assignment.
    const bool waits_for_partitions =
        joins && member->state == MemberState::unreleased && member->assigned.empty();
    if (!has_changes || waits_for_partitions) {
        member->delayed_heartbeat = caller.call;
        return heartbeat_delay(heartbeat_interval_ms_);
    }
    effects->replies.push_back({caller.call, response_for(*member, with_assignment)});
    return Duration();
}

ConsumerGroup::Member* ConsumerGroup::add_member(const std::string& id) {
    auto member = std::make_unique<Member>();
    member->id = id;
    return members_.emplace(id, std::move(member)).first->second.get();
}

ConsumerGroup::Member* ConsumerGroup::find_instance(const std::string& instance,
                                                    const std::string& claimant) const {
    const auto holds = [&](const auto& each) { return each.second->instance_id == instance; };
    auto found = members_.find(claimant);
    if (found == members_.end() || !holds(*found)) found = std::ranges::find_if(members_, holds);
    return found == members_.end() ? nullptr : found->second.get();
}

ConsumerGroup::Member* ConsumerGroup::replace_static_member(const std::string& old_id,
                                                            const std::string& new_id,
                                                            Effects* effects) {
    if (has_member(new_id)) remove_member(new_id, effects);
    // The new member inherits the target assignment (KIP-345).
    Assignment target = targets_[old_id];
    Member* member = must_find(members_, old_id).get();
    auto node = members_.extract(old_id);
    refuse_heartbeat(member, ErrorCode::fenced_instance_id,
                     "The member was replaced by another member with the same instance id.",
                     effects);
    write_removal(old_id, effects);
    set_held(member, {}, {}, 0);
    member->id = new_id;
    node.key() = new_id;
    members_.insert(std::move(node));
    targets_.erase(old_id);
    member->epoch = join_epoch;
    member->previous_epoch = join_epoch;
    member->state = MemberState::stable;
    write_metadata(*member, effects);
    write_target(new_id, target, effects);
    targets_[new_id] = std::move(target);
    return member;
}

Result<ConsumerGroup::Member*> ConsumerGroup::find_or_join(const Request& request,
                                                           Effects* effects) {
    const auto found = members_.find(request.member_id);
    const bool joins = request.member_epoch == join_epoch;
    if (request.instance_id) {
        const Member* holder = find_instance(*request.instance_id, request.member_id);
        if (!joins && !holder) return unknown_instance(*request.instance_id);
        if (holder && holder->id != request.member_id) {
            if (!joins) return fenced_instance(request.member_id, *request.instance_id, holder->id);
            // Classic members do not announce a restart with leave_static_epoch.
            if (holder->epoch != leave_static_epoch && !holder->classic)
                return unreleased_instance(request.member_id, *request.instance_id, holder->id);
            const std::string old_id = holder->id;
            return replace_static_member(old_id, request.member_id, effects);
        }
    }
    if (found == members_.end()) {
        if (!joins) return unknown_member(request.member_id, id_);
        if (members_.size() >= settings_->consumer_max_size)
            return group_is_full("consumer", settings_->consumer_max_size);
        return add_member(request.member_id);
    }
    Member* member = found->second.get();
    if (joins) {
        // A member that joins again owns no partitions.
        set_held(member, {}, {}, 0);
        member->state = MemberState::stable;
        member->epoch = join_epoch;
        member->revoke_by = Instant::never();
        return member;
    }
    if (check_heartbeat_epoch(*member, request) != ErrorCode::none)
        return fenced_epoch(request.member_epoch, member->epoch);
    return member;
}

ErrorCode ConsumerGroup::check_heartbeat_epoch(const Member& member, const Request& request) const {
    if (request.member_epoch == member.epoch) return ErrorCode::none;
    if (request.member_epoch > member.epoch) return ErrorCode::fenced_member_epoch;
    // The member may have missed the last response, with the new epoch. It may go on if it owns no
    // partitions outside of its assignment.
    const bool missed_response = request.member_epoch == member.previous_epoch &&
                                 request.topic_partitions &&
                                 subset(from_wire(*request.topic_partitions), member.assigned);
    return missed_response ? ErrorCode::none : ErrorCode::fenced_member_epoch;
}

ConsumerGroup::Change ConsumerGroup::update(Member* member, const Request& request,
                                            const Caller& caller) {
    Member updated = *member;
    if (request.instance_id) updated.instance_id = request.instance_id;
    if (request.rack_id) updated.rack_id = request.rack_id;
    if (request.rebalance_timeout_ms != -1)
        updated.rebalance_timeout_ms = request.rebalance_timeout_ms;
    if (request.subscribed_topic_names) {
        updated.topic_names = *request.subscribed_topic_names;
        auto& names = updated.topic_names;
        std::sort(names.begin(), names.end());
        names.erase(std::unique(names.begin(), names.end()), names.end());
    }
    if (request.subscribed_topic_regex) updated.pattern = *request.subscribed_topic_regex;
    if (request.server_assignor) updated.server_assignor = request.server_assignor;
    updated.client_id = caller.client_id;
    updated.client_host = caller.client_host;
    updated.principal = caller.principal;
    updated.classic.reset();
    updated.join_by = Instant::never();
    updated.sync_by = Instant::never();
    return replace(member, std::move(updated));
}

ConsumerGroup::Change ConsumerGroup::replace(Member* member, Member updated) {
    const auto subscription = [](const Member& m) {
        return std::tie(m.topic_names, m.pattern, m.server_assignor);
    };
    const auto details = [](const Member& m) {
        return std::tie(m.instance_id, m.rack_id, m.client_id, m.client_host,
                        m.rebalance_timeout_ms, m.classic);
    };
    const bool is_new = targets_.count(member->id) == 0;
    const bool subscribed = is_new || subscription(updated) != subscription(*member);
    const bool changed = subscribed || details(updated) != details(*member);
    *member = std::move(updated);
    if (subscribed) return Change::subscription;
    return changed ? Change::details : Change::none;
}

void ConsumerGroup::begin_session(Member* member, Moment moment) const {
    const std::int32_t timeout_ms =
        member->classic ? member->classic->session_timeout_ms : session_timeout_ms_;
    member->expires = moment.now + Duration::milliseconds(timeout_ms);
}

void ConsumerGroup::leave(Member* member, const Request& request, const Caller& caller,
                          const metadata::ClusterImage& image, Moment moment, Effects* effects) {
    wire::ConsumerGroupHeartbeatResponse response;
    response.member_id = request.member_id;
    response.member_epoch = request.member_epoch;
    if (request.member_epoch == leave_static_epoch) {
        // A static member keeps its partitions until its session ends.
        set_held(member, member->assigned, {}, member->epoch);
        member->previous_epoch = member->epoch;
        member->epoch = leave_static_epoch;
        member->state = MemberState::stable;
        member->revoke_by = Instant::never();
        write_current(*member, effects);
        effects->replies.push_back({caller.call, std::move(response)});
        return;
    }
    effects->replies.push_back({caller.call, std::move(response)});
    remove_members({member->id}, image, moment, effects);
}

void ConsumerGroup::remove_members(const std::set<std::string>& ids,
                                   const metadata::ClusterImage& image, Moment moment,
                                   Effects* effects) {
    if (ids.empty()) return;
    for (const std::string& id : ids) remove_member(id, effects);
    refresh(true, image, moment, effects);
    answer_delayed_heartbeats(moment, effects);
}

wire::ConsumerGroupHeartbeatResponse ConsumerGroup::end_heartbeat_delay(const Request& request,
                                                                        CallId call) {
    const auto member = members_.find(request.member_id);
    if (member == members_.end()) return {};
    // Later changes are reported in the response to the next heartbeat. If a response to this one
    // already exists, but its records are not committed yet, this response reports the change.
    const bool already_answered = member->second->delayed_heartbeat != call;
    if (!already_answered) member->second->delayed_heartbeat = 0;
    return response_for(*member->second, already_answered || request.member_epoch == join_epoch);
}

wire::ConsumerGroupHeartbeatResponse ConsumerGroup::response_for(const Member& member,
                                                                 bool with_assignment) const {
    wire::ConsumerGroupHeartbeatResponse response;
    response.member_id = member.id;
    response.member_epoch = member.epoch;
    response.heartbeat_interval_ms = heartbeat_interval_ms_;
    if (with_assignment) {
        response.assignment.emplace();
        response.assignment->topic_partitions =
            to_wire<wire::ConsumerGroupHeartbeatResponseTopicPartitions>(member.assigned);
    }
    return response;
}

void ConsumerGroup::refuse(CallId call, ErrorCode error, std::string message, Effects* effects) {
    wire::ConsumerGroupHeartbeatResponse response;
    response.error_code = error;
    response.error_message = std::move(message);
    effects->replies.push_back({call, std::move(response)});
}

void ConsumerGroup::refuse_heartbeat(Member* member, ErrorCode error, std::string message,
                                     Effects* effects) {
    if (member->delayed_heartbeat == 0) return;
    if (member->classic) {
        wire::HeartbeatResponse response;
        response.error_code = error;
        effects->replies.push_back({member->delayed_heartbeat, std::move(response)});
    } else {
        refuse(member->delayed_heartbeat, error, std::move(message), effects);
    }
    member->delayed_heartbeat = 0;
}

ErrorCode ConsumerGroup::find_member(const std::string& id,
                                     const std::optional<std::string>& instance,
                                     Member** member) const {
    if (instance) {
        const Member* holder = find_instance(*instance, id);
        if (!holder) return ErrorCode::unknown_member_id;
        if (holder->id != id) return ErrorCode::fenced_instance_id;
    }
    const auto found = members_.find(id);
    if (found == members_.end()) return ErrorCode::unknown_member_id;
    *member = found->second.get();
    return ErrorCode::none;
}

Status ConsumerGroup::check_leave(const Request& request) const {
    Member* member = nullptr;
    const ErrorCode error = find_member(request.member_id, request.instance_id, &member);
    if (error == ErrorCode::none) return Status();
    if (error == ErrorCode::fenced_instance_id) {
        return fenced_instance(request.member_id, *request.instance_id,
                               find_instance(*request.instance_id, request.member_id)->id);
    }
    if (request.instance_id) return unknown_instance(*request.instance_id);
    return unknown_member(request.member_id, id_);
}

ErrorCode ConsumerGroup::check_epoch(const Member& member, std::int32_t epoch) {
    if (member.epoch == epoch) return ErrorCode::none;
    return member.classic ? ErrorCode::illegal_generation : ErrorCode::stale_member_epoch;
}

ErrorCode ConsumerGroup::check_fetch(const std::optional<std::string>& member,
                                     std::int32_t epoch) const {
    if (!member && epoch < 0) return ErrorCode::none;
    const auto found = members_.find(member.value_or(""));
    return found == members_.end() ? ErrorCode::unknown_member_id
                                   : check_epoch(*found->second, epoch);
}

ErrorCode ConsumerGroup::check_commit(const std::string& member, std::int32_t epoch, int version,
                                      bool* older_epoch) const {
    if (epoch < 0 && members_.empty()) return ErrorCode::none;
    const auto found = members_.find(member);
    if (found == members_.end()) return ErrorCode::unknown_member_id;
    if (!found->second->classic && version < first_commit_version_with_epochs)
        return ErrorCode::unsupported_version;
    *older_epoch = epoch >= 0 && epoch < found->second->epoch;
    return *older_epoch ? ErrorCode::none : check_epoch(*found->second, epoch);
}

ErrorCode ConsumerGroup::check_partition_commit(const std::string& id, std::int32_t epoch,
                                                const TopicPartition& partition) const {
    const Member& member = *must_find(members_, id);
    const auto held = member.assignment_epochs.find(partition);
    if (held != member.assignment_epochs.end() && epoch >= held->second) return ErrorCode::none;
    return member.classic ? ErrorCode::illegal_generation : ErrorCode::stale_member_epoch;
}

void ConsumerGroup::remove_member(const std::string& id, Effects* effects) {
    Member* member = must_find(members_, id).get();
    refuse_heartbeat(member, ErrorCode::unknown_member_id, "The member has left the group.",
                     effects);
    set_held(member, {}, {}, 0);
    write_removal(id, effects);
    targets_.erase(id);
    members_.erase(id);
}

// --- epochs and targets

void ConsumerGroup::metadata_changed(const metadata::ClusterImage& image, Moment moment,
                                     Effects* effects) {
    const bool rematched = match_patterns(true, image, moment, effects);
    if (members_.empty()) return;
    if (!rematched && metadata_hash(subscriptions(image).all, image) == metadata_hash_) return;
    refresh(true, image, moment, effects);
    answer_delayed_heartbeats(moment, effects);
}

void ConsumerGroup::rebalance(const metadata::ClusterImage& image, Moment moment,
                              Effects* effects) {
    for (auto& [id, member] : members_) member->must_revoke_all = true;
    refresh(true, image, moment, effects);
    answer_delayed_heartbeats(moment, effects);
}

ConsumerGroup::Subscriptions ConsumerGroup::subscriptions(
    const metadata::ClusterImage& image) const {
    Subscriptions subscriptions;
    for (const auto& [id, member] : members_) {
        const auto [entry, inserted] =
            subscriptions.topics.try_emplace({&member->topic_names, &member->pattern});
        subscriptions.of_member.push_back(&entry->second);
        if (!inserted) continue;
        const auto take = [&](const std::string& name) {
            if (auto topic = image.topic(name)) {
                entry->second.insert(topic->id);
                subscriptions.all.insert(topic->id);
            }
        };
        for (const std::string& name : member->topic_names) take(name);
        const auto matched = matched_.find(member->pattern);
        if (matched == matched_.end()) continue;
        for (const std::string& name : matched->second) take(name);
    }
    return subscriptions;
}

void ConsumerGroup::refresh(bool changed, const metadata::ClusterImage& image, Moment moment,
                            Effects* effects) {
    if (changed) {
        match_patterns(settings_->access.has_value(), image, moment, effects);
        ++epoch_;
        metadata_hash_ = metadata_hash(subscriptions(image).all, image);
        wire::ConsumerGroupMetadataValue value;
        value.epoch = epoch_;
        value.metadata_hash = metadata_hash_;
        effects->records.push_back(to_record(ConsumerEpoch{id_, value}));
    }
    if (epoch_ > target_epoch_) compute_target(image, moment, effects);
}

std::string ConsumerGroup::assignor() const {
    std::map<std::string, int> votes;
    for (const auto& [id, member] : members_) {
        if (member->server_assignor) ++votes[*member->server_assignor];
    }
    std::string best = settings_->consumer_assignors.front();
    int most = 0;
    for (const std::string& name : settings_->consumer_assignors) {
        const auto found = votes.find(name);
        if (found == votes.end() || found->second <= most) continue;
        best = name;
        most = found->second;
    }
    return best;
}

void ConsumerGroup::compute_target(const metadata::ClusterImage& image, Moment moment,
                                   Effects* effects) {
    const Subscriptions subscribed = subscriptions(image);
    AssignorInput input;
    input.members.reserve(members_.size());
    for (const auto& [id, member] : members_) {
        const auto target = targets_.find(id);
        input.members.push_back({member->instance_id ? *member->instance_id : id,
                                 subscribed.of_member[input.members.size()],
                                 target == targets_.end() ? nullptr : &target->second});
    }
    for (const TopicId& topic : subscribed.all) {
        input.partition_counts.emplace(
            topic, static_cast<std::int32_t>(must_exist(image.topic(topic))->partitions.size()));
    }
    Targets targets = assignor() == "range" ? assign_range(input) : assign_uniform(input);
    std::size_t index = 0;
    for (const auto& [id, member] : members_) {
        Assignment& target = targets[index++];
        const auto [before, inserted] = targets_.try_emplace(id);
        if (!inserted && before->second == target) continue;
        write_target(id, target, effects);
        before->second = std::move(target);
    }
    target_epoch_ = epoch_;
    target_timestamp_ = moment.wall.milliseconds;
    wire::ConsumerGroupTargetAssignmentMetadataValue value;
    value.assignment_epoch = target_epoch_;
    value.assignment_timestamp = target_timestamp_;
    effects->records.push_back(to_record(ConsumerTargetEpoch{id_, value}));
}

// --- reconciliation of members with their targets

bool ConsumerGroup::held_by_other(const TopicPartition& partition, const Member& member) const {
    if (SABOTAGED("partition-is-assigned-twice")) return false;
    const auto holder = holders_.find(partition);
    return holder != holders_.end() && holder->second != member.id;
}

void ConsumerGroup::set_held(Member* member, Assignment assigned, Assignment pending_revocation,
                             std::int32_t epoch) {
    std::map<TopicPartition, std::int32_t> assignment_epochs;
    const auto hold = [&](const TopicPartition& partition) {
        const auto before = member->assignment_epochs.find(partition);
        assignment_epochs[partition] =
            before == member->assignment_epochs.end() ? epoch : before->second;
        holders_[partition] = member->id;
    };
    const auto drop = [&](const TopicPartition& partition) {
        if (assignment_epochs.count(partition) > 0) return;
        const auto holder = holders_.find(partition);
        if (holder != holders_.end() && holder->second == member->id) holders_.erase(holder);
    };
    for_each(assigned, hold);
    for_each(pending_revocation, hold);
    for (const auto& [partition, since_epoch] : member->assignment_epochs) drop(partition);
    member->assignment_epochs = std::move(assignment_epochs);
    member->assigned = std::move(assigned);
    member->pending_revocation = std::move(pending_revocation);
}

bool ConsumerGroup::reconcile(Member* member, const std::optional<Assignment>& owned,
                              Moment moment) {
    if (member->epoch == leave_static_epoch) return false;
    const MemberState state_before = member->state;
    const std::int32_t epoch_before = member->epoch;
    bool moved = false;
    switch (member->state) {
        case MemberState::stable:
            if (member->epoch != target_epoch_) moved = advance(member, member->epoch, owned);
            break;
        case MemberState::unrevoked:
            // A heartbeat without the revoked partitions confirms the revocation.
            if (owned && !overlap(*owned, member->pending_revocation))
                moved = advance(member, member->epoch + 1, owned);
            break;
        case MemberState::unreleased: moved = advance(member, member->epoch, owned); break;
    }
    if (member->state != MemberState::unrevoked) {
        member->revoke_by = Instant::never();
    } else if (state_before != MemberState::unrevoked || epoch_before != member->epoch) {
        member->revoke_by = revocation_deadline(*member, moment);
    }
    return moved;
}

Instant ConsumerGroup::revocation_deadline(const Member& member, Moment moment) const {
    return moment.now + Duration::milliseconds(member.rebalance_timeout_ms) +
           Duration::milliseconds(heartbeat_interval_ms_);
}

bool ConsumerGroup::advance(Member* member, std::int32_t epoch,
                            const std::optional<Assignment>& owned) {
    const auto before = std::make_tuple(member->epoch, member->state);
    const Assignment assigned_before = member->assigned;
    const Assignment pending_before = member->pending_revocation;
    const auto found = targets_.find(member->id);
    static const Assignment nothing;
    const Assignment& target = found == targets_.end() ? nothing : found->second;
    Assignment kept;
    Assignment revoked;
    const bool revokes_all = std::exchange(member->must_revoke_all, false);
    for_each(member->assigned, [&](const TopicPartition& partition) {
        add(contains(target, partition) && !revokes_all ? &kept : &revoked, partition);
    });
    const std::int32_t old_epoch = member->epoch;
    if (!revoked.empty() && (!owned || overlap(*owned, revoked))) {
        set_held(member, std::move(kept), std::move(revoked), epoch);
        member->state = MemberState::unrevoked;
        member->epoch = epoch;
    } else {
        bool unreleased = false;
        for_each(target, [&](const TopicPartition& partition) {
            if (held_by_other(partition, *member)) {
                unreleased = true;
            } else {
                add(&kept, partition);
            }
        });
        set_held(member, std::move(kept), {}, target_epoch_);
        member->state = unreleased ? MemberState::unreleased : MemberState::stable;
        member->epoch = target_epoch_;
    }
    if (member->epoch != old_epoch) member->previous_epoch = old_epoch;
    return before != std::make_tuple(member->epoch, member->state) ||
           assigned_before != member->assigned || pending_before != member->pending_revocation;
}

void ConsumerGroup::answer_delayed_heartbeats(Moment moment, Effects* effects) {
    for (auto& [id, member] : members_) {
        if (member->delayed_heartbeat == 0) continue;
        if (member->classic) {
            if (!must_rejoin(*member)) continue;
            await_rejoin(member.get(), moment);
            refuse_heartbeat(member.get(), ErrorCode::rebalance_in_progress, "", effects);
            continue;
        }
        const Assignment before = member->assigned;
        if (!reconcile(member.get(), std::nullopt, moment)) continue;
        write_current(*member, effects);
        effects->replies.push_back(
            {member->delayed_heartbeat, response_for(*member, before != member->assigned)});
        member->delayed_heartbeat = 0;
    }
}

// --- time

Instant ConsumerGroup::deadline() const {
    Instant earliest = Instant::never();
    for (const auto& [id, member] : members_) earliest = std::min(earliest, member->deadline());
    return earliest;
}

std::set<std::string> ConsumerGroup::overdue(Moment moment) const {
    std::set<std::string> overdue_members;
    for (const auto& [id, member] : members_) {
        if (member->deadline() <= moment.now) overdue_members.insert(id);
    }
    return overdue_members;
}

void ConsumerGroup::elapsed(const metadata::ClusterImage& image, Moment moment, Effects* effects) {
    remove_members(overdue(moment), image, moment, effects);
}

std::optional<Duration> ConsumerGroup::time_to_reconnect(
    const LastHeartbeat& last, const metadata::ClusterImage& image) const {
    const auto found = members_.find(last.member_id);
    if (settings_->consumer_reconnect_timeout == Duration() || found == members_.end())
        return std::nullopt;
    const Member& member = *found->second;
    if (member.last_heartbeat != last.received || member.instance_id ||
        image.config(metadata::ResourceType::group, id_).count("consumer.session.timeout.ms") > 0)
        return std::nullopt;
    return last.time_to_reconnect(heartbeat_interval_ms_, settings_->consumer_reconnect_timeout);
}

void ConsumerGroup::end_session(const std::string& member, Moment moment) {
    must_find(members_, member)->expires = moment.now;
}

void ConsumerGroup::abandon(ErrorCode error, Effects* effects,
                            const std::set<std::string>& leaving) {
    for (auto& [id, member] : members_) {
        const bool leaves = leaving.count(id) > 0;
        refuse_heartbeat(member.get(), leaves ? ErrorCode::unknown_member_id : error,
                         leaves ? "The member has left the group." : "", effects);
    }
}

wire::ConsumerGroupDescribeResponse::DescribedGroup ConsumerGroup::describe(
    const metadata::ClusterImage& image) const {
    using Response = wire::ConsumerGroupDescribeResponse;
    const auto to_response = [&](const Assignment& assignment) {
        Response::Assignment made;
        for (const auto& [id, partitions] : assignment) {
            auto topic = image.topic(id);
            if (!topic) continue;
            auto& each = made.topic_partitions.emplace_back();
            each.topic_id = id;
            each.topic_name = topic->name;
            each.partitions.assign(partitions.begin(), partitions.end());
        }
        return made;
    };
    Response::DescribedGroup group;
    group.group_id = id_;
    group.group_state = state();
    group.group_epoch = epoch_;
    group.assignment_epoch = target_epoch_;
    group.assignor_name = assignor();
    for (const auto& [id, member] : members_) {
        auto& each = group.members.emplace_back();
        each.member_id = id;
        each.instance_id = member->instance_id;
        each.rack_id = member->rack_id;
        each.member_epoch = member->epoch;
        each.client_id = member->client_id;
        each.client_host = member->client_host;
        each.subscribed_topic_names = member->topic_names;
        if (!member->pattern.empty()) each.subscribed_topic_regex = member->pattern;
        Assignment owned = member->assigned;
        for (const auto& [topic, partitions] : member->pending_revocation)
            owned[topic].insert(partitions.begin(), partitions.end());
        each.assignment = to_response(owned);
        const auto target = targets_.find(id);
        if (target != targets_.end()) each.target_assignment = to_response(target->second);
        each.member_type = member->classic ? 0 : 1;
    }
    return group;
}

}  // namespace pabal::group

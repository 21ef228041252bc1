// Sequences of requests to groups of all four kinds, between time-outs, changes of topics and moves
// of the coordinator. Each request is answered once, the log restores the live state, and no
// partition or instance id has two owners.
#include <algorithm>
#include <set>

#include "group/shard.h"
#include "tests/core/fuzz/sequence.h"
#include "wire/records/group_metadata_key.h"

namespace pabal::fuzz {
namespace {

using group::Shard;

// A record of __consumer_offsets, or the end of a transaction.
struct LogEntry {
    record::KeyValue record;
    ProducerId producer = no_producer_id;
    std::optional<bool> commits{};

    bool operator==(const LogEntry&) const = default;
};

// A classic group writes its members only at the end of a rebalance.
std::vector<LogEntry> stored_state(const Shard& shard, const std::string& id, bool is_rebalancing) {
    std::vector<LogEntry> state;
    if (!shard.summary(id)) return state;
    shard.snapshot(id, [&](record::KeyValue record, ProducerId producer) {
        const auto type = load_big_endian<std::int16_t>(record.key.data());
        if (is_rebalancing && type == wire::GroupMetadataKey::api_key) record.value.reset();
        state.push_back({std::move(record), producer});
    });
    return state;
}

void check_owners(const Shard& shard, const std::string& id) {
    std::set<std::string> instances;
    const auto claim = [&](const std::optional<std::string>& instance) {
        ASSERT(!instance || instances.insert(*instance).second, "an instance id has one member");
    };
    std::set<std::pair<std::string, PartitionIndex>> owned;
    const auto own = [&](const std::string& name, const std::vector<PartitionIndex>& partitions) {
        for (const PartitionIndex partition : partitions)
            ASSERT(owned.emplace(name, partition).second, "one-owner-per-partition-per-generation");
    };
    for (const auto& member : shard.describe(id).members) claim(member.group_instance_id);
    for (const auto& member : shard.describe_consumer(id).members) {
        claim(member.instance_id);
        for (const auto& topic : member.assignment.topic_partitions)
            own(topic.topic_name, topic.partitions);
    }
    const auto streams = shard.describe_streams(id, true);
    if (!streams.ok()) return;
    for (const auto& member : streams->members) {
        claim(member.instance_id);
        for (const auto& tasks : member.assignment.active_tasks)
            own(tasks.subtopology_id, tasks.partitions);
    }
}

class Groups {
public:
    explicit Groups(Sequence* sequence) : sequence_(*sequence), random_(sequence->random) {
        if (random_.chance(1, 6)) settings_.max_size = 2;
        if (random_.chance(1, 6))
            settings_.consumer_max_size = settings_.streams.max_size = settings_.share.max_size = 2;
        if (random_.chance(1, 6)) settings_.initial_rebalance_delay = Duration::milliseconds(50);
        settings_.may_downgrade = random_.chance(5, 6);
        settings_.streams.standby_count = sequence_.any_id();
        settings_.offsets_retention = Duration::seconds(30);
        settings_.consumer_reconnect_timeout = settings_.share.reconnect_timeout =
            Duration::seconds(1);
        topics_.grow("odd-0");
        topics_.grow("odd-1");
        sequence_.learn_topic_ids(*topics_.image);
        move_coordinator();

        // The first heartbeat of KIP-848 ends a classic group, which takes many steps to form.
        const int classic_weight = random_.chance(1, 3) ? 200 : 8;
        sequence_.add(classic_weight, [this] { random_.chance(1, 2) ? join() : sync(); });
        sequence_.add(classic_weight / 8, [this] { heartbeat(); });
        sequence_.add(1, [this] { leave(); });
        sequence_.add(12, [this] { consumer_heartbeat(); });
        sequence_.add(8, [this] { streams_heartbeat(); });
        sequence_.add(3, [this] { share_heartbeat(); });
        sequence_.add(2, [this] { change_share_state(); });
        sequence_.add(4, [this] { use_offsets(); });
        sequence_.add(1, [this] { administer(); });
        sequence_.add(2, [this] { pass(sequence_.any_pause()); });
        sequence_.add(1, [this] { random_.chance(1, 2) ? change_topic() : move_coordinator(); });
    }

    void settle() {
        write(no_producer_id);
        for (group::Reply& reply : std::exchange(effects_, {}).replies) {
            const auto call = calls_.extract(reply.call);
            ASSERT(call || timed_out_.erase(reply.call) == 1, "a request is answered only once");
            if (!call) continue;
            // As its handler does for old versions.
            if (auto* joined = std::get_if<wire::JoinGroupResponse>(&reply.response))
                joined->protocol_name = joined->protocol_name.value_or("");
            std::visit(
                [&](const auto& response) { sequence_.answer(call.mapped().request, response); },
                reply.response);
        }
        compare_with(*follower_);
        for (const std::string& id : live_->ids()) check_owners(*live_, id);
    }

    // Without further requests all members expire, and leave nothing behind that blocks a new one.
    void finish() {
        compare_with(*load_compacted());
        for (int round = 0; round < 8; ++round) {
            pass(Duration::milliseconds(INT32_MAX));
            settle();
        }
        ASSERT(calls_.empty(), "every-request-is-answered");
        const auto topic = topics_.image->topic("odd-0");
        for (const std::string& id : live_->ids()) {
            ASSERT(!live_->summary(id) || !live_->summary(id)->has_members, "members expire");
            if (!topic || live_->describe_consumer(id).error_code != ErrorCode::none) continue;
            wire::ConsumerGroupHeartbeatRequest request{id, "last", group::join_epoch, "i0"};
            request.subscribed_topic_names.emplace().push_back(topic->name);
            live_->consumer_heartbeat(request, {1}, moment_, &effects_);
            ASSERT(live_->describe_consumer(id).group_state == "Stable", "all partitions are free");
        }
    }

private:
    struct Call {
        sim::OddRequest request;
        std::function<void()> end_delay{};  // Set if the coordinator responds after a time.
    };

    group::Caller call() {
        calls_[++last_call_] = {sequence_.last};
        return {last_call_, "client", "/host", moment_.now};
    }
    std::string any_group() { return sim::Subject{sequence_.any_id()}.group_id(); }

    // --- requests; of the handlers' checks, only those are made on which the machine relies

    void join() {
        const auto request = sequence_.next<wire::JoinGroupRequest>();
        if (request.session_timeout_ms < settings_.min_session_timeout_ms) return;
        const int version = sequence_.last.version;
        live_->join(request, {call().call, "client", "/host", version >= 4, version >= 9}, moment_,
                    &effects_);
    }
    void sync() {
        const auto request = sequence_.next<wire::SyncGroupRequest>();
        live_->sync(request, call().call, moment_, &effects_);
    }
    void heartbeat() {
        const auto request = sequence_.next<wire::HeartbeatRequest>();
        if (live_->heartbeat(request, moment_) != ErrorCode::none) return;
        live_->delay_heartbeat(request, call().call);
        calls_[last_call_].end_delay = [this, id = last_call_] { timed_out_.insert(id); };
    }
    void leave() {
        auto request = sequence_.next<wire::LeaveGroupRequest>();
        if (request.members.empty()) request.members.push_back({request.member_id});
        ASSERT(live_->leave(request, moment_, &effects_).members.size() == request.members.size(),
               "every-request-is-answered");
    }
    template <class Request>
    void await_news(const Request& request, Duration delay) {
        last_heartbeat_ = {request.group_id, request.member_id, moment_.now};
        if (delay == Duration()) return;
        calls_[last_call_].end_delay = [this, request, id = last_call_] {
            sequence_.answer(calls_[id].request, live_->end_heartbeat_delay(request, id));
        };
    }
    void consumer_heartbeat() {
        const auto request = sequence_.next<wire::ConsumerGroupHeartbeatRequest>();
        if (!group::check_heartbeat_fields(request).ok() || request.member_id.empty()) return;
        await_news(request, live_->consumer_heartbeat(request, call(), moment_, &effects_));
    }
    void share_heartbeat() {
        const auto request = sequence_.next<wire::ShareGroupHeartbeatRequest>();
        if (!group::check_share_heartbeat(request).ok()) return;
        await_news(request, live_->share_heartbeat(request, call(), moment_, &effects_));
    }
    void streams_heartbeat() {
        auto request = sequence_.next<wire::StreamsGroupHeartbeatRequest>();
        if (!request.active_tasks) request.standby_tasks = request.warmup_tasks = std::nullopt;
        if (!group::check_streams_heartbeat(request).ok()) return;
        const auto reply =
            live_->streams_heartbeat(request, sequence_.last.version, {}, moment_, &effects_);
        if (reply.ok()) sequence_.answer(reply->response);
    }

    void change_share_state() {
        const auto action = random_.below(6);
        trace("share state, action " + std::to_string(action));
        const auto use = [&](group::ShareGroup* group, const metadata::ClusterImage& image,
                             group::Moment moment, group::Effects* effects) {
            group::Assignment partitions;
            if (const auto topic = image.topic("odd-0")) partitions[topic->id].emplace(0);
            if (action == 0) return group->begin_reset(partitions, image, moment, effects);
            if (action == 1) return group->begin_deletion(std::nullopt, effects);
            // The share coordinators respond later, to what may be out of date by then.
            group->chores_done(std::exchange(chores_, group->chores()), image, moment, effects);
            group->describe(image);
            return Status();
        };
        static_cast<void>(live_->use_share_group(sim::Subject{2}.group_id(), action == 0, use,
                                                 moment_, &effects_));
    }

    template <class Request>
    Request next_commit() {
        auto request = sequence_.next<Request>();
        for (auto& named : std::exchange(request.topics, {})) {
            const auto topic = named.name.empty() ? topics_.image->topic(named.topic_id)
                                                  : topics_.image->topic(named.name);
            if (topic) request.topics.push_back({topic->name, topic->id, named.partitions});
        }
        return request;
    }
    void use_offsets() {
        const ProducerId producer(sequence_.any_id());
        switch (random_.below(6)) {
            case 0: {
                auto request = next_commit<wire::TxnOffsetCommitRequest>();
                request.producer_id = producer;
                sequence_.answer(live_->commit_in_transaction(request, moment_, &effects_));
                return write(producer);
            }
            case 1:
                trace("a transaction ends");
                append({{}, producer, random_.chance(1, 2)});
                return replay(log_.back(), live_.get());
            case 2:
                for (const auto& asked : sequence_.next<wire::OffsetFetchRequest>().groups)
                    live_->fetch(asked, true);
                return;
            case 3:
                return sequence_.answer(live_->delete_offsets(
                    sequence_.next<wire::OffsetDeleteRequest>(), moment_, &effects_));
            default: {
                const auto request = next_commit<wire::OffsetCommitRequest>();
                return sequence_.answer(
                    live_->commit(request, sequence_.last.version, moment_, &effects_));
            }
        }
    }
    void administer() {
        const auto action = random_.below(5);
        const std::string id = any_group();
        trace("administration of " + id + ", action " + std::to_string(action));
        if (action == 0) live_->delete_group(id, &effects_);
        if (action == 1) live_->rebalance(id, moment_, &effects_);
        if (action == 2) live_->expire_offsets(moment_, &effects_);
        if (action == 3) live_->reconnect_timed_out(last_heartbeat_, moment_);
        if (action == 4) {
            static_cast<void>(live_->set_topology_description(
                sequence_.next<wire::StreamsGroupTopologyDescriptionUpdateRequest>()));
        }
    }

    // --- the world around the machine

    void end_delays() {
        std::erase_if(calls_, [](const auto& each) {
            if (each.second.end_delay) each.second.end_delay();
            return each.second.end_delay != nullptr;
        });
    }
    void pass(Duration time) {
        end_delays();
        moment_.now = moment_.now + time;
        moment_.wall.milliseconds += time.to_milliseconds();
        live_->elapsed(moment_, &effects_);
    }
    void change_topic() {
        const auto deleted = topics_.change(&sequence_);
        live_->learn(topics_.image, moment_, &effects_);
        if (deleted) live_->topic_deleted(deleted->name, deleted->id, &effects_);
    }
    void move_coordinator() {
        trace("the coordinator moves");
        auto next = load_compacted();
        if (live_) {
            compare_with(*next);
            live_->abandon(ErrorCode::not_coordinator, &effects_);
            settle();
            end_delays();
            ASSERT(calls_.empty(), "every-request-is-answered");
        }
        live_ = std::move(next);
        live_->learn(topics_.image, moment_, &effects_);
    }

    // --- the log

    void replay(const LogEntry& entry, Shard* shard) const {
        if (entry.commits) {
            shard->end_transaction(entry.producer, *entry.commits);
        } else {
            ASSERT(shard->replay(entry.record, moment_, entry.producer).ok(), "records are valid");
        }
    }
    void append(LogEntry entry) { replay(log_.emplace_back(std::move(entry)), follower_.get()); }
    void write(ProducerId producer) {
        for (record::KeyValue& record : std::exchange(effects_.records, {}))
            append({std::move(record), producer});
    }
    // The index of the first entry of an open transaction, where the log cleaner stops.
    std::size_t stable_end() const {
        std::size_t end = log_.size();
        std::set<ProducerId> ended{no_producer_id};
        for (std::size_t i = log_.size(); i-- > 0;) {
            if (log_[i].commits) ended.insert(log_[i].producer);
            if (!ended.contains(log_[i].producer)) end = i;
        }
        return end;
    }
    // Replays the log, of which a first part has only the newest record of each key.
    std::unique_ptr<Shard> load_compacted() {
        const std::size_t cleaned =
            std::min<std::size_t>(random_.below(log_.size() + 1), stable_end());
        std::map<std::string_view, std::size_t> newest;
        for (std::size_t i = 0; i < cleaned; ++i) {
            if (log_[i].producer == no_producer_id) newest[log_[i].record.key.text()] = i;
        }
        auto shard = std::make_unique<Shard>(&settings_, Prng(++load_count_));
        for (std::size_t i = 0; i < log_.size(); ++i) {
            if (log_[i].producer != no_producer_id || i >= newest[log_[i].record.key.text()])
                replay(log_[i], shard.get());
        }
        return shard;
    }
    void compare_with(const Shard& replayed) const {
        std::set<std::string> ids;
        for (const Shard* shard : {&std::as_const(*live_), &replayed}) {
            for (std::string& id : shard->ids()) ids.insert(std::move(id));
        }
        for (const std::string& id : ids) {
            const bool is_rebalancing = live_->describe(id).group_state.ends_with("Rebalance");
            const auto live = stored_state(*live_, id, is_rebalancing);
            const auto stored = stored_state(replayed, id, is_rebalancing);
            const auto differing = std::ranges::mismatch(live, stored).in1;
            if (differing != live.end())
                trace(id + " differs in a record of type " +
                      std::to_string(differing->record.key.data()[1]));
            ASSERT(live == stored, "live-state-equals-replayed");
        }
    }

    Sequence& sequence_;
    Prng& random_;
    group::Settings settings_;
    ChangingTopics topics_;
    group::Moment moment_{Instant(), WallTime{1'000'000}};
    std::unique_ptr<Shard> live_;
    std::unique_ptr<Shard> follower_ = std::make_unique<Shard>(&settings_, Prng(0));
    std::vector<LogEntry> log_;
    std::uint64_t load_count_ = 0;
    group::Effects effects_;
    std::map<group::CallId, Call> calls_;
    std::set<group::CallId> timed_out_;  // Classic heartbeats, which the machine may still answer.
    group::CallId last_call_ = 0;
    group::LastHeartbeat last_heartbeat_;
    group::ShareChores chores_;
};

}  // namespace
}  // namespace pabal::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return pabal::fuzz::run_sequence<pabal::fuzz::Groups>(data, size);
}

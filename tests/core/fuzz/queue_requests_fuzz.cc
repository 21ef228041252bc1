// Sequences of requests to the two machines of a queue: fetches and acknowledgements to the leader
// of a partition, and the five requests of the share coordinator, which stores the leader's state.
// The coordinator's log restores its live state, the stored state has finished the same records as
// the leader, and in the end a member can finish all records.
#include "runtime/shares/state_messages.h"
#include "share/deliveries.h"
#include "share/shard.h"
#include "tests/core/fuzz/sequence.h"
#include "wire/delete_share_group_state.h"
#include "wire/initialize_share_group_state.h"
#include "wire/read_share_group_state.h"
#include "wire/read_share_group_state_summary.h"
#include "wire/share_acknowledge.h"
#include "wire/share_fetch.h"
#include "wire/write_share_group_state.h"

namespace pabal::fuzz {
namespace {

using Kind = share::StateCall::Kind;

// The partition has batches of four offsets, and every fifth batch is aborted.
constexpr Offset log_end{60};
constexpr std::int64_t batch_size = 4;

std::vector<bool> finished_offsets(const share::StoredState& state) {
    std::vector<bool> finished;
    for (Offset offset(0); offset < log_end; ++offset) {
        finished.push_back(offset < state.start || std::ranges::any_of(
                                                       state.batches,
                                                       [&](const share::StateBatch& batch) {
                                                           return batch.first <= offset &&
                                                                  offset <= batch.last &&
                                                                  is_finished(batch.state);
                                                       }));
    }
    return finished;
}

class Queues {
public:
    explicit Queues(Sequence* sequence)
        : sequence_(*sequence), random_(sequence->random), live_(sequence->any_id() * 3) {
        rules_.lock_duration = Duration::seconds(1);
        rules_.delivery_limit = static_cast<std::int16_t>(random_.between(2, 5));
        rules_.window = static_cast<std::int32_t>(random_.between(1, 40));
        if (random_.chance(1, 2)) rules_.dead_letter_topic = "dead";
        topics_.grow("odd-0");
        sequence_.learn_topic_ids(*topics_.image);
        key_ = {sim::Subject{2}.group_id(), {topics_.image->topic("odd-0")->id, PartitionIndex(0)}};
        move_leader();

        sequence_.add(12, [this] { fetch(); });
        sequence_.add(12, [this] { acknowledge(sequence_.next<wire::ShareAcknowledgeRequest>()); });
        sequence_.add(3, [this] { pass(sequence_.any_pause()); });
        sequence_.add(3, [this] { disturb_leader(); });
        sequence_.add(2, [this] { call_coordinator(); });
    }

    void settle() {
        if (leader_->has_changes()) {
            share::StoredState changes = leader_->take_changes();
            changes.state_epoch = -1;
            changes.leader_epoch = no_leader_epoch;
            ASSERT(call(Kind::write, changes).outcome.ok(), "the leader's changes are valid");
        }
        ASSERT(finished_offsets(leader_->describe()) == finished_offsets(read().state),
               "live-state-equals-replayed");
        ASSERT(live_.groups() == follower_.groups(), "live-state-equals-replayed");
        for (const std::string& group : live_.groups())
            ASSERT(live_.snapshot(group) == follower_.snapshot(group),
                   "live-state-equals-replayed");
    }

    void finish() {
        pass(Duration::milliseconds(INT32_MAX));
        const std::int8_t accept[] = {static_cast<std::int8_t>(share::Verdict::accept)};
        for (int round = 0; leader_->start() < log_end; ++round) {
            ASSERT(round <= log_end.value(), "every-record-is-finished");
            settle();
            write_dead_letters();
            for (const share::Acquired& taken : acquire({.holder = 1, .room = 100})) {
                const share::Acknowledgement all{taken.offsets.first, taken.offsets.last, accept};
                ASSERT(leader_->acknowledge(1, {&all, 1}, now_).ok(), "a holder may acknowledge");
            }
        }
        settle();
    }

private:
    // --- the leader

    share::Holder holder() const { return sequence_.last.subject.seat + 1; }

    std::vector<share::Acquired> acquire(share::Claim claim) {
        const std::vector<bool> finished = finished_offsets(leader_->describe());
        while (const auto wanted = leader_->wanted(claim, log_end)) {
            ASSERT(wanted->first >= Offset(0), "the leader reads within the log");
            std::vector<share::LogBatch> batches;
            Offset next(wanted->first.value() / batch_size * batch_size);
            for (; next <= wanted->last; next += batch_size)
                batches.push_back({{next, next + (batch_size - 1)}, next.value() % 5 == 2});
            leader_->acquire(&claim, *wanted, batches, next, now_.instant);
        }
        for (const share::Acquired& taken : claim.acquired) {
            for (Offset offset = taken.offsets.first; offset <= taken.offsets.last; ++offset)
                ASSERT(!finished[offset.value()], "accepted-never-returns");
        }
        return claim.acquired;
    }
    void fetch() {
        const auto request = sequence_.next<wire::ShareFetchRequest>();
        acknowledge(request);
        const auto acquired = acquire(
            {holder(), request.max_records, request.share_acquire_mode == 1, request.is_extended});
        if (acquired.empty()) return;
        const auto [first, last] = acquired.front().offsets;
        sim::Facts& facts = sequence_.client.facts();
        facts.set("first_offset", sequence_.last.subject, std::to_string(first.value()));
        facts.set("last_offset", sequence_.last.subject, std::to_string(last.value()));
    }
    template <class Request>
    void acknowledge(const Request& request) {
        if (request.topics.empty() || request.topics[0].partitions.empty()) return;
        std::vector<share::Acknowledgement> all;
        for (const auto& sent : request.topics[0].partitions[0].acknowledgement_batches) {
            all.push_back({sent.first_offset, sent.last_offset, sent.acknowledge_types,
                           std::nullopt, sent.is_unstarted});
            if (sent.delay_ms >= 0) all.back().delay = Duration::milliseconds(sent.delay_ms);
        }
        if (all.empty() || !share::check_acknowledgements(all, true).ok()) return;
        const share::StoredState before = leader_->describe();
        const Status status = leader_->acknowledge(holder(), all, now_);
        trace(status.ok() ? "  acknowledged" : "  refused");
        ASSERT(status.ok() || leader_->describe() == before, "a refusal changes nothing");
    }
    void pass(Duration time) {
        now_.instant = now_.instant + time;
        now_.wall.milliseconds += time.to_milliseconds();
        leader_->elapsed(now_.instant);
    }
    void write_dead_letters() {
        while (const auto letters = leader_->dead_letters())
            leader_->dead_letters_written(letters->offsets);
    }
    void disturb_leader() {
        const auto action = random_.below(4);
        trace("the leader, action " + std::to_string(action));
        if (action == 0) leader_->release_all(sequence_.any_id() + 1);
        if (action == 1) leader_->log_starts_at(Offset(random_.between(0, 20)));
        if (action == 2) write_dead_letters();
        if (action == 3) move_leader();
    }
    void move_leader() {
        if (!read().outcome.ok()) call(Kind::initialize, {});
        if (read().state.start == share::no_start_offset)
            call(Kind::write, {-1, no_leader_epoch, Offset(0), 0});
        leader_.emplace(read().state, &rules_, &tally_, now_);
    }

    // --- the coordinator

    void handle(share::StateCall* call) {
        share::Shard::Records records;
        live_.handle(call, *topics_.image, now_.wall, &records);
        for (const record::KeyValue& record : records)
            ASSERT(follower_.replay(record).ok(), "records are valid");
    }
    share::StateCall call(Kind kind, share::StoredState state) {
        share::StateCall made{kind, key_, std::move(state)};
        handle(&made);
        return made;
    }
    share::StateCall read() { return call(Kind::read, {.leader_epoch = no_leader_epoch}); }

    template <class Request, class Response>
    void serve() {
        std::vector<share::StateCall> calls = runtime::calls_in(sequence_.next<Request>());
        for (share::StateCall& each : calls) handle(&each);
        sequence_.answer(runtime::response_to<Response>(calls));
        // A leader has to bear whatever state the coordinator has accepted.
        move_leader();
    }
    void call_coordinator() {
        using namespace wire;
        switch (random_.below(8)) {
            case 0:
                return serve<InitializeShareGroupStateRequest, InitializeShareGroupStateResponse>();
            case 1: return serve<ReadShareGroupStateRequest, ReadShareGroupStateResponse>();
            case 2: return serve<DeleteShareGroupStateRequest, DeleteShareGroupStateResponse>();
            case 3:
                return serve<ReadShareGroupStateSummaryRequest,
                             ReadShareGroupStateSummaryResponse>();
            default: return serve<WriteShareGroupStateRequest, WriteShareGroupStateResponse>();
        }
    }

    Sequence& sequence_;
    Prng& random_;
    ChangingTopics topics_;
    share::Now now_{Instant(), WallTime{1'000'000}};
    share::Rules rules_;
    share::Tally tally_;
    share::Key key_;
    std::optional<share::Deliveries> leader_;
    share::Shard live_;
    share::Shard follower_{0};
};

// Sessions belong to the broker, not to these machines.
constexpr sim::WordRule queue_rules[] = {
    {"*", "share_session_epoch", "1"},
    {"StateBatch", "last_offset", "2 5 30"},
};

}  // namespace
}  // namespace pabal::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return pabal::fuzz::run_sequence<pabal::fuzz::Queues>(data, size, pabal::fuzz::queue_rules);
}

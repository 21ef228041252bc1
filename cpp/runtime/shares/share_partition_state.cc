// How a SharePartition loads and stores its state, and has its dead letters written.
#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "runtime/shares/dead_letters.h"
#include "runtime/shares/share_partition.h"

namespace pabal::runtime {
namespace {

std::int64_t finished_offsets(const share::StoredState& state) {
    std::int64_t count = 0;
    for (const share::StateBatch& batch : share::merge(state.batches, {}, state.start))
        count += share::is_finished(batch.state) ? batch.last - batch.first + 1 : 0;
    return std::min<std::int64_t>(count, INT32_MAX);
}

}  // namespace

// Reads and writes take turns, so a read returns all that this object has written.
io::Task<void> SharePartition::keep_stored() {
    const auto self = shared_from_this();
    const BackgroundWork::Running running(&context_->background);
    // The changes of one turn share a write.
    io::Turn turn(context_->clock());
    co_await turn;
    while (is_current()) {
        const bool writes = deliveries_ && deliveries_->has_changes();
        if (!writes && !needs_read_) break;
        io::Task<Status> step = writes ? write() : read();
        const Status done = co_await step;
        if (!is_current()) break;
        if (!done.ok()) give_up(done.error());
        catch_up();
        advance();
        if (deliveries_ && deliveries_->dead_letters() &&
            !std::exchange(is_sending_dead_letters_, true))
            io::detach(send_dead_letters());
    }
    is_storing_ = false;
}

// Nothing is rolled back: a call is repeated until the coordinator takes or refuses it.
io::Task<void> SharePartition::call(share::StateCall* call) {
    constexpr Duration between_looks = Duration::seconds(1);
    constexpr int looks_before_warning = 5;
    for (int looks = 1; true; ++looks) {
        const Instant deadline = context_->clock().now() + between_looks;
        std::span<share::StateCall> one(call, 1);
        co_await states_->carry_out(one, deadline);
        if (!is_retriable(*call) || !is_current() || !context_->image().topic(key_.partition.topic))
            co_return;
        if (looks != looks_before_warning) continue;
        context_->log->warning("a share group waits for its share coordinator",
                               {{"group", key_.group},
                                {"topic", partition_->topic_name()},
                                {"reason", call->outcome.error().message}});
    }
}

io::Task<Status> SharePartition::write() {
    share::StateCall writing{share::StateCall::Kind::write, key_, deliveries_->take_changes()};
    writing.state.state_epoch = known_.state_epoch;
    writing.state.leader_epoch = leader_epoch_;
    writing.state.deletions = deletions_;
    const std::uint64_t number = ++begun_count_;
    co_await call(&writing);
    if (!writing.outcome.ok()) co_return writing.outcome;
    known_.start = writing.state.start;
    known_.finished_count = writing.state.finished_count;
    committed_count_ = number;
    committed_.notify_all();
    co_return Status();
}

io::Task<Status> SharePartition::read() {
    // A member that comes during the read may have come after a reset that the read has missed.
    needs_read_ = false;
    is_reading_ = true;
    share::StateCall reading{share::StateCall::Kind::read, key_, {.leader_epoch = leader_epoch_}};
    co_await call(&reading);
    if (!reading.outcome.ok() || !is_current()) co_return reading.outcome;
    share::StoredState& state = reading.state;
    state.finished_count = static_cast<std::int32_t>(finished_offsets(state));
    const bool is_same = deliveries_ && state.state_epoch == known_.state_epoch &&
                         state.start == known_.start &&
                         state.finished_count == known_.finished_count;
    if (!is_same) drop_deliveries();

    // A client that has just set share.auto.offset.reset may be faster than the metadata.
    if (state.start == share::no_start_offset) {
        co_await context_->learn_settings();
        if (!is_current()) co_return Status();
    }
    // The first start offset is stored at once. Otherwise the next leader would choose a later one.
    while (state.start == share::no_start_offset) {
        const Result<Offset> start = first_start();
        if (start.ok()) {
            share::StateCall writing{
                share::StateCall::Kind::write, key_, {state.state_epoch, leader_epoch_, *start, 0}};
            co_await call(&writing);
            if (!writing.outcome.ok()) co_return writing.outcome;
            state.start = *start;
        } else if (start.error().code == ErrorCode::offset_not_available) {
            co_await context_->background.sleep(Duration::milliseconds(10));
        } else {
            co_return start.error();
        }
        if (!is_current()) co_return Status();
    }
    if (!is_same) load(state);
    is_reading_ = false;
    was_read_ = true;
    // Fetches that have outwaited their max_wait_ms for this go on.
    ring_all();
    co_return Status();
}

Result<Offset> SharePartition::first_start() const {
    const log::PartitionLog* log = partition_->log();
    if (rules_.start == share::Rules::Start::earliest) return log->log_start_offset();
    const ErrorCode unknown = partition_->end_is_known();
    if (unknown != ErrorCode::none) return Error{unknown, ""};
    const Offset end = partition_->high_watermark();
    if (rules_.start == share::Rules::Start::latest) return end;
    const std::int64_t since =
        context_->clock().wall_now().milliseconds - rules_.start_age.to_milliseconds();
    PABAL_TRY_ASSIGN(const auto found,
                     log->find_timestamp(WallTime{std::max<std::int64_t>(since, 0)}, end));
    return found ? found->offset : end;
}

void SharePartition::load(const share::StoredState& state) {
    deliveries_.emplace(state, &rules_, tally_, now());
    deletions_ = state.deletions;
    untold_deleted_count_ = 0;
    known_ = {state.state_epoch, leader_epoch_, state.start, state.finished_count};
    const Offset log_end = partition_->log()->log_end_offset();
    if (deliveries_->end() <= log_end) return;
    context_->log->warning(
        "a share group stands beyond the end of the log, and may skip the records up to there",
        {{"group", key_.group},
         {"topic", partition_->topic_name()},
         {"partition", key_.partition.partition},
         {"offset", deliveries_->end()},
         {"log_end_offset", log_end}});
}

void SharePartition::drop_deliveries() {
    deliveries_.reset();
    ++load_count_;
    committed_count_ = begun_count_;
    committed_.notify_all();
}

void SharePartition::give_up(const Error& error) {
    drop_deliveries();
    is_reading_ = false;
    if (error.code == ErrorCode::fenced_state_epoch) {
        needs_read_ = true;
        return;
    }
    needs_read_ = false;
    if (error.code == ErrorCode::fenced_leader_epoch) {
        REACHED("share-leader-is-fenced");
        failure_ = Error{ErrorCode::not_leader_or_follower, error.message};
    } else if (error.code == ErrorCode::invalid_request) {
        // Clients give up after INVALID_REQUEST, although a heartbeat initializes the state.
        failure_ = Error{ErrorCode::unknown_server_error, error.message};
    } else {
        failure_ = error;
        context_->log->warning("cannot load or store the state of a share group",
                               {{"group", key_.group},
                                {"topic", partition_->topic_name()},
                                {"error", error_name(error.code)},
                                {"reason", error.message}});
    }
    ring_all();
}

io::Task<void> SharePartition::send_dead_letters() {
    constexpr Duration longest_pause = Duration::seconds(5);
    const auto self = shared_from_this();
    const BackgroundWork::Running running(&context_->background);
    Duration pause = Duration::milliseconds(10);
    while (is_current() && deliveries_) {
        const std::optional<share::DeadLetters> due = deliveries_->dead_letters();
        if (!due) break;
        const std::uint32_t load_count = load_count_;
        DeadLetterOrder order{key_.group, rules_.dead_letter_topic, rules_.copies_dead_letters,
                              partition_, *due};
        auto written = co_await write_dead_letters(context_, std::move(order));
        if (!is_current() || load_count != load_count_) continue;
        share::Span done = due->offsets;
        if (written.ok()) {
            done.last = written->last;
            tally_->dead_letters += static_cast<std::uint64_t>(written->count);
        } else if (written.error().code == ErrorCode::invalid_config) {
            // As in Kafka: a wrong setting does not stop the queue.
            tally_->lost_dead_letters += static_cast<std::uint64_t>(done.size());
            context_->log->error("a share group gave up records without dead letters",
                                 {{"group", key_.group},
                                  {"topic", partition_->topic_name()},
                                  {"partition", key_.partition.partition},
                                  {"first_offset", done.first},
                                  {"last_offset", done.last},
                                  {"reason", written.error().message}});
        } else {
            if (pause == longest_pause) {
                context_->log->warning("cannot write dead letters; their records hold up the group",
                                       {{"group", key_.group},
                                        {"topic", rules_.dead_letter_topic},
                                        {"error", error_name(written.error().code)},
                                        {"reason", written.error().message}});
            }
            co_await context_->background.sleep(pause);
            pause = std::min(pause + pause, longest_pause);
            continue;
        }
        deliveries_->dead_letters_written(done);
        advance();
    }
    is_sending_dead_letters_ = false;
}

}  // namespace pabal::runtime

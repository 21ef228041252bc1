// The records of a share partition. The conformance tests compare single responses with Kafka's;
// these cover time, holes in the log, and what holds for every order of requests.
#include "share/deliveries.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/prng.h"

namespace pabal::share {
namespace {

using enum DeliveryState;
using testing::ElementsAre;
using testing::IsEmpty;

Span span_of(std::int64_t first, std::int64_t last) {
    return {Offset(first), Offset(last)};
}

StateBatch batch_of(std::int64_t first, std::int64_t last, DeliveryState state, int count) {
    return {Offset(first), Offset(last), state, static_cast<std::int16_t>(count)};
}

Acquired acquired_of(std::int64_t first, std::int64_t last, int count, bool was_abandoned = false) {
    return {span_of(first, last), static_cast<std::int16_t>(count), was_abandoned};
}

class DeliveriesTest : public testing::Test {
protected:
    void append(std::int64_t count, std::int64_t batch_size) {
        for (const Offset end = log_end + count; log_end < end; log_end += batch_size)
            log.push_back({{log_end, log_end + (batch_size - 1)}});
    }

    // Reads the log as the partition's leader does.
    std::vector<Acquired> take(Holder holder, std::int64_t most, bool is_exact = true) {
        Claim claim{holder, most, is_exact, is_extended};
        while (const auto wanted = deliveries->wanted(claim, log_end)) {
            std::vector<LogBatch> listed;
            Offset read_end = log_end;
            for (const LogBatch& batch : log) {
                if (batch.offsets.last < wanted->first) continue;
                if (batch.offsets.first > wanted->last) {
                    read_end = batch.offsets.first;
                    break;
                }
                listed.push_back(batch);
            }
            if (!listed.empty() && listed.back().offsets.last >= wanted->last)
                read_end = listed.back().offsets.last + 1;
            deliveries->acquire(&claim, *wanted, listed, read_end, now);
        }
        return claim.acquired;
    }

    ErrorCode decide(Holder holder, Span offsets, Verdict verdict,
                     std::optional<Duration> delay = {}, bool is_unstarted = false) {
        const std::int8_t verdicts[] = {static_cast<std::int8_t>(verdict)};
        const Acknowledgement all[] = {
            {offsets.first, offsets.last, verdicts, delay, is_unstarted}};
        const Status status = deliveries->acknowledge(holder, all, clocks());
        return status.ok() ? ErrorCode::none : status.error().code;
    }

    void pass(Duration time) {
        now = now + time;
        deliveries->elapsed(now);
    }

    Now clocks() const { return {now, WallTime{1'000 + (now - Instant()).to_milliseconds()}}; }
    void load(const StoredState& state) { deliveries.emplace(state, &rules, &tally, clocks()); }

    bool is_extended = false;
    Rules rules;
    Tally tally;
    Instant now;
    std::vector<LogBatch> log;
    Offset log_end{0};
    std::optional<Deliveries> deliveries{std::in_place, StoredState{.start = Offset(0)}, &rules,
                                         &tally, clocks()};
};

TEST_F(DeliveriesTest, a_lock_ends_unless_it_is_renewed) {
    append(2, 2);
    take(1, 2);
    pass(Duration::seconds(20));
    EXPECT_EQ(decide(1, span_of(1, 1), Verdict::renew), ErrorCode::none);
    EXPECT_FALSE(deliveries->has_changes());
    EXPECT_EQ(deliveries->deadline(), now + Duration::seconds(10));
    pass(Duration::seconds(10));
    EXPECT_THAT(take(2, 2), ElementsAre(acquired_of(0, 0, 2)));
    EXPECT_EQ(decide(1, span_of(0, 1), Verdict::accept), ErrorCode::invalid_record_state);
    EXPECT_EQ(decide(1, span_of(1, 1), Verdict::accept), ErrorCode::none);
}

TEST_F(DeliveriesTest, a_released_record_waits_twice_as_long_each_time) {
    rules.backoff = Rules::Backoff::exponential;
    rules.first_delay = Duration::seconds(2);
    rules.longest_delay = Duration::seconds(5);
    append(1, 1);
    for (const int seconds : {2, 4, 5, 5}) {
        ASSERT_EQ(take(1, 1).size(), 1u);
        decide(1, span_of(0, 0), Verdict::release);
        EXPECT_THAT(take(2, 1), IsEmpty());
        EXPECT_EQ(deliveries->deadline(), now + Duration::seconds(seconds));
        pass(Duration::seconds(seconds));
    }
    take(1, 1);
    decide(1, span_of(0, 0), Verdict::release);
    EXPECT_EQ(deliveries->start(), Offset(1));
    EXPECT_EQ(tally.exhausted, 1u);
}

TEST_F(DeliveriesTest, the_records_of_a_closed_session_do_not_wait) {
    rules.backoff = Rules::Backoff::fixed;
    rules.first_delay = Duration::seconds(2);
    append(4, 4);
    take(1, 2);
    take(2, 2);
    deliveries->release_all(1);
    EXPECT_THAT(take(3, 9), ElementsAre(acquired_of(0, 1, 2)));
}

TEST_F(DeliveriesTest, a_hole_of_any_size_and_aborted_batches_cost_the_member_nothing) {
    append(1, 1);
    log_end += std::int64_t{1} << 40;
    append(100, 50);
    log[1].is_skipped = true;
    take(1, 1);
    decide(1, span_of(0, 0), Verdict::accept);
    EXPECT_THAT(take(1, 1), ElementsAre(Acquired{{log_end - 50, log_end - 50}, 1}));
    EXPECT_EQ(deliveries->take_changes().start, log_end - 50);
}

TEST_F(DeliveriesTest, a_record_that_is_acquired_again_is_stored_as_released) {
    append(1, 1);
    take(1, 1);
    decide(1, span_of(0, 0), Verdict::release);
    take(2, 1);
    EXPECT_THAT(deliveries->take_changes().batches, ElementsAre(batch_of(0, 0, available, 1)));
}

TEST_F(DeliveriesTest, a_dead_letter_outlives_retention_and_the_leader) {
    rules.dead_letter_topic = "dlq.mails";
    append(10, 10);
    take(1, 4);
    decide(1, span_of(1, 1), Verdict::reject);
    EXPECT_EQ(deliveries->dead_letters(), std::nullopt);
    EXPECT_EQ(deliveries->log_starts_at(Offset(6)), 5);
    load(deliveries->take_changes());
    EXPECT_EQ(deliveries->dead_letters(), (DeadLetters{span_of(1, 1), 1, true}));
    deliveries->dead_letters_written(span_of(1, 1));
    EXPECT_EQ(deliveries->start(), Offset(6));
}

TEST_F(DeliveriesTest, every_record_is_finished_once_whatever_the_members_and_leaders_do) {
    rules.window = 100;
    rules.dead_letter_topic = "dlq.mails";
    for (const std::int64_t batch_size : {1, 7, 300}) append(2100, batch_size);
    Prng random(7);
    StoredState stored{.start = Offset(0)};
    std::map<Offset, Holder> holders;
    std::set<Offset> unstored, finished;
    const auto store = [&] {
        const StoredState changes = deliveries->take_changes();
        stored = {.start = changes.start,
                  .batches = merge(stored.batches, changes.batches, changes.start)};
        finished.merge(unstored);
    };
    while (stored.start < log_end) {
        const Holder holder = 1 + random.below(4);
        for (const Acquired& each : take(holder, random.between(1, 20), random.chance(3, 4))) {
            for (Offset offset = each.offsets.first; offset <= each.offsets.last; ++offset) {
                ASSERT_TRUE(holders.emplace(offset, holder).second);
                ASSERT_FALSE(finished.contains(offset) || unstored.contains(offset));
            }
        }
        std::erase_if(holders, [&](const auto& held) {
            if (random.chance(2, 3)) return false;
            const bool succeeds = held.first.value() % 50 != 0 && random.chance(4, 5);
            const Span one{held.first, held.first};
            EXPECT_EQ(decide(held.second, one, succeeds ? Verdict::accept : Verdict::release),
                      ErrorCode::none);
            if (succeeds) unstored.insert(held.first);
            return true;
        });
        if (random.chance(1, 2)) store();
        while (const auto letters = deliveries->dead_letters()) {
            for (Offset at = letters->offsets.first; at <= letters->offsets.last; ++at)
                finished.insert(at);
            deliveries->dead_letters_written(letters->offsets);
        }
        ASSERT_LE(deliveries->end() - deliveries->start(), rules.window);
        if (!random.chance(1, 40)) continue;
        load(stored);
        holders.clear();
        unstored.clear();
    }
    EXPECT_EQ(std::ssize(finished), log_end.value());
}

TEST_F(DeliveriesTest, a_waiting_record_holds_up_other_members_but_no_queue) {
    rules.window = 100;
    append(300, 100);
    take(1, 100);
    decide(1, span_of(0, 0), Verdict::release, Duration::seconds(60));
    decide(1, span_of(1, 99), Verdict::accept);
    EXPECT_THAT(take(1, 500), IsEmpty());
    is_extended = true;
    EXPECT_THAT(take(1, 500), ElementsAre(acquired_of(100, 199, 1)));
}

TEST_F(DeliveriesTest, a_queue_gets_a_last_try_alone_only_after_an_abandoned_one) {
    is_extended = true;
    rules.delivery_limit = 3;
    append(4, 4);
    take(1, 2);
    decide(1, span_of(0, 1), Verdict::release);
    take(1, 2);
    decide(1, span_of(1, 1), Verdict::release);
    deliveries->release_all(1);
    EXPECT_THAT(take(2, 9), ElementsAre(acquired_of(0, 0, 3, true)));
    EXPECT_THAT(take(2, 9), ElementsAre(acquired_of(1, 1, 3), acquired_of(2, 3, 1)));
}

// Compares the deliveries to queues with a model that has one entry for each offset.
class QueueModelTest : public DeliveriesTest, public testing::WithParamInterface<int> {
protected:
    struct Job {
        DeliveryState state = available;
        std::int16_t count = 0;
        Holder holder = 0;
        Instant due{};  // Of its lock or delay.
    };

    // Takes at most `room` records, and checks that none is missing or undue.
    void fetch(Holder holder, std::int64_t room) {
        const std::vector<Acquired> taken = take(holder, room);
        const bool is_throttled = !taken.empty() && taken.front().was_abandoned;
        for (const Acquired& each : taken) {
            for (Offset at = each.offsets.first; at <= each.offsets.last; ++at, --room) {
                ASSERT_EQ(next_due(), at);
                Job& job = jobs[at];
                job = {acquired, static_cast<std::int16_t>(job.count + 1), holder,
                       now + rules.lock_duration};
                ASSERT_EQ(job.count, each.delivery_count);
                end = std::max(end, at + 1);
            }
        }
        ASSERT_GE(room, 0);
        // Only a record that may have killed its member ends a fetch early.
        const auto next = next_due();
        if (room > 0 && next && !is_throttled) {
            ASSERT_TRUE(suspects.contains(*next));
        }
    }

    std::optional<Offset> next_due() const {
        std::int64_t held_count = 0;
        for (const auto& [offset, job] : jobs) {
            if (job.state == available && job.due <= now) return offset;
            held_count += job.state == acquired ? 1 : 0;
        }
        const bool has_room = held_count < rules.window &&
                              std::ssize(jobs) < rules.max_unfinished_count && end < log_end;
        return has_room ? std::optional(end) : std::nullopt;
    }

    void end_try(Offset offset, Duration delay, bool is_rejected = false) {
        Job& job = jobs.at(offset);
        const bool is_last = is_rejected || job.count >= rules.delivery_limit;
        job = {is_last ? archiving : available, job.count, 0, now + delay};
        unstored[offset] = job;
        suspects.erase(offset);
    }
    void finish(Offset offset) {
        jobs.erase(offset);
        unstored[offset] = {acknowledged};
    }

    void settle(Offset offset) {
        Job& job = jobs.at(offset);
        const auto send = [&](Verdict verdict, std::optional<Duration> delay, bool is_unstarted) {
            ASSERT_EQ(decide(job.holder, {offset, offset}, verdict, delay, is_unstarted),
                      ErrorCode::none);
        };
        if (offset.value() % 10 == 0 || random.chance(1, 10)) {
            std::optional<Duration> delay;
            if (random.chance(1, 2)) delay = Duration::seconds(random.between(0, 3) * 200);
            send(Verdict::release, delay, false);
            end_try(offset, delay.value_or(rules.first_delay));
        } else if (random.chance(1, 10)) {
            send(Verdict::release, {}, true);
            job = {available, static_cast<std::int16_t>(job.count - 1)};
        } else if (random.chance(1, 30)) {
            send(Verdict::reject, {}, false);
            end_try(offset, Duration(), true);
        } else {
            send(Verdict::accept, {}, false);
            finish(offset);
        }
    }

    // Returns the offsets in this state.
    std::vector<Offset> all(DeliveryState state) const {
        std::vector<Offset> offsets;
        for (const auto& [offset, job] : jobs) {
            if (job.state == state) offsets.push_back(offset);
        }
        return offsets;
    }

    void store() {
        const StoredState changes = deliveries->take_changes();
        for (const StateBatch& batch : changes.batches) batches.add(batch);
        batches.drop_below(changes.start);
        stored_start = changes.start;
        for (const auto& [offset, job] : std::exchange(unstored, {})) stored[offset] = job;
        ASSERT_EQ(changes.start, jobs.empty() ? end : jobs.begin()->first);
        ASSERT_EQ(changes.finished_count, end - changes.start - std::ssize(jobs));
        ASSERT_LE(batches.size(), 2 * jobs.size() + StateBatches::max_exact_count + 2);
    }

    // The new leader knows only what was stored.
    void move_leader() {
        load({.start = stored_start, .batches = batches.list()});
        unstored.clear();
        jobs.clear();
        end = stored.empty() ? stored_start : std::max(stored_start, stored.rbegin()->first + 1);
        for (Offset at = stored_start; at < end; ++at) {
            const Job job = stored.contains(at) ? stored.at(at) : Job();
            if (job.state != acknowledged) jobs[at] = job;
            suspects.insert(at);
        }
    }

    void delete_below(Offset log_start) {
        for (; end < log_start; ++end) jobs[end] = {};
        std::int64_t lost_count = 0;
        for (const DeliveryState state : {available, acquired}) {
            for (const Offset offset : all(state)) {
                if (offset >= log_start) break;
                finish(offset);
                ++lost_count;
            }
        }
        ASSERT_EQ(deliveries->log_starts_at(log_start), lost_count);
    }

    void write_dead_letters() {
        while (const auto letters = deliveries->dead_letters()) {
            for (Offset at = letters->offsets.first; at <= letters->offsets.last; ++at) {
                ASSERT_EQ(jobs.at(at).state, archiving);
                finish(at);
            }
            deliveries->dead_letters_written(letters->offsets);
        }
    }

    Prng random{static_cast<std::uint64_t>(GetParam())};
    std::map<Offset, Job> jobs;  // The unfinished ones below `end`.
    Offset end{0};
    std::set<Offset> suspects;  // Their last try may count as abandoned.
    std::map<Offset, Job> unstored;
    std::map<Offset, Job> stored;
    StateBatches batches;
    Offset stored_start{0};
};

TEST_P(QueueModelTest, each_job_comes_when_it_is_due_with_its_count) {
    is_extended = true;
    rules.window = 30;
    rules.max_unfinished_count = GetParam() % 2 == 0 ? 40 : 400;
    rules.delivery_limit = static_cast<std::int16_t>(GetParam());
    rules.backoff = Rules::Backoff::fixed;
    rules.first_delay = Duration::seconds(300);
    rules.dead_letter_topic = "dlq.mails";
    for (const std::int64_t batch_size : {7, 300}) append(2100, batch_size);
    Offset log_start(0);
    while (stored_start < log_end && !HasFailure()) {
        const Holder holder = 1 + random.below(4);
        fetch(holder, random.between(1, 20));
        for (const Offset offset : all(acquired)) {
            if (random.chance(2, 3)) settle(offset);
        }
        const bool vanishes = random.chance(1, 30);
        if (vanishes) deliveries->release_all(holder);
        pass(Duration::seconds(random.chance(1, 30) || !next_due() ? 30 : 1));
        for (const Offset offset : all(acquired)) {
            const Job& job = jobs.at(offset);
            if ((vanishes && job.holder == holder) || job.due <= now) {
                end_try(offset, Duration());
                suspects.insert(offset);
            }
        }
        if (random.chance(1, 2)) store();
        if (random.chance(1, 4)) write_dead_letters();
        if (random.chance(1, 50)) move_leader();
        if (random.chance(1, 200))
            log_start = std::clamp(deliveries->start() + 50, log_start, log_end);
        delete_below(log_start);
    }
}

INSTANTIATE_TEST_SUITE_P(Tries, QueueModelTest, testing::Range(1, 7));

}  // namespace
}  // namespace pabal::share

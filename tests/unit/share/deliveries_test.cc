// The records of a share partition. The conformance tests compare single responses with Kafka's;
// these cover time, holes in the log, and what holds for every order of requests.
#include "share/deliveries.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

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

class DeliveriesTest : public testing::Test {
protected:
    void append(std::int64_t count, std::int64_t batch_size) {
        for (const Offset end = log_end + count; log_end < end; log_end += batch_size)
            log.push_back({{log_end, log_end + (batch_size - 1)}});
    }

    // Reads the log as the partition's leader does.
    std::vector<StateBatch> take(Holder holder, std::int64_t most, bool is_exact = true) {
        Claim claim{holder, most, is_exact};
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

    ErrorCode decide(Holder holder, Span offsets, Verdict verdict) {
        const std::int8_t verdicts[] = {static_cast<std::int8_t>(verdict)};
        const Acknowledgement all[] = {{offsets.first, offsets.last, verdicts}};
        const Status status = deliveries->acknowledge(holder, all, now);
        return status.ok() ? ErrorCode::none : status.error().code;
    }

    void pass(Duration time) {
        now = now + time;
        deliveries->elapsed(now);
    }

    Rules rules;
    Tally tally;
    Instant now;
    std::vector<LogBatch> log;
    Offset log_end{0};
    std::optional<Deliveries> deliveries{std::in_place, StoredState{.start = Offset(0)}, &rules,
                                         &tally};
};

TEST_F(DeliveriesTest, a_lock_ends_unless_it_is_renewed) {
    append(2, 2);
    take(1, 2);
    pass(Duration::seconds(20));
    EXPECT_EQ(decide(1, span_of(1, 1), Verdict::renew), ErrorCode::none);
    EXPECT_FALSE(deliveries->has_changes());
    EXPECT_EQ(deliveries->deadline(), now + Duration::seconds(10));
    pass(Duration::seconds(10));
    EXPECT_THAT(take(2, 2), ElementsAre(batch_of(0, 0, acquired, 2)));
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
    EXPECT_THAT(take(3, 9), ElementsAre(batch_of(0, 1, acquired, 2)));
}

TEST_F(DeliveriesTest, a_hole_of_any_size_and_aborted_batches_cost_the_member_nothing) {
    append(1, 1);
    log_end += std::int64_t{1} << 40;
    append(100, 50);
    log[1].is_skipped = true;
    take(1, 1);
    decide(1, span_of(0, 0), Verdict::accept);
    EXPECT_THAT(take(1, 1), ElementsAre(StateBatch{log_end - 50, log_end - 50, acquired, 1}));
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
    deliveries.emplace(deliveries->take_changes(), &rules, &tally);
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
        for (const StateBatch& batch : take(holder, random.between(1, 20), random.chance(3, 4))) {
            for (Offset offset = batch.first; offset <= batch.last; ++offset) {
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
        deliveries.emplace(stored, &rules, &tally);
        holders.clear();
        unstored.clear();
    }
    EXPECT_EQ(std::ssize(finished), log_end.value());
}

}  // namespace
}  // namespace pabal::share

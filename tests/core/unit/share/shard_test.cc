// The share coordinator's machine, and the settings of share groups.
#include "share/shard.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metadata/share_settings.h"
#include "tests/core/unit/metadata/image_with.h"

namespace pabal::share {
namespace {

using Kind = StateCall::Kind;

class ShareShardTest : public testing::Test {
protected:
    StateCall call(Kind kind, StoredState state, Shard* machine = nullptr) {
        StateCall made{kind, key, std::move(state)};
        (machine ? machine : &shard)->handle(&made, *image, WallTime{1}, &log);
        return made;
    }
    // Accepts one offset.
    StateCall write(std::int64_t start, std::int64_t offset) {
        const StateBatch batch{Offset(offset), Offset(offset), DeliveryState::acknowledged, 1};
        return call(Kind::write, {1, LeaderEpoch(0), Offset(start), 1, {batch}});
    }
    StoredState replayed(std::size_t from) {
        Shard loaded(3);
        for (const auto& record : std::span(log).subspan(from))
            EXPECT_TRUE(loaded.replay(record).ok());
        return call(Kind::read, {}, &loaded).state;
    }

    std::shared_ptr<metadata::ClusterImage> image = metadata::image_with({{"mails", 1}});
    Key key{"a:group", {image->topic("mails")->id, PartitionIndex(0)}};
    Shard shard{3};
    Shard::Records log;
};

TEST_F(ShareShardTest, the_log_restores_the_state_also_after_it_is_pruned) {
    call(Kind::initialize, {.state_epoch = 1});
    for (std::int64_t i = 0; i < 10; ++i) {
        write(i, 2 * i + 1);
        EXPECT_EQ(replayed(0), call(Kind::read, {}).state);
    }
    const std::size_t pruned_end = log.size() - 1;
    for (const auto& record : shard.snapshot(key.group)) log.push_back(record);
    write(10, 30);
    EXPECT_EQ(replayed(pruned_end), call(Kind::read, {}).state);
}

TEST_F(ShareShardTest, late_repetitions_of_requests_undo_nothing) {
    call(Kind::initialize, {.state_epoch = 1, .start = Offset(0)});
    write(5, 7);
    const StoredState before = call(Kind::read, {}).state;
    write(2, 3);
    call(Kind::initialize, {.state_epoch = 1, .start = Offset(0)});
    EXPECT_EQ(call(Kind::read, {}).state, before);
}

TEST_F(ShareShardTest, delays_and_deletions_are_stored) {
    call(Kind::initialize, {.state_epoch = 1, .start = Offset(0)});
    const StateBatch waiting{Offset(5), Offset(5), DeliveryState::available, 1, WallTime{60}};
    const StoredState state{1, LeaderEpoch(0), Offset(5), 0, {waiting}, {5, WallTime{7}}};
    call(Kind::write, state);
    for (int i = 0; i < 5; ++i) {
        call(Kind::write, {1, LeaderEpoch(0), Offset(5), 0});
        EXPECT_EQ(replayed(0), state);
    }
    call(Kind::initialize, {.state_epoch = 2, .start = Offset(9)});
    EXPECT_EQ(replayed(0).deletions, Deletions());
}

TEST_F(ShareShardTest, the_state_behind_an_unfinished_record_stays_small) {
    call(Kind::initialize, {.state_epoch = 1, .start = Offset(0)});
    const auto write_one = [&](std::int64_t offset, DeliveryState state) {
        const auto count = static_cast<std::int16_t>(1 + offset % 3);
        call(Kind::write,
             {1, LeaderEpoch(0), Offset(0), 0, {{Offset(offset), Offset(offset), state, count}}});
    };
    for (std::int64_t offset = 1; offset < 1000; ++offset)
        write_one(offset, offset % 2 == 0 ? DeliveryState::acknowledged : DeliveryState::archived);
    write_one(899, DeliveryState::archiving);  // A late repetition.
    const std::vector<StateBatch> batches = call(Kind::read, {}).state.batches;
    EXPECT_LE(batches.size(), StateBatches::max_exact_count + 1);
    EXPECT_LT(batches.back().first, Offset(899));
    EXPECT_EQ(batches.back().last, Offset(999));
    EXPECT_EQ(batches.back().state, DeliveryState::archived);
}

TEST_F(ShareShardTest, the_state_of_a_deleted_topic_is_removed) {
    call(Kind::initialize, {.state_epoch = 1});
    shard.forget_deleted_topics(*image, &log);
    EXPECT_EQ(shard.state_count(), 1u);
    shard.forget_deleted_topics(*metadata::image_with({}), &log);
    EXPECT_EQ(shard.state_count(), 0u);
    EXPECT_EQ(log.back().value, std::nullopt);
}

TEST_F(ShareShardTest, a_key_is_read_from_its_text) {
    EXPECT_EQ(Key::parse(key.text()), key);
    for (const char* text : {"", ":", "::", "a:b:0", ":AAAAAAAAAAAAAAAAAAAAAA:0",
                             "a:AAAAAAAAAAAAAAAAAAAAAA:", "a:AAAAAAAAAAAAAAAAAAAAAA:1x"})
        EXPECT_EQ(Key::parse(text), std::nullopt) << text;
}

TEST(ShareState, a_batch_that_ends_at_the_largest_offset_is_merged) {
    StateBatch batch{Offset(5), Offset(INT64_MAX), DeliveryState::acknowledged, 1};
    const std::vector<StateBatch> merged = merge({&batch, 1}, {&batch, 1}, Offset(0));
    batch.last = Offset(INT64_MAX - 1);
    EXPECT_THAT(merged, testing::ElementsAre(batch));
}

TEST(ShareSettings, an_age_is_an_iso_duration) {
    const auto age = [](const char* text) {
        return metadata::parse_start_age(std::string("by_duration:") + text);
    };
    EXPECT_EQ(age("P1DT2H3M4.5S"), Duration::milliseconds(93'784'500));
    EXPECT_EQ(age("pt0s"), Duration());
    EXPECT_GT(age("P99999999999999999999D"), Duration::seconds(3'000'000'000));
    for (const char* text :
         {"", "P", "PT", "P1DT", "PT1", "PT-1S", "P1H", "PT1S1M", "PT1.5H", "1h"})
        EXPECT_EQ(age(text), std::nullopt) << text;
}

}  // namespace
}  // namespace pabal::share

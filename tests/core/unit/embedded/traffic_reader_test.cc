#include "embedded/traffic_reader.h"

#include <gtest/gtest.h>

#include <map>
#include <ranges>
#include <vector>

#include "temporary_fault_file.h"

namespace pabal::embedded {
namespace {

using broker::Traffic;

Traffic one_record(Traffic::Kind kind, std::int32_t partition, std::int64_t offset) {
    return {.kind = kind,
            .topic = "orders",
            .records = {.partition = partition, .begin = offset, .end = offset + 1}};
}

TEST(TrafficReader, brokers_log_only_while_a_reader_exists) {
    const auto file = temporary_fault_file();
    {
        const TrafficReader outer(file);
        {
            const TrafficReader inner(file);
        }
        EXPECT_TRUE(file->is_metered());
    }
    EXPECT_FALSE(file->is_metered());
}

TEST(TrafficReader, each_step_since_its_start_comes_once_and_writes_come_first) {
    const auto file = temporary_fault_file();
    file->log(one_record(Traffic::Kind::written, 0, 0));
    TrafficReader reader(file);
    file->log(one_record(Traffic::Kind::fetched, 0, 1));
    file->log(one_record(Traffic::Kind::written, 0, 1));
    const auto steps = reader.take();
    ASSERT_EQ(steps.size(), 2u);
    EXPECT_EQ(steps[0].kind, Traffic::Kind::written);
    EXPECT_EQ(steps[0].records.begin, 1);
    EXPECT_EQ(steps[1].kind, Traffic::Kind::fetched);
    EXPECT_TRUE(reader.take().empty());
    EXPECT_TRUE(reader.is_complete());
}

TEST(TrafficReader, merged_steps_keep_each_repeat_in_its_partition) {
    const auto file = temporary_fault_file();
    TrafficReader reader(file);
    std::map<std::int32_t, std::vector<std::int64_t>> logged, taken;
    for (std::int32_t index = 0; index < 4000; ++index) {
        logged[index % 2].push_back(index / 2 % 700);
        file->log(one_record(Traffic::Kind::fetched, index % 2, logged[index % 2].back()));
    }
    const auto steps = reader.take();
    for (const Traffic& step : steps) {
        taken[step.records.partition].append_range(
            std::views::iota(step.records.begin, step.records.end));
    }
    EXPECT_EQ(taken, logged);
    EXPECT_LT(steps.size(), 4000u);
}

TEST(TrafficReader, it_notices_overwritten_steps) {
    const auto file = temporary_fault_file();
    TrafficReader reader(file);
    Traffic large = one_record(Traffic::Kind::heard, 0, 0);
    large.group.assign(200, 'g');
    for (int count = 0; count < 100'000; ++count) file->log(large);
    reader.take();
    EXPECT_FALSE(reader.is_complete());
}

}  // namespace
}  // namespace pabal::embedded

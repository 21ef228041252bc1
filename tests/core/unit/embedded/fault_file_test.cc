#include "embedded/fault_file.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <thread>
#include <vector>

#include "temporary_fault_file.h"

namespace pabal::embedded {
namespace {

using broker::Fault;
using broker::LoggedRequest;

LoggedRequest numbered(const FaultFile& file, std::int32_t writer, std::int64_t number) {
    LoggedRequest request;
    request.received = file.log_end().time;
    request.broker = writer;
    request.record_count = number;
    request.client_id = std::string(static_cast<std::size_t>(number % 997), 'x');
    return request;
}

TEST(FaultFile, a_reader_gets_the_table_once_for_each_change) {
    const auto file = temporary_fault_file();
    std::uint64_t version = 0;
    EXPECT_FALSE(file->faults_after(&version));
    Fault fault;
    fault.topic = "orders";
    fault.senders = {1, 2};
    const std::int32_t id = *file->add({fault, fault});
    const auto rows = file->faults_after(&version);
    ASSERT_TRUE(rows && rows->size() == 2);
    EXPECT_EQ(rows->back().id, id);
    EXPECT_EQ(rows->back().topic, "orders");
    EXPECT_EQ(rows->back().senders, fault.senders);
    EXPECT_FALSE(file->faults_after(&version));
    file->remove(id);
    EXPECT_TRUE(file->faults_after(&version)->empty());
}

TEST(FaultFile, an_old_fault_keeps_its_count_while_many_others_come_and_go) {
    const auto file = temporary_fault_file();
    const std::int32_t old = *file->add({Fault()});
    file->count(old);
    for (int round = 0; round < 20'000; ++round) {
        const std::int32_t id = *file->add({Fault()});
        ASSERT_EQ(file->count(id), 0);
        file->remove(id);
    }
    EXPECT_EQ(file->counted(old), 1);
}

TEST(FaultFile, entries_are_whole_and_in_order_while_writers_overwrite_the_log) {
    const auto file = temporary_fault_file();
    constexpr std::int64_t count = 20'000;
    std::vector<std::thread> writers;
    for (std::int32_t writer = 0; writer < 3; ++writer) {
        writers.emplace_back([&, writer] {
            for (std::int64_t number = 1; number <= count; ++number)
                file->log(numbered(*file, writer, number));
        });
    }
    const auto read = [&] {
        const FaultFile::Logged logged = file->logged_since({});
        std::map<std::int32_t, std::int64_t> last;
        for (const LoggedRequest& request : logged.requests) {
            EXPECT_GT(request.record_count, last[request.broker]);
            EXPECT_EQ(request.client_id, numbered(*file, 0, request.record_count).client_id);
            last[request.broker] = request.record_count;
        }
        return logged;
    };
    for (int round = 0; round < 5; ++round) read();
    for (std::thread& writer : writers) writer.join();
    const FaultFile::Logged logged = read();
    EXPECT_FALSE(logged.is_complete);
    EXPECT_EQ(logged.requests.back().record_count, count);
}

}  // namespace
}  // namespace pabal::embedded

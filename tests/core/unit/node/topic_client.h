// A synchronous client of one topic, over one connection, in a simulation or on real threads.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <map>

#include "io/ports.h"
#include "record/batch_builder.h"
#include "rpc/connection.h"
#include "wire/create_topics.h"
#include "wire/fetch.h"
#include "wire/produce.h"

namespace pabal::node {

// Returns the sum of a metric's rows.
inline std::int64_t metric(const std::string& metrics, const std::string& name) {
    std::int64_t sum = 0;
    for (auto at = metrics.find('\n' + name); at != std::string::npos;
         at = metrics.find('\n' + name, at + 1))
        sum += std::stoll(metrics.substr(metrics.find(' ', at), 20));
    return sum;
}

class TopicClient {
public:
    // Runs a task on the shard of `ports`, to its end.
    using Run = std::function<void(io::Task<void>)>;
    using Offsets = std::map<int, std::int64_t>;

    TopicClient(io::Ports* ports, Run run, io::Address broker, TopicId* topic)
        : ports_(ports), run_(std::move(run)), topic_(topic) {
        connection_ = get(rpc::Connection::open(&*ports, broker, "test", deadline()));
    }
    ~TopicClient() { run_(close()); }

    void create_topic(int partitions, bool synced = false, std::string name = "orders") {
        wire::CreateTopicsRequest request;
        auto& topic = request.topics.emplace_back();
        topic.name = std::move(name);
        topic.num_partitions = partitions;
        topic.replication_factor = 1;
        if (synced) topic.configs.push_back({"flush.messages", "1"});
        send(request);
        *topic_ = receive<wire::CreateTopicsResponse>().topics.at(0).topic_id;
    }

    // Sends one record to each of the partitions, in one request.
    void send_produce(const std::vector<int>& partitions, std::size_t bytes = 10) {
        wire::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = 60'000;
        request.topic_data.emplace_back().topic_id = *topic_;
        for (const int index : partitions) {
            record::RecordBatchBuilder builder;
            builder.append(ports_->clock.wall_now(), std::nullopt,
                           as_bytes(std::string(bytes, 'x')));
            request.topic_data[0].partition_data.push_back(
                {PartitionIndex(index), Rope(builder.build())});
        }
        send(request);
    }
    // Returns the offsets of these records, in the order of the request; -1 after an error.
    std::vector<std::int64_t> produced() {
        const auto response = receive<wire::ProduceResponse>();
        std::vector<std::int64_t> offsets;
        for (const auto& each : response.responses.at(0).partition_responses)
            offsets.push_back(each.base_offset.value());
        return offsets;
    }
    std::vector<std::int64_t> produce(const std::vector<int>& partitions, std::size_t bytes = 10) {
        send_produce(partitions, bytes);
        return produced();
    }

    // Continues this client's fetch session, with new offsets for some partitions.
    void send_fetch(const Offsets& offsets, int wait_ms = 0, int min_bytes = 1,
                    int max_bytes = 1 << 24) {
        wire::FetchRequest request;
        request.max_wait_ms = wait_ms;
        request.min_bytes = min_bytes;
        request.max_bytes = max_bytes;
        request.session_id = session_;
        request.session_epoch = epoch_++;
        request.topics.emplace_back().topic_id = *topic_;
        for (const auto& [index, offset] : offsets) {
            auto& partition = request.topics[0].partitions.emplace_back();
            partition.partition = PartitionIndex(index);
            partition.fetch_offset = Offset(offset);
            partition.partition_max_bytes = 1 << 24;
        }
        send(request);
    }
    // Returns the high watermarks of the partitions that brought records.
    Offsets fetched() {
        const auto response = receive<wire::FetchResponse>();
        EXPECT_EQ(response.error_code, ErrorCode::none);
        session_ = response.session_id;
        Offsets ends;
        for (const auto& topic : response.responses) {
            for (const auto& each : topic.partitions) {
                EXPECT_EQ(each.error_code, ErrorCode::none);
                if (!each.records->empty())
                    ends[each.partition_index.value()] = each.high_watermark.value();
            }
        }
        return ends;
    }

private:
    Instant deadline() const { return ports_->clock.now() + Duration::seconds(120); }
    io::Task<void> close() {
        connection_.reset();
        co_return;
    }
    template <class T>
    static io::Task<void> keep(io::Task<T> task, std::optional<T>* kept) {
        T result = co_await task;
        kept->emplace(std::move(result));
    }
    template <class T>
    T get(io::Task<Result<T>> task) {
        std::optional<Result<T>> result;
        run_(keep(std::move(task), &result));
        EXPECT_TRUE(result->ok()) << result->error().message;
        return std::move(*result).value();
    }
    template <class Request>
    void send(const Request& request) {
        sent_.push_back(get(connection_->send(request, deadline())));
    }
    template <class Response>
    Response receive() {
        const auto sent = sent_.front();
        sent_.pop_front();
        return get(connection_->receive<Response>(sent, deadline()));
    }

    io::Ports* ports_;
    Run run_;
    TopicId* topic_;
    std::unique_ptr<rpc::Connection> connection_;
    std::deque<rpc::Connection::Sent> sent_;
    std::int32_t session_ = 0;
    std::int32_t epoch_ = 0;
};

// Appends to the partitions with pipelined requests while a fetch waits, and checks that both
// clients see every record once. `ends` has the log end offsets of all partitions.
inline void exchange_records(TopicClient* writer, TopicClient* reader,
                             const std::vector<int>& partitions, TopicClient::Offsets* ends) {
    constexpr int requests = 8;
    TopicClient::Offsets read = *ends;
    reader->send_fetch(read, 600'000);
    for (int i = 0; i < requests; ++i) writer->send_produce(partitions, i == 1 ? 5000 : 10);
    for (int i = 0; i < requests; ++i) {
        std::vector<std::int64_t> expected;
        for (const int index : partitions) expected.push_back((*ends)[index]++);
        EXPECT_EQ(writer->produced(), expected);
    }
    while (!testing::Test::HasFailure()) {
        const auto fetched = reader->fetched();
        for (const auto& [index, end] : fetched) read[index] = end;
        if (read == *ends) return;
        reader->send_fetch(fetched, 600'000);
    }
}

}  // namespace pabal::node

// client::Consumer on its own thread, for callers on other threads. They take fetched records
// directly; all other calls return futures, whose end counts as a change of `records()`.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <vector>

#include "base/exported.h"
#include "base/result.h"
#include "base/time.h"
#include "client/consumer.h"
#include "client/fetched_records.h"
#include "embedded/stoppable.h"

namespace pabal::embedded {

class Waker;

class PABAL_EXPORTED Consumer final : public Stoppable {
public:
    // `notify` is that of `FetchedRecords`.
    explicit Consumer(client::Consumer::Options options, std::function<void()> notify = nullptr);
    ~Consumer() override;

    const std::shared_ptr<client::FetchedRecords>& records() const { return records_; }

    std::future<Result<std::size_t>> partition_count(std::string topic, Duration timeout);
    std::future<Result<std::vector<std::string>>> topic_names();
    std::future<Result<std::vector<std::int64_t>>> list_offsets(
        std::vector<client::Consumer::OffsetQuery> queries, Duration timeout, bool includes_open);
    std::future<Status> commit(std::vector<client::CommittedPosition> positions, Duration timeout);
    std::future<Result<std::vector<client::CommittedPosition>>> committed(
        std::vector<client::NamedPartition> partitions, Duration timeout);
    std::future<Status> renew(std::vector<client::NamedPartition> partitions, bool restores,
                              Duration timeout);
    void subscribe(std::vector<std::string> topics, std::string pattern);
    void use_classic_protocol();
    // The future is ready once the group knows.
    std::future<Status> unsubscribe();
    struct Member {
        std::string id;
        std::int32_t epoch = 0;
    };
    Member member();

    // Leaves the group.
    StopWait begin_stop() override;
    // Also drops the records that were fetched ahead.
    void kill() override;

private:
    struct Parts;
    template <class T, class Make>
    std::future<T> call(Make make);

    std::shared_ptr<Waker> waker_;
    std::shared_ptr<client::FetchedRecords> records_;
    std::unique_ptr<Parts> parts_;
};

}  // namespace pabal::embedded

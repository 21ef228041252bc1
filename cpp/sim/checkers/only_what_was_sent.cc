// only-what-was-sent: every record that a client reads was sent to that partition and is unchanged,
// and every response is well-formed.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class OnlyWhatWasSent final : public Checker {
public:
    const char* invariant() const override { return "only-what-was-sent"; }

    void sent(const SentBatch& batch) override {
        const auto partition = number_of(batch.partition);
        auto& sent_to = sent_to_[batch.client];
        for (const auto number : batch.numbers) {
            const auto place = static_cast<std::size_t>(number);
            if (place >= sent_to.size()) sent_to.resize(place + 1, nowhere);
            sent_to[place] = partition;
        }
    }
    void saw(const Sight& sight) override { check(sight.partition, sight.records); }
    void read_all(const Content& content) override { check(content.partition, content.records); }
    void response_garbled(const std::string& what) override { violated(what); }

private:
    static constexpr std::int32_t nowhere = -1;

    std::int32_t number_of(const Partition& partition) {
        // A link carries records to the other cluster.
        const auto next = static_cast<std::int32_t>(partitions_.size());
        return partitions_.try_emplace(partition.in(0), next).first->second;
    }

    void check(const Partition& partition, const std::vector<ReadRecord>& records) {
        const auto here = number_of(partition);
        auto sender = sent_to_.end();
        for (const auto& read : records) {
            if (read.marker) continue;  // Written by the broker.
            // All records of a batch come from the same client.
            if (sender == sent_to_.end() || sender->first != read.record.client) {
                sender = sent_to_.find(read.record.client);
            }
            const auto place = static_cast<std::size_t>(read.record.number);
            if (!read.record.damaged && sender != sent_to_.end() && place < sender->second.size() &&
                sender->second[place] == here) {
                continue;
            }
            violated(text(partition) + ": offset " + std::to_string(read.offset.value()) +
                     " holds " + text(read.record) + ", which was never sent there");
            return;
        }
    }

    std::map<Partition, std::int32_t> partitions_;
    // By client and record number, counted from zero: the partition that the record was sent to.
    std::map<std::int32_t, std::vector<std::int32_t>> sent_to_;
};

}  // namespace

std::unique_ptr<Checker> make_only_what_was_sent() {
    return std::make_unique<OnlyWhatWasSent>();
}

}  // namespace pabal::sim

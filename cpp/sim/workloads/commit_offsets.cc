// Clients that commit offsets of groups without members, and fetch them again. A commit without a
// response may still take effect later, so its group is checked once more and then abandoned.
#include "sim/workloads/crew.h"
#include "wire/offset_commit.h"
#include "wire/offset_fetch.h"

namespace pabal::sim {
namespace {

// The group of a client, and the offset it has committed.
struct Place {
    std::string group;
    Partition partition;
    std::int64_t asked = 0;
    bool uncertain = false;
};

struct Committer : PlainSeat {
    using PlainSeat::PlainSeat;

    Place place;
    std::int32_t number = 0;  // Counts the groups that the client has used.
};

class CommitOffsets final : public Crew<Committer> {
public:
    using Crew::Crew;

    std::string name() const override { return "groups"; }

private:
    void take_seat(int, Committer* seat) override { seat->place = fresh(&seat->client, 0); }

    io::Task<void> step(Committer* seat) override {
        Client* client = &seat->client;
        Place& place = seat->place;
        if (!load_.may_write) co_return;
        // The first request to a coordinator creates the internal topic.
        auto* coordinator = co_await client->route().to_coordinator(place.group);
        if (!coordinator) co_return;
        auto looked = co_await look(this, client, coordinator, place);
        if (!looked) {
            client->route().forget_coordinator(place.group);
            co_return;
        }
        if (place.uncertain) place = fresh(client, ++seat->number);
        if (!load_.may_write) co_return;
        place.asked += client->random().between(1, 10);
        auto is_certain = co_await commit(this, client, coordinator, place);
        place.uncertain = !is_certain;
    }

    Place fresh(Client* client, std::int32_t number) {
        Place place;
        place.group = "group-" + std::to_string(client->id()) + "-" + std::to_string(number);
        place.partition = load_.any_partition(*client);
        return place;
    }

    static io::Task<bool> look(CommitOffsets* self, Client* client, WireClient* coordinator,
                               Place place) {
        const auto offset =
            co_await fetch_offset(client, coordinator, place.group, place.partition, patience);
        if (!offset) co_return false;
        self->load_.ledger.each([&](Checker& checker) {
            checker.position_read(place.group, place.partition, *offset);
        });
        co_return true;
    }

    // Commits an offset. Returns whether the result is known.
    static io::Task<bool> commit(CommitOffsets* self, Client* client, WireClient* coordinator,
                                 Place place) {
        const Offset offset(place.asked);
        auto& ledger = self->load_.ledger;
        ledger.each([&](Checker& checker) {
            checker.commit_requested(place.group, place.partition, offset);
        });
        ++self->load_.writes_under_way;
        const ErrorCode error = co_await commit_offset(client, coordinator, place.group,
                                                       place.partition, offset, patience);
        --self->load_.writes_under_way;
        if (error != ErrorCode::none) co_return error == ErrorCode::not_coordinator;
        ++self->progress_;
        ledger.each(
            [&](Checker& checker) { checker.committed(place.group, place.partition, offset); });
        co_return true;
    }
};

}  // namespace

io::Task<std::optional<Offset>> fetch_offset(Client* client, WireClient* coordinator,
                                             std::string group, Partition partition,
                                             Duration patience) {
    wire::OffsetFetchRequest request;
    auto& wanted = request.groups.emplace_back();
    wanted.group_id = group;
    auto& topic = wanted.topics.emplace().emplace_back();
    topic.name = partition.topic;
    topic.partition_indexes.emplace_back(partition.index);
    const int version = static_cast<int>(client->random().between(8, 9));
    auto answer = co_await coordinator->ask<wire::OffsetFetchResponse>(request, version, patience);
    if (!answer.ok() || answer->groups.size() != 1) co_return std::nullopt;
    const auto& committed = answer->groups[0];
    if (committed.error_code != ErrorCode::none || committed.topics.size() != 1)
        co_return std::nullopt;
    co_return committed.topics[0].partitions.at(0).committed_offset;
}

io::Task<ErrorCode> commit_offset(Client* client, WireClient* coordinator, std::string group,
                                  Partition partition, Offset offset, Duration patience) {
    wire::OffsetCommitRequest request;
    request.group_id = group;
    auto& topic = request.topics.emplace_back();
    topic.name = partition.topic;
    auto& commit = topic.partitions.emplace_back();
    commit.partition_index = PartitionIndex(partition.index);
    commit.committed_offset = offset;
    commit.committed_metadata = "";
    const int version = static_cast<int>(client->random().between(2, 9));
    auto answer = co_await coordinator->ask<wire::OffsetCommitResponse>(request, version, patience);
    if (!answer.ok() || answer->topics.size() != 1) co_return ErrorCode::network_exception;
    co_return answer->topics[0].partitions.at(0).error_code;
}

std::unique_ptr<Workload> make_commit_offsets(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<CommitOffsets>(load, spec);
}

}  // namespace pabal::sim

// Clients that commit an offset for ever new groups, and delete each group some steps later. That
// fills the compacted topic of offsets with tombstones, which the checkers find on the disks.
#include "wire/delete_groups.h"
#include "sim/workloads/crew.h"

namespace pabal::sim {
namespace {

struct GroupDeleter : PlainSeat {
    using PlainSeat::PlainSeat;

    std::string group(std::int64_t number) const {
        return "brief-" + std::to_string(client.id()) + "-" + std::to_string(number);
    }

    std::int64_t created_count = 0;
    std::int64_t deleted_count = 0;
};

class DeleteGroups final : public Crew<GroupDeleter> {
public:
    using Crew::Crew;

    std::string name() const override { return "deleters of groups"; }

private:
    static constexpr std::int64_t living_count = 10;

    io::Task<void> step(GroupDeleter* seat) override {
        if (!load_.may_write) co_return;
        Client* client = &seat->client;
        const bool creates = seat->created_count - seat->deleted_count < living_count;
        const std::string group =
            seat->group(creates ? seat->created_count++ : seat->deleted_count++);
        auto* coordinator = co_await client->route().to_coordinator(group);
        client->route().forget_coordinator(group);
        if (coordinator == nullptr) co_return;
        if (creates) {
            const Partition partition = load_.any_partition(*client);
            co_await commit_offset(client, coordinator, group, partition, Offset(0), patience);
            co_return;
        }
        wire::DeleteGroupsRequest request;
        request.groups_names.push_back(group);
        auto answer = co_await coordinator->ask<wire::DeleteGroupsResponse>(request, 2, patience);
        if (answer.ok() && answer->results.at(0).error_code == ErrorCode::none) ++progress_;
    }
};

}  // namespace

std::unique_ptr<Workload> make_delete_groups(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<DeleteGroups>(load, spec);
}

}  // namespace pabal::sim

// Creates, resets, deletes and describes the start offsets of share groups. The group's coordinator
// records each intention, the share coordinators carry it out, and the group records that it is
// done. The changes of one group run one at a time. Owned by Shares; lives on the shard of the
// groups' coordinator.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "group/share/group.h"
#include "io/turnstile.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/shares/context.h"
#include "runtime/shares/share_states.h"

namespace pabal::runtime {

class ShareOffsets {
public:
    // Where a group stands in one partition. The numbers are -1 if it has not started there.
    struct Standing {
        TopicPartition partition;
        Status outcome{};
        Offset start = share::no_start_offset;
        LeaderEpoch leader_epoch{0};
        std::int64_t lag = -1;
        share::Deletions deletions{};
    };

    // All arguments outlive this object.
    ShareOffsets(ShareContext* context, GroupCoordinator* groups, ShareStates* states)
        : context_(context), groups_(groups), states_(states) {}

    // Does the group's chores in the background.
    void attend_to(const std::string& group);

    // Errors of these: those of GroupCoordinator; GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP.

    // Creates the group if necessary. Returns the outcome for each partition.
    io::Task<Result<std::vector<share::StateCall>>> reset(std::string group,
                                                          std::map<TopicPartition, Offset> starts);
    // Deletes the state of these topics, or of all. Returns the topics that had any.
    io::Task<Result<std::set<TopicId>>> remove(std::string group,
                                               std::optional<std::set<TopicId>> topics);
    // Describes these partitions, or all for which the group has state.
    io::Task<Result<std::vector<Standing>>> describe(
        std::string group, std::optional<std::vector<TopicPartition>> partitions);

private:
    class Turn;

    io::Task<void> attend(std::string group);
    io::Task<Status> do_chores(std::string group);
    io::Task<Status> report(std::string group, group::ShareChores done);
    io::Task<void> carry_out(std::vector<share::StateCall>* calls);

    ShareContext* context_;
    GroupCoordinator* groups_;
    ShareStates* states_;
    std::map<std::string, io::Turnstile> changing_;
};

}  // namespace pabal::runtime

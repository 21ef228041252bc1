#include "sim/checkers/checker.h"

#include <algorithm>

namespace pabal::sim {

std::string text(const RecordId& record) {
    if (record.client < 0) return "an unknown record";
    return "record " + std::to_string(record.number) + " of client " +
           std::to_string(record.client) + (record.damaged ? ", damaged" : "");
}

std::string text(const Partition& partition) {
    return partition.topic + "-" + std::to_string(partition.index) +
           (partition.cluster == 0 ? "" : " of the second cluster");
}

std::string text(Offset offset) {
    return std::to_string(offset.value());
}

std::string text(const TopicPartition& partition, Offset offset) {
    return "offset " + text(offset) + " of partition " +
           std::to_string(partition.partition.value()) + " of topic " +
           partition.topic.value().text();
}

const ReadRecord* Content::at(Offset offset) const {
    const auto found = std::ranges::lower_bound(records, offset, std::less(), &ReadRecord::offset);
    return found != records.end() && found->offset == offset ? &*found : nullptr;
}

std::string first_difference(const Replica& one, const Replica& other, Offset start, Offset end) {
    // Each log begins with its own oldest segment.
    auto left = one.batches.begin();
    auto right = other.batches.begin();
    while (left != one.batches.end() && right != other.batches.end()) {
        const Offset offset = std::max(left->base_offset, right->base_offset);
        if (offset >= end) break;
        if (left->last_offset < std::max(right->base_offset, start)) {
            ++left;
        } else if (right->last_offset < std::max(left->base_offset, start)) {
            ++right;
        } else if (left->base_offset == right->base_offset &&
                   left->fingerprint == right->fingerprint) {
            ++left;
            ++right;
        } else {
            return "they differ at offset " + text(offset);
        }
    }
    return "";
}

std::string first_difference(const Results& found, const Results& expected) {
    const auto value_in = [](const Results& results, const std::string& name) {
        return std::to_string(results.contains(name) ? results.at(name) : 0);
    };
    Results all = found;
    all.insert(expected.begin(), expected.end());
    for (const auto& [name, value] : all) {
        if (value_in(found, name) == value_in(expected, name)) continue;
        return name + " is " + value_in(found, name) + " instead of " + value_in(expected, name);
    }
    return "";
}

std::vector<std::unique_ptr<Checker>> all_checkers(const FlushPolicy& policy) {
    std::vector<std::unique_ptr<Checker>> checkers;
    if (policy.is_linked) {
        checkers.push_back(make_copied_offsets_never_regress());
        checkers.push_back(make_copy_is_prefix());
        checkers.push_back(make_deleted_keys_stay_deleted());
        checkers.push_back(make_link_never_jumps());
        checkers.push_back(make_no_transaction_stays_open());
        checkers.push_back(make_only_the_link_writes());
        checkers.push_back(make_no_write_taken_for_repetition());
    } else {
        // A fail-over can lose a deletion, and linked clusters have the same broker and topic ids.
        checkers.push_back(make_deleted_stays_deleted());
        checkers.push_back(make_one_shard_per_partition());
    }
    checkers.push_back(make_accepted_never_returns());
    checkers.push_back(make_acked_never_lost(policy));
    checkers.push_back(make_acl_changes_atomic());
    checkers.push_back(make_acl_changes_in_order());
    checkers.push_back(make_committed_was_handed_out());
    checkers.push_back(make_compacted_replicas_agree());
    checkers.push_back(make_each_input_has_one_effect());
    checkers.push_back(make_every_record_is_finished());
    checkers.push_back(make_every_request_is_answered());
    checkers.push_back(make_fenced_producer_writes_nothing());
    checkers.push_back(make_intact_copy_survives());
    checkers.push_back(make_high_watermark_monotonic(policy));
    checkers.push_back(make_last_stable_offset_monotonic(policy));
    checkers.push_back(make_messages_in_order());
    checkers.push_back(make_metadata_never_lost());
    checkers.push_back(make_no_duplicate_for_idempotent(policy));
    checkers.push_back(make_offsets_contiguous());
    checkers.push_back(make_offsets_never_regress_on_failover());
    checkers.push_back(make_one_holder_per_record());
    checkers.push_back(make_one_leader_per_epoch());
    checkers.push_back(make_one_owner_per_partition_per_generation());
    checkers.push_back(make_only_what_was_sent());
    checkers.push_back(make_position_belongs_to_one_topic());
    checkers.push_back(make_positions_follow_their_transaction());
    checkers.push_back(make_read_committed_atomic());
    checkers.push_back(make_recovery_is_prefix(policy));
    checkers.push_back(make_removed_member_commits_nothing());
    checkers.push_back(make_replay_gives_the_same());
    checkers.push_back(make_no_row_is_unaccounted());
    checkers.push_back(make_replicas_agree());
    checkers.push_back(make_time_never_goes_back());
    return checkers;
}

}  // namespace pabal::sim

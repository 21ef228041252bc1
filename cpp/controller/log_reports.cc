#include "controller/log_reports.h"

#include <algorithm>
#include <set>

#include "base/assert.h"
#include "base/probe.h"
#include "controller/partition_change.h"

namespace pabal::controller {
namespace {

using Answer = LogReports::Answer;
using metadata::ClusterImage;
using metadata::PartitionImage;

bool is_still_complete(const PartitionImage& partition, const Answer& answer) {
    return was_complete(partition, answer.replica) && !answer.log.is_incomplete &&
           !answer.log.is_doubtful;
}

bool is_behind(const ReportedLog& log, const ReportedLog& other) {
    // A log that retention has emptied has no epoch.
    const bool have_epochs = std::min(log.last_epoch, other.last_epoch) != no_leader_epoch;
    if (have_epochs && log.last_epoch != other.last_epoch) return log.last_epoch < other.last_epoch;
    return log.log_end_offset < other.log_end_offset;
}

// A leader commits records of earlier epochs without writing one of its own. So the later epoch of
// a replica that was out of sync may be a dead end, in place of committed records.
bool is_dead_end(const Answer& answer, const std::vector<Answer>& answers,
                 const PartitionImage& partition) {
    if (was_complete(partition, answer.replica) || answer.log.contradicts_leader) return false;
    return std::ranges::any_of(answers, [&](const Answer& other) {
        return was_complete(partition, other.replica) && !other.log.is_incomplete &&
               answer.log.last_epoch > other.log.last_epoch &&
               answer.log.last_epoch_start < other.log.log_end_offset &&
               (answer.log.high_watermark <= answer.log.last_epoch_start ||
                answer.log.last_epoch < partition.unclean_epoch);
    });
}

// Of equal logs, it prefers one that can lead, and then the order of the replicas. Null if none.
const Answer* best_of(const std::vector<Answer>& answers, const PartitionImage& partition,
                      const Electable& electable) {
    const Answer* best = nullptr;
    for (const Answer& answer : answers) {
        if (is_dead_end(answer, answers, partition)) continue;
        if (!best || is_behind(best->log, answer.log) ||
            (!is_behind(answer.log, best->log) && !electable(partition, best->replica)))
            best = &answer;
    }
    return best;
}

// Whether `other` has committed records that `best` lacks, and that no operator has given up.
bool refutes(const ReportedLog& other, const ReportedLog& best, const PartitionImage& partition) {
    if (other.last_epoch < partition.unclean_epoch) return false;
    return other.high_watermark > best.log_end_offset ||
           (other.contradicts_leader && !best.contradicts_leader &&
            other.last_epoch < best.last_epoch);
}

}  // namespace

std::vector<metadata::Record> correct_by_logs(const wire::BrokerHeartbeatRequest& request,
                                              const metadata::BrokerConfig& config,
                                              const ClusterImage& image) {
    std::vector<metadata::Record> records;
    const Electable electable{image};
    const BrokerId broker = request.broker_id;
    std::set<TopicPartition> seen;
    for (const ReportedLog& log : request.logs) {
        const TopicPartition id{log.topic_id, log.partition_index};
        const PartitionImage* partition = image.partition(id);
        if (!partition || !contains(partition->replicas, broker) || !seen.insert(id).second)
            continue;
        const auto topic = image.topic(id.topic);
        PartitionChange change(electable, config, *topic, id.partition);
        change.unclean_by_setting = false;
        // A replica that is fenced cannot have caught up since its report.
        const bool is_current =
            log.partition_epoch == partition->partition_epoch || !is_active(image, broker);
        if (log.contradicts_leader && partition->leader != no_broker &&
            log.leader_epoch == partition->leader_epoch) {
            REACHED("contradicted-leader-is-stopped");
            change.distrust(partition->replicas);
        } else if (log.is_incomplete && is_current &&
                   (contains(partition->isr, broker) ||
                    contains(partition->eligible_leader_replicas, broker))) {
            REACHED("incomplete-replica-is-dropped");
            change.distrust({broker});
        } else {
            continue;
        }
        if (auto record = change.record()) records.emplace_back(std::move(*record));
    }
    return records;
}

void LogReports::heard(const wire::BrokerHeartbeatRequest& request, Instant now) {
    Reporter& known = reporters_[request.broker_id];
    Reporter next{request.broker_epoch, request.reports_logs, {}};
    for (const ReportedLog& log : request.logs) {
        const TopicPartition id{log.topic_id, log.partition_index};
        const auto earlier = known.answers.find(id);
        const bool is_repeated = known.epoch == next.epoch && earlier != known.answers.end() &&
                                 earlier->second.log.leader_epoch == log.leader_epoch;
        next.answers[id] = {request.broker_id, log, is_repeated ? earlier->second.since : now};
    }
    known = std::move(next);
}

std::vector<Answer> LogReports::answers_for(const TopicPartition& id,
                                            const ClusterImage& image) const {
    const PartitionImage& partition = *image.partition(id);
    std::vector<Answer> answers;
    for (const BrokerId replica : partition.replicas) {
        const auto reporter = reporters_.find(replica);
        if (reporter == reporters_.end() || !is_active(image, replica) ||
            reporter->second.epoch != image.broker(replica)->epoch)
            continue;
        // A log does not change during a leader epoch without a leader.
        const auto answer = reporter->second.answers.find(id);
        if (answer != reporter->second.answers.end() &&
            answer->second.log.leader_epoch == partition.leader_epoch)
            answers.push_back(answer->second);
    }
    return answers;
}

bool LogReports::cannot_report(BrokerId broker, const ClusterImage& image) const {
    const auto reporter = reporters_.find(broker);
    return reporter != reporters_.end() && !reporter->second.reports_logs &&
           is_active(image, broker) && reporter->second.epoch == image.broker(broker)->epoch;
}

// Invariant: intact-copy-survives.
BrokerId LogReports::safe_leader(const TopicPartition& id, const ClusterImage& image,
                                 Instant now) const {
    const PartitionImage& partition = *image.partition(id);
    const Electable electable{image};
    const std::vector<Answer> answers = answers_for(id, image);
    const Answer* best = best_of(answers, partition, electable);
    if (!best || !electable(partition, best->replica)) return no_broker;
    const auto any = [&](auto holds) { return std::ranges::any_of(answers, holds); };
    if (any([&](const Answer& other) { return refutes(other.log, best->log, partition); }))
        return no_broker;

    bool all_answered = true;
    for (const BrokerId replica : partition.replicas) {
        if (!image.broker(replica) || cannot_report(replica, image) ||
            any([&](const Answer& answer) { return answer.replica == replica; }))
            continue;
        if (electable(partition, replica)) return no_broker;  // Its answer is on its way.
        all_answered = false;
    }
    const bool is_proven = any([&](const Answer& answer) {
        const ReportedLog& log = answer.log;
        if (!was_complete(partition, answer.replica)) return false;
        if (!all_answered)
            return is_still_complete(partition, answer) && now >= answer.since + grace;
        // What a loss of power has taken from every replica is gone, as the flush policy allows.
        return !log.is_incomplete || (log.former_end_offset >= Offset(0) &&
                                      log.former_end_offset <= best->log.log_end_offset);
    });
    return is_proven ? best->replica : no_broker;
}

std::vector<metadata::Record> LogReports::elect(BrokerId broker,
                                                const metadata::BrokerConfig& config,
                                                const ClusterImage& image, Instant now) const {
    std::vector<metadata::Record> records;
    const Electable electable{image};
    const auto make_leader = [&](const TopicPartition& id, BrokerId leader) {
        const auto topic = image.topic(id.topic);
        PartitionChange change(electable, config, *topic, id.partition);
        change.chosen = leader;
        if (auto record = change.record()) records.emplace_back(std::move(*record));
    };
    const auto reporter = reporters_.find(broker);
    if (reporter == reporters_.end()) return records;
    for (const auto& [id, answer] : reporter->second.answers) {
        const PartitionImage* partition = image.partition(id);
        if (!partition || partition->leader != no_broker) continue;
        const BrokerId leader = safe_leader(id, image, now);
        if (leader == no_broker) continue;
        ASSERT(contains(partition->replicas, leader), "only the reports of replicas count");
        REACHED("most-complete-log-is-elected");
        make_leader(id, leader);
    }
    if (!cannot_report(broker, image)) return records;

    // A last leader that runs Kafka reports no log. It leads again, as under Kafka's controller.
    const auto objects = [](const Answer& answer) { return answer.log.contradicts_leader; };
    for (const auto& topic : image.topics()) {
        for (PartitionIndex index(0); const PartitionImage& partition : topic->partitions) {
            const TopicPartition id{topic->id, index};
            ++index;
            if (partition.leader == no_broker && partition.eligible_leader_replicas.empty() &&
                contains(partition.last_known_elr, broker) &&
                std::ranges::none_of(answers_for(id, image), objects))
                make_leader(id, broker);
        }
    }
    return records;
}

BrokerId LogReports::most_complete(const TopicPartition& id, const ClusterImage& image) const {
    const PartitionImage& partition = *image.partition(id);
    const Electable electable{image};
    std::vector<Answer> answers = answers_for(id, image);
    std::erase_if(answers,
                  [&](const Answer& answer) { return !electable(partition, answer.replica); });
    const Answer* best = best_of(answers, partition, electable);
    // Where the logs have parted, the one with more committed records loses less.
    for (const Answer& answer : answers) {
        if (best && refutes(answer.log, best->log, partition) &&
            answer.log.high_watermark > best->log.high_watermark)
            best = &answer;
    }
    return best ? best->replica : no_broker;
}

}  // namespace pabal::controller

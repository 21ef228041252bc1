#include "node/lag_metrics.h"

#include <fmt/format.h>

#include "base/metric_labels.h"
#include "io/disk.h"
#include "io/gate.h"
#include "metadata/broker_config.h"
#include "node/broker_shard.h"
#include "runtime/partitions/internal_topics.h"

namespace pabal::node {
namespace {

// For each partition. The next scrape continues a search that needs more.
constexpr int max_search_steps = 64;

struct RecordRange {
    Offset start;
    Offset end;
};
using RecordRanges = std::map<std::string, std::map<PartitionIndex, RecordRange>>;

io::Task<void> list_record_ranges(BrokerShard* shard, RecordRanges* ranges) {
    std::vector<std::shared_ptr<runtime::Partition>> led;
    shard->partitions->each_partition([&led](runtime::Partition& partition) {
        if (partition.leads() && !runtime::is_internal_topic(partition.topic_name()))
            led.push_back(partition.shared_from_this());
    });
    auto known = std::exchange(shard->record_ends, {});
    for (const auto& partition : led) {
        if (!partition->log()) continue;
        const std::pair key(partition->id(), partition->leader_epoch());
        const Offset start = partition->log()->log_start_offset();
        RecordEnd end = known[key];
        end.begin(*partition->log(), partition->last_stable_offset());
        for (int step = 0; step < max_search_steps && !end.is_found(); ++step) {
            io::Turn turn(shard->ports.clock);
            co_await turn;
            if (partition->check_leads(key.second) != ErrorCode::none) break;
            // Damage has metrics of its own, and leaves an upper bound here.
            if (!end.step(*partition->log()).ok()) break;
        }
        shard->record_ends[key] = end;
        (*ranges)[partition->topic_name()][partition->id().partition] = {start, end.offset()};
    }
}

void begin_gauge(std::string* text, std::string_view name, std::string_view help) {
    *text += fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n", name, help);
}

// Returns the start of a line, up to the partition's number.
std::string line_start(std::string_view name, std::string labels, std::string_view topic) {
    append_label(&labels, "topic", topic);
    return fmt::format("{}{{{},partition=\"", name, labels);
}

void append_line(std::string* text, std::string_view start, PartitionIndex index, Offset offset) {
    *text += start;
    *text += fmt::format_int(index.value()).c_str();
    *text += "\"} ";
    *text += fmt::format_int(offset.value()).c_str();
    *text += '\n';
}

void append_ranges(std::string* text, std::string_view name, std::string_view help,
                   const RecordRanges& ranges, Offset RecordRange::* bound) {
    begin_gauge(text, name, help);
    for (const auto& [topic, partitions] : ranges) {
        const std::string start = line_start(name, {}, topic);
        for (const auto& [index, range] : partitions) append_line(text, start, index, range.*bound);
    }
}

void append_commits(std::string* text, std::string_view name, std::string_view help,
                    const runtime::OffsetsByGroup& groups) {
    begin_gauge(text, name, help);
    for (const auto& [group, topics] : groups) {
        std::string labels;
        append_label(&labels, "consumergroup", group);
        for (const auto& [topic, partitions] : topics) {
            const std::string start = line_start(name, labels, topic);
            for (const auto& [index, offset] : partitions) append_line(text, start, index, offset);
        }
    }
}

// Takes its arguments over, so that no shard has to free them.
void append_offsets(std::string* text, RecordRanges ranges, runtime::OffsetListing listing) {
    Metrics metrics;
    metrics
        .gauge("pabal_consumergroup_offsets_truncated",
               "1 if groups are left out because of pabal.metrics.max.group.offsets.")
        .set(listing.is_truncated());
    *text += metrics.render();
    append_ranges(text, "pabal_topic_partition_oldest_offset", "The log start offset.", ranges,
                  &RecordRange::start);
    append_ranges(text, "pabal_topic_partition_current_offset",
                  "The offset after the last record that a read_committed consumer gets.", ranges,
                  &RecordRange::end);
    append_commits(text, "pabal_consumergroup_current_offset", "The group's committed offset.",
                   listing.groups());
}

}  // namespace

io::Task<std::string> with_lag_metrics(BrokerShard* first, std::string text) {
    const std::int64_t limit = first->config->integer("pabal.metrics.max.group.offsets");
    if (limit == 0 || !first->config->is_broker()) co_return text;

    // The ends come first, so that a group that keeps up shows no lag.
    RecordRanges ranges;
    const auto list_ranges = [&ranges](BrokerShard* shard) {
        return list_record_ranges(shard, &ranges);
    };
    for (io::ShardId shard = 0; shard < first->siblings.count(); ++shard)
        co_await first->siblings.call(shard, list_ranges);

    // If not all groups fit, those that are in use are preferred.
    runtime::OffsetListing listing(static_cast<std::size_t>(limit));
    const auto list_offsets = [&listing](BrokerShard* shard, bool with_evicted) {
        return shard->groups->list_offsets(&listing, with_evicted);
    };
    for (io::ShardId shard = 0; shard < first->siblings.count(); ++shard)
        co_await first->siblings.call(shard, list_offsets, false);
    for (io::ShardId shard = 0; shard < first->siblings.count(); ++shard)
        co_await first->siblings.call(shard, list_offsets, true);

    const std::function<void()> render = [&] {
        append_offsets(&text, std::move(ranges), std::move(listing));
    };
    co_await first->ports.disk.run(render);
    co_return text;
}

}  // namespace pabal::node

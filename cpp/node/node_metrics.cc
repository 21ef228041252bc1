#include "node/node_metrics.h"

#include <functional>
#include <utility>
#include <vector>

#include "broker/security.h"
#include "broker/telemetry/client_telemetry.h"
#include "links/links.h"
#include "metadata/metric_names.h"
#include "node/broker_shard.h"
#include "node/health.h"
#include "node/lag_metrics.h"
#include "runtime/controller/controller.h"
#include "runtime/controller/node_time.h"
#include "runtime/quorum/quorum.h"

namespace pabal::node {
namespace {

void add_quorum_metrics(const runtime::Quorum& quorum, Metrics* metrics) {
    metrics
        ->gauge("pabal_metadata_incomplete",
                "1 while this node replaces metadata that it has lost or cannot read.")
        .set(quorum.why_incomplete().empty() ? 0 : 1);
}

void add_controller_metrics(const runtime::Controller& controller, Metrics* metrics) {
    const auto image = controller.image();
    metrics->gauge("pabal_topics", "Topics of the cluster.")
        .set(static_cast<std::int64_t>(image->topic_count()));
    metrics
        ->gauge("pabal_metadata_offset",
                "Last offset of the metadata log that this broker has applied.")
        .set(image->offset().value());
    metrics->gauge("pabal_active_controller", "1 on the active controller, 0 on other nodes.")
        .set(controller.active() ? 1 : 0);
}

io::Task<void> add_directory_metrics(BrokerShard* first, Metrics* metrics) {
    Gauge& offline =
        metrics->gauge("pabal_offline_log_directories", "Log directories that have failed.");
    std::vector<std::string> paths;
    for (const auto& directory : first->partitions->log_directories()) {
        if (directory->online()) paths.push_back(directory->path);
        offline.add(directory->online() ? 0 : 1);
    }
    io::Disk* disk = &first->ports.disk;
    const std::function<void()> measure = [disk, &paths, metrics] {
        for (const std::string& path : paths) {
            const auto free = disk->free_bytes(path);
            const auto total = disk->total_bytes(path);
            if (!free.ok() || !total.ok()) continue;
            metrics
                ->gauge("pabal_log_directory_free_bytes", "Free space of the directory's volume.",
                        {{"directory", path}})
                .set(static_cast<std::int64_t>(*free));
            metrics
                ->gauge("pabal_log_directory_total_bytes", "Size of the directory's volume.",
                        {{"directory", path}})
                .set(static_cast<std::int64_t>(*total));
        }
    };
    co_await disk->run(measure);
}

}  // namespace

io::Task<std::string> render_node_metrics(BrokerShard* first, links::Links* links,
                                          runtime::NodeTime* time, Metrics* sum) {
    const metadata::BrokerConfig& config = *first->config;
    const broker::Context& context = *first->context;
    add_quorum_metrics(*context.quorum, sum);
    context.security->add_metrics(sum);
    if (config.is_broker() || context.controller->active())
        runtime::NodeTime::add_metrics(time, sum);
    add_controller_metrics(*context.controller, sum);
    add_health_metrics(config, *context.controller->image(), sum);
    co_await add_directory_metrics(first, sum);
    co_await links->add_metrics(sum, metadata::metrics_show_names(config));
    for (io::ShardId shard = 0; shard < first->siblings.count(); ++shard)
        co_await first->siblings.call(shard, &BrokerShard::add_metrics, sum);
    std::string text = sum->render() + context.telemetry->render();
    co_return co_await with_lag_metrics(first, std::move(text));
}

std::string render_while_starting(const runtime::Quorum* quorum, Metrics* sum) {
    if (quorum == nullptr || quorum->why_incomplete().empty()) return {};
    add_quorum_metrics(*quorum, sum);
    return sum->render();
}

}  // namespace pabal::node

#include "runtime/partitions/partitions.h"

#include <algorithm>

#include "base/log.h"
#include "metadata/broker_config.h"
#include "runtime/partitions/deleted_replicas.h"
#include "runtime/partitions/directory_moves.h"
#include "runtime/partitions/log_start_files.h"

namespace pabal::runtime {

Partitions::Partitions(io::Ports* ports, const metadata::BrokerConfig* config, BrokerStore* store,
                       const Logger* log, Options options)
    : config_(config),
      options_(std::move(options)),
      fetch_max_bytes_(static_cast<std::int32_t>(config->integer("fetch.max.bytes"))),
      storage_(ports, store, log, std::move(options_.log_directories), options_.unflushed_limits),
      context_(&storage_, config),
      last_run_(&storage_),
      placer_(&storage_.directories, config->node_id()),
      opener_(&storage_,
              [this](const TopicPartition& id) { assign_directory(id, lost_directory()); }),
      housekeeping_(&context_, config, &topics_),
      reports_(&context_, {std::bind_front(&Partitions::assign_directory, this),
                           std::bind_front(&Partitions::report_log, this)}),
      deleted_replicas_(std::make_unique<DeletedReplicas>(&context_, config)),
      log_start_files_(std::make_unique<LogStartFiles>(&storage_, &topics_)) {
    storage_.directories.on_failure([this](LogDirectory* directory, const std::string& why) {
        siblings_.notify_each([index = directory->index, why](Partitions* each) {
            each->directory_failed(index, why);
        });
    });
    context_.write_failed = [this](Partition& partition, const IoError& error) {
        opener_.write_failed(partition, error);
        partition.write_failed();
    };
    context_.condition_changed = [this](Partition& partition) {
        reports_.review(partition);
        if (damaged_ && partition.log() && partition.log()->is_damaged()) damaged_(partition);
    };
    context_.suspected = [this](Partition& partition) {
        housekeeping_.scrubber().check_suspects_soon(partition);
    };
    context_.allows_expiry = options_.allows_expiry;
    context_.log_truncated = [this](Partition& partition) {
        housekeeping_.cleaner().truncated(partition);
    };
    make_directory_moves();
}

Partitions::~Partitions() = default;

void Partitions::connect(io::Mailbox* mailbox, std::vector<Partitions*> all) {
    std::vector<Cleaner*> cleaners;
    for (Partitions* each : all) cleaners.push_back(&each->housekeeping_.cleaner());
    housekeeping_.cleaner().siblings.connect(mailbox, std::move(cleaners));
    std::vector<LogStartFiles*> files;
    for (Partitions* each : all) files.push_back(each->log_start_files_.get());
    log_start_files_->siblings.connect(mailbox, std::move(files));
    siblings_.connect(mailbox, std::move(all));
    context_.shard = siblings_.here();
    if (!siblings_.on_first()) context_.quotas = siblings_[io::first_shard]->context_.quotas;
}

Route* Partitions::route(const TopicPartition& partition) const {
    const auto* found = topic(partition.topic);
    return found ? found->route(partition.partition) : nullptr;
}

io::ShardId Partitions::shard_of(const Topic* topic, PartitionIndex index) const {
    const Route* route = topic ? topic->route(index) : nullptr;
    return route ? route->shard : siblings_.here();
}

std::shared_ptr<Partition> Partitions::find(const TopicPartition& partition) const {
    const auto* found = topic(partition.topic);
    if (!found || !found->partition(partition.partition)) return nullptr;
    return found->partitions[static_cast<std::size_t>(partition.partition.value())];
}

std::vector<const Topic*> Partitions::topics() const {
    const auto all = topics_.all();
    return {all.begin(), all.end()};
}

std::shared_ptr<Partition> Partitions::make_partition(Topic* topic, PartitionIndex index) {
    const std::size_t directory = topic->route(index)->directory;
    JournalWriter* journal = journals_.empty() ? nullptr : journals_[directory].get();
    ++partition_count_;
    return topic->partitions[static_cast<std::size_t>(index.value())] = std::make_shared<Partition>(
               &context_, topic->shared_name, TopicPartition{topic->id(), index},
               log_directories()[directory].get(), journal, topic->config);
}

void Partitions::set_successors(std::vector<BrokerId> successors) {
    context_.successors = std::move(successors);
    topics_.each_partition(&Partition::follow_successors);
}

void Partitions::assign_directory(TopicPartition id, DirectoryId directory) {
    siblings_.notify(io::first_shard, [id, directory](Partitions* first) {
        if (first->options_.placed) first->options_.placed(id, directory);
    });
}

void Partitions::report_log(TopicPartition id, const std::optional<ReportedLog>& log) {
    siblings_.notify(io::first_shard, [id, log](Partitions* first) {
        if (first->options_.report_log) first->options_.report_log(id, log);
    });
}

void Partitions::directory_failed(std::size_t index, const std::string& why) {
    // Several shards may notice the same failure.
    if (!failed_directories_.insert(index).second) return;
    LogDirectory* directory = log_directories()[index].get();
    directory->failure = why;
    topics_.each_partition([&](Partition& partition) {
        if (partition.directory() == directory && partition.log()) {
            const auto lost = partition.shut();
        }
    });
    if (!siblings_.on_first()) return;
    const bool any_online = storage_.directories.any_online();
    if (any_online && options_.directory_failed) options_.directory_failed(directory->id, why);
    if (!any_online && options_.all_directories_failed) options_.all_directories_failed(why);
}

// --- start and end

io::Task<Status> Partitions::start() {
    auto loaded = co_await last_run_.load();
    if (!loaded.ok()) co_return loaded;
    std::function<void()> load = [this] {
        housekeeping_.cleaner().load();
        for (const auto& [path, directory] : last_run_.kept_folders())
            deleted_replicas_->load(directory, path);
    };
    co_await storage_.ports->disk.run(load);
    std::vector<std::string> failures;
    for (const auto& directory : log_directories()) failures.push_back(directory->failure);
    co_await siblings_.call_each(&Partitions::prepare_directories, failures);
    co_return Status();
}

void Partitions::prepare_directories(const std::vector<std::string>& failures) {
    const auto journal_bytes = static_cast<std::uint64_t>(config_->integer("pabal.journal.bytes"));
    for (const auto& directory : log_directories()) {
        directory->failure = failures[directory->index];
        if (journal_bytes == 0) continue;
        journals_.push_back(std::make_unique<JournalWriter>(
            &storage_, directory.get(), log::journal_file_of(siblings_.here()), journal_bytes));
    }
}

io::Task<void> Partitions::finish_first_delta() {
    first_delta_ = false;
    std::function<bool(const TopicPartition&)> exists = [this](const TopicPartition& id) {
        return route(id) != nullptr;
    };
    co_await last_run_.set_strays_aside(exists);
    co_await deleted_replicas_->list_strays();
    deleted_replicas_->keep({});
    const bool imports = last_run_.left_checkpoint_files();
    log_start_files_->list_all_logs(imports);
    co_await log_start_files_->update();
    const auto interval =
        Duration::milliseconds(config_->integer("replica.high.watermark.checkpoint.interval.ms"));
    io::detach(log_start_files_->watch(interval));
    for (io::ShardId shard = 0; shard < siblings_.count(); ++shard) {
        const auto opened = co_await siblings_.call(shard, &Partitions::begin_work, imports);
        for (const auto& directory : log_directories())
            directory->all_opened &= opened[directory->index];
    }
    if (imports) io::detach(import_checkpoint_files());
    io::detach(storage_.directories.mark_boot());
    // A single directory also holds the metadata log, which notices a failed disk.
    if (log_directories().size() > 1) io::detach(storage_.directories.watch(interval));
}

std::vector<bool> Partitions::begin_work(bool imports_checkpoints) {
    if (imports_checkpoints) {
        topics_.each_partition([](Partition& partition) { partition.save_checkpoint(); });
    } else {
        enable_journals();
    }
    housekeeping_.start();
    std::vector<bool> opened;
    for (const auto& directory : log_directories()) opened.push_back(directory->all_opened);
    return opened;
}

io::Task<void> Partitions::import_checkpoint_files() {
    const BackgroundWork::Running task(&storage_.background);
    for (io::ShardId shard = 0; shard < siblings_.count(); ++shard) {
        const auto synced = co_await siblings_.call(shard, &Partitions::checkpoints_synced);
        if (!synced.ok()) co_return;
    }
    const bool dropped = co_await last_run_.drop_checkpoint_files();
    if (!dropped) co_return;
    log_start_files_->list_all_logs(false);
    siblings_.notify_each(&Partitions::enable_journals);
}

void Partitions::enable_journals() {
    for (const auto& journal : journals_) journal->enable();
}

io::Task<void> Partitions::stop(BrokerEpoch broker_epoch) {
    io::Turnstile::Pass pass(&changes_, &clock());
    co_await pass.admitted();
    co_await siblings_.call_each(&Partitions::end_work, false);
    // Another shard may have asked this one for the cleaner's checkpoint.
    co_await storage_.background.ended();
    std::vector<ClosedLogs> closed(siblings_.count());
    co_await siblings_.call_each(&Partitions::close, &closed);
    // If no log was opened, nothing is known about them, and the last run's checkpoints still hold.
    if (first_delta_) co_return co_await last_run_.restore_markers(broker_epoch);
    co_await mark_clean_shutdown(&storage_, std::move(closed), broker_epoch);
}

io::Task<void> Partitions::kill() {
    // A change that is under way may wait for a journal, which would repeat its write forever.
    siblings_.notify_each([](Partitions* each) { each->storage_.background.stop(); });
    io::Turnstile::Pass pass(&changes_, &clock());
    co_await pass.admitted();
    co_await siblings_.call_each(&Partitions::end_work, true);
    co_await storage_.background.ended();
}

io::Task<void> Partitions::end_work(bool killed) {
    if (killed) storage_.checkpoints.halt();
    co_await context_.between_writes();
    storage_.background.stop();
    storage_.unflushed.stop();
    directory_moves_->wake();
    topics_.each_partition([killed](Partition& partition) {
        if (!killed) return partition.resign();
        const auto lost = partition.shut();
    });
    co_await storage_.background.ended();
    co_await storage_.checkpoints.drained();
}

io::Task<void> Partitions::close(std::vector<ClosedLogs>* by_shard) {
    ClosedLogs closed = co_await close_logs(&storage_, &topics_, &journals_);
    (*by_shard)[siblings_.here()] = std::move(closed);
}

}  // namespace pabal::runtime

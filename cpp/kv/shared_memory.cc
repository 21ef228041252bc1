#include "kv/shared_memory.h"

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>

#include "kv/background_threads.h"
#include "kv/file_system.h"

namespace pabal::kv {
namespace {

// Disables RocksDB's own log file. Errors are returned as statuses.
class Silence final : public rocksdb::Logger {
public:
    Silence() : rocksdb::Logger(rocksdb::InfoLogLevel::FATAL_LEVEL) {}
    void Logv(const char*, va_list) override {}
    rocksdb::Status Close() override { return rocksdb::Status::OK(); }
};

// Blocks that were read only once cannot take `reserved_share` of the cache from the others, which
// include all indexes and filters.
std::shared_ptr<rocksdb::TableFactory> tables_with(std::size_t cache_bytes, double reserved_share,
                                                   std::size_t index_block_bytes) {
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = rocksdb::NewLRUCache(cache_bytes, 2, false, reserved_share);
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    table.cache_index_and_filter_blocks = true;
    // Indexes and filters are read in small blocks, so a large store works with the same cache.
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
    table.metadata_block_size = index_block_bytes;
    table.format_version = 5;
    return std::shared_ptr<rocksdb::TableFactory>(rocksdb::NewBlockBasedTableFactory(table));
}

rocksdb::Options make_options() {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.info_log = std::make_shared<Silence>();
    options.stats_dump_period_sec = 0;  // Each of these two settings would start a periodic thread.
    options.stats_persist_period_sec = 0;
    options.max_background_jobs = 2;
    options.max_open_files = 64;
    options.max_file_opening_threads = 1;
    options.skip_stats_update_on_db_open = true;
#if ROCKSDB_MAJOR < 11
    options.skip_checking_sst_file_sizes_on_db_open = true;
#endif
    options.avoid_flush_during_shutdown = true;  // Destroying a store is like a kill.
    // Opens faster; the write-ahead log keeps the data.
    options.avoid_flush_during_recovery = true;
    options.max_manifest_file_size = 1 << 20;
    options.keep_log_file_num = 1;
    options.allow_fallocate = false;  // It would take 8 MB of a disk that may be nearly full.
    options.compression = rocksdb::kNoCompression;
    options.compaction_style = rocksdb::kCompactionStyleLevel;

    // The memtables also bound the write-ahead log: with one column family, each flush of a
    // memtable deletes its part of the log.
    options.write_buffer_size = 4 << 20;
    options.arena_block_size = 64 << 10;
    options.max_write_buffer_number = 2;
    options.target_file_size_base = 8 << 20;
    options.max_bytes_for_level_base = 32 << 20;
    options.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(32 << 20);
    options.table_factory = tables_with(8 << 20, 0.5, 4 << 10);
    return options;
}

const rocksdb::Options* with_file_system(const rocksdb::Options& common, bool temporary) {
    auto* options = new rocksdb::Options(common);
    auto base = rocksdb::NewCompositeEnv(file_system_with_fewer_syncs(temporary));
    options->env = with_background_threads(std::move(base)).release();
    return options;
}

}  // namespace

const rocksdb::Options& shared_options(bool temporary) {
    // Never destroyed, because stores may still be in use when the process exits.
    static const auto* common = new rocksdb::Options(make_options());
    static const auto* lasting = with_file_system(*common, false);
    static const auto* unsynced = with_file_system(*common, true);
    return temporary ? *unsynced : *lasting;
}

rocksdb::Options options_within(std::size_t memory_bytes) {
    rocksdb::Options options = shared_options(false);
    // A restart replays the write buffers from the write-ahead log, so they stay small.
    options.write_buffer_size = std::min<std::size_t>(memory_bytes / 8, 16 << 20);
    options.write_buffer_manager = nullptr;
    // Most keys that are searched are in a file, and a filter lets them skip the write buffers.
    // Before RocksDB 7, that filter also hid removed ranges from MultiGet.
    options.memtable_prefix_bloom_size_ratio = 0.02;
    options.memtable_whole_key_filtering = true;
    // A search checks the filters of many files, but reads the values of only one. If a filter has
    // few blocks, the keys of one search share the work of finding them.
    options.table_factory =
        tables_with(memory_bytes - 2 * options.write_buffer_size, 0.9, 16 << 10);
    options.max_open_files = 256;
    options.target_file_size_base = 64 << 20;
    // Each save adds a file for each partition of each store, and those do not overlap. Each merge
    // of such files rewrites the next level, so it waits for many.
    options.max_bytes_for_level_base = std::uint64_t{1} << 30;
    options.level0_file_num_compaction_trigger = 48;
    options.level0_slowdown_writes_trigger = 96;
    options.level0_stop_writes_trigger = 128;
    return options;
}

}  // namespace pabal::kv

#include "kv/ingestion.h"

#include <rocksdb/env.h>
#include <rocksdb/sst_file_writer.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include "base/big_endian.h"

namespace pabal::kv {
namespace {

using Operation = io::StoreBatch::Operation;

constexpr std::size_t least_operations_in_file = 10'000;

// An operation with the first bytes in which its key can differ from the others, so that sorting
// rarely has to visit the keys.
struct SortedOperation {
    std::uint64_t high;
    std::uint64_t low;
    const Operation* operation;
};

// Returns the operations by key, and those of one key in their order.
std::vector<SortedOperation> sorted(const std::vector<Operation>& operations) {
    std::string_view shared = operations.front().key;
    for (const Operation& operation : operations) {
        while (!operation.key.starts_with(shared)) shared.remove_suffix(1);
    }
    std::vector<SortedOperation> order;
    order.reserve(operations.size());
    for (const Operation& operation : operations) {
        std::array<std::uint8_t, 16> head{};
        std::memcpy(head.data(), operation.key.data() + shared.size(),
                    std::min(head.size(), operation.key.size() - shared.size()));
        order.push_back({load_big_endian<std::uint64_t>(head.data()),
                         load_big_endian<std::uint64_t>(head.data() + 8), &operation});
    }
    std::sort(order.begin(), order.end(), [](const SortedOperation& a, const SortedOperation& b) {
        if (a.high != b.high) return a.high < b.high;
        if (a.low != b.low) return a.low < b.low;
        const int by_key = a.operation->key.compare(b.operation->key);
        return by_key != 0 ? by_key < 0 : a.operation < b.operation;
    });
    return order;
}

rocksdb::Status write_file(const rocksdb::Options& options, const io::StoreBatch& batch,
                           const std::string& path) {
    constexpr bool drops_cached_pages = false;
    rocksdb::SstFileWriter file(rocksdb::EnvOptions(), options, nullptr, drops_cached_pages);
    rocksdb::Status status = file.Open(path);
    const std::vector<SortedOperation> order = sorted(batch.operations());
    for (std::size_t index = 0; index < order.size() && status.ok(); ++index) {
        const Operation& operation = *order[index].operation;
        const bool is_replaced =
            index + 1 < order.size() && order[index + 1].operation->key == operation.key;
        if (is_replaced) continue;
        status = operation.kind == io::StoreBatch::Kind::put
                     ? file.Put(operation.key, operation.value)
                     : file.Delete(operation.key);
    }
    return status.ok() ? file.Finish() : status;
}

}  // namespace

bool is_worth_a_file(const io::StoreBatch& batch) {
    const auto& operations = batch.operations();
    return operations.size() >= least_operations_in_file &&
           std::none_of(operations.begin(), operations.end(), [](const Operation& operation) {
               return operation.kind == io::StoreBatch::Kind::remove_range;
           });
}

rocksdb::Status ingest(rocksdb::DB* database, const io::StoreBatch& batch,
                       const std::string& path) {
    rocksdb::Status status = write_file(database->GetOptions(), batch, path);
    if (status.ok()) {
        rocksdb::IngestExternalFileOptions options;
        options.move_files = true;
        options.write_global_seqno = false;
        status = database->IngestExternalFile({path}, options);
    }
    if (!status.ok()) database->GetEnv()->DeleteFile(path).PermitUncheckedError();
    return status;
}

void remove_batch_files(const std::string& directory) {
    rocksdb::Env* env = rocksdb::Env::Default();
    std::vector<std::string> names;
    env->GetChildren(directory, &names).PermitUncheckedError();
    for (const std::string& name : names) {
        if (!name.ends_with(batch_file_suffix)) continue;
        env->DeleteFile(directory + "/" + name).PermitUncheckedError();
    }
}

}  // namespace pabal::kv

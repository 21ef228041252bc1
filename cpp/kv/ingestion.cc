#include "kv/ingestion.h"

#include <rocksdb/env.h>
#include <rocksdb/sst_file_writer.h>

#include <vector>

namespace pabal::kv {
namespace {

rocksdb::Status write_file(const rocksdb::Options& options, std::size_t count,
                           const io::Store::ChangeAt& change_at, const std::string& path) {
    constexpr bool drops_cached_pages = false;
    rocksdb::SstFileWriter file(rocksdb::EnvOptions(), options, nullptr, drops_cached_pages);
    rocksdb::Status status = file.Open(path);
    for (std::size_t index = 0; index < count && status.ok(); ++index) {
        const auto [key, value] = change_at(index);
        status = value.data() == nullptr ? file.Delete(key) : file.Put(key, value);
    }
    return status.ok() ? file.Finish() : status;
}

}  // namespace

rocksdb::Status ingest(rocksdb::DB* database, std::size_t count,
                       const io::Store::ChangeAt& change_at, const std::string& path) {
    rocksdb::Status status = write_file(database->GetOptions(), count, change_at, path);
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

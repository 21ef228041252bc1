// Turns the bytes of a fetch response into batches that the poller can read without checks:
// verified, decompressed, and without aborted or control records. Owned by a consumer, on its
// shard.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/result.h"
#include "client/fetched_records.h"
#include "record/compression.h"
#include "wire/fetch.h"

namespace pabal::client {

class BatchDecoder {
public:
    struct Options {
        bool read_committed = false;
        bool check_crcs = true;
    };
    using Batches = std::vector<std::shared_ptr<FetchedBatch>>;

    explicit BatchDecoder(Options options) : options_(options) {}

    // Returns the batches from `offset` on, up to the first invalid one. That one is an error only
    // if no batch precedes it, so that all valid records can be read. It stops after the batch with
    // which their memory reaches `most_bytes`.
    Result<Batches> decode(const Assigned& partition, std::int64_t offset,
                           wire::FetchResponse::PartitionData& data,
                           std::size_t most_bytes = SIZE_MAX);

private:
    Status append_batches(const Assigned& partition, std::int64_t offset,
                          wire::FetchResponse::PartitionData& data, std::size_t most_bytes,
                          Batches* batches);

    Options options_;
    record::Codecs codecs_;
};

}  // namespace pabal::client

// A metadata image as keys of the broker's store: one for each of its records, and a header that
// says up to where the metadata log was applied. A digest in the header covers all of them, so an
// image that is damaged or was written only in part is never returned. The functions block; they
// run on the disk pool.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "io/store.h"
#include "metadata/cluster_image.h"

namespace pabal::runtime {

// The records of the metadata log from which an image was derived.
struct AppliedRecords {
    std::string cluster_id;
    Offset start{0};             // The end offset of the snapshot that they follow, or 0.
    Offset end{0};               // Exclusive.
    std::uint32_t checksum = 0;  // Of their epochs, timestamps and values.

    bool operator==(const AppliedRecords&) const = default;
};

struct StoredImage {
    std::shared_ptr<const metadata::ClusterImage> image;
    AppliedRecords applied;
    std::uint64_t digest = 0;  // The sum of the checksums of its records.
};

// Returns nothing if the store has no image, and an error if the image is damaged.
IoResult<std::optional<StoredImage>> read_stored_image(io::Store& store);

// Writes the records in which `next` differs from `previous`, which the store contains, and sets
// the digest of `next`. Without `previous`, replaces whatever image the store has.
IoStatus write_stored_image(io::Store& store, const std::optional<StoredImage>& previous,
                            StoredImage* next);

}  // namespace pabal::runtime

#include "runtime/quorum/stored_image.h"

#include "base/crc32c.h"
#include "base/probe.h"
#include "metadata/image_records.h"
#include "metadata/record.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::runtime {
namespace {

// As all keys of the store, these begin with their format and their kind.
constexpr char image_header_key[] = "\1mh";
constexpr char image_records_prefix[] = "\1mr";
constexpr char image_keys_end[] = "\1n";

// A large image is written in parts, so that other users of the store do not wait for all of it.
constexpr std::size_t image_batch_count = 2048;

std::uint32_t entry_checksum(std::string_view key, std::string_view value) {
    return crc32c(crc32c(as_bytes(key)), as_bytes(value));
}

// The last field is the digest, to which the checksum of the other fields is added.
std::string image_header(const StoredImage& stored) {
    wire::Writer writer;
    writer.string(stored.applied.cluster_id);
    writer.int64(stored.applied.start.value());
    writer.uint32(stored.applied.checksum);
    writer.int64(stored.image->offset().value());
    writer.int32(stored.image->epoch().value());
    writer.int64(stored.image->timestamp().milliseconds);
    std::string header(writer.take_bytes().text());
    writer.int64(
        static_cast<std::int64_t>(stored.digest + entry_checksum(image_header_key, header)));
    return header.append(writer.take_bytes().text());
}

}  // namespace

IoResult<std::optional<StoredImage>> read_stored_image(io::Store& store) {
    PABAL_TRY_ASSIGN(const auto header, store.get(image_header_key));
    if (!header) return std::optional<StoredImage>();
    const auto image = std::make_shared<metadata::ClusterImage>();
    StoredImage stored;
    stored.image = image;
    wire::Reader reader(Bytes::copy_of(*header));
    reader.string(stored.applied.cluster_id, "cluster id");
    stored.applied.start = Offset(reader.int64("start"));
    stored.applied.checksum = reader.uint32("checksum");
    const Offset offset(reader.int64("offset"));
    const LeaderEpoch epoch(reader.int32("epoch"));
    image->advance(offset, epoch, WallTime{reader.int64("timestamp")});

    bool intact = reader.ok();
    PABAL_TRY(store.scan(image_records_prefix, [&](std::string_view key, std::string_view value) {
        stored.digest += entry_checksum(key, value);
        const auto record = metadata::decode(Bytes::copy_of(value));
        intact = intact && record.ok() && image->replay(*record, nullptr).ok();
        return intact;
    }));
    if (!intact || image_header(stored) != *header)
        return IoError{0, "it is damaged or incomplete"};
    stored.applied.end = offset + 1;
    return std::optional(std::move(stored));
}

IoStatus write_stored_image(io::Store& store, const std::optional<StoredImage>& previous,
                            StoredImage* next) {
    io::StoreBatch batch;
    IoStatus status;
    const auto write_batch = [&] {
        if (status.ok()) status = store.write(batch, io::Durability::logged);
        batch = io::StoreBatch();
    };
    const auto add = [&](metadata::RecordChange change) {
        if (previous && SABOTAGED("stored-image-misses-changes")) return;
        std::string key = image_records_prefix + change.key;
        if (change.before) next->digest -= entry_checksum(key, change.before->text());
        if (change.after) {
            next->digest += entry_checksum(key, change.after->text());
            batch.put(std::move(key), std::string(change.after->text()));
        } else {
            batch.remove(std::move(key));
        }
        if (batch.operations().size() >= image_batch_count) write_batch();
    };
    if (!previous) batch.remove_range(image_header_key, image_keys_end);
    next->digest = previous ? previous->digest : 0;
    // The highest version has all fields, whichever version the cluster uses.
    metadata::for_each_change(previous ? *previous->image : metadata::ClusterImage(), *next->image,
                              metadata::highest_metadata_version, add);
    batch.put(image_header_key, image_header(*next));
    write_batch();
    return status;
}

}  // namespace pabal::runtime

#include "application/saved_partition.h"

#include "application/errors.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::application {

bool Mark::fits(TopicId id, std::int64_t end_offset, WallTime now, Duration retention) const {
    if (topic_id != id || offset > end_offset) return false;
    // The last record of a partition is never cleaned away. Mostly it is a transaction's marker.
    if (offset + 1 >= end_offset) return true;
    return now.milliseconds - as_of.milliseconds < retention.to_milliseconds();
}

// The marks come right before the state, so that a batch covers no keys of other partitions.
SavedPartition::SavedPartition(io::Store* store, ScratchDirectory* scratch, const std::string& name,
                               std::int32_t partition)
    : store_(store),
      scratch_(scratch),
      marks_key_(name + '\0' + std::to_string(partition) + '\0'),
      prefix_(marks_key_ + '\0') {}

std::string SavedPartition::key_of(std::string_view key) const {
    std::string whole;
    whole.reserve(prefix_.size() + key.size());
    whole.append(prefix_).append(key);
    return whole;
}

void SavedPartition::get(std::span<const std::string_view> keys, const Found& found) {
    std::string bytes;
    for (const std::string_view key : keys) bytes.append(prefix_).append(key);
    std::vector<std::string_view> whole;
    whole.reserve(keys.size());
    for (std::string_view rest = bytes; const std::string_view key : keys) {
        whole.push_back(rest.substr(0, prefix_.size() + key.size()));
        rest.remove_prefix(whole.back().size());
    }
    const IoStatus read = store_->get_many(whole, found);
    if (status_.ok()) status_ = read;
}

void SavedPartition::scan(std::string_view prefix, std::string_view from, const Visit& visit) {
    const IoStatus scanned = store_->scan(
        key_of(prefix),
        [&](std::string_view key, std::string_view value) {
            return visit(key.substr(prefix_.size()), value);
        },
        key_of(from));
    if (status_.ok()) status_ = scanned;
}

IoResult<std::vector<Mark>> SavedPartition::marks() const {
    PABAL_TRY_ASSIGN(const auto value, store_->get(marks_key_));
    std::vector<Mark> marks;
    if (!value) return marks;
    wire::Reader in(Bytes::copy_of(*value));
    while (in.ok() && in.remaining() > 0) {
        Mark mark{TopicId(in.uuid("topic_id")), in.int64("offset"), {in.int64("as_of")}, ""};
        Bytes checkpoint;
        in.bytes(checkpoint, "checkpoint");
        mark.checkpoint = checkpoint.text();
        marks.push_back(std::move(mark));
    }
    if (!in.ok()) return IoError{EINVAL, "cannot read the store: " + in.status().error().message};
    return marks;
}

IoStatus SavedPartition::remove(std::span<const streams::KeyRange> ranges) {
    io::StoreBatch batch;
    for (const auto& [first, end] : ranges) batch.remove_range(key_of(first), key_of(end));
    return batch.empty() ? IoStatus() : store_->write(batch, io::Durability::logged);
}

IoStatus SavedPartition::write(std::span<streams::Slot* const> slots,
                               const std::vector<Mark>& marks) {
    wire::Writer out;
    for (const Mark& mark : marks) {
        out.uuid(mark.topic_id.value());
        out.int64(mark.offset);
        out.int64(mark.as_of.milliseconds);
        out.bytes(Bytes::copy_of(mark.checkpoint));
    }
    const std::string marks_value(out.take_bytes().text());
    std::string key = prefix_;
    return store_->write_sorted(1 + slots.size(), [&](std::size_t index) -> io::Store::Change {
        constexpr std::size_t ahead = 12;
        if (index == 0) return {marks_key_, marks_value};
        if (index + ahead < slots.size()) slots[index + ahead]->prefetch();
        const streams::Slot& slot = *slots[index - 1];
        key.resize(prefix_.size());
        return {key += slot.key(), slot.exists() ? slot.value() : std::string_view()};
    });
}

IoStatus SavedPartition::wipe() {
    // Removed ranges slow all later reads down, so none is added without need.
    PABAL_TRY_ASSIGN(const auto marks, store_->get(marks_key_));
    if (!marks) return {};
    io::StoreBatch batch;
    batch.remove_range(marks_key_, marks_key_ + '\1');
    return store_->write(batch, io::Durability::logged);
}

Error store_failure(const IoError& error) {
    const char* way_out = error.errno_value == 0
                              ? "; start again to rebuild the state from the changelogs"
                              : "; nothing committed is lost, start again when the disk works";
    return fatal(error.message + way_out);
}

}  // namespace pabal::application

#include "sim/client/stored_table.h"

#include <algorithm>
#include <map>
#include <vector>

#include "record/compression.h"
#include "record/control_record.h"
#include "record/record.h"
#include "record/record_batch.h"

namespace pabal::sim {
namespace {

constexpr std::size_t largest_stored_bytes = std::size_t{1} << 28;

class StoredTable {
public:
    Status add_segment(const Bytes& segment) {
        record::BatchWalker walker(segment);
        while (true) {
            PABAL_TRY_ASSIGN(const auto batch, walker.next());
            if (!batch) return {};
            PABAL_TRY(add_batch(segment, *batch));
        }
    }

    Results results() const {
        Results found;
        for (const auto& [offset, write] : committed_)
            found["the end offset of key " + write.key] = write.deletes ? 0 : offset.value() + 1;
        for (const auto& [producer, writes] : open_)
            found["the count of open transactions of " + std::to_string(producer.value())] = 1;
        return found;
    }

private:
    struct Write {
        std::string key;
        bool deletes = false;
    };
    using Writes = std::map<Offset, Write>;

    Status add_batch(const Bytes& segment, const record::RecordBatchView& batch) {
        PABAL_TRY_ASSIGN(const auto inflated,
                         record::inflate_records(segment, batch, codecs_, largest_stored_bytes));
        record::RecordReader reader(batch, inflated);
        const bool is_pending = batch.is_transactional() && !batch.is_control();
        Writes& writes = is_pending ? open_[batch.producer_id()] : committed_;
        while (true) {
            PABAL_TRY_ASSIGN(const auto read, reader.next());
            if (!read) return {};
            const ByteView key = read->key.value_or(ByteView());
            if (!batch.is_control()) {
                writes[read->offset] = {printable(key), !read->value};
            } else if (const auto ended = open_.extract(batch.producer_id())) {
                if (record::control_record_type(key) == record::ControlRecordType::commit)
                    committed_.merge(ended.mapped());
            }
        }
    }

    static std::string printable(ByteView key) {
        std::string shown;
        for (const char letter : as_text(key)) {
            const bool is_plain = letter >= ' ' && letter <= '~';
            shown += is_plain ? std::string(1, letter) : "<" + std::to_string(letter & 0xFF) + ">";
        }
        return shown;
    }

    record::Codecs codecs_;
    Writes committed_;
    std::map<ProducerId, Writes> open_;
};

}  // namespace

Result<Results> read_stored_table(io::Disk& disk, const std::string& directory) {
    const auto files = disk.list(directory);
    if (!files.ok()) return Error{ErrorCode::kafka_storage_error, files.error().message};
    StoredTable table;
    for (const auto& file : *files) {
        if (!file.name.ends_with(".log")) continue;
        const auto content = io::read_file(disk, directory + "/" + file.name, largest_stored_bytes);
        if (!content.ok()) return Error{ErrorCode::kafka_storage_error, content.error().message};
        PABAL_TRY(table.add_segment(Bytes::copy_of(as_bytes(*content))));
    }
    return table.results();
}

}  // namespace pabal::sim

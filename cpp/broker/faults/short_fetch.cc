#include "broker/faults/short_fetch.h"

#include <vector>

#include "record/batch_builder.h"

namespace pabal::broker {

Rope first_records(const Bytes& batches, Offset from, std::int32_t count) {
    Rope kept;
    record::Codecs codecs;
    record::BatchWalker walker(batches, record::Formats::all);
    while (count > 0) {
        const auto next = walker.next();
        if (!next || !*next) return batches;
        const record::RecordBatchView& batch = **next;
        if (batch.is_legacy()) {
            --count;
        } else if (!batch.is_control()) {
            const auto inflated = record::inflate_records(batches, batch, codecs, INT32_MAX);
            if (!inflated || !batch.crc_is_right()) return batches;
            std::vector<record::RecordView> records;
            for (record::RecordReader reader(batch, *inflated); count > 0;) {
                const auto record = reader.next();
                if (!record || !*record) break;
                records.push_back(**record);
                count -= records.back().offset >= from;
            }
            if (count == 0) {
                kept.append(record::rebuilt(batch, records, records.back().offset,
                                            batch.delete_horizon(), codecs));
                break;
            }
        }
        kept.append(Bytes::copy_of(batch.bytes()));
    }
    return kept;
}

}  // namespace pabal::broker

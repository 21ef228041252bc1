// Fuzzes messages of magic 0 and 1, as a segment or a fetch response could hold them. Converting
// one either fails with a message, or gives a valid batch of the same offsets.
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "record/legacy_message.h"
#include "tests/core/unit/record/legacy_messages.h"

namespace pabal::record {
namespace {

constexpr std::size_t max_inflated_bytes = 1 << 20;

void check_message(const RecordBatchView& message) {
    static Codecs codecs;
    const Offset first = first_offset_of(message, max_inflated_bytes);
    ASSERT(Offset(0) <= first && first <= message.last_offset(), "the first offset is possible");
    const auto converted = convert_to_v2(message, codecs, max_inflated_bytes);
    if (!converted.ok()) {
        ASSERT(!converted.error().message.empty(), "an error has a message");
        return;
    }
    const auto batch = RecordBatchView::parse(*converted).value();
    ASSERT(batch.crc_is_right() && batch.record_count() > 0, "the batch is sealed and not empty");
    ASSERT(batch.base_offset() == first && batch.last_offset() == message.last_offset(),
           "the batch has the offsets of the message");
    RecordReader reader(batch, batch.records());
    Offset next = first;
    while (const auto record = reader.next().value()) {
        ASSERT(next <= record->offset && record->offset <= batch.last_offset(), "offsets ascend");
        next = record->offset + 1;
    }
}

void check_messages(ByteView bytes) {
    BatchWalker walker(bytes, Formats::all);
    for (auto batch = walker.next(); batch.ok() && *batch; batch = walker.next()) {
        if ((*batch)->is_legacy()) check_message(**batch);
    }
}

}  // namespace
}  // namespace pabal::record

// The input is also tried as the content of a wrapper, because few mutations survive a codec.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace pabal::record;
    check_messages({data, size});
    const std::string content(data, data + size);
    for (const LegacySpec& spec :
         {LegacySpec{.magic = 0, .offset = 100}, LegacySpec{.magic = 1, .offset = 1LL << 40}}) {
        check_messages(pabal::as_bytes(legacy_wrapper(spec, content, Compression::snappy)));
    }
    return 0;
}

#include "record/legacy_message.h"

#include <gtest/gtest.h>

#include "tests/core/unit/record/golden_batches.h"
#include "tests/core/unit/record/legacy_messages.h"

namespace pabal::record {
namespace {

RecordBatchView legacy_view(const std::string& message) {
    return RecordBatchView::parse(as_bytes(message), Formats::all).value();
}

// Returns "offset@timestamp " for each record, or the name of the error.
std::string converted_text(const std::string& message, std::size_t limit = 1000,
                           std::int32_t max_record_bytes = any_record_size) {
    Codecs codecs;
    const auto converted = convert_to_v2(legacy_view(message), codecs, limit, max_record_bytes);
    if (!converted.ok()) return std::string(error_name(converted.error().code));
    const auto batch = RecordBatchView::parse(*converted).value();
    RecordReader reader(batch, batch.records());
    std::string text;
    while (const auto record = reader.next().value()) {
        text += std::to_string(record->offset.value()) + "@" +
                std::to_string(record->timestamp.milliseconds) + " ";
    }
    return text;
}

TEST(LegacyMessage, TheShortestOneIsABatchWithoutProducerOrEpoch) {
    const std::string message = legacy_message({.magic = 0, .offset = 7, .attributes = 0xF8});
    ASSERT_EQ(message.size(), legacy_header_size);
    const auto batch = legacy_view(message);
    EXPECT_TRUE(batch.crc_is_right());
    EXPECT_EQ(batch.next_offset(), Offset(8));
    EXPECT_EQ(batch.attributes(), 0);
    EXPECT_EQ(batch.leader_epoch(), no_leader_epoch);
    EXPECT_FALSE(batch.has_producer_id());
    EXPECT_EQ(converted_text(message), "7@-1 ");
}

TEST(LegacyMessage, IsReadOnlyOnRequest) {
    const std::string message = legacy_range(1, 0, 9);
    EXPECT_FALSE(BatchWalker(as_bytes(message)).next().ok());
    for (std::size_t size = 0; size <= message.size(); ++size) {
        BatchWalker walker(as_bytes(message).first(size), Formats::all);
        EXPECT_EQ(walker.next().value().has_value(), size == message.size());
    }
}

TEST(LegacyMessage, WrappedOffsetsAreAbsoluteOrRelative) {
    EXPECT_EQ(converted_text(legacy_range(0, 5, 6)), "5@-1 6@-1 ");
    const std::string gap = legacy_message({.offset = 1, .timestamp = 9}) +
                            legacy_message({.offset = 4, .timestamp = 8});
    EXPECT_EQ(converted_text(legacy_wrapper({.offset = 24}, gap)), "21@9 24@8 ");
    EXPECT_EQ(converted_text(legacy_wrapper({.offset = 24}, gap + "rest")), "21@9 24@8 ");
    EXPECT_EQ(converted_text(legacy_wrapper({.offset = 24, .attributes = timestamp_type_bit}, gap)),
              "21@1000 24@1000 ");
    EXPECT_EQ(first_offset_of(legacy_view(legacy_wrapper({.offset = 24}, gap)), 1000), Offset(21));
}

TEST(LegacyMessage, MalformedWrappersAreErrors) {
    const std::string one = legacy_message({});
    std::string long_key = legacy_message({.key = "k"});
    long_key[legacy_header_size] = 1;
    for (const std::string& content :
         {std::string(), one + one, long_key, legacy_range(1, 0, 1), std::string(100, '\0'),
          legacy_message({.offset = 1LL << 41}), one + legacy_message({.offset = 1LL << 31})}) {
        EXPECT_EQ(converted_text(legacy_wrapper({.offset = 1LL << 40}, content)), "INVALID_RECORD");
    }
    EXPECT_EQ(converted_text(legacy_message({.attributes = 1})), "INVALID_RECORD");
    EXPECT_EQ(converted_text(legacy_wrapper({}, one, Compression::zstd)),
              "UNSUPPORTED_COMPRESSION_TYPE");
}

TEST(LegacyMessage, LimitsApplyToWhatIsCompressed) {
    const std::string plain = legacy_message({});
    const std::string wrapper = legacy_wrapper({}, plain);
    EXPECT_EQ(converted_text(wrapper, 34, 22), "0@1000 ");
    EXPECT_EQ(converted_text(wrapper, 33, 22), "MESSAGE_TOO_LARGE");
    EXPECT_EQ(converted_text(wrapper, 34, 21), "INVALID_RECORD");
    EXPECT_EQ(converted_text(plain, 1, 1), "0@1000 ");
}

TEST(LegacyMessage, TheChecksumOfAnLz4HeaderIsIgnored) {
    // Frames of "tea", without and with the size of the content.
    for (const auto hex : {"04224d1860401a0300008074656100000000",
                           "04224d1868400300000000000000000300008074656100000000"}) {
        const auto frame = golden::bytes_of(hex);
        EXPECT_FALSE(Codecs().decompress(Compression::lz4, frame, 10).ok());
        EXPECT_EQ(as_text(Codecs().decompress_legacy(Compression::lz4, frame, 10).value()), "tea");
    }
}

}  // namespace
}  // namespace pabal::record

#include "wire/config_table.h"

#include <gtest/gtest.h>

namespace pabal::wire {
namespace {

const ConfigRow& topic(std::string_view name) {
    const ConfigRow* row = find_config(ConfigScope::topic, name);
    EXPECT_NE(row, nullptr) << name;
    return *row;
}
const ConfigRow& broker(std::string_view name) {
    const ConfigRow* row = find_config(ConfigScope::broker, name);
    EXPECT_NE(row, nullptr) << name;
    return *row;
}

std::string refusal(const ConfigRow& row, std::string_view text) {
    const auto result = parse_config(row, text);
    if (result.ok()) return "";
    EXPECT_EQ(result.error().code, ErrorCode::invalid_config);
    return result.error().message;
}

TEST(ConfigTable, EveryDefaultIsAValueOfItsRow) {
    for (const ConfigRow& row : config_table()) {
        EXPECT_FALSE(row.doc.empty()) << row.name;
        EXPECT_FALSE(row.required && row.default_value) << row.name;
        if (row.default_value) {
            EXPECT_EQ(refusal(row, *row.default_value), "");
        }
        if (row.default_value != row.kafka_default) {
            EXPECT_FALSE(row.reason.empty()) << row.name;
        }
    }
}

TEST(ConfigTable, TopicSettingsFallBackOnBrokerSettings) {
    const auto synonyms = topic("retention.ms").synonyms;
    ASSERT_EQ(synonyms.size(), 3u);
    EXPECT_EQ(synonyms[0].name, "log.retention.ms");
    EXPECT_EQ(synonyms[2].name, "log.retention.hours");
    EXPECT_EQ(synonyms[2].factor, 3'600'000);
    for (const ConfigRow& row : config_table())
        for (const ConfigSynonym& synonym : row.synonyms)
            EXPECT_NE(find_config(ConfigScope::broker, synonym.name), nullptr) << synonym.name;
}

TEST(ConfigTable, TopicAndBrokerSettingsAreSeparate) {
    EXPECT_EQ(find_config(ConfigScope::broker, "retention.ms"), nullptr);
    EXPECT_EQ(find_config(ConfigScope::topic, "log.retention.ms"), nullptr);
}

TEST(ConfigValues, AreTyped) {
    EXPECT_EQ(std::get<std::int64_t>(*parse_config(topic("retention.ms"), " -1 ")), -1);
    EXPECT_EQ(std::get<bool>(*parse_config(broker("delete.topic.enable"), "FALSE")), false);
    EXPECT_EQ(std::get<std::string>(*parse_config(topic("compression.type"), "zstd")), "zstd");
    EXPECT_EQ(std::get<std::vector<std::string>>(*parse_config(broker("log.dirs"), "/a, /b")),
              (std::vector<std::string>{"/a", "/b"}));
}

TEST(ConfigValues, AreRejectedWithAMessage) {
    EXPECT_EQ(refusal(topic("retention.ms"), "soon"),
              "retention.ms cannot be 'soon': expected a whole number");
    EXPECT_EQ(refusal(topic("retention.ms"), "-2"),
              "retention.ms cannot be '-2': expected a number of at least -1");
    EXPECT_EQ(refusal(topic("compression.zstd.level"), "23"),
              "compression.zstd.level cannot be '23': expected a number between -131072 and 22");
    EXPECT_EQ(refusal(topic("compression.gzip.level"), "0"),
              "compression.gzip.level cannot be '0': expected a number between 1 and 9, or -1");
    EXPECT_EQ(refusal(topic("segment.bytes"), "2147483648"),
              "segment.bytes cannot be '2147483648': expected a number of at most 2147483647");
    EXPECT_EQ(refusal(topic("retention.ms"), "99999999999999999999"),
              "retention.ms cannot be '99999999999999999999': expected a number of at most "
              "9223372036854775807");
    EXPECT_EQ(refusal(topic("message.timestamp.type"), "Whenever"),
              "message.timestamp.type cannot be 'Whenever': expected CreateTime or LogAppendTime");
    EXPECT_EQ(refusal(topic("preallocate"), "true"),
              "preallocate cannot be 'true': not supported yet, because a .log file must not "
              "contain bytes beyond the end of the log");
    EXPECT_EQ(refusal(topic("cleanup.policy"), "delete,compact"), "");
    EXPECT_EQ(refusal(topic("min.cleanable.dirty.ratio"), "1.5"),
              "min.cleanable.dirty.ratio cannot be '1.5': expected a number between 0 and 1");
    EXPECT_EQ(refusal(topic("preallocate"), "yes"),
              "preallocate cannot be 'yes': expected true or false");
    for (const char* text : {"", "+", "-", "+-1", "1x", "0x1", "1.5"})
        EXPECT_NE(refusal(topic("flush.ms"), text), "") << text;
    EXPECT_NE(refusal(broker("log.dirs"), "/a,,/b"), "");
    EXPECT_NE(refusal(broker("process.roles"), "broker,broker"), "");
}

TEST(ConfigNames, UnknownOnesGetASuggestion) {
    EXPECT_EQ(unknown_config(ConfigScope::topic, "retention.sm").message,
              "Unknown topic config name: retention.sm; did you mean 'retention.ms'?");
    EXPECT_EQ(unknown_config(ConfigScope::topic, "blue").message,
              "Unknown topic config name: blue");
    EXPECT_EQ(unknown_config(ConfigScope::topic, "remote.storage.enable").message,
              "The topic setting 'remote.storage.enable' exists in Kafka, but pabal does not "
              "support it yet");
    EXPECT_LT(unknown_config(ConfigScope::topic, std::string(30'000, 'x')).message.size(), 200u);
}

TEST(ConfigNames, OfKafkaAreKnownEvenIfUnsupported) {
    EXPECT_TRUE(is_unused_config(ConfigScope::broker, "num.io.threads"));
    EXPECT_TRUE(is_unused_config(ConfigScope::broker, "listener.name.internal.ssl.keystore.type"));
    EXPECT_FALSE(is_unused_config(ConfigScope::broker, "node.id"));
    EXPECT_FALSE(is_unused_config(ConfigScope::topic, "num.io.threads"));
}

}  // namespace
}  // namespace pabal::wire

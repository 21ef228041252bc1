#include "metadata/links.h"

#include <gtest/gtest.h>

#include "wire/link_config_table.h"

namespace pabal::metadata {
namespace {

bool link_accepts(std::string_view key, std::string_view value) {
    return validate_link_setting(ResourceType::broker, setting_of_link("east", key), value).ok();
}

TEST(LinkSettings, AgreeWithTheirRowsOnSecretsDefaultsAndStates) {
    std::map<std::string_view, wire::ConfigRow> rows;
    for (const wire::ConfigRow& row : wire::link_config_table()) {
        EXPECT_EQ(is_secret_link_setting(row.name), row.sensitive) << row.name;
        EXPECT_EQ(wire::find_config(row.scope, row.name), nullptr) << row.name;
        rows.emplace(row.name, row);
    }
    EXPECT_EQ(rows.at("pabal.link.NAME.interval.ms").default_value,
              std::to_string(LinkSettings().interval.to_milliseconds()));
    for (const std::string_view state : rows.at(link_setting::state).allowed)
        EXPECT_EQ(text(TopicLink::of({{link_setting::state, std::string(state)}}).state), state);
}

TEST(LinkSettings, TakeOnlyTheSpellingThatBrokersRead) {
    EXPECT_TRUE(link_accepts("interval.ms", "10"));
    for (const char* value : {"9", "3600001", "+10", " 10", ""})
        EXPECT_FALSE(link_accepts("interval.ms", value)) << value;
    EXPECT_TRUE(link_accepts("paused", "true"));
    EXPECT_FALSE(link_accepts("paused", "TRUE"));
}

TEST(LinkSettings, HaveARowOrAreSecuritySettingsOfABroker) {
    for (const char* key : {"cluster.id", "deleted.a.b", "memo.x", "ssl.truststore.type"})
        EXPECT_TRUE(link_accepts(key, "text")) << key;
    for (const char* key : {"cluster.ids", "deleted", "state", "ssl.colour", "log.dirs"})
        EXPECT_FALSE(link_accepts(key, "text")) << key;
}

TEST(LinkSettings, OfTheControllerCannotBeSet) {
    EXPECT_TRUE(validate_link_setting(ResourceType::topic, link_setting::source_epoch, "1").ok());
    for (const char* name : {link_setting::epoch, link_setting::own})
        EXPECT_FALSE(validate_link_setting(ResourceType::topic, name, "1").ok()) << name;
}

}  // namespace
}  // namespace pabal::metadata

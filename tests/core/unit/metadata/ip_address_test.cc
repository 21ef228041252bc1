#include "metadata/ip_address.h"

#include <gtest/gtest.h>

namespace pabal::metadata {
namespace {

TEST(IpAddress, is_written_in_its_shortest_form) {
    for (const char* text : {"10.0.0.255", "::", "::1", "1::", "1:0:2::3:0:0", "1:0:1:1:1:1:1:ab"})
        EXPECT_EQ(ip_address_text(parse_ip_address(text)), text);
    EXPECT_EQ(ip_address_text(parse_ip_address("FE80:0:0:1:0:0:0:000A")), "fe80:0:0:1::a");
    EXPECT_EQ(ip_address_text(parse_ip_address("010.000.100.001")), "10.0.100.1");
    EXPECT_EQ(ip_address_text(parse_ip_address("64:ff9b::1.2.3.4")), "64:ff9b::102:304");
}

TEST(IpAddress, rejects_other_text) {
    for (const char* text : {"", "localhost", "1.2.3", "1.2.3.4.", "1.2.3.256", ":1",
                             ":::", "1::2::3", "10000::", "1:2:3:4::5:6:7:8"})
        EXPECT_TRUE(parse_ip_address(text).empty()) << text;
}

}  // namespace
}  // namespace pabal::metadata

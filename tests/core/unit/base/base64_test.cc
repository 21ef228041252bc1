#include "base/base64.h"

#include <gtest/gtest.h>

namespace pabal {
namespace {

TEST(Base64, WritesAndReadsEachLengthOfPadding) {
    for (const auto& [bytes, text] :
         {std::pair{"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}}) {
        EXPECT_EQ(to_base64(bytes), text);
        EXPECT_EQ(from_base64(text), bytes);
        EXPECT_EQ(from_base64(to_base64_url(bytes)), bytes);
    }
}

TEST(Base64, HasAnAlphabetForUrls) {
    EXPECT_EQ(to_base64("\xfb\xff"), "+/8=");
    EXPECT_EQ(to_base64_url("\xfb\xff"), "-_8");
    EXPECT_EQ(from_base64("-_8"), "\xfb\xff");
}

TEST(Base64, RejectsOtherText) {
    for (const char* text : {"Z", "Zg=", "Z===", "Zg==Zg==", "Zm 9", "===="})
        EXPECT_FALSE(from_base64(text)) << text;
}

}  // namespace
}  // namespace pabal

#include "os/threads.h"

#include <gtest/gtest.h>

namespace pabal::os {
namespace {

TEST(Threads, the_stack_is_large_although_the_default_is_that_of_macos) {
    pthread_attr_t usual, small, given;
    pthread_getattr_default_np(&usual);
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 512 << 10);
    pthread_setattr_default_np(&small);
    const auto thread = start_thread("test", [&] { pthread_getattr_np(pthread_self(), &given); });
    pthread_setattr_default_np(&usual);
    ASSERT_TRUE(thread.ok());
    pthread_join(*thread, nullptr);
    std::size_t stack_bytes = 0;
    pthread_attr_getstacksize(&given, &stack_bytes);
    EXPECT_GE(stack_bytes, std::size_t{7} << 20);
    for (pthread_attr_t* each : {&usual, &small, &given}) pthread_attr_destroy(each);
}

}  // namespace
}  // namespace pabal::os

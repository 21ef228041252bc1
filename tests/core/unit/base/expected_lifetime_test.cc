// Expected manages its union by hand, so these tests count the objects that it holds.
#include <gtest/gtest.h>

#include <memory>
#include <type_traits>
#include <utility>

#include "base/result.h"

namespace pabal {
namespace {

using Counted = std::shared_ptr<int>;

static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(std::is_nothrow_move_constructible_v<Result<std::unique_ptr<int>>>);

TEST(expected_lifetime, copies_and_moves_end_with_their_result) {
    const Counted counted = std::make_shared<int>(7);
    {
        Result<Counted> first = counted;
        const Result<Counted> copy = first;
        EXPECT_EQ(counted.use_count(), 3);
        const Result<Counted> moved = std::move(first);
        EXPECT_EQ(counted.use_count(), 3);
        EXPECT_EQ(*copy, *moved);
    }
    EXPECT_EQ(counted.use_count(), 1);
}

TEST(expected_lifetime, an_assignment_replaces_a_value_by_an_error_and_back) {
    const Counted counted = std::make_shared<int>(7);
    const Error error{ErrorCode::invalid_request, "a text that is too long for a short string"};
    Result<Counted> result = counted;
    result = error;
    EXPECT_EQ(result.error(), error);
    EXPECT_EQ(counted.use_count(), 1);
    result = counted;
    EXPECT_EQ(*result, counted);
    EXPECT_EQ(counted.use_count(), 2);
}

TEST(expected_lifetime, a_result_can_be_assigned_to_itself) {
    Result<Counted> result = std::make_shared<int>(7);
    const Result<Counted>& same = result;
    result = same;
    EXPECT_EQ(**result, 7);
    EXPECT_EQ(result->use_count(), 1);
}

}  // namespace
}  // namespace pabal

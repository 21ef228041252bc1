#include "runtime/shares/state_messages.h"

#include <gtest/gtest.h>

namespace pabal::runtime {
namespace {

TEST(StateMessages, answers_are_matched_in_any_order) {
    const auto read_call = [](int partition, int start) {
        share::StateCall call{share::StateCall::Kind::read,
                              {"mails", {TopicId(), PartitionIndex(partition)}}};
        call.state.start = Offset(start);
        call.outcome = Status();
        return call;
    };
    share::StateCall first = read_call(0, -1);
    share::StateCall second = read_call(1, -1);
    const std::vector<share::StateCall*> calls{&first, &second};
    take_response(
        response_to<wire::ReadShareGroupStateResponse>({read_call(1, 11), read_call(0, 10)}),
        calls);
    EXPECT_EQ(first.state.start, Offset(10));
    EXPECT_EQ(second.state.start, Offset(11));
}

}  // namespace
}  // namespace pabal::runtime

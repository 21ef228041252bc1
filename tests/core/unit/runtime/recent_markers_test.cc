// Which transactions have ended since a given time.
#include "runtime/partitions/recent_markers.h"

#include <gtest/gtest.h>

namespace pabal::runtime {
namespace {

TEST(RecentMarkers, markers_of_other_producers_do_not_count) {
    RecentMarkers markers;
    markers.add(ProducerId(1));
    const std::uint64_t asked = markers.count();
    EXPECT_FALSE(markers.any_since(asked, ProducerId(1)));
    markers.add(ProducerId(2));
    EXPECT_FALSE(markers.any_since(asked, ProducerId(1)));
    EXPECT_TRUE(markers.any_since(asked, ProducerId(2)));
    markers.add(ProducerId(1));
    EXPECT_TRUE(markers.any_since(asked, ProducerId(1)));
}

TEST(RecentMarkers, removed_markers_count_for_every_producer) {
    RecentMarkers markers;
    for (int each = 0; each < 100; ++each) markers.add(ProducerId(2));
    const std::uint64_t asked = markers.count();
    for (int each = 0; each < 64; ++each) markers.add(ProducerId(3));
    EXPECT_FALSE(markers.any_since(asked, ProducerId(2)));
    markers.add(ProducerId(3));
    EXPECT_TRUE(markers.any_since(asked, ProducerId(2)));
}

}  // namespace
}  // namespace pabal::runtime

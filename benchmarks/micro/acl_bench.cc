// The time of one decision among 10,000 ACLs of 1,000 users. The goal is at most a microsecond.
#include <benchmark/benchmark.h>

#include <string>
#include <vector>

#include "base/prng.h"
#include "base/shuffle.h"
#include "metadata/acls.h"

namespace pabal::metadata {
namespace {

constexpr int acl_count = 10'000;
constexpr int user_count = 1'000;

// The ACLs are spread over `topics` topics. Every fifth is for the prefix of a team, and every
// hundredth for all topics. The decisions visit all of them in random order.
void decide(benchmark::State& state) {
    Prng random(1);
    Acls acls;
    std::vector<std::pair<std::string, std::string>> questions;
    for (int i = 0; i < acl_count; ++i) {
        const auto number = i % state.range(0);
        const std::string team = "company.team-" + std::to_string(number % 200) + ".";
        const std::string topic = team + "events-" + std::to_string(number);
        const std::string user = "User:service-" + std::to_string(random.below(user_count));
        Acl acl{AclResource::topic,  topic, AclPattern::literal, user, "*", AclOperation::read,
                AclPermission::allow};
        if (i % 100 == 1) acl.resource_name = "*";
        if (random.chance(1, 5) && acl.resource_name == topic) {
            acl.resource_name = team;
            acl.pattern_type = AclPattern::prefixed;
        }
        acls.add(Uuid::random(random), acl);
        questions.emplace_back(user, topic);
    }
    shuffle(questions, random);
    std::size_t next = 0;
    for (auto _ : state) {
        const auto& [user, topic] = questions[next++ % acl_count];
        benchmark::DoNotOptimize(
            acls.decide({user, "10.1.2.3", AclOperation::read, AclResource::topic, topic}));
    }
}
BENCHMARK(decide)->ArgName("topics")->Arg(1)->Arg(1'000)->Arg(10'000);

}  // namespace
}  // namespace pabal::metadata

BENCHMARK_MAIN();

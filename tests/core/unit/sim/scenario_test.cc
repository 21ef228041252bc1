// Invalid scenarios are rejected with the position and the reason, before anything runs.
#include "sim/cluster/scenario.h"

#include <gtest/gtest.h>

#include "sim/cluster/scenario_files.h"
#include "sim/node/node_server.h"

namespace pabal::sim {
namespace {

constexpr char whole[] = R"toml(
brokers = 3
[[topic]]
name = "orders"
replication_factor = 3
)toml";

// Parses the text and returns its error, or an empty text.
std::string complaint(const std::string& text) {
    const auto scenario = parse_scenario(text, "mine");
    if (!scenario.ok()) return scenario.error().message;
    const auto checked = check_settings(*scenario);
    return checked.ok() ? "" : checked.error().message;
}

struct Wrong {
    std::string added;
    std::string complaint;  // The start of the error.
};

class WrongScenario : public testing::TestWithParam<Wrong> {};

TEST_P(WrongScenario, is_rejected_with_the_reason) {
    const auto found = complaint(whole + GetParam().added);
    EXPECT_EQ(found.substr(0, GetParam().complaint.size()), GetParam().complaint) << found;
}

INSTANTIATE_TEST_SUITE_P(
    keys, WrongScenario,
    testing::Values(
        Wrong{"replication_factor = 2", "mine: "},
        Wrong{"partitons = 2", "mine: topic: partitons is not a known key"},
        Wrong{"partitions = 0", "mine: topic: partitions must be from 1 to 10000"},
        Wrong{"[[topic]]\nname = \"many\"\nreplication_factor = 4",
              "mine: topic: replication_factor must be from 1 to 3"},
        Wrong{"[[workload]]\nkind = \"sleep\"",
              "mine: workload: kind is 'sleep', which is not a workload"},
        Wrong{"[[workload]]\nkind = \"produce\"\nacks = [2]",
              "mine: workload: acks must be a list of -1, 0 and 1"},
        Wrong{"[[workload]]\nkind = \"produce\"\nacks = []", "mine: workload: acks must be"},
        Wrong{"[[workload]]\nkind = \"produce\"\nbatch_records_max = 0",
              "mine: workload: batch_records_max must be from 1"},
        Wrong{"[[workload]]\nkind = \"operate-links\"\nclients = 2",
              "mine: operate-links needs exactly one client"},
        Wrong{"[[workload]]\nkind = \"operate-links\"\n[[workload]]\nkind = \"watch\"",
              "mine: operate-links cannot be combined with watch"},
        Wrong{"[[fault]]\nkind = \"fire\"", "mine: fault: kind is 'fire', which is not a fault"},
        Wrong{"[[fault]]\nkind = \"kill\"\nmost = 0", "mine: fault: most must be from 1"},
        Wrong{"[network]\nwindow_bytes = -1", "mine: network: window_bytes must be from 1"}));

INSTANTIATE_TEST_SUITE_P(
    settings, WrongScenario,
    testing::Values(
        Wrong{"[broker]\n\"log.role.ms\" = 5",
              "mine: broker: There is no broker setting 'log.role.ms'; did you mean"},
        Wrong{"[broker]\n\"log.roll.ms\" = \"long\"", "mine: broker: log.roll.ms cannot be 'long'"},
        Wrong{"[broker]\n\"log.roll.ms\" = 0", "mine: broker: log.roll.ms cannot be '0'"},
        Wrong{"[broker]\n\"node.id\" = 5", "mine: broker: node.id is set by the simulator"},
        Wrong{"[broker]\n\"log.dirs\" = \"/data,/tmp\"", "mine: broker: log.dirs names /tmp"},
        Wrong{"config = { \"retention\" = 5 }",
              "mine: topic 'orders': Unknown topic config name: retention"},
        Wrong{"config = { \"min.insync.replicas\" = \"two\" }",
              "mine: topic 'orders': min.insync.replicas cannot be 'two'"},
        Wrong{"[[topic]]\nname = \"orders\"", "mine: topic 'orders': the name is used twice"},
        Wrong{"[[topic]]\nname = \"a b\"", "mine: topic 'a b': "},
        Wrong{"[features]\n\"transaction.version\" = 3",
              "mine: features: transaction.version: the level is 3, but must be from 0 to 2"},
        Wrong{"[features]\n\"transactions\" = 1",
              "mine: features: transactions: unknown feature"}));

TEST(Scenario, of_the_directory_can_all_be_run) {
    EXPECT_EQ(complaint(whole), "");
    for (const auto& file : scenario_files())
        EXPECT_EQ(complaint(std::string(file.content)), "") << file.name;
}

}  // namespace
}  // namespace pabal::sim

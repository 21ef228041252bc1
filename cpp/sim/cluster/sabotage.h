// Deliberate defects. Each breaks the simulated ports or, through a mark in the code (SABOTAGED in
// base/probe.h), the broker itself. The simulator must detect each of them within a few seeds,
// which proves that the checkers work.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace pabal::sim {

class Machine;
class Network;

struct Sabotage {
    std::string id;
    std::string what;      // The defect, to follow "a broker that".
    std::string scenario;  // The scenario in tests/core/sim that must detect it.
    // Where the search starts: a seed that detected it, as `pabal-sim --sabotages` prints it.
    std::uint64_t seed = 1;
};

// Returns all of them.
const std::vector<Sabotage>& sabotages();

// Breaks the simulated ports. Returns false if the defect is a mark in the broker's code instead.
bool apply_sabotage(const std::string& id, Machine& broker, Network& network);

}  // namespace pabal::sim

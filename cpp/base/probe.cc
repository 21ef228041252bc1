#include "base/probe.h"

namespace pabal::probe {
namespace {

std::map<std::string, std::uint64_t>& all_counts() {
    static std::map<std::string, std::uint64_t> counts;
    return counts;
}

std::string& current_sabotage() {
    static std::string id;
    return id;
}

std::vector<Witness*> current_witnesses;

}  // namespace

const std::vector<Witness*>& witnesses() {
    return current_witnesses;
}

bool enabled = false;

void reached(const char* id) {
    ++all_counts()[id];
}
bool sabotaged(const char* id) {
    return current_sabotage() == id;
}

const std::map<std::string, std::uint64_t>& counts() {
    return all_counts();
}

void begin(const std::string& sabotage, std::vector<Witness*> observing) {
    current_witnesses = std::move(observing);
    all_counts().clear();
    current_sabotage() = sabotage;
    enabled = true;
}

void end() {
    enabled = false;
    current_sabotage().clear();
    current_witnesses.clear();
}

}  // namespace pabal::probe

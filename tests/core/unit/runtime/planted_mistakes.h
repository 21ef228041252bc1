// While this object lives, each use of a coordinator's machine ends with a failed check, after the
// machine has changed. The coordinators survive that, as in a real broker.
#pragma once

#include "base/mistake.h"
#include "base/probe.h"

namespace pabal::runtime {

struct PlantedMistakes {
    PlantedMistakes() {
        survive_mistakes(true);
        probe::begin("coordinator-makes-mistakes");
    }
    ~PlantedMistakes() {
        probe::end();
        survive_mistakes(false);
    }
    PlantedMistakes(const PlantedMistakes&) = delete;
    PlantedMistakes& operator=(const PlantedMistakes&) = delete;
};

}  // namespace pabal::runtime

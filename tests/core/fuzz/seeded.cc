// Runs a fuzz target on random inputs, without libFuzzer: NAME_fuzz FIRST_SEED COUNT. It prints
// each seed before its input runs, so the last one repeats a failure.
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "base/prng.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

int main(int argument_count, char** arguments) {
    if (argument_count != 3) {
        std::fprintf(stderr, "usage: %s FIRST_SEED COUNT\n", arguments[0]);
        return 1;
    }
    const unsigned long long first = std::stoull(arguments[1]);
    const unsigned long long count = std::stoull(arguments[2]);
    for (unsigned long long seed = first; seed < first + count; ++seed) {
        std::fprintf(stderr, "seed %llu\n", seed);
        pabal::Prng random(seed);
        std::vector<std::uint8_t> input(random.between(40, 800));
        for (std::uint8_t& byte : input) byte = static_cast<std::uint8_t>(random.next());
        LLVMFuzzerTestOneInput(input.data(), input.size());
    }
    return 0;
}

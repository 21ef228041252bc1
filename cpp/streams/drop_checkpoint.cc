// Each count that is not zero is written as "#", a hash of its step and reason, "=" and the number.
#include "streams/drop_checkpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "base/crc32c.h"

namespace pabal::streams {
namespace {

// Brokers take 4,096 bytes with an offset, which it shares with the ends of the changelogs.
constexpr std::size_t most_checkpoint_bytes = 1536;

std::string tag_of(std::span<const StepDrops> steps, std::size_t step, std::size_t reason) {
    const std::string_view label = steps[step].label;
    const auto namesakes = std::ranges::count(steps.first(step), label, &StepDrops::label);
    const std::string name = fmt::format("{} {} {}", label, namesakes, drop_names.at(reason));
    return fmt::format("#{:08x}=", crc32c(as_bytes(name)));
}

}  // namespace

std::string drop_checkpoint(std::span<const StepDrops> steps) {
    std::string all;
    for (std::size_t reason = 0; reason < drop_names.size(); ++reason) {
        for (std::size_t step = 0; step < steps.size(); ++step) {
            const std::uint64_t count = steps[step].counts->at(reason);
            if (count > 0 && all.size() < most_checkpoint_bytes)
                all += tag_of(steps, step, reason) + std::to_string(count);
        }
    }
    return all;
}

void resume_drops(std::string_view checkpoint, std::span<const StepDrops> steps) {
    if (checkpoint.find('#') == std::string_view::npos) return;
    for (std::size_t reason = 0; reason < drop_names.size(); ++reason) {
        for (std::size_t step = 0; step < steps.size(); ++step) {
            const std::string tag = tag_of(steps, step, reason);
            const std::size_t at = checkpoint.find(tag);
            if (at == std::string_view::npos) continue;
            const std::string_view digits = checkpoint.substr(at + tag.size());
            std::uint64_t count = 0;
            std::from_chars(digits.data(), digits.data() + digits.size(), count);
            steps[step].counts->at(reason) = std::max(steps[step].counts->at(reason), count);
        }
    }
}

}  // namespace pabal::streams

#include "base/mistake.h"

#include <fmt/format.h>

#include <atomic>
#include <new>
#include <stdexcept>
#include <utility>

#include "base/assert.h"

namespace pabal {
namespace {

std::atomic<bool> survives_mistakes = false;
thread_local bool is_finding_mistake = false;

}  // namespace

void survive_mistakes(bool survives) {
    survives_mistakes = survives;
}

std::optional<std::string> find_mistake(void (*work)(const void*), const void* data) {
    std::optional<std::string> mistake;
    if (!survives_mistakes.load(std::memory_order_relaxed)) {
        work(data);
        return mistake;
    }
    const bool was_finding = std::exchange(is_finding_mistake, true);
    try {
        work(data);
    } catch (const std::bad_alloc&) {
        ASSERT(false, "there is memory for a coordinator's work");
    } catch (const std::exception& error) {
        mistake = error.what();
    }
    is_finding_mistake = was_finding;
    return mistake;
}

void check_failed(const char* condition, const char* reason, std::source_location where) {
    const auto line = static_cast<int>(where.line());
    if (!is_finding_mistake) assertion_failed(condition, reason, where.file_name(), line);
    throw std::logic_error(
        fmt::format("{} ({}) at {}:{}", condition, reason, where.file_name(), line));
}

}  // namespace pabal

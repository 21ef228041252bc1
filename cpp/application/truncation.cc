#include "application/truncation.h"

#include <utility>

#include "application/errors.h"

namespace pabal::application {

Status report_truncation(const Context& context, std::string message) {
    // No row is missing from the results, so none is counted.
    const streams::Failure failure{
        .message = std::move(message) + "; `pabal streams reset` computes the results anew",
        .reason = streams::Drop::lost,
        .count = 0};
    const auto& on_failure = context.plan().on_failure;
    if (on_failure && !on_failure(failure)) return fatal(failure.message);
    return {};
}

}  // namespace pabal::application

#include "broker/context.h"

#include "runtime/controller/controller.h"

namespace pabal::broker {

std::shared_ptr<const metadata::ClusterImage> Context::image() const {
    return controller ? controller->image() : applied_image;
}

void Context::warn_of_client(std::string_view event, Logger::Fields fields) {
    constexpr double lines_per_second = 10;
    security::TokenBucket after = warnings;
    if (after.take(1, lines_per_second, Duration::seconds(10), clock.now()) > Duration()) return;
    warnings = after;
    log.warning(event, fields);
}

}  // namespace pabal::broker

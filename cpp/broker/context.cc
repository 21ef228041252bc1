#include "broker/context.h"

#include "runtime/controller/controller.h"

namespace pabal::broker {

std::shared_ptr<const metadata::ClusterImage> Context::image() const {
    return controller ? controller->image() : applied_image;
}

void Context::warn_of_client(std::string_view event, Logger::Fields fields) {
    if (warnings.admit(clock.now())) log.warning(event, fields);
}

}  // namespace pabal::broker

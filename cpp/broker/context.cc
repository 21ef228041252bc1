#include "broker/context.h"

#include "metadata/broker_config.h"
#include "runtime/controller/controller.h"

namespace pabal::broker {

std::shared_ptr<const metadata::ClusterImage> Context::image() const {
    return controller ? controller->image() : applied_image;
}

bool Context::takes_shortcuts() const {
    return config.boolean("pabal.shortcuts.enable");
}

void Context::warn_of_client(std::string_view event, Logger::Fields fields) {
    if (warnings.admit(clock.now())) log.warning(event, fields);
}

}  // namespace pabal::broker

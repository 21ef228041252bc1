#include "broker/context.h"

#include "runtime/controller/controller.h"

namespace pabal::broker {

std::shared_ptr<const metadata::ClusterImage> Context::image() const {
    return controller ? controller->image() : applied_image;
}

}  // namespace pabal::broker

#include "runtime/membership/controller_registration.h"

#include "base/assert.h"
#include "base/log.h"
#include "controller/replication_defaults.h"
#include "metadata/features.h"
#include "wire/controller_registration.h"

namespace pabal::runtime {
namespace {

constexpr Duration registration_retry_pause = Duration::milliseconds(500);

}  // namespace

ControllerRegistration::ControllerRegistration(io::Clock* clock, BrokerId node_id,
                                               Controller* controller, ControllerLink* link,
                                               MetadataPublisher* publisher,
                                               ControllerOptions options)
    : clock_(clock),
      node_id_(node_id),
      controller_(controller),
      link_(link),
      publisher_(publisher),
      options_(std::move(options)) {
    publisher_->on_publish([this] {
        const bool is_idle = started_ && !running_ && !stopped_;
        if (is_idle && !publisher_->image()->controllers().find(node_id_)) start();
    });
}

ControllerRegistration::~ControllerRegistration() {
    ASSERT(!running_, "stop() ends the registration");
}

bool ControllerRegistration::is_registered() const {
    const metadata::ControllerImage* known = publisher_->image()->controllers().find(node_id_);
    return known && known->incarnation == options_.incarnation;
}

void ControllerRegistration::start() {
    started_ = true;
    running_ = true;
    io::detach(run());
}

io::Task<void> ControllerRegistration::run() {
    while (!stopped_) {
        if (is_registered()) break;
        // Waits until the metadata log was read. An active controller writes its own record.
        if (publisher_->ready() && !controller_->active() &&
            level_of(*publisher_->image()) >= metadata::controller_registration_level) {
            wire::ControllerRegistrationRequest request;
            request.controller_id = node_id_;
            request.incarnation_id = options_.incarnation;
            for (const metadata::Endpoint& endpoint : options_.controller_endpoints)
                request.listeners.push_back(
                    {endpoint.name, endpoint.host, endpoint.port, endpoint.security_protocol});
            for (const auto& [name, range] : metadata::supported_features())
                request.features.push_back({std::string(name), range.min, range.max});
            request.features.push_back(
                {controller::file_minimum, 0, controller::minimum_in(controller_->config())});
            const Instant deadline = clock_->now() + Duration::seconds(10);
            auto response = co_await link_->call<wire::ControllerRegistrationResponse>(
                std::move(request), deadline);
            if (options_.log && response.ok() && response->error_code != ErrorCode::none)
                options_.log->warning(
                    "the active controller did not accept the registration of this controller",
                    {{"error", error_name(response->error_code)},
                     {"reason", response->error_message.value_or("")}});
        }
        if (stopped_) break;
        const Instant until = clock_->now() + registration_retry_pause;
        co_await changed_.wait(clock_, until);
    }
    running_ = false;
    changed_.notify_all();
}

io::Task<void> ControllerRegistration::stop() {
    stopped_ = true;
    changed_.notify_all();
    while (running_) co_await changed_.wait(clock_);
}

}  // namespace pabal::runtime

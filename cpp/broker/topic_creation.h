// Creates missing topics: those that clients request (auto.create.topics.enable), those of streams
// groups, and the internal topics of the coordinators, which have their own settings. Concurrent
// requests for a topic share one creation. Lives on the first shard.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "base/time.h"
#include "broker/log_limit.h"
#include "io/condition.h"
#include "io/task.h"
#include "wire/create_topics.h"

namespace pabal::io {
class Clock;
}
namespace pabal::metadata {
class BrokerConfig;
}
namespace pabal::runtime {
class ControllerLink;
}

namespace pabal::broker {

struct RequestContext;

class TopicCreation {
public:
    using Topic = wire::CreateTopicsRequest::CreatableTopic;

    // All arguments must outlive this object.
    TopicCreation(io::Clock* clock, runtime::ControllerLink* link,
                  const metadata::BrokerConfig* config, const Logger* log);
    ~TopicCreation();

    // Creates the topics `names`, which must be valid names. Returns the errors of those that the
    // controller refused. Stops waiting at `deadline`; the creation then continues in the
    // background. They are created in the name of the client of `request`, or of this broker if
    // that is null.
    io::Task<std::map<std::string, Error>> create(std::vector<std::string> names,
                                                  const RequestContext* request, Instant deadline);
    // The same for topics with given partitions, replicas and settings.
    io::Task<std::map<std::string, Error>> create(std::vector<Topic> topics,
                                                  const RequestContext* request, Instant deadline);
    // Creates the topic of a coordinator, and waits up to a second for it. Returns the controller's
    // refusal.
    io::Task<Status> create_internal(std::string_view name);
    // The same for any topic that this broker needs itself, such as one for dead letters.
    io::Task<Status> create_own(Topic topic);
    // Waits until no creation runs. The controller link must have been stopped.
    io::Task<void> idle();

private:
    struct Creation;
    io::Task<void> carry_out(std::shared_ptr<Creation> creation);
    wire::CreateTopicsRequest request_for(const std::vector<std::string>& names) const;

    io::Clock* clock_;
    runtime::ControllerLink* link_;
    const metadata::BrokerConfig* config_;
    const Logger* log_;
    std::map<std::string, std::shared_ptr<Creation>> running_;
    io::Condition idle_;
    LogLimit refusals_{10, Duration::seconds(10)};  // Waiting clients ask again and again.
};

}  // namespace pabal::broker

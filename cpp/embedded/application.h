// One instance of a stream processing application on threads of its own, for callers on other
// threads. No call waits for a thread that is busy with the user's functions, unless it says so.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "application/report.h"
#include "application/settings.h"
#include "base/exported.h"
#include "base/result.h"
#include "base/time.h"
#include "embedded/stoppable.h"
#include "streams/plan.h"

namespace pabal::embedded {

class PABAL_EXPORTED Application final : public Stoppable {
public:
    // Opens the state directory and starts the threads. The topics of `layout` must exist. Errors:
    // the directory cannot be used, is in use, or belongs to another application.
    static Result<std::unique_ptr<Application>> start(streams::Layout layout,
                                                      application::Settings settings);
    ~Application() override;

    // Waits until the instance has stopped or failed, and returns its state.
    application::State wait_until_ended(Duration timeout) const;
    // Commits, saves the state, leaves the group and unlocks the directory.
    StopWait begin_stop() override;
    // Lets the instance leave the group without the threads that a function holds up. They commit
    // nothing more and end later, and the plan may then be freed on one of them.
    void kill() override;

    // Stops or resumes reading a source, which is a topic of the plan. Its time stands still
    // meanwhile. Takes effect before the next batch of each thread.
    void set_paused(std::size_t topic, bool is_paused) const;
    // The thread of the task answers between two batches.
    std::future<application::Answer> ask(application::Query query);
    // Returns the endpoint of the instance that runs the task; nothing while it is moving.
    std::optional<std::string> owner_of(streams::TaskId task) const;
    // Each thread renews its part after a commit, and ten times a second.
    application::Report report() const;
    const streams::Layout& layout() const;

private:
    struct Parts;
    explicit Application(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

}  // namespace pabal::embedded

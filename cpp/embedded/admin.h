// client::Admin on its own thread, for blocking callers: each call returns a future. Calls run one
// after the other, because the client has one connection with one request at a time.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/exported.h"
#include "client/admin.h"
#include "embedded/stoppable.h"
#include "io/task.h"

namespace pabal::embedded {

class PABAL_EXPORTED Admin final : public Stoppable {
public:
    Admin(std::vector<io::Address> bootstrap, client::Admin::Options options);
    ~Admin() override;

    // Waits for the calls that were started.
    StopWait begin_stop() override;
    void kill() override;

    // Starts a call of the client, such as ask(&client::Admin::metadata, topics, timeout).
    template <class T, class... Parameters>
    std::future<T> ask(io::Task<T> (client::Admin::*call)(Parameters...),
                       std::type_identity_t<Parameters>... arguments) {
        auto result = std::make_shared<std::promise<T>>();
        auto future = result->get_future();
        post([call, result,
              held = std::make_tuple(std::move(arguments)...)](client::Admin* admin) mutable {
            auto begin = [&](auto&... each) { return (admin->*call)(std::move(each)...); };
            return finish<T>(std::apply(begin, held), result);
        });
        return future;
    }

private:
    struct Parts;

    template <class T>
    static io::Task<void> finish(io::Task<T> task, std::shared_ptr<std::promise<T>> result) {
        auto value = co_await task;
        result->set_value(std::move(value));
    }
    // Starts `call` on the shard after all earlier calls.
    void post(std::function<io::Task<void>(client::Admin* admin)> call);

    std::unique_ptr<Parts> parts_;
};

// Checks the pattern of a subscription as a broker does. Error: invalid_regular_expression.
PABAL_EXPORTED Status check_topic_pattern(const std::string& expression);
PABAL_EXPORTED bool matches_topic_pattern(const std::string& expression, const std::string& topic);

}  // namespace pabal::embedded

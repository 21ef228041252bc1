#include <pybind11/stl.h>

#include <algorithm>

#include "bindings/bind.h"
#include "bindings/lifetime.h"
#include "bindings/options.h"
#include "bindings/waiting.h"
#include "embedded/admin.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Takes the broker, the API key, the version, and then the pieces of the body.
client::EncodedRequest encoded_request(const py::tuple& request) {
    std::vector<std::string_view> pieces;
    std::size_t size_bytes = 0;
    for (std::size_t index = 3; index < request.size(); ++index)
        size_bytes += pieces.emplace_back(request[index].cast<std::string_view>()).size();
    std::string body;
    body.reserve(size_bytes);
    for (const std::string_view piece : pieces) body += piece;
    const auto api = static_cast<wire::ApiKey>(request[1].cast<std::int16_t>());
    return {BrokerId(request[0].cast<int>()), api, request[2].cast<int>(), std::move(body)};
}

py::tuple numbers(const std::vector<BrokerId>& ids) {
    py::tuple out(ids.size());
    for (std::size_t index = 0; index < ids.size(); ++index) out[index] = ids[index].value();
    return out;
}

py::list partitions_of(wire::MetadataResponse::MetadataResponseTopic* topic) {
    std::ranges::sort(topic->partitions, {}, [](const auto& one) { return one.partition_index; });
    py::list out;
    for (const auto& one : topic->partitions) {
        out.append(py::make_tuple(one.partition_index.value(), one.leader_id.value(),
                                  one.leader_epoch.value(), numbers(one.replica_nodes),
                                  numbers(one.isr_nodes)));
    }
    return out;
}

// `_core.pyi` describes the tuples that the calls return.
class Admin {
public:
    Admin(const std::string& bootstrap_servers, std::string client_id, double request_timeout,
          std::shared_ptr<rpc::Credentials> credentials, double max_idle)
        : admin_({"client"}, [&, addresses = parse_bootstrap(bootstrap_servers)] {
              return std::make_unique<embedded::Admin>(
                  addresses,
                  client::Admin::Options{std::move(client_id), duration(request_timeout),
                                         std::move(credentials), outages_, idle_limit(max_idle)});
          }) {}

    py::tuple metadata(std::optional<std::vector<std::string>> names, bool with_partitions,
                       double timeout) {
        auto future =
            admin_.live().ask(&client::Admin::metadata, std::move(names), duration(timeout));
        auto response = answer(future);
        if (!response.ok()) {
            admin_.check();  // Another thread may have closed the client.
            raise(response.error());
        }
        py::list brokers;
        for (const auto& one : response->brokers)
            brokers.append(py::make_tuple(one.node_id.value(), one.host, one.port, one.rack));
        py::list topics;
        for (auto& one : response->topics) {
            topics.append(py::make_tuple(static_cast<int>(one.error_code), one.name.value_or(""),
                                         one.topic_id.value().text(), one.is_internal,
                                         with_partitions ? partitions_of(&one) : py::list()));
        }
        return py::make_tuple(response->cluster_id.value_or(""), response->controller_id.value(),
                              brokers, topics);
    }
    py::list exchange(const std::vector<py::tuple>& requests, double timeout) {
        std::vector<client::EncodedRequest> encoded;
        for (const py::tuple& request : requests) encoded.push_back(encoded_request(request));
        auto future =
            admin_.live().ask(&client::Admin::exchange, std::move(encoded), duration(timeout));
        py::list out;
        for (const auto& one : answer(future)) {
            if (one.ok()) {
                out.append(py::make_tuple(0, one->address, one->version, py::bytes(one->body)));
            } else {
                admin_.check();
                const int code = static_cast<int>(one.error().code);
                out.append(py::make_tuple(code, "", -1, py::bytes(one.error().message)));
            }
        }
        return out;
    }
    void close() { admin_.stop(Duration()); }

private:
    template <class T>
    T answer(std::future<T>& future) {
        T result = wait_for(future, outages_.get());
        const std::uint64_t count = outages_->events().error_count();
        if (std::exchange(warning_count_, count) != count) warn_of(outages_.get());
        return result;
    }

    std::uint64_t warning_count_ = 0;  // At the end of the last call.
    std::shared_ptr<client::Outages> outages_ = std::make_shared<client::Outages>();
    Owned<embedded::Admin> admin_;
};

void check_topic_pattern(const std::string& expression) {
    const Status status = embedded::check_topic_pattern(expression);
    if (!status.ok()) raise(status.error());
}

}  // namespace

void bind_admin(py::module_& module) {
    module.def("check_topic_pattern", &check_topic_pattern, py::arg("expression"));
    module.def("matches_topic_pattern", &embedded::matches_topic_pattern, py::arg("expression"),
               py::arg("topic"));
    py::class_<Admin>(module, "Admin")
        .def(py::init<const std::string&, std::string, double, std::shared_ptr<rpc::Credentials>,
                      double>())
        .def("metadata", &Admin::metadata)
        .def("exchange", &Admin::exchange)
        .def("close", &Admin::close);
}

}  // namespace pabal::bindings

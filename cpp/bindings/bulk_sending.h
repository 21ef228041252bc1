// Sends several records with one call, from Python lists, rows or Arrow data, and binds the
// delivery that the call returns.
#pragma once

#include <pybind11/pybind11.h>

#include <functional>
#include <optional>
#include <string>

#include "bindings/row_records.h"
#include "embedded/bulk_delivery.h"
#include "embedded/record_appender.h"

namespace pabal::bindings {

void bind_bulk_delivery(pybind11::module_& module);

// Sends one record for each of `values`, and adds them to `delivery`, also if it throws. `keys` and
// `timestamps`, if given, have the same length. No other thread may change the lists. If `wait` is
// false, raises BlockingIOError instead of waiting. A record whose item in `other_headers` is not
// None has `complete(item)` as its headers.
void send_lists(embedded::RecordAppender& appender, const std::string& topic,
                const pybind11::list& values, const std::optional<pybind11::list>& keys,
                const pybind11::object& partition, const std::optional<pybind11::list>& timestamps,
                const pybind11::object& headers, bool wait,
                const std::optional<pybind11::list>& other_headers,
                const pybind11::object& complete, embedded::BulkDelivery* delivery);

// Sends each remaining record of a run as soon as its row comes, with that moment as its default
// timestamp, and adds it to `delivery`. Returns false if it has stopped early, because `may_go_on`
// has returned false. Each row that it takes is sent.
bool send_run(embedded::RecordAppender& appender, const std::string& topic, RowRecords* rows,
              const pybind11::object& partition, const pybind11::object& headers,
              const pybind11::object& complete, const std::function<bool()>& may_go_on,
              embedded::BulkDelivery* delivery);

// Sends the rows of a table, a data frame or an array in Arrow's layout. `partition` may be a
// function of a record's key and value.
embedded::BulkDelivery send_arrow(embedded::RecordAppender& appender, const std::string& topic,
                                  const pybind11::object& data, const pybind11::object& partition,
                                  bool wait);

}  // namespace pabal::bindings

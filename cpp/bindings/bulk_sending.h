// Sends several records with one call, from Python lists or from Arrow data, and binds the
// delivery that the call returns.
#pragma once

#include <pybind11/pybind11.h>

#include <optional>
#include <string>

#include "embedded/bulk_delivery.h"
#include "embedded/record_appender.h"

namespace pabal::bindings {

void bind_bulk_delivery(pybind11::module_& module);

// Sends one record for each of `values`. `keys` and `timestamps`, if given, have the same length.
// No other thread may change the lists. If `wait` is false, raises BlockingIOError instead of
// waiting.
embedded::BulkDelivery send_lists(embedded::RecordAppender& appender, const std::string& topic,
                                  const pybind11::list& values,
                                  const std::optional<pybind11::list>& keys,
                                  const pybind11::object& partition,
                                  const std::optional<pybind11::list>& timestamps,
                                  const pybind11::object& headers, bool wait);

// Sends the rows of a table, a data frame or an array in Arrow's layout.
embedded::BulkDelivery send_arrow(embedded::RecordAppender& appender, const std::string& topic,
                                  const pybind11::object& data, const pybind11::object& partition,
                                  bool wait);

}  // namespace pabal::bindings

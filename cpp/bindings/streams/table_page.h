// The rows and keys of a queryable table, as pabal.streams._queries reads them. A page has the
// columns of the table, after those columns of the key that the table lacks. A record's key, which
// has no columns, is the text "key".
#pragma once

#include <pybind11/pybind11.h>

#include <cstddef>

#include "streams/plan.h"
#include "streams/task.h"

namespace pabal::bindings {

// Returns the list of the encoded keys, and a `_core.Frame` with the rows.
pybind11::tuple table_page(const streams::Plan& plan, std::size_t store,
                           const streams::TableRows& rows);

void bind_table_pages(pybind11::module_& module);

}  // namespace pabal::bindings

// Answers a query with rows that do not depend on the task, so that another thread can use them.
#pragma once

#include "application/report.h"
#include "streams/task.h"

namespace pabal::application {

Answer query_table(streams::Task* task, const Query& query);

}  // namespace pabal::application

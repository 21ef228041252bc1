// The user's functions, as steps call them: once for each batch, on the thread of the task. Several
// threads may call the same object at once. The texts of results must be in `arena`, or be views of
// the input.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "columns/arena.h"
#include "columns/column.h"
#include "streams/time.h"

namespace pabal::streams {

struct FunctionError : columns::RowError {
    std::string exception;  // The name of its class.
    std::string trace;
};

class Function {
public:
    struct Outcome {
        columns::Frame values;  // The value's columns only. Unused if the step has no schema.
        columns::Rows sources;  // For each result, the row that it comes from; never decreasing.
        std::vector<FunctionError> errors;  // These rows have no results.
        // If set, the task stops with this error, because skipping rows would not help.
        std::optional<std::string> stop_reason;
    };

    virtual ~Function() = default;
    // `rows` has the columns of rows.h. Those of the record from "@value" on may be missing.
    virtual Outcome call(const columns::Frame& rows, columns::Arena* arena) = 0;
};

// A function with state and timers for each key.
class KeyedFunction {
public:
    struct KeyState {
        std::optional<std::string> state;  // Nothing for a new key, and to remove the key.
        Time next_timer = end_of_time;     // Set by the call: the earliest timer in `state`.
    };
    struct Outcome {
        columns::Frame values;  // The value's columns only.
        // For each result: its key, the row that it comes from (`no_row` if from a timer), and the
        // time of that row or timer.
        columns::Rows keys;
        columns::Rows sources;
        std::vector<Time> timestamps;
        std::vector<FunctionError> errors;        // These rows changed no state.
        std::vector<FunctionError> timer_errors;  // Here `row` is the index of a key.
        std::optional<std::string> stop_reason;   // As in `Function::Outcome`.
    };

    virtual ~KeyedFunction() = default;
    // Handles the rows in order. Before each row, fires the timers of its key that are due at its
    // "@seen"; at the end, fires the timers of all keys that are due at `time`. At `end_of_time`,
    // timers that timers set do not fire. There may be no rows. `keys` has the columns of the key
    // and a row for each of `states`; `key_of_row` points into both.
    virtual Outcome call(const columns::Frame& rows, const columns::Rows& key_of_row,
                         const columns::Frame& keys, std::vector<KeyState>* states, Time time,
                         columns::Arena* arena) = 0;
};

}  // namespace pabal::streams

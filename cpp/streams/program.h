// A stream processing program as its user wrote it: a list of steps, each of which reads earlier
// ones. A step yields either a stream or a table. The rows of a table are its updates.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "columns/collector.h"
#include "columns/expression.h"
#include "columns/formats.h"
#include "record/partitioner.h"
#include "streams/drops.h"
#include "streams/function.h"

namespace pabal::streams {

struct NamedExpression {
    std::string name;
    columns::Expression expression;
};
// The expressions that make up a key. A single one that is the column "@key", or a cast of it to
// text, keeps the record's key and needs no repartitioning.
using Key = std::vector<NamedExpression>;

enum class KeyForm {
    own,     // The program has made the key, or has left the record's bytes as they are.
    value,   // A source has read it as a single value.
    object,  // A source has read it as named columns, and a sink writes it as a JSON object.
};

// Returns true if nothing is known about a key but its bytes.
inline bool is_opaque(const columns::Schema& key) {
    return key.empty() || (key.size() == 1 && key[0].type.kind == columns::Kind::bytes);
}

struct Source {
    std::string topic;
    columns::Schema schema;
    columns::Format format = columns::Format::json;
    std::optional<columns::Expression> time;  // A timestamp, or milliseconds since 1970.
    bool needs_zone = false;                  // A text that `time` reads must have an offset.
    // How long a partition is silent before its time follows the clock. The planner fills it in
    // unless that could make a row late; then the time never does.
    std::optional<Duration> idle;
    bool is_table = false;
    bool is_global = false;  // A table of which every thread has all partitions.
    // The topic's keys are not partitioned by Kafka's default hash, so steps that need all rows of
    // a key repartition them first.
    bool repartitions = false;
    // Takes the place of `format`. It gets the column "value", of bytes, and gives a row for each.
    std::shared_ptr<Function> deserializer;

    // The columns that the records' keys hold. Without them, keys are bytes.
    columns::Schema key;
    KeyForm key_form = KeyForm::own;
    bool is_key_guessed = false;  // From the records, when the program started.
    // If set, the task stops with this reason at a key that is spelled otherwise than the example,
    // or without one, than the first key that the task reads.
    std::string spelling_error;
    std::string example_key;
    // Without an example, this gets that first key, and returns why the task must stop, if it must.
    std::function<std::string(std::string_view)> check_first_key;

    // Turns a record of another format into a change record. It gets the column "value", and gives
    // the key, the value and the headers as bytes.
    std::shared_ptr<Function> translator;
    // Which records it gets: those that look foreign; also those whose header "columns" it changes;
    // or all.
    enum class Translation { foreign, new_columns, all };
    Translation translation = Translation::foreign;
    // If the schema was taken from some records, the source stops at one of which results would
    // lose something: a part of one of these columns, or a member that is no column.
    std::vector<std::size_t> exact_columns;
    bool needs_all_members = false;
    // The columns with timestamps that a table stores, but on which no result depends.
    std::vector<std::size_t> unused_times;
};

// Computes columns. It may also set "@branch", "@headers" and "@destination".
struct Select {
    std::vector<NamedExpression> columns;
    bool keeps_others = false;
    std::map<std::string, std::string> key_names;  // New names for parts of the key, by their old.
};

// In a table, a row that does not meet the condition becomes a deletion.
struct Filter {
    columns::Expression condition;
};

// Yields a row for each item of a list, and none for an empty list. In a table, the key gains the
// item's index.
struct Explode {
    std::string column;
    bool keeps_empty = false;  // Of a table: an empty or null list yields one row with a null.
};

// The rows of tables stay apart: their key becomes their old key and the index of their input.
struct Merge {};

// What a null in a key means.
enum class KeyUse {
    record,  // A single null is a record without a key.
    group,   // Nulls are equal. A single one is `columns::null_group_key`.
    join,    // It matches nothing, so the whole key is null.
};

struct WithKey {
    Key key;
    // The planner sets these for the step that needs the key.
    KeyUse use = KeyUse::record;
    bool rejects_nulls = false;
};

// In a table, the function does not see deletions, and a row without a result becomes one.
struct Call {
    std::shared_ptr<Function> function;
    std::optional<columns::Schema> schema;  // Of the results. Nothing if it only selects rows.
    bool serializes = false;                // It makes the values that a sink writes.
    bool yields_many = false;               // A row may have several results.
};

// Turns the updates of a table into a stream, without the deletions.
struct ToStream {};

struct Window {
    enum class Kind {
        none,
        fixed,
        session,
        sliding,  // One ends at the time of each row, which it includes.
        rows,     // Only for `Over`: the last `row_count` rows.
    };
    Kind kind = Kind::none;
    Duration size;  // The gap of a session.
    Duration step;  // Of fixed windows; equal to `size` if they tumble.
    Duration grace;
    std::string late_topic;  // Empty if late rows go to the dead letters.
    // Of fixed windows; see window_grid.h. Months take the place of `size` and `step`.
    std::int64_t months = 0;
    std::int64_t step_months = 0;
    Duration offset;
    std::string zone;
    std::int64_t row_count = 0;
};

struct Aggregation {
    std::string name;
    std::string function;                         // See columns/accumulator.h.
    std::optional<columns::Expression> argument;  // Nothing for "len".
    columns::AggregateOptions options;
};

// Aggregates with a function instead of `Aggregation`s, without a window or in tumbling ones. The
// function sets no timers and returns no rows: its state is the result, encoded in `format`.
struct Fold {
    std::shared_ptr<KeyedFunction> function;
    columns::Schema schema;
    columns::Format format = columns::Format::json;
};

// Yields the key's columns, then "window_start" and "window_end" if it has a window, then the
// results. Without a window that is a table, and its input may be a table too.
struct Aggregate {
    Key key;
    Window window;
    std::vector<Aggregation> aggregations;
    std::optional<Fold> fold;
    // Yields a row for each changed window and commit instead of one when the window closes.
    bool emits_updates = false;
    std::optional<Duration> ttl;  // Without a window: a key is deleted so long after its last row.
    bool is_total = false;        // Its only group stays when the last row of a table has left it.
};

// Appends the aggregates of its key to each row: those up to the row, or those of its whole window
// if that tumbles. Rows keep their keys.
struct Over {
    Aggregate aggregate;
};

struct Unique {
    Key key;
    Duration within;
};

struct Process {
    Key key;
    std::shared_ptr<KeyedFunction> function;
    columns::Schema schema;        // Of the results.
    columns::Schema state_fields;  // Only compared when the program changes.
};

inline constexpr Duration usual_history = Duration::seconds(86'400);

// Columns in whose place a join compares the key of a table. A row in which they differ fails.
struct KeyCheck {
    std::size_t side = 0;
    Key columns;
    std::string message;
};

// Keeps the newest row of each key of a stream or table, for joins and for queries.
struct Table {
    // How long replaced versions are kept for joins. With nothing, the table ignores timestamps:
    // the last update wins, and a join sees the newest row.
    std::optional<Duration> history = usual_history;
    std::optional<Duration> ttl;  // A key is deleted so long after its last update.
    std::vector<KeyCheck> checks;  // The planner adds those of the joins that read the table.
};

enum class JoinKind { inner, left, full };

// Each join yields the columns of its first input, then those of its second input that are not part
// of the key. `suffix` is appended to a name that both have.

// Joins a stream with what a table said at the time of each row. Not `JoinKind::full`.
struct JoinTable {
    Key key;
    JoinKind kind = JoinKind::inner;
    Duration wait;  // How long a row waits for updates of the table that may still arrive.
    std::string suffix = "_right";
};

struct JoinStreams {
    Key left_key;
    Key right_key;
    JoinKind kind = JoinKind::inner;
    // How much earlier and later than the left row the right one may be. Nothing is no bound.
    std::optional<Duration> before;
    std::optional<Duration> after;
    Duration grace;
    std::string late_topic;
    std::string suffix = "_right";
};

// Joins two tables by their keys.
struct JoinTables {
    JoinKind kind = JoinKind::inner;
    std::string suffix = "_right";
    bool pairs_nulls = false;  // Otherwise a full join stops at two rows with null in their key.
};

// Joins each row of a table with the row of a second table whose key equals `key`. The result has
// the keys of the first table. Not `JoinKind::full`.
struct JoinForeign {
    Key key;
    JoinKind kind = JoinKind::inner;
    std::string suffix = "_right";
};

struct Sink {
    std::string topic;
    columns::Format format = columns::Format::json;
    // Gets the columns of each key, or the column "key" of bytes, and gives the bytes to write.
    std::shared_ptr<Function> key_serializer;
    // Without `topic`: those that "@destination" may name.
    std::vector<std::string> topics;
    // The columns that identify a row, if the record's key does not. Empty if no columns do.
    std::optional<std::vector<std::string>> row_key;
    std::string detailed_types;  // The header "pabal.types"; empty if "columns" says it all.
    record::KeyPartitioner partitioner = record::KeyPartitioner::murmur2;
};

// Only the planner adds the next six.

// Writes rows to a repartition topic, and reads them from it.
struct Send {
    Key key;  // Chooses the partition. Empty for "@key".
};
struct Receive {};
// Puts rows from several partitions into an order that a replay repeats.
struct Order {
    // Other partitions are awaited even at their ends, since their windows have yet to close.
    bool follows_time = false;
    // The rows have times of their own, by which a run that stops at the end sorts them all.
    bool sorts = false;
};
// Turns each update of a table into its old row, marked as "@deleted", and its new row.
struct Retract {};
// The steps before a `JoinForeign`; see stages/join_foreign.cc.
struct Subscribe {
    Key key;
};
struct Answer {};

using Action =
    std::variant<Source, Select, Filter, Explode, Merge, WithKey, Call, ToStream, Aggregate, Over,
                 Unique, Process, Table, JoinTable, JoinStreams, JoinTables, JoinForeign, Sink,
                 Send, Receive, Order, Retract, Subscribe, Answer>;

struct Step {
    Action action;
    std::vector<std::size_t> inputs;  // Indexes of earlier steps.
    std::string label;                // Names the step in errors, e.g. "map(invoice)".
    std::string name;                 // Of its state. Derived from the sources and keys if empty.
    std::vector<KeyCheck> checks;     // Of a join.
};

// What a step yields.
struct Shape {
    columns::Schema schema;  // Of the value.
    columns::Schema key;     // The columns that the key was made of; empty if it is a record's.
    bool is_table = false;
    std::string name;  // Derived from the sources, e.g. "orders-by-shop-5m".
    KeyForm key_form = KeyForm::own;
    // Decimals in keys are spelled as they were sent, so that 9.50 and 9.5 differ. State whose keys
    // were texts needs this, because the bytes of a key choose its partition.
    bool keeps_digits = false;
    std::set<std::string>
        key_columns;  // The columns that are known to equal their part of the key.
    // A stream with rows that are "@deleted": they take back sessions that were merged into others.
    bool has_deletions = false;
    // These two are those of the table that the rows come from.
    std::optional<Duration> history = usual_history;
    std::optional<Duration> ttl;
    bool has_expiring_parts = false;  // It joins or aggregates a table with a time to live.
};

// Checks one step, given the shapes of its inputs. The error is meant for the program's author.
Result<Shape> shape_of(const Step& step, std::span<const Shape> inputs);

// A record that a step could not handle, or the first of several that it has dropped.
struct Failure {
    std::string step;
    std::string topic;  // Empty if the row has no source record.
    std::int32_t partition = -1;
    std::int64_t offset = -1;
    std::string field;
    std::string message;
    std::string exception;  // Empty unless a function raised it.
    std::string trace;
    Drop reason = Drop::failed;
    std::uint64_t count = 1;
    bool needs_letter = false;  // Only a dead letter can keep the rows.
};
// Returns e.g. "map(invoice) failed for orders-2 at offset 17, field amount: ...".
std::string text(const Failure& failure);

struct Program {
    std::string id;
    std::vector<Step> steps;
    std::string dead_letters;  // A topic; empty for none.
    // Called for each failure, on the thread of the task. If it returns false, the task stops.
    std::function<bool(const Failure&)> on_failure;
};

}  // namespace pabal::streams

// A program that is ready to run: checked, with the steps added that repartition and order rows,
// cut into parts where rows change partition, and with names for its state. Immutable, so threads
// can share it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "streams/program.h"

namespace pabal::streams {

// Stands for a missing index.
inline constexpr std::size_t none = SIZE_MAX;

// What a join finds in a table for a row that is older than all versions of its key.
enum class EarlyVersion {
    first,
    newest,   // It aggregates a table, of whose rows its first version has only one.
    nothing,  // It aggregates events, which had not happened yet.
};

struct Plan {
    struct Topic {
        // A topic that the program both reads and writes is listed once, as a source.
        enum class Kind { source, sink, repartition, changelog };
        std::string name;
        Kind kind = Kind::source;
        // A source whose keys must be partitioned by Kafka's default hash.
        bool needs_default_hash = false;
        bool is_table = false;  // A source that a step reads as a table.
    };

    // What a field of a store was in earlier versions of the program, whose rows may still exist.
    struct FieldHistory {
        bool is_added =
            false;  // Rows without a cell are older than the field, and get its default.
        std::vector<std::string> definitions;  // The earlier ones.
    };
    using History = std::map<std::string, FieldHistory>;

    // The state of one step.
    struct Store {
        std::string name;
        std::size_t step = none;
        std::size_t changelog = none;  // A topic; `none` for a global table.
        bool is_queryable = false;     // The step is a `Table`.
        // State can be kept if `definition` is the same, and if the fields that both programs have
        // have definitions that fit; see pabal/streams/_building/changes.py.
        std::string definition;
        std::map<std::string, std::string> fields;
        columns::Schema schema;             // The types and defaults of `fields`.
        std::vector<columns::Schema> keys;  // The columns of its key, for each input that has one.
        History history;
    };

    struct Node {
        Step step;
        Shape shape;
        std::size_t written = none;  // The index in `Program::steps`, unless the planner added it.
        std::size_t part = 0;
        std::size_t topic = none;  // That it reads or writes.
        std::vector<std::size_t> topics;  // Those of `Sink::topics`.
        std::size_t late_topic = none;
        std::size_t store = none;
        std::vector<bool> needed;     // The columns of rows.h that later steps read.
        bool is_timed = false;        // This step or a later one waits for event time.
        bool compares_times = false;  // This step or a later one compares timestamps.
        bool is_eager = false;        // A later join needs every update, not one for each commit.
        bool is_joined = false;       // A `Table` in which a `JoinTable` looks up rows.
        bool needs_all_rows = false;  // This step or a later one goes wrong if time passes a row.
        // A `Table` whose updates may come in any order, so that their timestamps decide.
        bool orders_by_time = false;
        EarlyVersion early_version = EarlyVersion::first;  // Of a `Table`.
        bool keeps_versions = false;  // A join of tables; see stages/update_order.h.
        // For a step that reads a topic: the joins that may pause it until their tables catch up.
        std::vector<std::size_t> waits_for;
        // The source topics whose records are only passed on until they reach this step.
        std::set<std::string> unused_topics;
    };

    // Steps that are connected without a topic between them. A task runs one partition of a part.
    struct Part {
        std::vector<std::size_t> nodes;
        std::vector<std::size_t> topics;  // That it reads.
        std::vector<std::size_t> stores;
        bool is_global = false;  // It has one task on every thread, which reads all partitions.
        bool calls_functions = false;
        bool calls_at_commit =
            false;  // A function gets rows that a step yields once for each commit.
    };

    std::string id;
    std::vector<Node> nodes;  // Each comes after its inputs.
    std::vector<Topic> topics;
    std::vector<Store> stores;
    std::vector<Part> parts;
    // The topics of each entry are joined, so they need the same number of partitions.
    std::vector<std::vector<std::size_t>> joined_topics;
    std::size_t dead_letters = none;  // A topic.
    std::function<bool(const Failure&)> on_failure;
    // How often a task tells later parts its time, at least.
    Duration beat;
    // Equal for two plans if their tasks read the same topics and keep the same state.
    std::uint32_t fingerprint = 0;
};

// Steps whose rows reach no sink, table or function are left out.
Result<std::shared_ptr<const Plan>> make_plan(Program program);
// Returns the plan for state that earlier versions have left. `histories` is by the names of
// stores. For `keeps_digits` see `Shape`.
std::shared_ptr<const Plan> continue_plan(Plan plan, std::map<std::string, Plan::History> histories,
                                          bool keeps_digits);

// The numbers of partitions with which a plan runs.
struct Layout {
    std::shared_ptr<const Plan> plan;
    std::vector<std::int32_t> partitions;  // By topic.
    std::vector<std::int32_t> tasks;       // By part; 1 for a global one.
};

// `existing` has the numbers of partitions of the topics that exist, which must include all
// sources. The layout says with how many the others have to be created. Errors: joined topics have
// different numbers; an internal topic has a number that no longer fits.
Result<Layout> lay_out(std::shared_ptr<const Plan> plan,
                       const std::map<std::string, std::int32_t>& existing);

}  // namespace pabal::streams

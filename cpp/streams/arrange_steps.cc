// Copies the steps of a program into a plan. Before a step that needs all rows of a key, it adds
// the steps that bring them to one task, and into a repeatable order if that matters.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "streams/keys.h"
#include "streams/planning.h"
#include "streams/window_shape.h"

namespace pabal::streams {
namespace {

// What is known about where the rows of a node are.
struct Placement {
    enum class By {
        producer,  // All rows of a key are in the partition that the source's producer chose.
        hash,      // They are in the partition that Kafka's default hash chooses.
        nothing,
    };
    By by = By::nothing;
    std::set<std::size_t> topics;  // From which the task reads them.
    bool is_mixed = false;         // Their order depends on how partitions were interleaved.
    bool is_global = false;
    std::optional<std::string> key_column;    // The column that is known to equal "@key".
    std::string gathered_by;  // Another key than "@key" whose rows are all in one task.
    // A table may yield the deletion of a key that it has never had.
    bool has_idle_deletions = false;
    bool has_own_times = false;    // They come from a source with `Source::time`.
    bool is_from_windows = false;  // They come when time passes, not when a record is read.
    bool are_events = false;       // They are the rows of a source with `Source::time`.
    bool is_sorted = false;        // They have passed an `Order` since they changed partition.
    EarlyVersion early_version = EarlyVersion::first;
};

std::string topic_name(std::string name) {
    const auto is_illegal = [](char c) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        return !is_letter && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '-';
    };
    std::ranges::replace_if(name, is_illegal, '_');
    return name;
}

std::string text_of(const Key& key) {
    std::string all;
    for (const NamedExpression& part : key) all += text(part.expression) + ";";
    return all;
}

class Arranger {
public:
    explicit Arranger(const Program& program)
        : program_(program),
          is_used_(program.steps.size()),
          feeds_join_(program.steps.size()),
          is_eager_(program.steps.size()) {}

    Result<Plan> run() && {
        std::vector<Shape> shapes;
        for (const Step& step : program_.steps) {
            std::vector<Shape> inputs;
            for (const std::size_t input : step.inputs) inputs.push_back(shapes.at(input));
            PABAL_TRY_ASSIGN(Shape shape, shape_of(step, inputs));
            shapes.push_back(std::move(shape));
        }
        look_ahead(shapes);
        std::vector<std::size_t> node_of(program_.steps.size(), none);
        for (std::size_t index = 0; index < program_.steps.size(); ++index) {
            if (!is_used_[index]) continue;
            Step step = program_.steps[index];
            for (std::size_t& input : step.inputs) input = node_of[input];
            if (!is_one_of<Over>(step)) step.name = shapes[index].name;
            const bool keeps_versions = is_one_of<JoinTables, JoinForeign>(step) &&
                                        feeds_join_[index] && shapes[index].history;
            PABAL_TRY(prepare_inputs(&step, feeds_join_[index], keeps_versions));
            PABAL_TRY_ASSIGN(node_of[index], add(std::move(step), keeps_versions));
            Plan::Node& node = plan_.nodes.back();
            node.shape = shapes[index];
            node.written = index;
            node.is_eager = is_one_of<Table>(node.step) ? is_eager_[index] : feeds_join_[index];
        }
        if (plan_.nodes.empty()) {
            return Error{ErrorCode::invalid_request,
                         program_.id + " does nothing: end a stream with to(topic) or table(name)"};
        }
        if (!program_.dead_letters.empty()) plan_.dead_letters = topic(program_.dead_letters);
        return std::move(plan_);
    }

private:
    void look_ahead(const std::vector<Shape>& shapes) {
        for (std::size_t index = program_.steps.size(); index-- > 0;) {
            const Step& step = program_.steps[index];
            if (is_one_of<Sink, Table, Call, Process>(step)) is_used_[index] = true;
            if (!is_used_[index]) continue;
            for (const std::size_t input : step.inputs) {
                is_used_[input] = true;
                if (feeds_join_[index] && shapes[input].is_table) {
                    feeds_join_[input] = is_eager_[input] = true;
                }
            }
            if (is_one_of<JoinTable>(step)) feeds_join_[step.inputs[1]] = true;
        }
    }

    // Replaces the inputs of a step by the steps that it needs before it.
    Status prepare_inputs(Step* step, bool feeds_join, bool keeps_versions) {
        std::vector<std::size_t>& inputs = step->inputs;
        const Action& action = step->action;
        PABAL_TRY(check_global_inputs(*step));
        for (std::size_t& input : inputs) {
            if (!plan_.nodes[input].shape.has_deletions || passes_deletions(*step)) continue;
            PABAL_TRY_ASSIGN(input, add_before(*step, ToStream(), input, ""));
        }
        if (const auto* aggregate = std::get_if<Aggregate>(&action)) {
            if (plan_.nodes[inputs[0]].shape.is_table) {
                PABAL_TRY_ASSIGN(inputs[0], add_before(*step, Retract(), inputs[0], "-rows"));
            }
            PABAL_TRY_ASSIGN(inputs[0], by_key(*step, group_key(aggregate->key), inputs[0]));
            // Sessions take rows in any order within their grace.
            if (aggregate->window.kind == Window::Kind::session) return put_in_order(step, false);
            if (aggregate->fold || aggregate->ttl || feeds_join) return put_in_order(step);
        } else if (is_one_of<Over>(*step)) {
            return prepare_over(step);
        } else if (const auto* process = std::get_if<Process>(&action)) {
            PABAL_TRY_ASSIGN(inputs[0], by_key(*step, group_key(process->key), inputs[0]));
            return put_in_order(step);
        } else if (const auto* unique = std::get_if<Unique>(&action)) {
            PABAL_TRY_ASSIGN(inputs[0], gathered(*step, unique->key, inputs[0], ""));
            return put_in_order(step);
        } else if (is_one_of<Table>(*step)) {
            if (places_[inputs[0]].is_global) return {};
            PABAL_TRY_ASSIGN(inputs[0], gathered(*step, {}, inputs[0], ""));
        } else if (is_one_of<JoinTable, JoinStreams, JoinTables>(*step)) {
            return prepare_join(step, feeds_join, keeps_versions);
        } else if (is_one_of<JoinForeign>(*step)) {
            return prepare_foreign_join(step, feeds_join, keeps_versions);
        }
        return {};
    }

    // The steps before it are named by its key alone, so that a later version can add a frame.
    Status prepare_over(Step* step) {
        const Aggregate& over = std::get<Over>(step->action).aggregate;
        std::size_t& input = step->inputs[0];
        const std::string stem = step->name.empty()
                                     ? plan_.nodes[input].shape.name + "-over" + names_in(over.key)
                                     : step->name;
        if (places_[input].gathered_by != text_of(over.key)) {
            step->name = numbered(stem, input);
            PABAL_TRY_ASSIGN(input, gathered(*step, over.key, input, ""));
            places_[input].gathered_by = text_of(over.key);
        }
        const Order order{places_[input].is_from_windows, places_[input].are_events};
        if (needs(order, input) && !goes_by_time(over.window)) {
            step->name = numbered(stem + "-order", input);
            PABAL_TRY_ASSIGN(input, add_before(*step, order, input, ""));
        }
        PABAL_TRY_ASSIGN(const std::string frame, check_window(over));
        step->name = numbered(stem + (frame.empty() ? "-so-far" : frame), input);
        return {};
    }

    // Only namesakes before `node` count: those of other branches have no order that lasts.
    std::string numbered(const std::string& name, std::size_t node) const {
        std::set<std::string> taken;
        for (; !is_one_of<Source>(plan_.nodes[node].step); node = plan_.nodes[node].step.inputs[0])
            taken.insert(plan_.nodes[node].step.name);
        std::string result = name;
        for (int number = 2; taken.contains(result); ++number)
            result = fmt::format("{}-{}", name, number);
        return result;
    }

    static WithKey group_key(const Key& key) { return {key, KeyUse::group, true}; }
    // A record without a key is more likely a mistake than a row that is meant to match nothing.
    static WithKey join_key(const Key& key, bool keeps_unmatched) {
        return {key, KeyUse::join, !keeps_unmatched && is_record_key(key)};
    }

    void pass_checks_to_tables(const Step& join) {
        for (const KeyCheck& check : join.checks) {
            Action& table = plan_.nodes[join.inputs[check.side]].step.action;
            std::get<Table>(table).checks.push_back(check);
        }
    }

    void join_tables(const Step& join, bool feeds_join, bool keeps_versions) {
        pass_checks_to_tables(join);
        for (const std::size_t table : join.inputs) {
            if (feeds_join) plan_.nodes[table].is_eager = true;
            if (keeps_versions) plan_.nodes[table].is_joined = true;
        }
    }

    Status prepare_join(Step* step, bool feeds_join, bool keeps_versions) {
        std::size_t& left = step->inputs[0];
        std::size_t& right = step->inputs[1];
        if (const auto* join = std::get_if<JoinStreams>(&step->action)) {
            const WithKey left_key = join_key(join->left_key, join->kind != JoinKind::inner);
            const WithKey right_key = join_key(join->right_key, join->kind == JoinKind::full);
            PABAL_TRY_ASSIGN(left, by_key(*step, left_key, left, "-left"));
            PABAL_TRY_ASSIGN(right, by_key(*step, right_key, right, "-right"));
        } else if (const auto* lookup = std::get_if<JoinTable>(&step->action)) {
            PABAL_TRY_ASSIGN(right, stored(*step, right, "-table"));
            pass_checks_to_tables(*step);
            if (places_[right].is_global) return {};
            plan_.nodes[right].is_joined = true;
            const WithKey key = join_key(lookup->key, lookup->kind != JoinKind::inner);
            PABAL_TRY_ASSIGN(left, by_key(*step, key, left));
        } else {
            PABAL_TRY_ASSIGN(left, stored(*step, left, "-left"));
            PABAL_TRY_ASSIGN(right, stored(*step, right, "-right"));
            join_tables(*step, feeds_join, keeps_versions);
            step->name += "-updates";
        }
        require_same_partitioning(places_[left], places_[right]);
        return {};
    }

    // The join's second input becomes the answers of the right table.
    Status prepare_foreign_join(Step* step, bool feeds_join, bool keeps_versions) {
        std::size_t& left = step->inputs[0];
        std::size_t& right = step->inputs[1];
        PABAL_TRY_ASSIGN(left, stored(*step, left, "-left", keeps_versions));
        PABAL_TRY_ASSIGN(right, stored(*step, right, "-right", keeps_versions));
        join_tables(*step, feeds_join, keeps_versions);

        const Subscribe subscribe{std::get<JoinForeign>(step->action).key};
        PABAL_TRY_ASSIGN(std::size_t requests, add_before(*step, subscribe, left, "-keys"));
        PABAL_TRY_ASSIGN(requests, gathered(*step, {}, requests, "-subscriptions"));
        require_same_partitioning(places_[requests], places_[right]);
        PABAL_TRY_ASSIGN(const std::size_t answers,
                         add_before(*step, Answer(), requests, "-subscriptions", right));
        plan_.nodes[answers].step.checks = step->checks;
        plan_.nodes[answers].keeps_versions = keeps_versions;
        PABAL_TRY_ASSIGN(right, gathered(*step, {}, answers, "-answers"));
        require_same_partitioning(places_[left], places_[right]);
        step->name += "-times";
        return {};
    }

    void require_same_partitioning(const Placement& left, const Placement& right) {
        if (left.topics == right.topics) return;
        std::set<std::size_t> topics = left.topics;
        topics.insert(right.topics.begin(), right.topics.end());
        for (const std::size_t index : topics) {
            Plan::Topic& joined = plan_.topics[index];
            joined.needs_default_hash = joined.kind == Plan::Topic::Kind::source;
        }
        plan_.joined_topics.emplace_back(topics.begin(), topics.end());
    }

    // Every thread has all rows of a global table, so each of them would repeat a result.
    Status check_global_inputs(const Step& step) const {
        if (is_one_of<Select, Filter, Call, Table>(step)) return {};
        for (std::size_t side = 0; side < step.inputs.size(); ++side) {
            if (!places_[step.inputs[side]].is_global) continue;
            if (side == 1 && is_one_of<JoinTable>(step)) continue;
            return Error{ErrorCode::invalid_request,
                         fmt::format("{} cannot read {}: a table with everywhere=True can only be "
                                     "queried, or joined to a stream",
                                     step.label, plan_.nodes[step.inputs[side]].shape.name)};
        }
        return {};
    }

    Result<std::size_t> by_key(const Step& user, WithKey with_key, std::size_t input,
                               const char* suffix = "") {
        PABAL_TRY_ASSIGN(input, add_before(user, std::move(with_key), input, ""));
        return gathered(user, {}, input, suffix);
    }

    // Returns a node that has all rows of a key in one task.
    Result<std::size_t> gathered(const Step& user, const Key& key, std::size_t input,
                                 const char* suffix) {
        if (is_record_key(key) && places_[input].by != Placement::By::nothing) return input;
        PABAL_TRY_ASSIGN(const std::size_t send, add_before(user, Send{key}, input, suffix));
        return add_before(user, Receive(), send, suffix);
    }

    Result<std::size_t> stored(const Step& user, std::size_t input, const char* suffix,
                               bool keeps_history = true) {
        if (is_one_of<Table>(plan_.nodes[input].step)) return input;
        if (!places_[input].is_global) {
            PABAL_TRY_ASSIGN(input, gathered(user, {}, input, suffix));
        }
        const Table table{keeps_history ? plan_.nodes[input].shape.history : std::nullopt};
        return add_before(user, table, input, suffix);
    }

    bool needs(const Order& order, std::size_t input) const {
        return places_[input].is_mixed || (order.sorts && !places_[input].is_sorted);
    }

    Status put_in_order(Step* step, bool may_sort = true) {
        const Order order{.sorts = may_sort && places_[step->inputs[0]].are_events};
        if (!needs(order, step->inputs[0])) return {};
        PABAL_TRY_ASSIGN(step->inputs[0], add_before(*step, order, step->inputs[0], "-order"));
        return {};
    }

    // Adds a step on behalf of `user`. Its errors and topics bear the name of that step.
    Result<std::size_t> add_before(const Step& user, Action action, std::size_t input,
                                   const char* suffix, std::size_t second_input = none) {
        Step step{std::move(action), {input}, user.label, user.name + suffix};
        if (second_input != none) step.inputs.push_back(second_input);
        PABAL_TRY_ASSIGN(Shape shape, shape_of(step, {&plan_.nodes[input].shape, 1}));
        PABAL_TRY_ASSIGN(const std::size_t index, add(std::move(step)));
        plan_.nodes[index].shape = std::move(shape);
        return index;
    }

    Result<std::size_t> add(Step step, bool keeps_versions = false) {
        Plan::Node node{std::move(step)};
        node.keeps_versions = keeps_versions;
        PABAL_TRY(add_topics(&node));
        const Placement place = placement_of(node);
        if (auto* table = std::get_if<Table>(&node.step.action)) {
            if (place.is_global && table->ttl) {
                return Error{ErrorCode::invalid_request,
                             "a table with everywhere=True has no time, so it takes no ttl="};
            }
            if (place.is_global) table->history.reset();
            node.orders_by_time = table->history && comes_in_any_order(node.step.inputs[0]);
            node.early_version = place.early_version;
        }
        const bool tracks_keys = is_one_of<Sink>(node.step) && place.has_idle_deletions;
        if (tracks_keys)
            node.step.name = unused_name(node.step.name + "-in-" + plan_.topics[node.topic].name);
        const bool has_state =
            tracks_keys || keeps_versions || explodes_table(node.step) ||
            is_one_of<Aggregate, Over, Unique, Process, Table, JoinStreams, Order, Retract>(
                node.step) ||
            is_one_of<Subscribe, Answer, JoinForeign>(node.step) ||
            (is_one_of<JoinTable>(node.step) && !places_[node.step.inputs[1]].is_global);
        if (has_state) PABAL_TRY(add_store(&node, place.is_global));
        plan_.nodes.push_back(std::move(node));
        places_.push_back(place);
        return plan_.nodes.size() - 1;
    }

    bool explodes_table(const Step& step) const {
        return is_one_of<Explode>(step) && plan_.nodes[step.inputs[0]].shape.is_table;
    }

    // Otherwise the last update of a key wins, as in a compacted topic.
    bool comes_in_any_order(std::size_t input) const {
        const Placement& place = places_[input];
        if (!plan_.nodes[input].shape.is_table) return place.is_mixed || place.has_own_times;
        while (is_one_of<Send, Receive>(plan_.nodes[input].step))
            input = plan_.nodes[input].step.inputs[0];
        return is_one_of<Source>(plan_.nodes[input].step) && place.has_own_times;
    }

    // The name has to fit into that of a topic.
    std::string unused_name(std::string name) const {
        name.resize(std::min<std::size_t>(name.size(), 160));
        while (std::ranges::count(plan_.stores, name, &Plan::Store::name) > 0) name += '_';
        return name;
    }

    Status add_topics(Plan::Node* node) {
        const Action& action = node->step.action;
        std::string late_topic;
        if (const auto* source = std::get_if<Source>(&action)) {
            node->topic = topic(source->topic);
            plan_.topics[node->topic].kind = Plan::Topic::Kind::source;
            if (source->is_table) plan_.topics[node->topic].is_table = true;
            for (const Plan::Node& other : plan_.nodes) {
                const auto* same = std::get_if<Source>(&other.step.action);
                if (!same || other.topic != node->topic || same->is_global == source->is_global)
                    continue;
                return Error{
                    ErrorCode::invalid_request,
                    source->topic + " cannot be read both with and without everywhere=True"};
            }
        } else if (const auto* sink = std::get_if<Sink>(&action)) {
            if (!sink->topic.empty()) node->topic = topic(sink->topic);
            for (const std::string& name : sink->topics) node->topics.push_back(topic(name));
        } else if (is_one_of<Send>(node->step)) {
            PABAL_TRY_ASSIGN(node->topic,
                             internal_topic(node->step, Plan::Topic::Kind::repartition));
        } else if (is_one_of<Receive>(node->step)) {
            node->topic = plan_.nodes[node->step.inputs[0]].topic;
        } else if (const Aggregate* aggregate = aggregate_of(node->step)) {
            late_topic = aggregate->window.late_topic;
        } else if (const auto* join = std::get_if<JoinStreams>(&action)) {
            late_topic = join->late_topic;
        }
        if (!late_topic.empty()) node->late_topic = topic(late_topic);
        return {};
    }

    Status add_store(Plan::Node* node, bool is_global) {
        Plan::Store store{node->step.name, plan_.nodes.size(), none, is_one_of<Table>(node->step)};
        if (std::ranges::count(plan_.stores, store.name, &Plan::Store::name) > 0) {
            return name_is_taken(node->step);
        }
        if (!is_global) {
            PABAL_TRY_ASSIGN(store.changelog,
                             internal_topic(node->step, Plan::Topic::Kind::changelog));
        }
        node->store = plan_.stores.size();
        plan_.stores.push_back(std::move(store));
        return {};
    }

    Placement placement_of(const Plan::Node& node) const {
        const Step& step = node.step;
        if (const auto* source = std::get_if<Source>(&step.action)) {
            const bool is_anywhere = source->repartitions || !source->key.empty();
            const auto by = is_anywhere ? Placement::By::nothing : Placement::By::producer;
            return {.by = by,
                    .topics = {node.topic},
                    .is_global = source->is_global,
                    .has_own_times = source->time.has_value(),
                    .are_events = source->time && !source->is_table};
        }
        Placement place = places_[step.inputs[0]];
        if (is_one_of<Receive>(step)) {
            const Key& key = std::get<Send>(plan_.nodes[step.inputs[0]].step.action).key;
            const auto by = is_record_key(key) ? Placement::By::hash : Placement::By::nothing;
            return {by,
                    {node.topic},
                    true,
                    false,
                    place.key_column,
                    "",
                    place.has_idle_deletions,
                    place.has_own_times,
                    place.is_from_windows,
                    place.are_events,
                    false,
                    place.early_version};
        }
        for (const std::size_t input : std::span(step.inputs).subspan(1)) {
            const Placement& other = places_[input];
            if (other.is_global) continue;
            if (is_one_of<Merge>(step) && (other.topics != place.topics || other.by != place.by)) {
                place.by = Placement::By::nothing;
            }
            place.topics.insert(other.topics.begin(), other.topics.end());
            if (is_one_of<JoinTable>(step)) continue;
            place.is_mixed = true;
            place.are_events = place.are_events || other.are_events;
            if (other.early_version == EarlyVersion::newest &&
                place.early_version == EarlyVersion::first) {
                place.early_version = EarlyVersion::newest;
            }
        }
        if (const auto* with_key = std::get_if<WithKey>(&step.action)) {
            const Key& key = with_key->key;
            const auto column = key.size() == 1 ? plain_column(key[0].expression) : std::nullopt;
            if (!is_record_key(key) && (!column || column != place.key_column)) {
                place.by = Placement::By::nothing;
                place.key_column = column;
            }
        } else if (!is_one_of<Filter, JoinTable, Send, Order, Over>(step)) {
            place.key_column.reset();
        }
        const bool merges_tables = is_one_of<Merge>(step) && input_shape(plan_, node).is_table;
        if (is_one_of<Subscribe, Answer>(step) || explodes_table(step) || merges_tables)
            place.by = Placement::By::nothing;
        if (is_one_of<Order>(step)) {
            place.is_mixed = false;
            place.is_sorted = true;
        }
        if (is_one_of<Aggregate>(step) && place.early_version != EarlyVersion::nothing) {
            place.early_version =
                aggregates_table(plan_, node) ? EarlyVersion::newest : EarlyVersion::nothing;
        }
        if (is_one_of<Aggregate, Table>(step)) place.are_events = false;
        if (const Aggregate* one = aggregate_of(step); one && goes_by_time(one->window)) {
            place.is_from_windows = !one->emits_updates;
            place.is_mixed = place.is_mixed && !is_one_of<Over>(step);
            place.are_events = false;
            place.early_version = EarlyVersion::first;
        } else if (is_one_of<Aggregate, Merge, JoinStreams, Process, Table>(step)) {
            place.is_from_windows = false;
        }
        if (!is_one_of<Order, Over>(step)) place.gathered_by.clear();
        const auto* call = std::get_if<Call>(&step.action);
        if (is_one_of<Filter, Merge, JoinTables>(step) || (call && !call->serializes)) {
            place.has_idle_deletions = plan_.nodes[step.inputs[0]].shape.is_table;
        } else if (!is_one_of<Select, Call, Send, Sink>(step)) {
            place.has_idle_deletions = false;
        }
        return place;
    }

    // Returns the index of a topic. A new one is a sink.
    std::size_t topic(const std::string& name) {
        const auto found = std::ranges::find(plan_.topics, name, &Plan::Topic::name);
        const auto index = static_cast<std::size_t>(found - plan_.topics.begin());
        if (found == plan_.topics.end()) plan_.topics.push_back({name, Plan::Topic::Kind::sink});
        return index;
    }

    Result<std::size_t> internal_topic(const Step& step, Plan::Topic::Kind kind) {
        constexpr std::size_t longest_topic_name = 249;
        const char* suffix = kind == Plan::Topic::Kind::changelog ? "changelog" : "repartition";
        const std::string name =
            topic_name(fmt::format("{}-{}-{}", program_.id, step.name, suffix));
        if (name.size() > longest_topic_name) {
            return Error{ErrorCode::invalid_request,
                         fmt::format("{} needs the topic {}, whose name is too long; give the step "
                                     "a short name=",
                                     step.label, name)};
        }
        const std::size_t count = plan_.topics.size();
        if (topic(name) != count) return name_is_taken(step);
        plan_.topics.back().kind = kind;
        return count;
    }

    static Error name_is_taken(const Step& step) {
        return {ErrorCode::invalid_request,
                fmt::format("{} and an earlier step both keep their state under the name '{}'; "
                            "give one of them another name=",
                            step.label, step.name)};
    }

    const Program& program_;
    Plan plan_;
    std::vector<Placement> places_;  // By node.
    // By step of the program.
    std::vector<bool> is_used_;
    std::vector<bool> feeds_join_;  // Its rows become the versions in which a join looks.
    std::vector<bool> is_eager_;    // A step that reads it feeds a join.
};

}  // namespace

Result<Plan> arrange_steps(const Program& program) {
    return Arranger(program).run();
}

}  // namespace pabal::streams

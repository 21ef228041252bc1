// The functions of lists and structures.

#include <ranges>
#include <utility>

#include "columns/accumulator.h"
#include "columns/kernels/call.h"

namespace pabal::columns {
namespace {

// The first argument of a call, which is a list.
class ListOperand {
public:
    explicit ListOperand(const Call& call) : lists_(call.argument(0)) {}

    const Column& items() const { return lists_.children[0]; }
    // Returns the positions in `items` of the list in this row.
    auto operator[](std::size_t row) const {
        const std::size_t at = position_in(lists_, row);
        return std::views::iota(lists_.offsets[at], lists_.offsets[at + 1]);
    }

private:
    const Column& lists_;
};

const Type& item_type(const Term& term) {
    return term.arguments[0].type.fields[0].type;
}

ColumnPtr count_items(Call& call) {
    const ListOperand lists(call);
    return call.map([&](std::size_t row) { return static_cast<std::int64_t>(lists[row].size()); });
}

Status check_get_item(Term* term) {
    term->type = item_type(*term);
    return {};
}

ColumnPtr get_items(Call& call) {
    const ListOperand lists(call);
    const auto indexes = call.integers(1);
    const bool allows_any_index = call.term().option("null_on_oob", false);
    call.pass_nulls(0);
    call.pass_nulls(1);
    Rows positions(call.size(), no_row);
    for (std::size_t row = 0; row < call.size(); ++row) {
        if (!call.is_open(row)) continue;
        const auto size = static_cast<std::int64_t>(lists[row].size());
        const std::int64_t index = indexes[row] < 0 ? indexes[row] + size : indexes[row];
        if (index >= 0 && index < size) {
            positions[row] = lists[row][index];
        } else if (!allows_any_index) {
            call.fail(row, "index " + std::to_string(indexes[row]) +
                               " is out of bounds for a list of length " + std::to_string(size));
        }
    }
    return share(take(lists.items(), positions));
}

Status check_find_item(Term* term) {
    Term item{.written = term->written, .type = item_type(*term)};
    PABAL_TRY_ASSIGN(const Type common, common_type_of(std::array{&item, &term->arguments[1]}));
    if (!is_ordered(common.kind))
        return refusal("values of type " + text(common) + " cannot be compared");
    widen(list_type(common), &term->arguments[0]);
    widen(common, &term->arguments[1]);
    return {};
}

ColumnPtr find_items(Call& call) {
    const ListOperand lists(call);
    const Column& wanted = call.argument(1);
    call.pass_nulls(0);
    if (!call.term().option("nulls_equal", true)) call.pass_nulls(1);
    return call.map_with_nulls([&](std::size_t row) {
        return std::ranges::any_of(lists[row], [&](std::uint32_t item) {
            if (!lists.items().is_valid(item)) return call.is_null(1, row);
            return !call.is_null(1, row) &&
                   order_of(lists.items(), item, wanted, position_in(wanted, row)) == 0;
        });
    });
}

Status check_join_items(Term* term) {
    if (item_type(*term).kind != Kind::text) return refusal("expected list[str]");
    return {};
}

ColumnPtr join_items(Call& call) {
    const ListOperand lists(call);
    const auto separators = call.texts(1);
    std::string joined;
    return call.map([&](std::size_t row) {
        joined.clear();
        bool is_first = true;
        for (const std::uint32_t item : lists[row]) {
            if (!lists.items().is_valid(item) || joined.size() > most_built_value_bytes) continue;
            if (!std::exchange(is_first, false)) joined += separators[row];
            joined += lists.items().texts[item];
        }
        return call.keep(row, joined);
    });
}

// Each list is a group of the aggregate.
ColumnPtr sum_decimal_items(Call& call) {
    const ListOperand lists(call);
    Rows groups(lists.items().size, no_row);
    const std::size_t list_count = call.argument(0).size;
    for (std::uint32_t row = 0; row < list_count; ++row) {
        for (const std::uint32_t item : lists[row]) groups[item] = row;
    }
    const auto sums = Accumulator::of("sum", item_type(call.term())).value();
    std::vector<RowError> errors;
    sums->check(lists.items(), &errors);
    for (RowError& error : errors) error.row = groups[error.row];
    sums->reset(list_count);
    sums->add({&lists.items(), groups});
    const Column results = sums->finish(call.arena(), &errors);
    std::vector<const RowError*> error_of(list_count);
    for (const RowError& error : errors) error_of[error.row] = &error;
    return call.map([&](std::size_t row) -> std::string_view {
        const std::size_t at = position_in(results, row);
        if (error_of[at] != nullptr) return call.fail(row, error_of[at]->message);
        return results.texts[at];
    });
}

Status check_sum_items(Term* term) {
    const Kind kind = item_type(*term).kind;
    if (kind == Kind::decimal) {
        term->type = Accumulator::of("sum", item_type(*term)).value()->type();
        term->kernel = sum_decimal_items;
        return {};
    }
    term->type.kind = kind == Kind::boolean ? Kind::integer : kind;
    if (term->type.kind == Kind::integer || kind == Kind::real || kind == Kind::duration) return {};
    return refusal("expected a list of bool, int, Decimal, float or timedelta");
}

// A null item has the entry 0.
ColumnPtr sum_items(Call& call) {
    const ListOperand lists(call);
    if (call.term().type.kind == Kind::real) {
        return call.map([&](std::size_t row) {
            double sum = 0;
            for (const std::uint32_t item : lists[row]) sum += lists.items().reals[item];
            return sum;
        });
    }
    return call.map([&](std::size_t row) -> std::int64_t {
        __int128_t sum = 0;
        for (const std::uint32_t item : lists[row]) sum += lists.items().integers[item];
        if (sum < INT64_MIN || sum > INT64_MAX) return call.overflow(row);
        return static_cast<std::int64_t>(sum);
    });
}

Status check_structure(Term* term) {
    for (std::size_t i = 0; i < term->arguments.size(); ++i) {
        const Expression& field = term->written->arguments[i];
        if (field.function != "field") return refusal("each field needs a name");
        term->type.fields.push_back({std::get<std::string>(field.value), term->arguments[i].type});
    }
    return {};
}

ColumnPtr build_structures(Call& call) {
    Column result{.kind = Kind::structure, .size = call.size()};
    for (const ColumnPtr& field : call.arguments())
        result.children.push_back(*expanded(field, call.size()));
    return share(std::move(result));
}

Status check_get_field(Term* term) {
    const auto* name = term->arguments[1].literal<std::string>();
    if (name == nullptr) return refusal("the name must be a constant str");
    const Schema& fields = term->arguments[0].type.fields;
    PABAL_TRY_ASSIGN(const std::size_t index, find_field(fields, *name, "the structure"));
    term->type = fields[index].type;
    term->prepared = std::make_shared<const std::size_t>(index);
    return {};
}

// The fields of a null structure are null, so the child can be shared as it is.
ColumnPtr get_fields(Call& call) {
    const ColumnPtr& structures = call.arguments()[0];
    return {structures, &structures->children[call.prepared<std::size_t>()]};
}

}  // namespace

std::span<const Operation> nested_operations() {
    using enum Kind;
    static constexpr Operation table[] = {
        {"list.len", {list}, integer, count_items},
        {"list.get", {list, integer}, any_kind, get_items, check_get_item},
        {"list.contains", {list, any_kind}, boolean, find_items, check_find_item},
        {"list.join", {list, text}, text, join_items, check_join_items},
        {"list.sum", {list}, any_kind, sum_items, check_sum_items},
        {"struct", one_or_more, structure, build_structures, check_structure},
        {"struct.field", {structure, text}, any_kind, get_fields, check_get_field},
    };
    return table;
}

}  // namespace pabal::columns

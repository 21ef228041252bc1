#include "columns/record_filter.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <functional>
#include <ranges>

#include "base/base64.h"
#include "columns/json_value.h"
#include "columns/kernels/characters.h"
#include "columns/kernels/patterns.h"
#include "columns/numbers.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

// The functions in the order of `filter_functions`: without an operand, with one, and with two.
// clang-format off
enum class FilterFunction {
    null, boolean, number, text, topic, partition, offset, timestamp, key, value, decoded_key,
    decoded_value, header, has_header, all, any,
    is_null, json, plain, member, item, negation, length, size, lower, upper, matches, bytes, maybe,
    fill_null, if_field, equal, not_equal, less, less_equal, contains, starts_with, ends_with,
    calculate
};
constexpr std::string_view filter_functions =
    " null boolean number text topic partition offset timestamp key value decoded_key "
    "decoded_value header has_header all any "
    "is_null json plain member item not length size lower upper matches bytes maybe "
    "fill_null if_field equal not_equal less less_equal contains starts_with ends_with calculate ";
// clang-format on

// A name that the condition looks for.
struct SoughtName {
    void met(std::string_view other) {
        if (others.size() < 200 && other.size() < 200 && std::ranges::count(others, other) == 0)
            others.push_back(std::string(other));
    }

    std::string name;
    bool is_header = false;
    bool is_awaited = true;  // It counts in `unseen_count_`.
    bool is_seen = false;
    std::uint64_t miss_count = 0;
    std::vector<std::string> others;
};

// A name such as `offset`, which means a field if the rows have one. A row is a record with an
// object as its value, so a tombstone says nothing about the name.
struct SharedName {
    std::string name;
    bool is_field = false;    // A row has had the field.
    bool is_part = false;     // A row has lacked it.
    bool was_needed = false;  // The meaning has decided a record that came before the first row.
    std::vector<std::size_t> sought;  // The names that are looked for only if it is a field.
};

struct FilterTerm {
    FilterFunction function;
    std::string text;
    std::vector<FilterTerm> operands;
    const DeclaredType* type = nullptr;  // Of a constant.
    std::size_t sought = 0;              // Index of a `SoughtName` or a `SharedName`.
    bool is_field_of_value = false;
    std::function<bool(std::string_view)> test;
};

class DynamicFilter final : public RecordFilter {
public:
    explicit DynamicFilter(bool has_registry)
        : has_registry_(has_registry), reads_headers_(has_registry) {}

    Status compile(const Expression& from) { return compile(from, &root_); }

    Verdict judge(const FilteredRecord& record) override {
        record_ = &record;
        document_ = {};
        has_new_names_ = false;
        arena_.clear();
        for (SharedName& one : shared_) look_for_field(&one);
        const JsonValue result = evaluate(root_);
        if (result.kind == JsonValue::encoded) return Verdict::encoded;
        if (result.kind == JsonValue::undecodable) return Verdict::undecodable;
        if (result.kind == JsonValue::null || result.is(false)) return Verdict::no;
        return result.is(true) ? Verdict::yes : Verdict::incomparable;
    }

    std::vector<Unseen> unseen(bool of_headers) const override {
        std::vector<Unseen> found;
        for (const SoughtName& one : sought_) {
            const auto has_seen_it = [&](const SoughtName& other) {
                return other.is_seen && other.is_header == of_headers && other.name == one.name;
            };
            if (one.is_header == of_headers && one.is_awaited && one.miss_count > 0 &&
                std::ranges::none_of(sought_, has_seen_it))
                found.emplace_back(one.name, one.others);
        }
        return found;
    }

    std::vector<std::string> ambiguous_names() const override {
        std::vector<std::string> names;
        for (const SharedName& one : shared_) {
            if (one.is_field && (one.is_part || one.was_needed)) names.push_back(one.name);
        }
        return names;
    }

    bool reads_headers() const override { return reads_headers_; }

private:
    using enum FilterFunction;
    static constexpr std::string_view value_id_header = "__value_schema_id";
    static constexpr JsonValue mismatch{JsonValue::incomparable, {}};

    [[gnu::cold]] Status compile(const Expression& from, FilterTerm* term) {
        const std::size_t at = filter_functions.find(" " + from.function + " ");
        const auto function =
            FilterFunction(std::ranges::count(filter_functions.substr(0, at), ' '));
        const std::size_t operand_count = (function >= is_null) + (function >= fill_null);
        const auto* written = std::get_if<std::string>(&from.value);
        if (function > calculate || written == nullptr ||
            (from.arguments.size() != operand_count && function != all && function != any))
            return Error{ErrorCode::invalid_request, "cannot compute " + from.function};
        term->function = function;
        term->text = *written;
        if (from.type.kind == Kind::timestamp)
            term->type = from.type.form == Form::local ? &local_type_ : &timestamp_type_;
        if (from.type.kind == Kind::real) term->type = DeclaredType::float64();
        if (function == member || function == if_field) field_names_.push_back(term->text);
        if (function == matches) {
            PABAL_TRY_ASSIGN(term->test, pattern_test(term->text));
        } else if (function == member || function == header || function == has_header) {
            term->sought = sought_.size();
            sought_.emplace_back().name = term->text;
            sought_.back().is_header = function != member;
            reads_headers_ |= function != member;
            ++unseen_count_;
        } else if (function == if_field) {
            const auto found = std::ranges::find(shared_, term->text, &SharedName::name);
            term->sought = static_cast<std::size_t>(found - shared_.begin());
            if (found == shared_.end()) shared_.emplace_back().name = term->text;
        }
        const std::size_t first_within = sought_.size();
        for (const Expression& argument : from.arguments) {
            PABAL_TRY(compile(argument, &term->operands.emplace_back()));
            if (function != if_field || term->operands.size() > 1) continue;
            for (std::size_t index = first_within; index < sought_.size(); ++index) {
                shared_[term->sought].sought.push_back(index);
                stop_awaiting(&sought_[index]);
            }
        }
        term->is_field_of_value = function == member && term->operands[0].function == json &&
                                  term->operands[0].operands[0].function == decoded_value;
        for (std::size_t index = first_within; function == maybe && index < sought_.size(); ++index)
            stop_awaiting(&sought_[index]);
        return {};
    }

    void stop_awaiting(SoughtName* name) {
        unseen_count_ -= std::exchange(name->is_awaited, false);
    }

    void look_for_field(SharedName* shared) {
        if (!has_field(*shared)) {
            shared->is_part = shared->is_part || is_row();
            return;
        }
        if (std::exchange(shared->is_field, true)) return;
        for (const std::size_t index : shared->sought)
            unseen_count_ += !std::exchange(sought_[index].is_awaited, true);
        document_ = {};  // It was read without the members that serve as hints.
    }

    // Most operands are constants and fields of the value, which need no recursion.
    [[gnu::always_inline]] JsonValue evaluate(const FilterTerm& term) {
        if (term.function == number) return {JsonValue::number, term.text, term.type};
        if (term.function < is_null) return start(term);
        return term.is_field_of_value ? field_of_value(term) : compute(term);
    }

    JsonValue field_of_value(const FilterTerm& term) {
        const auto& content =
            has_registry_ || record_->decoded_value ? record_->decoded_value : record_->value;
        if (!content || parse(*content).kind != JsonValue::object) return compute(term);
        const auto found = look_up<JsonValue>(term, members_);
        return typed_part({.type = record_->declared}, term.text, found.value_or(JsonValue()));
    }

    JsonValue field_or_part(const FilterTerm& term) {
        SharedName& shared = shared_[term.sought];
        const JsonValue result = evaluate(term.operands[shared.is_field ? 0 : 1]);
        if (!(shared.is_field || shared.is_part || shared.was_needed))
            shared.was_needed = result.is(true) != evaluate(term.operands[0]).is(true);
        return result;
    }

    JsonValue compute(const FilterTerm& term) {
        if (term.function == if_field) return field_or_part(term);
        JsonValue left = evaluate(term.operands[0]);
        if (term.function == fill_null)
            return left.kind == JsonValue::null ? filling(left, evaluate(term.operands[1])) : left;
        if (term.function == maybe) return JsonValue::of(!left.is(false));
        if (term.function == is_null && left.kind <= JsonValue::null)
            return JsonValue::of(left.kind == JsonValue::null);
        if (term.function < fill_null)
            return left.kind < JsonValue::null ? apply(term, left) : left;
        const JsonValue right = evaluate(term.operands[1]);
        if (const auto worse = std::max(left.kind, right.kind); worse >= JsonValue::null)
            return {worse, {}};
        if (term.function == contains) return columns::contains(left, right, &arena_, &zone_);
        if (term.function == calculate)
            return columns::calculate(term.text[0], left, right, &arena_);
        if (term.function >= starts_with) {
            if (std::max(left.kind, right.kind) > JsonValue::text) return mismatch;
            return JsonValue::of(term.function == starts_with
                                     ? left.content.starts_with(right.content)
                                     : left.content.ends_with(right.content));
        }
        return compare(term.function, left, right);
    }

    JsonValue compare(FilterFunction function, JsonValue left, const JsonValue& right) {
        constexpr auto unordered = std::partial_ordering::unordered;
        std::optional<std::partial_ordering> order = order_by_type(left, right, &zone_);
        if (order == unordered && has_nan(left, right)) return JsonValue::of(function == not_equal);
        if (order == unordered && std::max(left.kind, right.kind) == JsonValue::text) {
            // An unknown category is another value, but a text that is no time is a mistake.
            const Kind kind = (left.type != nullptr ? left : right).type->kind;
            const bool is_empty = left.content.empty() || right.content.empty();
            if ((kind != Kind::text && !is_empty) || function >= less) return mismatch;
            order.reset();
        }
        // Decimals and 64-bit integers are often written as texts, and "9" is less than "10".
        if (!order && function >= less && spells_number(left) && spells_number(right))
            left.kind = JsonValue::number;
        if (!order) order = order_of(left, right);
        if (function == not_equal && std::min(left.kind, right.kind) <= JsonValue::text)
            return JsonValue::of(*order != 0);
        if (order == unordered) return has_nan(left, right) ? JsonValue::of(false) : mismatch;
        return JsonValue::of(*order == 0 ? function != less : *order < 0 && function != equal);
    }

    std::string_view value_content() const {
        return record_->decoded_value.value_or(record_->value.value_or(""));
    }

    bool has_field(const SharedName& shared) {
        const std::string_view name = shared.name, content = value_content();
        if (record_->declared != nullptr && record_->declared->find(name) != nullptr) return true;
        // The search spares most records the parsing.
        return (shared.is_field ||
                memmem(content.data(), content.size(), name.data(), name.size()) != nullptr) &&
               parse(content).kind == JsonValue::object &&
               std::ranges::count(members_, name, &Member::first) > 0;
    }

    // The declared type of a value with a schema's id says which fields it has.
    bool is_row() {
        const JsonValue value = decoded(record_->value, record_->decoded_value, value_id_header);
        return value.kind == JsonValue::encoded ||
               (value.kind == JsonValue::text && parse(value.content).kind == JsonValue::object);
    }

    static JsonValue with_type(JsonValue untyped, const DeclaredType* type) {
        untyped.type = type;
        return untyped;
    }

    // A constant that stands in for a category has its rank, and for a 32-bit float its width.
    static JsonValue filling(const JsonValue& field, const JsonValue& given) {
        const bool has_ranks = field.type != nullptr && !field.type->categories.empty();
        const bool adapts = given.type == nullptr && (has_ranks || is_float32(field));
        return adapts ? with_type(given, field.type) : given;
    }

    JsonValue start(const FilterTerm& term) {
        switch (term.function) {
            case boolean: return {JsonValue::boolean, term.text};
            case number: return {JsonValue::number, term.text, term.type};
            case text: return {JsonValue::text, term.text, term.type};
            case topic: return {JsonValue::text, record_->topic};
            case partition: return JsonValue::of(record_->partition, &arena_);
            case offset: return JsonValue::of(record_->offset, &arena_);
            case timestamp:
                return with_type(JsonValue::of(record_->timestamp, &arena_), &timestamp_type_);
            case key: return as_text(record_->key);
            case value: return as_text(record_->value);
            case decoded_key: return decoded(record_->key, record_->decoded_key, "__key_schema_id");
            case decoded_value:
                return decoded(record_->value, record_->decoded_value, value_id_header);
            case header: return as_text(look_up(term, record_->headers).value_or(std::nullopt));
            case has_header: return JsonValue::of(look_up(term, record_->headers).has_value());
            case all:
            case any: return connect(term, term.function == any);
            default: return {};
        }
    }

    JsonValue connect(const FilterTerm& term, bool decisive) {
        JsonValue result = JsonValue::of(!decisive);
        bool is_decided = false;
        for (const FilterTerm& operand : term.operands) {
            JsonValue one = evaluate(operand);
            is_decided |= one.is(decisive);
            // To say that no record had a field, it must be looked for in all of them.
            if (is_decided && unseen_count_ == 0) break;
            if (one.kind != JsonValue::boolean && one.kind < JsonValue::null) one = mismatch;
            if (one.kind > result.kind) result = one;
        }
        return is_decided ? JsonValue::of(decisive) : result;
    }

    JsonValue apply(const FilterTerm& term, JsonValue operand) {
        const std::string_view content = operand.content;
        switch (term.function) {
            case json: {
                const bool is_value = term.operands[0].function == decoded_value;
                return with_type(parse(content), is_value ? record_->declared : nullptr);
            }
            case bytes: {
                if (operand.type == nullptr || operand.type->kind != Kind::bytes) return operand;
                const auto data = parse_base64(content, arena_.allocate(content.size()));
                return data ? JsonValue{JsonValue::text, *data, operand.type} : mismatch;
            }
            case plain: {
                if (!content.starts_with('"') && content.find('\\') == content.npos) return operand;
                const JsonValue parsed = parse(content);
                if (parsed.kind == JsonValue::undecodable) return operand;
                if (parsed.kind == JsonValue::text) return parsed;
                return {JsonValue::text, JsonString{content, true}.text(&arena_)};
            }
            case member: {
                if (operand.kind != JsonValue::object) return mismatch;
                const bool is_document = content.data() == document_.content.data();
                if (!is_document) read_members(content, &inner_members_);
                const std::span<const Member> members = is_document ? members_ : inner_members_;
                return typed_part(operand, term.text, look_up(term, members).value_or(JsonValue()));
            }
            case item:
            case length: return count_to(term, operand);
            case negation:
                return operand.kind == JsonValue::boolean ? JsonValue::of(operand.is(false))
                                                          : mismatch;
            case size: return JsonValue::of(std::ssize(content), &arena_);
            default: break;
        }
        if (operand.kind > JsonValue::text) return mismatch;
        if (term.function == matches) return JsonValue::of(term.test(content));
        if (!wire::is_utf8(content)) return mismatch;
        changed_.clear();
        (term.function == lower ? append_lowercase : append_uppercase)(content, &changed_);
        return {JsonValue::text, arena_.copy(changed_)};
    }

    // Returns the length of a value, or an item of a list.
    JsonValue count_to(const FilterTerm& term, JsonValue operand) {
        auto count = static_cast<std::int64_t>(character_count(operand.content));
        if (term.function == item && operand.kind != JsonValue::list) return mismatch;
        if (operand.kind <= JsonValue::text) return JsonValue::of(count, &arena_);
        std::int64_t index = parse_integer(term.text).value_or(0);
        JsonValue found;
        for (int pass = index < 0 ? 2 : 1; pass > 0; --pass, index += count) {
            count = 0;
            for_each_part(operand.content, &arena_, [&](std::string_view, JsonValue one) {
                if (count++ == index) found = one;
            });
            if (index >= 0) break;
        }
        return term.function == item ? typed_part(operand, "item", found)
                                     : JsonValue::of(count, &arena_);
    }

    using Member = std::pair<std::string_view, JsonValue>;

    // What stands before the value of a member, such as `, "amount":`.
    struct Prefix {
        std::string text;
        std::string name;
        bool is_read = false;  // The condition has this name.
    };

    void read_members(std::string_view object, std::vector<Member>* members) {
        members->clear();
        for_each_part(object, &arena_, [&](std::string_view name, JsonValue one) {
            members->emplace_back(name, one);
        });
    }

    // Reads the members after an opening brace. As in `JsonReader`, a comparison with the record
    // before usually replaces the parsing of a name.
    [[gnu::flatten]] bool read_document(JsonCursor* cursor) {
        members_.clear();
        for (auto prefix = prefixes_.begin(); !cursor->skip('}'); ++prefix) {
            const bool is_as_before = prefix != prefixes_.end() && cursor->skip(prefix->text);
            if (!is_as_before && !read_prefix(cursor, &prefix)) return false;
            // The other names only serve as hints for one that no record has had.
            if (!prefix->is_read && unseen_count_ == 0) {
                if (!cursor->skip_value()) return false;
                continue;
            }
            members_.emplace_back(prefix->name, read_json_value(cursor, &arena_));
            if (members_.back().second.kind == JsonValue::undecodable) return false;
        }
        return cursor->finish();
    }

    [[gnu::noinline]] bool read_prefix(JsonCursor* cursor, std::deque<Prefix>::iterator* prefix) {
        const char* const begin = cursor->position();
        JsonString name;
        const bool is_first = *prefix == prefixes_.begin();
        if ((!is_first && !cursor->skip(',')) || !cursor->read_name(&name)) return false;
        if (*prefix == prefixes_.end()) *prefix = prefixes_.emplace(prefixes_.end());
        has_new_names_ = true;
        (*prefix)->text = cursor->text_since(begin);
        (*prefix)->name = name.text(&arena_);
        (*prefix)->is_read = std::ranges::count(field_names_, (*prefix)->name) > 0;
        return true;
    }

    // Keeps the members of the last object, since most conditions read several fields of one.
    JsonValue parse(std::string_view content) {
        if (document_.kind != JsonValue::null && content.data() == document_.content.data())
            return document_;
        JsonCursor cursor(content);
        if (cursor.skip('{')) {
            const bool is_valid = read_document(&cursor);
            return document_ = {is_valid ? JsonValue::object : JsonValue::undecodable, content};
        }
        const JsonValue parsed = read_json_value(&cursor, &arena_);
        return cursor.finish() ? parsed : JsonValue{JsonValue::undecodable, {}};
    }

    // Returns the last entry with the term's name.
    template <class T>
    std::optional<T> look_up(const FilterTerm& term,
                             std::span<const std::pair<std::string_view, T>> entries) {
        SoughtName& sought = sought_[term.sought];
        for (const auto& [name, entry] : entries | std::views::reverse) {
            if (name != term.text) continue;
            stop_awaiting(&sought);
            sought.is_seen = true;
            return std::make_optional(entry);
        }
        if (sought.is_awaited && (++sought.miss_count <= 100 || has_new_names_)) {
            for (const auto& entry : entries) sought.met(entry.first);
        }
        return std::nullopt;
    }

    static JsonValue as_text(FilteredRecord::Part part) {
        return part ? JsonValue{JsonValue::text, *part} : JsonValue();
    }

    JsonValue decoded(FilteredRecord::Part raw, FilteredRecord::Part given, std::string_view id) {
        if (given || !raw || !has_registry_) return as_text(given ? given : raw);
        const bool has_id =
            (raw->size() >= 5 && static_cast<std::uint8_t>((*raw)[0]) <= 1) ||
            std::ranges::any_of(record_->headers, [&](const auto& one) { return one.first == id; });
        return has_id ? JsonValue{JsonValue::encoded, {}} : as_text(raw);
    }

    const bool has_registry_;
    const DeclaredType timestamp_type_{.kind = Kind::timestamp};
    const DeclaredType local_type_{.kind = Kind::timestamp, .is_local = true};
    LocalZone zone_;
    bool reads_headers_;
    FilterTerm root_;
    std::vector<SharedName> shared_;
    std::vector<std::string> field_names_;
    std::vector<SoughtName> sought_;
    std::size_t unseen_count_ = 0;

    const FilteredRecord* record_ = nullptr;
    Arena arena_;
    JsonValue document_;
    std::vector<Member> members_;  // Of `document_`.
    std::deque<Prefix> prefixes_;  // Of `members_`, whose names point into them.
    bool has_new_names_ = false;   // They differ from those of the record before.
    std::vector<Member> inner_members_;
    std::string changed_;
};

}  // namespace

Result<std::unique_ptr<RecordFilter>> RecordFilter::of(const Expression& condition,
                                                       bool has_registry) {
    auto filter = std::make_unique<DynamicFilter>(has_registry);
    PABAL_TRY(filter->compile(condition));
    return std::unique_ptr<RecordFilter>(std::move(filter));
}

}  // namespace pabal::columns

#include <algorithm>
#include <charconv>
#include <unordered_map>

#include "base/double_text.h"
#include "base/edit_distance.h"
#include "wire/config_table.h"

namespace pabal::wire {
namespace {

std::string_view trimmed(std::string_view text) {
    const auto first = text.find_first_not_of(" \t\r\n");
    if (first == text.npos) return {};
    return text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

// Limits the length of a message.
std::string shortened(std::string_view text) {
    constexpr std::size_t most = 100;
    return std::string(text.substr(0, most)) + (text.size() > most ? "…" : "");
}

std::string quoted(std::string_view text) {
    return "'" + shortened(text) + "'";
}

Error invalid(const ConfigRow& row, std::string_view text, std::string what) {
    std::string message(row.name);
    message += " cannot be ";
    message += row.sensitive ? std::string("the given value") : quoted(text);
    message += ": ";
    message += what;
    return {ErrorCode::invalid_config, std::move(message)};
}

std::string joined(std::span<const std::string_view> words) {
    std::string made;
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (i > 0) made += i + 1 == words.size() ? " or " : ", ";
        made += words[i];
    }
    return made;
}

std::string bounds(const ConfigRow& row) {
    std::string made;
    if (row.min && row.max)
        made = "between " + std::to_string(*row.min) + " and " + std::to_string(*row.max);
    else if (row.min)
        made = "of at least " + std::to_string(*row.min);
    else if (row.max)
        made = "of at most " + std::to_string(*row.max);
    if (row.also) made += ", or " + std::to_string(*row.also);
    return made;
}

Result<ConfigValue> parse_number(const ConfigRow& row, std::string_view text) {
    std::string_view digits = text;
    if (digits.starts_with('+')) digits.remove_prefix(1);
    std::int64_t value = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
    if (error == std::errc::invalid_argument || end != digits.data() + digits.size() ||
        (digits.size() < text.size() && digits.starts_with('-')))
        return invalid(row, text, "expected a whole number");
    const std::int64_t widest = row.type == ConfigType::int16   ? INT16_MAX
                                : row.type == ConfigType::int32 ? INT32_MAX
                                                                : INT64_MAX;
    if (error == std::errc::result_out_of_range || value > widest || value < -widest - 1)
        return invalid(row, text, "expected a number of at most " + std::to_string(widest));
    const bool inside = (!row.min || value >= *row.min) && (!row.max || value <= *row.max);
    if (!inside && row.also != value) return invalid(row, text, "expected a number " + bounds(row));
    return ConfigValue(value);
}

Status permitted(const ConfigRow& row, std::string_view word) {
    if (!row.allowed.empty() && std::ranges::find(row.allowed, word) == row.allowed.end())
        return invalid(row, word, "expected " + joined(row.allowed));
    for (const RefusedValue& refused : row.refused)
        if (word == refused.value)
            return invalid(row, word, "not supported yet, because " + std::string(refused.reason));
    return {};
}

Result<ConfigValue> parse_list(const ConfigRow& row, std::string_view text) {
    std::vector<std::string> words;
    while (!text.empty()) {
        const auto comma = text.find(',');
        const std::string_view word = trimmed(text.substr(0, comma));
        text = comma == text.npos ? std::string_view() : trimmed(text.substr(comma + 1));
        if (word.empty()) return invalid(row, word, "a list must not have empty elements");
        PABAL_TRY(permitted(row, word));
        if (std::ranges::find(words, word) != words.end() && !row.is_set_of_words)
            return invalid(row, word, "it is listed twice");
        words.emplace_back(word);
    }
    if (words.empty() && !row.allowed.empty() && !row.is_set_of_words)
        return invalid(row, text, "expected " + joined(row.allowed));
    return ConfigValue(std::move(words));
}

bool equal_ignoring_case(std::string_view text, std::string_view lower) {
    return std::ranges::equal(text, lower, [](char a, char b) { return (a | 0x20) == b; });
}

}  // namespace

std::string_view without_listener(std::string_view name) {
    constexpr std::string_view prefix = "listener.name.";
    if (!name.starts_with(prefix)) return name;
    std::size_t dot = name.npos;
    for (const char* kind : {".ssl.", ".sasl.", ".pabal.sasl.", ".principal.builder.",
                             ".max.connection", ".connections.max.reauth."})
        dot = std::min(dot, name.find(kind, prefix.size()));
    return dot == name.npos ? name : name.substr(dot + 1);
}

const ConfigRow* find_config(ConfigScope scope, std::string_view name) {
    if (scope == ConfigScope::broker) name = without_listener(name);
    // Requests read settings by name. The index is never destroyed, since brokers may outlive main.
    static const auto* const rows = [] {
        auto* index = new std::unordered_multimap<std::string_view, const ConfigRow*>();
        for (const ConfigRow& row : config_table()) index->emplace(row.name, &row);
        return index;
    }();
    for (auto [found, end] = rows->equal_range(name); found != end; ++found)
        if (found->second->scope == scope) return found->second;
    return nullptr;
}

const UnusedConfig* find_unused_config(ConfigScope scope, std::string_view name) {
    for (const UnusedConfig& unused : unused_configs())
        if (unused.scope == scope && unused.name == name) return &unused;
    return nullptr;
}

bool is_unused_config(ConfigScope scope, std::string_view name) {
    if (scope == ConfigScope::broker && name.starts_with("listener.name.")) return true;
    return find_unused_config(scope, name) != nullptr;
}

Result<ConfigValue> parse_config(const ConfigRow& row, std::string_view text) {
    text = trimmed(text);
    switch (row.type) {
        case ConfigType::boolean: {
            const bool is_true = equal_ignoring_case(text, "true");
            if (!is_true && !equal_ignoring_case(text, "false"))
                return invalid(row, text, "expected true or false");
            PABAL_TRY(permitted(row, is_true ? "true" : "false"));
            return ConfigValue(is_true);
        }
        case ConfigType::int16:
        case ConfigType::int32:
        case ConfigType::int64: return parse_number(row, text);
        case ConfigType::float64: {
            const auto parsed = parse_double(text);
            if (!parsed) return invalid(row, text, "expected a number");
            const double value = *parsed;
            const bool inside = (!row.min || value >= static_cast<double>(*row.min)) &&
                                (!row.max || value <= static_cast<double>(*row.max));
            if (!inside) return invalid(row, text, "expected a number " + bounds(row));
            return ConfigValue(value);
        }
        case ConfigType::list: return parse_list(row, text);
        case ConfigType::string:
        case ConfigType::password: break;
    }
    PABAL_TRY(permitted(row, text));
    return ConfigValue(std::string(text));
}

Error unknown_config(ConfigScope scope, std::string_view name) {
    const std::string what = scope == ConfigScope::topic   ? "topic setting "
                             : scope == ConfigScope::group ? "group setting "
                                                           : "broker setting ";
    if (is_unused_config(scope, name))
        return {
            ErrorCode::invalid_config,
            "The " + what + quoted(name) + " exists in Kafka, but pabal does not support it yet"};
    std::string message = "There is no " + what + quoted(name);
    // Programs and their tests match Kafka's words.
    if (scope == ConfigScope::topic) message = "Unknown topic config name: " + shortened(name);
    if (scope == ConfigScope::group) message = "Unknown group config name: " + shortened(name);
    std::string_view nearest;
    std::size_t least = 4;  // Names that differ in more than three letters are not suggested.
    if (name.size() <= 100) {
        for (const ConfigRow& row : config_table()) {
            if (row.scope != scope) continue;
            const std::size_t letters = edit_distance(name, row.name);
            if (letters < least) {
                least = letters;
                nearest = row.name;
            }
        }
    }
    if (!nearest.empty()) message += "; did you mean '" + std::string(nearest) + "'?";
    return {ErrorCode::invalid_config, std::move(message)};
}

}  // namespace pabal::wire

#include "columns/avro_json.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "base/base64.h"
#include "columns/avro_cursor.h"
#include "columns/json_syntax.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

// Reads one value. After the first error, it enters no further node.
class AvroValue : AvroCursor {
public:
    AvroValue(const std::vector<AvroNode>* nodes, std::string_view value, std::string* json)
        : AvroCursor(value),
          nodes_(nodes),
          json_(json),
          most_bytes_(std::max(json->size() + 4096, shared_bytes) + (value.size() * 256)) {}

    std::string convert() {
        put_node(0, 0);
        expect_end();
        return error();
    }

private:
    // What all values in one buffer may take beyond the proportion to their size.
    static constexpr std::size_t shared_bytes = 16 << 20;
    static constexpr int most_levels = 500;
    // More than PostgreSQL's largest number. The time grows with the square of the size.
    static constexpr std::size_t most_unscaled_bytes = 1 << 16;
    static constexpr std::int64_t largest_scale = 16'383;
    static constexpr std::int64_t billion = 1'000'000'000;

    void put(char c) { json_->push_back(c); }
    void put(std::string_view text) { json_->append(text); }
    std::string_view scratch_to(const char* end) const { return {scratch_.data(), end}; }

    void put_integer(std::int64_t number, std::size_t width = 0) {
        const std::string_view digits = scratch_to(write_integer(scratch_.data(), number));
        if (digits.size() < width) json_->append(width - digits.size(), '0');
        put(digits);
    }

    void put_node(std::size_t index, int level) {
        // Values without bytes, such as nulls in an array, could fill any memory.
        if (json_->size() > most_bytes_) fail("the value is too large as JSON");
        if (level > most_levels) fail("the value is nested too deeply");
        if (has_failed()) return;
        switch (const AvroNode& node = (*nodes_)[index]; node.kind) {
            case AvroKind::null: put("null"); break;
            case AvroKind::boolean: put(take<char>() != 0 ? "true" : "false"); break;
            case AvroKind::integer: put_integer(take_number()); break;
            case AvroKind::float32: put_real(shortest(take<float>())); break;
            case AvroKind::float64: put_real(take<double>()); break;
            case AvroKind::text: put_text(); break;
            case AvroKind::symbol:
            case AvroKind::choice: put_chosen(node, level); break;
            case AvroKind::record: put_record(node, level); break;
            case AvroKind::array:
            case AvroKind::map:
            case AvroKind::entries: put_items(node, level); break;
            default: put_quoted(node);
        }
    }

    void put_quoted(const AvroNode& node) {
        put('"');
        switch (node.kind) {
            case AvroKind::bytes: put(to_base64(take_bytes(node.size))); break;
            case AvroKind::decimal: put_decimal(take_bytes(node.size), node.scale); break;
            case AvroKind::big_decimal: put_big_decimal(); break;
            case AvroKind::uuid: put_uuid(); break;
            case AvroKind::period: put_period(); break;
            default: put_moment(node);
        }
        put('"');
    }

    void put_chosen(const AvroNode& node, int level) {
        if (const auto index = static_cast<std::size_t>(take_number()); index < node.texts.size()) {
            put(node.texts[index]);
        } else if (index < node.children.size()) {
            put_node(node.children[index], level + 1);
        } else {
            fail("the index of a union or an enum is out of range");
        }
    }

    void put_record(const AvroNode& node, int level) {
        for (std::size_t field = 0; field < node.children.size(); ++field) {
            if (node.texts[field].empty()) {
                skip_node(node.children[field], level + 1);
            } else {
                put(node.texts[field]);
                put_node(node.children[field], level + 1);
            }
        }
        put(node.texts.back());
    }

    void skip_node(std::size_t index, int level) {
        switch (const AvroNode& node = (*nodes_)[index]; node.kind) {
            case AvroKind::boolean: take<char>(); break;
            case AvroKind::float32: take<float>(); break;
            case AvroKind::float64: take<double>(); break;
            case AvroKind::integer:
            case AvroKind::date:
            case AvroKind::time:
            case AvroKind::timestamp:
            case AvroKind::timestamptz: take_number(); break;
            case AvroKind::text:
            case AvroKind::bytes:
            case AvroKind::decimal: take_bytes(node.size); break;
            default: {
                // The size of their JSON is what bounds the work for nested values.
                const std::size_t size = json_->size();
                put_node(index, level);
                most_bytes_ -= std::min(most_bytes_, json_->size() - size);
                json_->resize(size);
            }
        }
    }

    void put_items(const AvroNode& node, int level) {
        const bool has_entries = node.kind == AvroKind::entries;
        put(node.kind == AvroKind::map ? '{' : '[');
        bool is_first = true;
        take_items([&] {
            if (!std::exchange(is_first, false)) put(',');
            if (has_entries) put(R"({"key":)");
            if (node.kind != AvroKind::array) {
                put_text();
                put(has_entries ? R"(,"value":)" : ":");
            }
            put_node(node.children[0], level + 1);
            if (has_entries) put('}');
        });
        put(node.kind == AvroKind::map ? '}' : ']');
    }

    void put_text() {
        const std::string_view text = take_bytes();
        if (!wire::is_utf8(text)) fail("a string is not UTF-8");
        spell_json_string(text, [this](auto part) { this->put(part); });
    }

    // Returns the number with the fewest digits that is this float.
    double shortest(float value) {
        const auto written = std::to_chars(scratch_.data(), scratch_.data() + scratch_.size(),
                                           value, std::chars_format::scientific);
        return parse_real(scratch_to(written.ptr)).value_or(value);
    }

    void put_real(double value) {
        if (std::isfinite(value)) {
            put(scratch_to(write_real(scratch_.data(), value)));
        } else if (std::isnan(value)) {
            put(R"("NaN")");
        } else {
            put(value > 0 ? R"("Infinity")" : R"("-Infinity")");
        }
    }

    // `unscaled` is a big-endian number in two's complement.
    void put_decimal(std::string_view unscaled, std::int64_t scale) {
        if (unscaled.size() > most_unscaled_bytes || scale > largest_scale ||
            scale < -largest_scale) {
            fail("a decimal is beyond the limit of 65536 bytes and a scale of 16383");
            return;
        }
        const bool is_negative = !unscaled.empty() && (unscaled[0] & 0x80) != 0;
        limbs_.assign(1, 0);
        for (const char byte : unscaled)
            multiply_and_add(256, static_cast<std::uint8_t>(is_negative ? ~byte : byte));
        if (is_negative) {
            multiply_and_add(1, 1);
            put('-');
        }
        const std::size_t start = json_->size();
        for (std::size_t at = limbs_.size(); at > 0; --at)
            put_integer(limbs_[at - 1], at == limbs_.size() ? 0 : 9);
        const auto places = static_cast<std::size_t>(std::abs(scale));
        if (scale > 0) {
            json_->insert(start, places + 1 - std::min(places + 1, json_->size() - start), '0');
            json_->insert(json_->size() - places, 1, '.');
        } else if (limbs_.back() != 0) {
            json_->append(places, '0');
        }
    }

    void multiply_and_add(std::int64_t factor, std::int64_t carry) {
        for (std::int64_t& limb : limbs_) {
            carry += limb * factor;
            limb = carry % billion;
            carry /= billion;
        }
        if (carry != 0) limbs_.push_back(carry);
    }

    void put_big_decimal() {
        AvroCursor content(take_bytes());
        const std::string_view unscaled = content.take_bytes();
        const std::int64_t scale = content.take_number();
        if (content.has_failed()) fail(content.error());
        put_decimal(unscaled, scale);
    }

    void put_uuid() {
        constexpr std::string_view digits = "0123456789abcdef";
        for (int at = 0; at < 16; ++at) {
            if (at == 4 || at == 6 || at == 8 || at == 10) put('-');
            const std::size_t byte = take<std::uint8_t>();
            put(digits[byte / 16]);
            put(digits[byte % 16]);
        }
    }

    void put_period() {
        const auto [months, days, milliseconds] = take<std::array<std::uint32_t, 3>>();
        put("P" + std::to_string(months) + "M" + std::to_string(days) + "DT");
        put_integer(milliseconds / 1000);
        put('.');
        put_integer(milliseconds % 1000, 3);
        put('S');
    }

    void put_moment(const AvroNode& node) {
        std::int64_t count = take_number();
        if (node.kind != AvroKind::time) {
            const std::int64_t per_day = 86'400 * billion / node.scale;
            const std::int64_t days = whole_units(count, per_day);
            if (days < INT32_MIN || days > INT32_MAX) {
                fail("a date is " + std::to_string(days) + " days from 1970");
                return;
            }
            put(scratch_to(write_date(scratch_.data(), days)));
            if (node.kind == AvroKind::date) return;
            put('T');
            count = rest_of_unit(count, per_day);
        }
        put_clock(count, node.scale);
        if (node.kind == AvroKind::timestamptz) put('Z');
    }

    // A time may be 24:00, and in MySQL even longer or negative.
    void put_clock(std::int64_t count, std::int64_t unit) {
        const std::int64_t seconds = std::abs(count / (billion / unit));
        const std::int64_t fraction = std::abs(count % (billion / unit)) * unit;
        if (count < 0) put('-');
        put_integer(seconds / 3600, 2);
        for (const std::int64_t part : {seconds / 60 % 60, seconds % 60}) {
            put(':');
            put_integer(part, 2);
        }
        if (fraction == 0) return;
        put('.');
        put_integer(fraction, 9);
        if (fraction % 1000 == 0) json_->resize(json_->size() - 3);
    }

    const std::vector<AvroNode>* nodes_;
    std::string* json_;
    std::size_t most_bytes_;
    std::vector<std::int64_t> limbs_;  // Nine digits of a decimal each, the lowest first.
    std::array<char, max_time_bytes> scratch_{};
};

}  // namespace

std::string AvroJson::append(std::string_view value, std::string* json) const {
    const std::size_t size = json->size();
    std::string error = AvroValue(&nodes, value, json).convert();
    if (!error.empty()) json->resize(size);
    return error;
}

}  // namespace pabal::columns

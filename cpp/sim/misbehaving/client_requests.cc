// How a MisbehavingClient writes a request.
#include <array>
#include <charconv>
#include <cstdlib>
#include <limits>
#include <utility>

#include "record/batch_builder.h"
#include "sim/misbehaving/client.h"
#include "wire/config_table.h"
#include "wire/writer.h"

namespace pabal::sim {
namespace {

template <class Number>
Number number_in(std::string_view word) {
    if (word == "min") return std::numeric_limits<Number>::min();
    if (word == "max") return std::numeric_limits<Number>::max();
    std::int64_t number = 0;
    std::from_chars(word.data(), word.data() + word.size(), number);
    return static_cast<Number>(number);
}

// Low numbers are more likely, so that requests meet.
Subject any_subject(Prng* random) {
    const auto any = [&] { return static_cast<int>(random->below(Subject::count)); };
    const auto low = [&] { return random->chance(1, 2) ? 0 : any(); };
    return {low(), any(), low(), low()};
}

// The rules for the fields that follow may depend on the value of these.
bool opens_scope(std::string_view field) {
    return field == "member_epoch" || field == "share_session_epoch" || field == "producer_id" ||
           field == "resource_type" || field == "num_partitions";
}

}  // namespace

class MisbehavingClient::RequestWriter {
public:
    RequestWriter(const MisbehavingClient& client, OddRequest* request, std::uint64_t seed,
                  int version, bool is_flexible)
        : client_(client),
          request_(request),
          random_(seed),
          version_(version),
          subject_(request->subject) {
        writer_.set_flexible(is_flexible);
        choose_oddness();
    }

    Bytes write(std::string_view message) {
        write_struct(layout_of(message));
        return writer_.take_bytes();
    }

private:
    void choose_oddness() { odd_percent_ = std::array{0, 0, 6, 20}[random_.below(4)]; }
    bool is_odd() { return random_.chance(odd_percent_, 100); }
    std::string_view pick(const Vocabulary::Words& words) {
        return words[random_.below(words.size())];
    }
    std::array<std::string_view, 3> scopes(const Layout& owner) const {
        return {opened_scope_, owner.name, "*"};
    }
    void show(std::string_view word) {
        request_->text += ' ';
        for (const char each : word.substr(0, 44))
            request_->text += each >= ' ' && each <= '~' ? each : '.';
    }

    void write_struct(const Layout& layout) {
        std::optional<std::size_t> tags;
        for (const FieldLayout& field : layout) {
            if (!field.versions.contains(version_)) continue;
            if (field.tag < 0) {
                write_field(layout, field);
            } else if (random_.chance(1, 2)) {
                if (!tags) tags = writer_.begin_tags();
                const std::size_t start = writer_.begin_tag(*tags, field.tag);
                write_field(layout, field);
                writer_.end_tag(start);
            }
        }
        if (!tags) writer_.no_tags();
    }

    void write_field(const Layout& owner, const FieldLayout& field) {
        request_->text.append(" ").append(field.name).append(":");
        const bool is_nullable = field.nullable.contains(version_);
        if (!field.is_array && field.type != FieldType::of_struct)
            return write_scalar(owner, field, is_nullable);
        const std::string_view length =
            pick(client_.vocabulary_->lengths(scopes(owner), field, is_odd()));
        const bool is_null = is_nullable && length == "null";
        if (is_null) show(length);
        if (field.is_array)
            return is_null ? writer_.null_array(true)
                           : write_array(owner, field, number_in<int>(length));
        if (is_nullable) writer_.int8(is_null ? -1 : 1);
        if (is_null) return;
        if (field.name == "topology" && !is_odd()) return write_habitual(field.inner);
        write_struct(field.inner);
    }

    // Each element is about the next ids, unless it repeats those of the one before.
    void write_array(const Layout& owner, const FieldLayout& field, int length) {
        const auto outer = std::pair(subject_, element_);
        writer_.array_count(length);
        show("[");
        for (int index = 0; index < length; ++index) {
            element_ = index;
            if (field.type == FieldType::of_struct) {
                write_struct(field.inner);
            } else {
                write_scalar(owner, field, false);
            }
            if (is_odd() || (field.type == FieldType::of_struct && random_.chance(1, 4))) continue;
            for (int* id : {&subject_.group, &subject_.seat, &subject_.topic, &subject_.partition})
                *id = (*id + 1) % Subject::count;
        }
        show("]");
        std::tie(subject_, element_) = outer;
    }

    // Writes the same values in each request.
    void write_habitual(const Layout& layout) {
        const auto outer = std::tuple(random_, subject_, odd_percent_);
        random_ = Prng(client_.habits_);
        subject_ = {};
        choose_oddness();
        write_struct(layout);
        std::tie(random_, subject_, odd_percent_) = outer;
    }

    void write_scalar(const Layout& owner, const FieldLayout& field, bool is_nullable) {
        const bool odd = is_odd();
        const std::string word =
            meaning(pick(client_.vocabulary_->values(scopes(owner), field, odd)), odd);
        show(word);
        if (opens_scope(field.name)) opened_scope_ = std::string(field.name) + "=" + word;
        if (field.name.ends_with("session_epoch"))
            request_->session_epoch = number_in<std::int32_t>(word);
        const bool is_null = is_nullable && word == "null";
        const std::string_view text = word == "null" || word == "_" ? std::string_view() : word;
        switch (field.type) {
            case FieldType::of_bool:
            case FieldType::of_int8: return writer_.int8(number_in<std::int8_t>(word));
            case FieldType::of_int16:
            case FieldType::of_uint16: return writer_.int16(number_in<std::int16_t>(word));
            case FieldType::of_int32: return writer_.int32(number_in<std::int32_t>(word));
            case FieldType::of_int64: return writer_.int64(number_in<std::int64_t>(word));
            case FieldType::of_float64: return writer_.float64(std::strtod(word.c_str(), nullptr));
            case FieldType::of_uuid: {
                Uuid uuid;
                std::ranges::copy(text.substr(0, uuid.bytes.size()), uuid.bytes.begin());
                return writer_.uuid(uuid);
            }
            case FieldType::of_string:
                return is_null ? writer_.nullable_string(std::nullopt, true) : writer_.string(text);
            default:
                return is_null ? writer_.nullable_bytes(std::nullopt, true)
                               : writer_.bytes(Bytes::copy_of(text));
        }
    }

    std::string meaning(std::string_view word, bool odd) {
        if (word.starts_with('$')) return variable(word.substr(1), odd);
        const std::size_t equals = word.find('=');
        if (equals != std::string_view::npos) paired_value_ = word.substr(equals + 1);
        return std::string(word.substr(0, equals));
    }

    // An odd value is borrowed, stale or too high by one.
    std::string variable(std::string_view name, bool odd) {
        const bool is_borrowed = odd && random_.chance(1, 2);
        const Subject of = is_borrowed ? any_subject(&random_) : subject_;
        const std::string seat = std::to_string(of.seat);
        if (name == "group") return of.group_id();
        if (name == "transaction") return of.transactional_id();
        if (name == "topic") return of.topic_name();
        if (name == "partition") return std::to_string(of.partition);
        if (name == "seat") return seat;
        if (name == "instance") return (client_.habits_ >> of.seat) % 2 == 1 ? "i" + seat : "null";
        if (name == "directory") return seat + "-" + std::to_string(element_);
        if (name == "element") return std::to_string(element_);
        if (name == "value") return paired_value_;
        if (name == "long") return std::string(random_.chance(1, 4) ? INT16_MAX : 300, 'x');
        if (name == "subscription") return embedded("ConsumerProtocolSubscription");
        if (name == "assignment") return embedded("ConsumerProtocolAssignment");
        if (name == "topic_setting") return setting(wire::ConfigScope::topic);
        if (name == "group_setting") return setting(wire::ConfigScope::group);
        if (name == "broker_setting") return setting(wire::ConfigScope::broker);
        if (name == "batch") return batch();
        if (odd && !is_borrowed && name.ends_with("epoch") && random_.chance(1, 2))
            return std::to_string(number_in<std::uint64_t>(client_.facts_.get(name, of)) + 1);
        return client_.facts_.get(name, of, odd && !is_borrowed);
    }

    // Returns the name of any setting, and pairs it with a value that is often at its limits.
    std::string setting(wire::ConfigScope scope) {
        const auto rows = wire::config_table();
        const wire::ConfigRow* row = nullptr;
        while (!row || row->scope != scope) row = &rows[random_.below(rows.size())];
        const std::string least = std::to_string(row->min.value_or(INT64_MIN));
        const std::string most = std::to_string(
            row->max.value_or(row->type == wire::ConfigType::int64 ? INT64_MAX : INT32_MAX));
        Vocabulary::Words values{least, least, most, most, "-1", "0", "1", "NaN", "", "a,b", "0:0"};
        values.insert(values.end(), row->allowed.begin(), row->allowed.end());
        paired_value_ = pick(values);
        return std::string(row->name);
    }

    std::string embedded(std::string_view message) {
        const auto version = static_cast<std::int16_t>(random_.below(4));
        RequestWriter inner(client_, request_, random_.next(), version, false);
        inner.subject_ = subject_;
        inner.odd_percent_ = odd_percent_;
        inner.writer_.int16(version);
        return std::string(inner.write(message).text());
    }

    std::string batch() {
        record::BatchOptions options;
        if (random_.chance(2, 3)) {
            options.transactional = random_.chance(2, 3);
            options.producer_id =
                ProducerId(number_in<std::int64_t>(variable("producer_id", is_odd())));
            options.producer_epoch =
                ProducerEpoch(number_in<std::int16_t>(variable("producer_epoch", is_odd())));
            options.base_sequence = is_odd() ? INT32_MAX : std::array{0, 0, 2, 4}[random_.below(4)];
        }
        record::RecordBatchBuilder builder(options);
        const WallTime time{is_odd() ? number_in<std::int64_t>(pick({"0", "min", "max"})) : -1};
        for (const std::string_view key : {"a", "b"})
            builder.append(time, as_bytes(key), as_bytes(key));
        return std::string(builder.build().text());
    }

    const MisbehavingClient& client_;
    OddRequest* request_;
    Prng random_;
    int version_;
    Subject subject_;
    int odd_percent_ = 0;
    int element_ = 0;  // The index in the innermost array.
    std::string opened_scope_;
    std::string paired_value_;
    wire::Writer writer_;
};

OddRequest MisbehavingClient::request(wire::ApiKey key, Prng* random) const {
    const wire::ApiRow* api = wire::find_api(key);
    const auto [oldest, newest] = api->accepted;
    const int version =
        random->chance(1, 2) ? newest : static_cast<int>(random->between(oldest, newest));
    OddRequest request{api, version, random->chance(1, 2) ? accepted_ : any_subject(random)};
    // Mostly, the kinds of groups keep out of each other's way.
    const std::string name(api->name);
    if (random->chance(7, 8)) {
        if (name.ends_with("Group") || name.ends_with("Heartbeat")) request.subject.group = 0;
        if (name.starts_with("Streams")) request.subject.group = 1;
        if (name.find("Share") != std::string::npos) request.subject.group = 2;
    }
    request.text = name + " version " + std::to_string(version);
    RequestWriter writer(*this, &request, random->next(), version, version >= api->first_flexible);
    request.body = writer.write(name + "Request");
    return request;
}

}  // namespace pabal::sim

// Random values for every message of the schema. The generator writes a `fill` function for each
// struct, which takes its values from a Sampler. A Sample creates, encodes, decodes and compares
// messages of its type.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "wire/message.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::wire {

// Unlike resize(), this instantiates no code that moves elements, for hundreds of types.
template <class T>
void replace_elements(std::vector<T>& out, std::size_t count) {
    std::vector<T>(count).swap(out);
}

class Sampler {
public:
    explicit Sampler(Prng& random) : random_(random) {}

    // Whether numbers are small and not negative, because some codecs check the range of times.
    static inline bool tame = false;

    bool chance(std::uint64_t numerator, std::uint64_t denominator) {
        return random_.chance(numerator, denominator);
    }
    // Returns a random length for an array.
    std::size_t count() { return random_.below(4); }

    void value(bool& out) { out = chance(1, 2); }
    void value(double& out) {
        out = static_cast<double>(random_.between(-1'000'000, 1'000'000)) / 8;
    }
    void value(std::int8_t& out) { out = static_cast<std::int8_t>(number()); }
    void value(std::int16_t& out) { out = static_cast<std::int16_t>(number()); }
    void value(std::int32_t& out) { out = static_cast<std::int32_t>(number()); }
    void value(std::int64_t& out) { out = number(); }
    void value(std::uint16_t& out) { out = static_cast<std::uint16_t>(number()); }
    void value(std::uint32_t& out) { out = static_cast<std::uint32_t>(number()); }
    void value(ErrorCode& out) {
        out = static_cast<ErrorCode>(random_.between(tame ? 0 : -1, tame ? 100 : 136));
    }
    void value(Uuid& out);
    void value(std::string& out);
    void value(Bytes& out);
    void value(Rope& out);
    template <class Id>
        requires requires { typename Id::rep; }
    void value(Id& out) {
        typename Id::rep inner{};
        value(inner);
        out = Id(inner);
    }
    template <class T>
    void value(std::vector<T>& out) {
        replace_elements(out, count());
        for (T& element : out) value(element);
    }
    template <class T>
    void nullable(std::optional<T>& out, bool null_allowed) {
        if (null_allowed && chance(1, 4))
            out.reset();
        else
            value(out.emplace());
    }

private:
    std::int64_t number();

    Prng& random_;
};

template <class T>
void fill_struct(Sampler& sampler, T& out, int version) {
    fill(sampler, out, version);
}
template <class T>
void fill_nullable_struct(Sampler& sampler, std::optional<T>& out, int version, bool null_allowed) {
    if (null_allowed && sampler.chance(1, 4))
        out.reset();
    else
        fill(sampler, out.emplace(), version);
}
template <class T>
void fill_array(Sampler& sampler, std::vector<T>& out, int version) {
    replace_elements(out, sampler.count());
    for (T& element : out) fill(sampler, element, version);
}
template <class T>
void fill_nullable_array(Sampler& sampler, std::optional<std::vector<T>>& out, int version,
                         bool null_allowed) {
    if (null_allowed && sampler.chance(1, 4))
        out.reset();
    else
        fill_array(sampler, out.emplace(), version);
}

struct Sample {
    std::string name;
    std::string kind;  // request, response, header, record, key, value or data.
    int api_key;
    int min_version;
    int max_version;
    int first_flexible;
    // Encodes a random message of this version.
    Bytes (*encoded)(Prng& random, int version);
    // Encodes, decodes and compares a random message; returns an error, or an empty text.
    std::string (*round_trip)(Prng& random, int version);
    // Decodes the bytes. If that succeeds, encodes and decodes them again. Returns an error, or an
    // empty text.
    std::string (*settled)(const Bytes& frame, int version);
    // Only decodes.
    Status (*decoded)(const Bytes& frame, int version);
};

// All messages; requests and responses come first.
const std::vector<Sample>& samples();

template <class M>
Sample sample_of(const char* name, const char* kind, int api_key) {
    Sample sample{name,    kind,    api_key, M::min_version, M::max_version, M::first_flexible,
                  nullptr, nullptr, nullptr, nullptr};
    sample.encoded = [](Prng& random, int version) {
        M message;
        Sampler sampler(random);
        fill(sampler, message, version);
        Writer writer;
        encode(writer, message, version);
        return writer.take_bytes();
    };
    sample.round_trip = [](Prng& random, int version) -> std::string {
        M message;
        Sampler sampler(random);
        fill(sampler, message, version);
        Writer writer;
        encode(writer, message, version);
        Reader reader(writer.take_bytes());
        M again;
        const Status status = decode(reader, again, version);
        if (!status.ok()) return status.error().message;
        if (reader.remaining() > 0) return std::to_string(reader.remaining()) + " bytes are left";
        return again == message ? "" : "the decoded message differs";
    };
    sample.settled = [](const Bytes& frame, int version) -> std::string {
        Reader reader(frame);
        M message;
        if (!decode(reader, message, version).ok()) return "";
        Writer writer;
        encode(writer, message, version);
        const Bytes first = writer.take_bytes();
        Reader second(first);
        M again;
        const Status status = decode(second, again, version);
        if (!status.ok()) return status.error().message;
        // Compares bytes instead of values, because NaN differs from itself.
        Writer last;
        encode(last, again, version);
        return last.take_bytes().text() == first.text() ? "" : "the decoded message differs";
    };
    sample.decoded = [](const Bytes& frame, int version) {
        Reader reader(frame);
        M message;
        return decode(reader, message, version);
    };
    return sample;
}

}  // namespace pabal::wire

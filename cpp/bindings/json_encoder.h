// Writes Python's objects as compact JSON. It is the only such encoder: `send`, `write`, the JSON
// serializer and connectors all use it. It knows JSON's own classes, dates and times, and asks a
// hook about every other class; pabal._client.serializing.json_writing describes the hook. Needs
// the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace pabal::bindings {

class JsonEncoder {
public:
    // Other programs read these bytes, so each caller keeps its own spelling.
    enum class Dialect {
        sent,    // A time keeps its offset. NaN is null.
        row,     // A time with a zone is in UTC. NaN is null.
        change,  // A time with a zone is in UTC. The hook spells NaN. Lone surrogates are kept.
    };

    // The hook must outlive the encoder.
    JsonEncoder(pybind11::handle hook, Dialect dialect) : hook_(hook), dialect_(dialect) {}
    JsonEncoder(const JsonEncoder&) = delete;
    JsonEncoder& operator=(const JsonEncoder&) = delete;

    // Throws the error of the hook; a message that begins with "$" gets the value's path there.
    // With a `shape`, the value must be a dict, and the shape gets a text that is equal for two
    // rows only if the fields whose JSON hides their type have the same names and types. It is
    // empty if the hook has spelled a value, whose type only Python knows.
    void encode(PyObject* value, std::string* shape = nullptr);
    // Returns false unless the value has only JSON's own types. Such a value is read without
    // running Python code, so no other thread can change it meanwhile.
    bool encode_plain(PyObject* value);

    // Returns the JSON of the last value.
    std::string_view text() const { return {begin_, at_}; }

private:
    void put_value(PyObject* value, int depth);
    void put_dict(PyObject* dict, int depth);
    void put_items(PyObject* sequence, int depth);
    void put_name(PyObject* name);
    void put_text(PyObject* text);
    void put_integer(PyObject* number);
    // These return false, and write nothing, for a value that they leave to the hook.
    bool put_float(double number);
    bool put_datetime(PyObject* moment);
    bool put_uuid(PyObject* uuid);
    bool put_decimal(PyObject* decimal);
    void put_other(PyObject* value, int depth);
    void put_date(PyObject* date);
    void put_digits(int number, int count);
    [[gnu::always_inline]] inline void put(std::string_view bytes);
    [[gnu::always_inline]] inline void put(char byte);
    // Returns the end of the text, with room for `size` more bytes.
    [[gnu::always_inline]] inline char* room(std::size_t size);
    [[gnu::noinline]] void grow(std::size_t size);

    // Adds a type that JSON shows to the shape, or one that it hides.
    void note(char type) {
        if (shape_ != nullptr) shape_->push_back(type);
    }
    void note_hidden(char type, std::string_view detail = {});

    pybind11::handle hook_;
    Dialect dialect_;
    std::string* shape_ = nullptr;
    std::string path_;  // Of the value that has failed, built while its error passes outwards.
    std::size_t hidden_count_ = 0;
    bool has_spelled_value_ = false;
    bool is_plain_ = true;
    bool skips_others_ = false;  // In `encode_plain`.

    std::array<char, 1024> small_;  // Not initialised, since `send` makes an encoder each time.
    std::unique_ptr<char[]> large_;
    char* begin_ = small_.data();
    char* at_ = begin_;
    char* end_ = begin_ + small_.size();
};

// Returns a str as UTF-8, which `held` may own. PyUnicode_AsUTF8 would leave a copy in the str for
// the rest of its life.
std::string_view utf8_of(PyObject* text, pybind11::object* held, const char* errors = nullptr);

// Returns what stands for an object, given the hook's tuple of field names or its function.
pybind11::object content_by(const pybind11::object& reader, PyObject* object);

// Returns the bytes that a producer sends for a dict.
pybind11::object sent_json(PyObject* dict);

// Adds `json_bytes`, `json_text` and `plain_data`.
void bind_json_encoder(pybind11::module_& module);

}  // namespace pabal::bindings

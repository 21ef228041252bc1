// Writes Python's objects as compact JSON, for `send`, `write` and the JSON serializer. It is only
// a shortcut: it refuses whatever it does not recognize exactly, and the caller then takes the path
// in Python, which defines the bytes, the warnings and the errors. Needs the interpreter lock.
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
    // How a time with a zone is written.
    enum class Zones { offset, utc };

    // `shortcut_for` is the function of that name in pabal._base.object_contents, or one like it.
    // It must outlive the encoder.
    JsonEncoder(pybind11::handle shortcut_for, Zones zones)
        : shortcut_for_(shortcut_for), zones_(zones) {}
    JsonEncoder(const JsonEncoder&) = delete;
    JsonEncoder& operator=(const JsonEncoder&) = delete;

    // Returns false if it refuses the value. NaN becomes null. With a `shape`, the value must be a
    // dict, and the shape gets a text that is equal for two rows only if the fields whose JSON
    // hides their type have the same names and types, and both or neither have NaN.
    bool encode(PyObject* value, std::string* shape = nullptr);
    // Returns the dict of a dataclass or the like; null if it refuses the object.
    pybind11::object fields_of(PyObject* object);

    // These describe the last value. A plain one has only JSON's own types and no NaN. It is read
    // without running Python code, so no other thread can change it meanwhile.
    std::string_view text() const { return {begin_, at_}; }
    bool is_plain() const { return is_plain_; }

private:
    bool put_value(PyObject* value, int depth);
    bool put_dict(PyObject* dict, int depth);
    bool put_items(PyObject* sequence, int depth);
    bool put_name(PyObject* name);
    bool put_text(PyObject* text);
    bool put_integer(PyObject* number);
    bool put_float(double number);
    bool put_other(PyObject* value, int depth);
    bool put_datetime(PyObject* moment);
    bool put_uuid(PyObject* uuid);
    bool put_decimal(PyObject* decimal);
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

    pybind11::handle shortcut_for_;
    Zones zones_;
    std::string* shape_ = nullptr;
    std::size_t hidden_count_ = 0;
    bool has_nan_ = false;
    bool is_plain_ = true;

    std::array<char, 1024> small_;  // Not initialised, since `send` makes an encoder each time.
    std::unique_ptr<char[]> large_;
    char* begin_ = small_.data();
    char* at_ = begin_;
    char* end_ = begin_ + small_.size();
};

// Returns a str as UTF-8, which `held` may own. PyUnicode_AsUTF8 would leave a copy in the str for
// the rest of its life.
std::string_view utf8_of(PyObject* text, pybind11::object* held);

// Returns the bytes that pabal.serializers.json_serializer gives, or null if the encoder refuses.
pybind11::object json_bytes(PyObject* value);

}  // namespace pabal::bindings

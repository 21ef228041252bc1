// `_core.RowIterator` yields a pabal.tables.Row for each record in some lists of records. It
// decodes JSON objects, arrays, plain text and known schemas of Avro and Protobuf itself. For any
// other record it calls `RowDecoder.row`, which defines what a row is, and may skip the record or
// raise an error.
#include <pybind11/stl.h>
#include <structmember.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bindings/avro_objects.h"
#include "bindings/bind.h"
#include "bindings/direct_calls.h"
#include "bindings/json_decoder.h"
#include "bindings/protobuf_reader.h"
#include "bindings/record_list.h"
#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// A name, and a value; nothing stands for any value.
using HeaderPattern = std::pair<std::string, std::optional<std::string>>;

std::string_view view_of(const std::uint8_t* data, std::int32_t size) {
    return {reinterpret_cast<const char*>(data), static_cast<std::size_t>(std::max(size, 0))};
}

// Makes objects of a class with `__slots__`, without running any of its Python code.
template <std::size_t Count>
class SlottedClass {
public:
    SlottedClass(py::type type, const std::array<const char*, Count>& names)
        : type_(std::move(type)) {
        for (std::size_t index = 0; index < Count; ++index) {
            const py::object slot = type_.attr(names[index]);
            if (Py_TYPE(slot.ptr()) != &PyMemberDescr_Type) throw py::type_error("expected slots");
            offsets_[index] = reinterpret_cast<PyMemberDescrObject*>(slot.ptr())->d_member->offset;
        }
    }

    // The values are in the order of the names. A null leaves its attribute unset.
    py::object make(std::array<py::object, Count> values) const {
        auto* const type = reinterpret_cast<PyTypeObject*>(type_.ptr());
        py::object object = owned(type->tp_alloc(type, 0));
        for (std::size_t index = 0; index < Count; ++index) {
            char* const slot = reinterpret_cast<char*>(object.ptr()) + offsets_[index];
            *reinterpret_cast<PyObject**>(slot) = values[index].release().ptr();
        }
        return object;
    }

private:
    py::type type_;
    std::array<Py_ssize_t, Count> offsets_{};
};

py::object nullable_bytes(const std::uint8_t* data, std::int32_t size) {
    return size < 0 ? py::object(py::none()) : py::bytes(view_of(data, size));
}

// Decodes the keys or the values whose schemas Python has met.
class KnownSchemas {
public:
    // The dicts have the reader for each prefix, and may grow.
    KnownSchemas(py::dict avro, py::dict protobuf)
        : avro_(std::move(avro)), protobuf_(std::move(protobuf)) {}

    // Returns null if the schema is unknown, or the data is invalid. Python reports the reason.
    py::object object(std::string_view bytes) {
        const bool is_known = (read_ && bytes.starts_with(prefix_)) || find_reader(bytes);
        return is_known ? read_(bytes.substr(prefix_.size())) : py::object();
    }

private:
    bool find_reader(std::string_view bytes) {
        constexpr std::size_t id_bytes = 5;
        if (const py::bytes id(bytes.substr(0, id_bytes)); avro_.contains(id)) {
            read_ = std::bind_front(&AvroObjects::object,
                                    avro_[id].cast<std::shared_ptr<AvroObjects>>());
            prefix_ = id;
            return true;
        }
        if (bytes.size() <= id_bytes) return false;
        // After the id comes the number of indexes in zigzag encoding. Most take one byte.
        const std::size_t index_count = static_cast<std::uint8_t>(bytes[id_bytes]) / 2;
        const py::bytes prefix(bytes.substr(0, id_bytes + 1 + index_count));
        if (!protobuf_.contains(prefix)) return false;
        read_ = [reader = protobuf_[prefix].cast<std::shared_ptr<ProtobufReader>>()](auto data) {
            std::string error;
            return reader->object(data, &error);
        };
        prefix_ = prefix;
        return true;
    }

    py::dict avro_;
    py::dict protobuf_;
    std::string prefix_;  // Of the last known data, which `read_` is for.
    std::function<py::object(std::string_view)> read_;
};

// Returns null unless the bytes are UTF-8 without a zero, and cannot begin with the id of a schema.
py::object plain_text(std::string_view bytes) {
    if (bytes.starts_with('\1') || bytes.find('\0') != std::string_view::npos) return {};
    PyObject* text = PyUnicode_DecodeUTF8(bytes.data(), std::ssize(bytes), nullptr);
    if (text == nullptr) PyErr_Clear();
    return py::reinterpret_steal<py::object>(text);
}

class RowIterator {
public:
    RowIterator(const py::iterable& lists, py::object row_of, bool has_shortcut,
                bool has_plain_values, const py::dict& avro, const py::dict& protobuf,
                py::object decoder, py::object source, py::type row_class, py::type headers_class,
                py::type original_class, py::type number_class, std::vector<HeaderPattern> unusual)
        : lists_(py::iter(lists)),
          row_of_(std::move(row_of)),
          has_shortcut_(has_shortcut),
          has_plain_values_(has_plain_values),
          key_schemas_(avro, protobuf),
          value_schemas_(avro, protobuf),
          decoder_(std::move(decoder)),
          source_(std::move(source)),
          row_class_(std::move(row_class),
                     {"topic", "partition", "offset", "timestamp", "key", "value", "headers",
                      "_source", "_read_key", "_original"}),
          headers_class_(std::move(headers_class), {"_original"}),
          original_class_(std::move(original_class), {"key", "value", "headers", "decoder"}),
          number_class_(std::move(number_class)),
          unusual_(std::move(unusual)) {}

    // Returns null after the last row.
    py::object next() {
        while ((cursor_ && !cursor_->at_end()) || begin_slice()) {
            const SlicedRecord record = next_sliced(slice_, &*cursor_);
            *position_ = record.parts.offset + 1;
            py::object row = has_shortcut_ ? decoded(record.parts) : py::object();
            if (!row) row = row_of_(record.object());
            if (!row.is_none()) return row;
        }
        return {};
    }

    // Returns the offset after the last record that was taken from each partition.
    const std::map<int, std::int64_t>& positions() const { return positions_; }
    bool has_ended() const { return !lists_; }

private:
    bool begin_slice() {
        while (next_slice_ == list_.slices().size()) {
            if (!lists_) return false;
            const py::object list = next_item(lists_);
            if (!list) lists_ = {};
            list_ = list ? list.cast<RecordList>() : RecordList();
            next_slice_ = 0;
        }
        slice_ = list_.slices()[next_slice_++];
        cursor_.emplace(slice_);
        if (!topic_) topic_ = py::str(*slice_.batch->topic);
        position_ = &positions_[slice_.batch->partition.value()];
        unpaused_count_ += slice_.record_count;
        if (unpaused_count_ >= records_between_pauses) {
            unpaused_count_ = 0;
            let_python_run();
        }
        return true;
    }

    // Returns null to leave the record to Python.
    py::object decoded(const client::RecordParts& parts) {
        if (!read_headers(parts)) return {};
        const std::string_view key_bytes = view_of(parts.key, parts.key_size);
        const std::string_view value_bytes = view_of(parts.value, parts.value_size);
        py::object key = parts.key_size < 0 ? py::none() : key_of(key_bytes);
        if (!key) return {};
        py::object value = parts.value_size < 0 ? py::none() : value_of(value_bytes);
        if (!value) return {};
        if (parts.timestamp != timestamp_) timestamp_object_ = py::int_(parts.timestamp);
        timestamp_ = parts.timestamp;
        const bool has_schema = key_bytes.starts_with('\0') || value_bytes.starts_with('\0');
        py::object original = has_schema ? original_of(parts) : py::object();
        py::object headers = headers_class_.make({original});
        if (PyList_SetSlice(headers.ptr(), 0, 0, headers_.ptr()) != 0) {
            throw py::error_already_set();
        }
        return row_class_.make({topic_, py::int_(slice_.batch->partition.value()),
                                py::int_(parts.offset), timestamp_object_, key, std::move(value),
                                std::move(headers), source_, key, std::move(original)});
    }

    py::object original_of(const client::RecordParts& parts) const {
        py::object original = original_class_.make(
            {nullable_bytes(parts.key, parts.key_size),
             nullable_bytes(parts.value, parts.value_size),
             headers_.empty() ? py::object(py::tuple()) : py::object(headers_), decoder_});
        PyObject_GC_UnTrack(original.ptr());  // None of its objects can refer back to it.
        return original;
    }

    py::object key_of(std::string_view bytes) {
        return bytes.starts_with('\0') ? key_schemas_.object(bytes) : plain_text(bytes);
    }

    py::object value_of(std::string_view bytes) {
        if (bytes.starts_with('\0')) return value_schemas_.object(bytes);
        if (!has_plain_values_) return {};
        // Numbers, truth values, white space and the byte order mark.
        constexpr std::string_view other_json_starts = "-0123456789tf \t\r\n\xEF";
        if (bytes.starts_with('{') || bytes.starts_with('[')) {
            return decoded_json(bytes, number_class_);
        }
        if (!bytes.empty() && other_json_starts.find(bytes[0]) != std::string_view::npos) return {};
        return plain_text(bytes);
    }

    // Sets `headers_`. Returns false if one of them may change how the record is decoded.
    bool read_headers(const client::RecordParts& parts) {
        const std::string_view bytes(reinterpret_cast<const char*>(parts.headers),
                                     reinterpret_cast<const char*>(cursor_->at()));
        if (bytes == header_bytes_) return are_headers_usual_;
        py::list headers;
        bool are_usual = true;
        const auto add = [&](const std::uint8_t* name_data, std::int32_t name_size,
                             const std::uint8_t* value_data, std::int32_t value_size) {
            const std::string_view name = view_of(name_data, name_size);
            const std::string_view value = view_of(value_data, value_size);
            const py::object text = plain_text(name);
            are_usual =
                are_usual && text && std::ranges::none_of(unusual_, [&](const auto& header) {
                    return header.first == name && (!header.second || header.second == value);
                });
            if (!are_usual) return;
            headers.append(py::make_tuple(text, nullable_bytes(value_data, value_size)));
        };
        client::for_each_header(parts, cursor_->at(), add);
        headers_ = std::move(headers);
        header_bytes_ = bytes;
        return are_headers_usual_ = are_usual;
    }

    static constexpr std::size_t records_between_pauses = 2048;

    py::object lists_;  // Null after the last list.
    py::object row_of_;
    bool has_shortcut_;
    bool has_plain_values_;  // False if every value must have a schema.
    KnownSchemas key_schemas_;
    KnownSchemas value_schemas_;
    py::object decoder_;  // For the original of each row that has a schema.
    py::object source_;   // What a copy needs to know of the rows' topic.
    SlottedClass<10> row_class_;
    SlottedClass<1> headers_class_;
    SlottedClass<4> original_class_;
    py::type number_class_;
    std::vector<HeaderPattern> unusual_;

    RecordList list_;
    std::size_t next_slice_ = 0;
    client::FetchedSlice slice_;
    std::optional<client::RecordCursor> cursor_;
    std::map<int, std::int64_t> positions_;
    std::int64_t* position_ = nullptr;  // Of the slice's partition.
    std::size_t unpaused_count_ = 0;

    // Consecutive rows share these objects, except for the list itself, which can be changed.
    py::object topic_;
    std::int64_t timestamp_ = 0;
    py::object timestamp_object_ = py::int_(0);
    std::string header_bytes_;
    py::list headers_;
    bool are_headers_usual_ = true;
};

// pybind11's dispatch of `__next__` would take a fifth of the time of a row.
PyObject* next_row(PyObject* self) {
    return guarded([&] {
        const auto held = reinterpret_cast<py::detail::instance*>(self)->get_value_and_holder();
        return held.value_ptr<RowIterator>()->next().release().ptr();
    });
}

// Hides objects from the garbage collector while it lives, and keeps them alive.
class HiddenObjects {
public:
    HiddenObjects() = default;
    HiddenObjects(const HiddenObjects&) = delete;
    HiddenObjects& operator=(const HiddenObjects&) = delete;
    ~HiddenObjects() {
        for (const py::object& object : objects_) {
            if (PyObject_GC_IsTracked(object.ptr()) == 0) PyObject_GC_Track(object.ptr());
        }
    }

    void add(py::handle object) {
        if (PyObject_GC_IsTracked(object.ptr()) == 0) return;
        objects_.push_back(py::reinterpret_borrow<py::object>(object));
        PyObject_GC_UnTrack(object.ptr());
    }

private:
    std::vector<py::object> objects_;
};

// No row can be garbage while the list grows, yet the collector would walk through all of them
// again and again, for twice the time of the read. So it gets them only when the list is complete.
// It stays on, and collects everything else meanwhile.
py::list list_of_rows(const py::iterable& given) {
    const py::iterator rows = py::iter(given);
    const py::object headers = owned(PyUnicode_InternFromString("headers"));
    const py::object value = owned(PyUnicode_InternFromString("value"));
    py::list list;
    HiddenObjects hidden;
    while (const py::object row = next_item(rows)) {
        list.append(row);
        hidden.add(row);
        hidden.add(py::getattr(row, headers));
        const py::object fields = py::getattr(row, value);
        if (PyDict_CheckExact(fields.ptr())) hidden.add(fields);
    }
    return list;
}

}  // namespace

void bind_row_iterator(py::module_& module) {
    module.def("list_of_rows", &list_of_rows);
    const py::custom_type_setup iterating([](PyHeapTypeObject* type) {
        type->ht_type.tp_iter = PyObject_SelfIter;
        type->ht_type.tp_iternext = next_row;
    });
    py::class_<RowIterator>(module, "RowIterator", iterating)
        .def(py::init<const py::iterable&, py::object, bool, bool, const py::dict&, const py::dict&,
                      py::object, py::object, py::type, py::type, py::type, py::type,
                      std::vector<HeaderPattern>>(),
             py::arg("lists"), py::arg("row_of"), py::arg("has_shortcut"),
             py::arg("has_plain_values"), py::arg("avro"), py::arg("protobuf"), py::arg("decoder"),
             py::arg("source"), py::arg("row_class"), py::arg("headers_class"),
             py::arg("original_class"), py::arg("number_class"), py::arg("unusual_headers"))
        .def_property_readonly("positions", &RowIterator::positions)
        .def_property_readonly("has_ended", &RowIterator::has_ended);
}

}  // namespace pabal::bindings

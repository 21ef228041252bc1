#include "bindings/record_object.h"

#include <new>
#include <string>

#include "bindings/direct_calls.h"
#include "bindings/json_decoder.h"
#include "bindings/released.h"
#include "client/record_cursor.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using client::FetchedBatch;
using client::RecordCursor;
using client::RecordParts;

struct Record {
    PyObject_HEAD std::shared_ptr<FetchedBatch> batch;
    RecordParts parts;
    PyObject* key;  // The cached or deserialized object.
    PyObject* value;
    PyObject* headers;  // A tuple, if the record was built.
};

PyTypeObject* record_type = nullptr;

Record* as_record(PyObject* object) {
    return reinterpret_cast<Record*>(object);
}

PyObject* bytes_or_none(const std::uint8_t* data, std::int32_t size) {
    if (size < 0) Py_RETURN_NONE;
    return PyBytes_FromStringAndSize(reinterpret_cast<const char*>(data), size);
}

PyObject* record_key(PyObject* self, void*) {
    Record* record = as_record(self);
    if (record->key == nullptr) {
        return bytes_or_none(record->parts.key, record->parts.key_size);
    }
    Py_INCREF(record->key);
    return record->key;
}

PyObject* record_value(PyObject* self, void*) {
    Record* record = as_record(self);
    if (record->value == nullptr) {
        return bytes_or_none(record->parts.value, record->parts.value_size);
    }
    Py_INCREF(record->value);
    return record->value;
}

PyObject* record_topic(PyObject* self, void*) {
    const std::string& topic = *as_record(self)->batch->topic;
    return PyUnicode_FromStringAndSize(topic.data(), static_cast<Py_ssize_t>(topic.size()));
}

PyObject* record_partition(PyObject* self, void*) {
    return PyLong_FromLong(as_record(self)->batch->partition.value());
}

PyObject* record_offset(PyObject* self, void*) {
    return PyLong_FromLongLong(as_record(self)->parts.offset);
}

PyObject* record_timestamp(PyObject* self, void*) {
    return PyLong_FromLongLong(as_record(self)->parts.timestamp);
}

PyObject* record_timestamp_type(PyObject* self, void*) {
    return PyUnicode_FromString(as_record(self)->batch->append_time >= 0 ? "append" : "create");
}

PyObject* record_leader_epoch(PyObject* self, void*) {
    return PyLong_FromLong(as_record(self)->batch->leader_epoch);
}

PyObject* record_headers(PyObject* self, void*) {
    const Record* record = as_record(self);
    if (record->headers != nullptr) return PySequence_List(record->headers);
    PyObject* list = PyList_New(0);
    if (list == nullptr) return nullptr;
    bool good = true;
    for_each_header(record->parts, record->batch->records.end(),
                    [&](const std::uint8_t* key, std::int32_t key_size, const std::uint8_t* value,
                        std::int32_t value_size) {
                        if (!good) return;
                        PyObject* name = PyUnicode_DecodeUTF8(reinterpret_cast<const char*>(key),
                                                              key_size, "replace");
                        PyObject* data = bytes_or_none(value, value_size);
                        PyObject* pair = name != nullptr && data != nullptr
                                             ? PyTuple_Pack(2, name, data)
                                             : nullptr;
                        Py_XDECREF(name);
                        Py_XDECREF(data);
                        good = pair != nullptr && PyList_Append(list, pair) == 0;
                        Py_XDECREF(pair);
                    });
    if (good) return list;
    Py_DECREF(list);
    return nullptr;
}

PyObject* record_reduce(PyObject* self, PyObject*) {
    return call_package("reduced_record", "(O)", self);
}

PyObject* record_new(PyTypeObject* type, PyObject* arguments, PyObject* keywords) {
    const auto fields = py::reinterpret_steal<py::object>(
        call_package("record_fields", "(OO)", arguments, keywords != nullptr ? keywords : Py_None));
    const char* topic = nullptr;
    PyObject *key = nullptr, *value = nullptr, *headers = nullptr;
    int partition = 0, leader_epoch = 0, has_append_time = 0;
    long long offset = 0, timestamp = 0;
    if (!fields || !PyArg_ParseTuple(fields.ptr(), "sOOiLLOpi", &topic, &value, &key, &partition,
                                     &offset, &timestamp, &headers, &has_append_time,
                                     &leader_epoch)) {
        return nullptr;
    }
    PyObject* made = type->tp_alloc(type, 0);
    if (made == nullptr) return nullptr;
    Record* record = as_record(made);
    new (&record->batch) std::shared_ptr<FetchedBatch>(std::make_shared<FetchedBatch>());
    record->batch->topic = std::make_shared<const std::string>(topic);
    record->batch->partition = PartitionIndex(partition);
    record->batch->leader_epoch = leader_epoch;
    if (has_append_time) record->batch->append_time = timestamp;
    record->parts = {.offset = offset, .timestamp = timestamp};
    record->key = Py_NewRef(key);
    record->value = Py_NewRef(value);
    record->headers = Py_NewRef(headers);
    return made;
}

PyObject* record_repr(PyObject* self) {
    PyObject* text = call_package("record_text", "(O)", self);
    if (text != nullptr || !PyErr_ExceptionMatches(PyExc_ImportError)) return text;
    PyErr_Clear();  // Nothing can be imported while the interpreter shuts down.
    PyObject* key = record_key(self, nullptr);
    PyObject* value = record_value(self, nullptr);
    if (key != nullptr && value != nullptr) {
        text =
            PyUnicode_FromFormat("<pabal.Record %s-%d offset=%lld key=%R value=%R>",
                                 as_record(self)->batch->topic->c_str(),
                                 static_cast<int>(as_record(self)->batch->partition.value()),
                                 static_cast<long long>(as_record(self)->parts.offset), key, value);
    }
    Py_XDECREF(key);
    Py_XDECREF(value);
    return text;
}

void record_free(PyObject* self) {
    PyTypeObject* type = Py_TYPE(self);
    Record* record = as_record(self);
    Py_XDECREF(record->key);
    Py_XDECREF(record->value);
    Py_XDECREF(record->headers);
    record->batch.~shared_ptr();
    type->tp_free(self);
    Py_DECREF(type);
}

PyObject* deserialized(const py::object& deserializer, PyObject* record, const std::uint8_t* data,
                       std::int32_t size) {
    if (size > 0 && has_json_shortcut(deserializer)) {
        const std::string_view text(reinterpret_cast<const char*>(data),
                                    static_cast<std::size_t>(size));
        if (py::object value = decoded_json(text)) return value.release().ptr();
    }
    const auto bytes = py::reinterpret_steal<py::object>(bytes_or_none(data, size));
    if (!bytes) throw py::error_already_set();
    const FetchedBatch& batch = *as_record(record)->batch;
    return deserializer(bytes, *batch.topic, batch.partition.value(),
                        as_record(record)->parts.offset)
        .release()
        .ptr();
}

py::object record_without_batch(const RecordParts& parts) {
    py::object made = owned(record_type->tp_alloc(record_type, 0));
    Record* record = as_record(made.ptr());
    new (&record->batch) std::shared_ptr<FetchedBatch>();
    record->parts = parts;
    return made;
}

void deserialize_record(PyObject* made, const Deserializers& deserializers) {
    Record* record = as_record(made);
    const RecordParts& parts = record->parts;
    if (deserializers.key) {
        record->key = deserialized(deserializers.key, made, parts.key, parts.key_size);
    }
    if (deserializers.value) {
        record->value = deserialized(deserializers.value, made, parts.value, parts.value_size);
    }
}

py::object make_record(const std::shared_ptr<FetchedBatch>& batch, const RecordParts& parts,
                       const Deserializers& deserializers) {
    py::object made = record_without_batch(parts);
    as_record(made.ptr())->batch = batch;
    deserialize_record(made.ptr(), deserializers);
    return made;
}

// `both` is a tuple with the deserializers of keys and values, or None in their places.
PyObject* deserialized_record(PyObject* both, PyObject* record) {
    const auto given = [&](Py_ssize_t index) {
        PyObject* const one = PyTuple_GET_ITEM(both, index);
        return py::reinterpret_borrow<py::object>(one == Py_None ? nullptr : one);
    };
    return guarded([&] {
        const RecordParts parts = record_parts(record).second;
        return make_record(as_record(record)->batch, parts, {given(0), given(1)}).release().ptr();
    });
}

// Returns the size of the keys, values and headers of fetched records.
std::size_t content_bytes(const py::list& records) {
    std::size_t total = 0;
    const auto add = [&total](std::int32_t size) {
        if (size > 0) total += static_cast<std::size_t>(size);
    };
    for (const py::handle record : records) {
        const auto [batch, parts] = record_parts(record);
        add(parts.key_size);
        add(parts.value_size);
        for_each_header(parts, batch->records.end(),
                        [&](auto*, auto name_size, auto*, auto value_size) {
                            add(name_size);
                            add(value_size);
                        });
    }
    return total;
}

}  // namespace

void append_records(const client::FetchedSlice& slice, const Deserializers& deserializers,
                    PyObject* list) {
    for (RecordCursor cursor(slice); !cursor.at_end();) {
        const py::object record = make_record(slice.batch, cursor.next(), deserializers);
        if (PyList_Append(list, record.ptr()) != 0) throw py::error_already_set();
    }
}

py::object first_record(const client::FetchedSlice& slice, const Deserializers& deserializers) {
    return make_record(slice.batch, RecordCursor(slice).next(), deserializers);
}

py::object take_first_record(client::FetchedSlice* slice, const Deserializers& deserializers) {
    py::object made = record_without_batch(RecordCursor(*slice).next());
    std::shared_ptr<FetchedBatch>& batch = as_record(made.ptr())->batch;
    batch.swap(slice->batch);
    try {
        deserialize_record(made.ptr(), deserializers);
    } catch (...) {
        slice->batch = batch;
        throw;
    }
    return made;
}

py::object record_deserializer(const Deserializers& deserializers) {
    static PyMethodDef definition = {"deserialized", deserialized_record, METH_O, nullptr};
    const auto or_none = [](const py::object& one) { return one ? one : py::none(); };
    const py::tuple both = py::make_tuple(or_none(deserializers.key), or_none(deserializers.value));
    return owned(PyCFunction_New(&definition, both.ptr()));
}

std::pair<const FetchedBatch*, RecordParts> record_parts(py::handle record) {
    if (Py_TYPE(record.ptr()) != record_type) throw py::type_error("expected a pabal.Record");
    return {as_record(record.ptr())->batch.get(), as_record(record.ptr())->parts};
}

void bind_record(py::module_& module) {
    static PyGetSetDef members[] = {
        {"topic", record_topic, nullptr, "The topic's name.", nullptr},
        {"partition", record_partition, nullptr, "The partition's number.", nullptr},
        {"offset", record_offset, nullptr, "The record's offset in its partition.", nullptr},
        {"timestamp", record_timestamp, nullptr, "Milliseconds since 1970.", nullptr},
        {"timestamp_type", record_timestamp_type, nullptr,
         "'create' if the producer set the timestamp, 'append' if the broker did.", nullptr},
        {"leader_epoch", record_leader_epoch, nullptr,
         "Epoch of the leader that appended the record; -1 if unknown.", nullptr},
        {"key", record_key, nullptr, "The key: bytes, None, or the deserializer's result.",
         nullptr},
        {"value", record_value, nullptr,
         "The value: bytes, None (a tombstone), or the deserializer's result.", nullptr},
        {"headers", record_headers, nullptr, "Pairs of a name and bytes or None, in their order.",
         nullptr},
        {nullptr, nullptr, nullptr, nullptr, nullptr}};
    static PyMethodDef methods[] = {{"__reduce__", record_reduce, METH_NOARGS, nullptr},
                                    {nullptr, nullptr, 0, nullptr}};
    static const char* const description =
        "Record(topic, value=None, *, key=None, partition=0, offset=0, timestamp=0, headers=None, "
        "timestamp_type='create', leader_epoch=-1)\n--\n\nA consumed record. It can be pickled "
        "and copied, and tests can build one.";
    static PyType_Slot slots[] = {{Py_tp_dealloc, reinterpret_cast<void*>(record_free)},
                                  {Py_tp_repr, reinterpret_cast<void*>(record_repr)},
                                  {Py_tp_getset, members},
                                  {Py_tp_methods, methods},
                                  {Py_tp_doc, const_cast<char*>(description)},
                                  {Py_tp_new, reinterpret_cast<void*>(record_new)},
                                  {0, nullptr}};
    static PyType_Spec spec = {"pabal.Record", sizeof(Record), 0, Py_TPFLAGS_DEFAULT, slots};
    PyObject* type = PyType_FromSpec(&spec);
    if (type == nullptr) throw py::error_already_set();
    record_type = reinterpret_cast<PyTypeObject*>(type);
    module.attr("Record") = py::reinterpret_steal<py::object>(type);
    Py_INCREF(type);  // Never freed, because `append_records` uses it.
    module.def("content_bytes", &content_bytes);
}

}  // namespace pabal::bindings

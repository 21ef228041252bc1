#include "bindings/streams/row_codec.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "bindings/released.h"
#include "bindings/streams/column_types.h"
#include "bindings/streams/frame_object.h"
#include "bindings/streams/scalar_objects.h"
#include "columns/append.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// A `ValueType`, with the `Member` that holds it. Callables that are None there are null here.
struct ValueForm {
    columns::Kind kind = columns::Kind::null;
    std::optional<ScalarObjects> scalars;
    std::string column;
    std::string path;  // From the row, e.g. "address.city".
    std::string name;  // Of the type, for errors.
    bool is_optional = false;
    py::object key;  // The name of the column, interned.
    py::object attribute;
    py::object make_default;
    py::object load;
    py::object dump;
    py::object build;     // Null for a dict.
    py::object keywords;  // Null if `build` takes the members by position.
    std::vector<ValueForm> members;
};

py::object interned(const py::object& name) {
    return checked(PyUnicode_InternFromString(name.cast<std::string>().c_str()));
}

py::object unless_none(const py::object& object) {
    return object.is_none() ? py::object() : object;
}

ValueForm value_form(const py::object& value, const std::string& path) {
    ValueForm form;
    const columns::Type type = type_from(value.attr("type"));
    form.kind = type.kind;
    form.scalars.emplace(type);
    form.path = path;
    form.name = value.attr("name").cast<std::string>();
    form.is_optional = value.attr("is_optional").cast<bool>();
    form.load = unless_none(value.attr("load"));
    form.dump = unless_none(value.attr("dump"));
    form.build = unless_none(value.attr("build"));
    py::list keys;
    for (const py::handle member : value.attr("members")) {
        const auto column = member.attr("column").cast<std::string>();
        const std::string inner = form.kind == columns::Kind::list ? path
                                  : path.empty()                   ? column
                                                                   : path + "." + column;
        ValueForm& added = form.members.emplace_back(value_form(member.attr("value"), inner));
        added.column = column;
        added.key = interned(member.attr("column"));
        added.attribute = interned(member.attr("attribute"));
        added.make_default = unless_none(member.attr("make_default"));
        keys.append(added.key);
    }
    if (value.attr("by_keyword").cast<bool>() && !keys.empty()) form.keywords = py::tuple(keys);
    return form;
}

// The first exception of each row that has one, as (row, field, exception).
class RowFailures {
public:
    // Call this while handling `error`. Rethrows exceptions such as KeyboardInterrupt.
    void add(std::size_t row, const std::string& field, const py::error_already_set& error) {
        if (!error.matches(PyExc_Exception)) throw;
        if (row == last_row_) return;
        last_row_ = row;
        if (error.trace()) PyException_SetTraceback(error.value().ptr(), error.trace().ptr());
        list_.append(py::make_tuple(row, field, error.value()));
    }
    const py::list& list() const { return list_; }

private:
    py::list list_;
    std::size_t last_row_ = SIZE_MAX;
};

// The column from which the values of a form are read.
struct FormColumn {
    const ValueForm* form = nullptr;
    const columns::Column* column = nullptr;
    std::vector<FormColumn> members;
    std::optional<ScalarObjects> scalars;  // For timestamps, which have the zone of their column.
};

FormColumn form_column(const ValueForm& form, const columns::Type& type,
                       const columns::Column& column);

// Finds the members of a structure by name. `column_at` returns the column of a field.
template <class ColumnAt>
std::vector<FormColumn> member_columns(const ValueForm& form, const columns::Schema& fields,
                                       ColumnAt column_at) {
    std::vector<FormColumn> members;
    for (const ValueForm& member : form.members) {
        const auto found = form.kind == columns::Kind::list
                               ? fields.begin()
                               : std::ranges::find(fields, member.column, &columns::Field::name);
        if (found == fields.end()) throw py::type_error("column " + member.path + " is missing");
        const auto index = static_cast<std::size_t>(found - fields.begin());
        members.push_back(form_column(member, found->type, *column_at(index)));
    }
    return members;
}

FormColumn form_column(const ValueForm& form, const columns::Type& type,
                       const columns::Column& column) {
    if (type.kind == form.kind && type.kind == columns::Kind::timestamp)
        return {&form, &column, {}, ScalarObjects(type)};
    if (type.kind != form.kind || form.members.empty()) return {&form, &column, {}};
    return {&form, &column, member_columns(form, type.fields, [&](std::size_t at) {
                return &column.children[at];
            })};
}

// Turns rows into objects.
class ObjectReader {
public:
    // The field that was being read when an exception was thrown.
    const std::string& field() const { return current_->path; }

    py::object value(const FormColumn& from, std::size_t row) {
        const ValueForm& form = *from.form;
        const columns::Column& column = *from.column;
        current_ = &form;
        if (column.kind == columns::Kind::null || !column.is_valid(row)) {
            if (form.is_optional) return py::none();
            raise_as(PyExc_TypeError, "expected " + form.name + ", got a null");
        }
        const ScalarObjects& scalars = from.scalars ? *from.scalars : *form.scalars;
        py::object object = column.kind == columns::Kind::structure ? structure(from, row)
                            : column.kind == columns::Kind::list    ? list(from, row)
                                                                    : scalars.object(column, row);
        current_ = &form;
        return form.load ? call_python(form.load, std::array{object.ptr()}) : object;
    }

    py::object structure(const FormColumn& from, std::size_t row) {
        const ValueForm& form = *from.form;
        if (!form.build) {
            py::dict dict;
            for (const FormColumn& member : from.members)
                dict[member.form->key] = value(member, row);
            return dict;
        }
        const Arguments arguments(&stack_);
        for (const FormColumn& member : from.members) {
            PyObject* argument = value(member, row).release().ptr();
            stack_.push_back(argument);
        }
        current_ = &form;
        return call_python(form.build, std::span(stack_).subspan(arguments.first), form.keywords);
    }

private:
    // Drops the references that were pushed on the stack during its life.
    struct Arguments {
        explicit Arguments(std::vector<PyObject*>* of) : stack(of), first(of->size()) {}
        ~Arguments() {
            for (; stack->size() > first; stack->pop_back()) Py_DECREF(stack->back());
        }
        std::vector<PyObject*>* stack;
        std::size_t first;
    };

    py::object list(const FormColumn& from, std::size_t row) {
        py::list items;
        for (std::size_t at = from.column->offsets[row]; at < from.column->offsets[row + 1]; ++at) {
            items.append(value(from.members.at(0), at));
        }
        return items;
    }

    const ValueForm* current_ = nullptr;
    std::vector<PyObject*> stack_;
};

// Turns objects into rows. A value that fails becomes a null, so that all columns keep their size.
class ObjectWriter {
public:
    explicit ObjectWriter(columns::Arena* arena) : arena_(arena) {}

    void begin_row(std::size_t row) { row_ = row; }
    const py::list& failures() const { return failures_.list(); }

    void append(const ValueForm& form, py::handle value, columns::Column* to) {
        try {
            if (value.is_none()) {
                if (!form.is_optional) refuse(form, value);
                return columns::append_null(to);
            }
            const py::object dumped =
                form.dump ? call_python(form.dump, std::array{value.ptr()}) : py::object();
            append_content(form, dumped ? py::handle(dumped) : value, to);
            columns::finish_row(to);
        } catch (const py::error_already_set& error) {
            fail(form, error, to);
        }
    }

private:
    [[noreturn]] static void refuse(const ValueForm& form, py::handle value) {
        const char* found = value.is_none() ? "None" : Py_TYPE(value.ptr())->tp_name;
        raise_as(PyExc_TypeError, "expected " + form.name + ", got " + found);
    }

    void fail(const ValueForm& form, const py::error_already_set& error, columns::Column* to) {
        failures_.add(row_, form.path, error);
        columns::append_null(to);
    }

    // Throws only before it has changed the column.
    void append_content(const ValueForm& form, py::handle value, columns::Column* to) {
        if (form.kind == columns::Kind::structure) return append_members(form, value, to);
        if (form.kind == columns::Kind::list) return append_items(form, value, to);
        if (!form.scalars->append(value, arena_, to)) refuse(form, value);
    }

    void append_members(const ValueForm& form, py::handle value, columns::Column* to) {
        for (std::size_t index = 0; index < form.members.size(); ++index) {
            const ValueForm& member = form.members[index];
            try {
                append(member, member_of(form, member, value), &to->children[index]);
            } catch (const py::error_already_set& error) {
                fail(member, error, &to->children[index]);
            }
        }
    }

    // Reads one member of a value. The value may be a dict, or any object with that attribute.
    static py::object member_of(const ValueForm& form, const ValueForm& member, py::handle value) {
        if (!PyDict_Check(value.ptr())) {
            PyObject* found = PyObject_GetAttr(value.ptr(), member.attribute.ptr());
            if (found != nullptr || PyErr_ExceptionMatches(PyExc_AttributeError) == 0) {
                return checked(found);
            }
            PyErr_Clear();
            if (!py::type::of(value).is(form.build)) refuse(form, value);
        } else if (PyObject* found = PyDict_GetItem(value.ptr(), member.key.ptr())) {
            return py::reinterpret_borrow<py::object>(found);
        }
        if (member.make_default) return call_python(member.make_default, {});
        if (member.is_optional) return py::none();
        raise_as(PyExc_TypeError, "expected " + member.name + ", but the field is missing");
    }

    void append_items(const ValueForm& form, py::handle value, columns::Column* to) {
        PyObject* object = value.ptr();
        const bool is_iterable = Py_TYPE(object)->tp_iter != nullptr || PySequence_Check(object);
        if (!is_iterable || PyUnicode_Check(object) || PyBytes_Check(object) ||
            PyDict_Check(object)) {
            refuse(form, value);
        }
        const py::tuple items = checked(PySequence_Tuple(object));
        for (const py::handle item : items) append(form.members[0], item, &to->children[0]);
        to->offsets.push_back(static_cast<std::uint32_t>(to->children[0].size));
    }

    columns::Arena* arena_;
    RowFailures failures_;
    std::size_t row_ = 0;
};

class RowCodec {
public:
    // If `is_bare`, an object is the value of the only member of `row`.
    RowCodec(const py::object& row, bool is_bare)
        : form_(value_form(row, "")), type_(type_from(row.attr("type"))), is_bare_(is_bare) {}

    // Returns an object for each row, and the failures. A row that failed has None.
    py::tuple objects(const OwnedFrame& from) const {
        const auto column_at = [&](std::size_t at) { return from.frame.columns[at].get(); };
        const FormColumn rows{&form_, nullptr, member_columns(form_, from.schema, column_at)};
        ObjectReader reader;
        RowFailures failures;
        py::list objects;
        for (std::size_t row = 0; row < from.frame.row_count; ++row) {
            try {
                objects.append(is_bare_ ? reader.value(rows.members[0], row)
                                        : reader.structure(rows, row));
            } catch (const py::error_already_set& error) {
                failures.add(row, reader.field(), error);
                objects.append(py::none());
            }
        }
        return py::make_tuple(objects, failures.list());
    }

    // Returns a frame with a row for each object, also for those that failed, and the failures.
    py::tuple frame(const py::iterable& objects) const {
        OwnedFrame to{type_.fields, {}, std::make_shared<columns::Arena>()};
        columns::Column rows = columns::nulls(type_, 0);
        ObjectWriter writer(to.arena.get());
        for (const py::handle object : objects) {
            writer.begin_row(to.frame.row_count++);
            writer.append(is_bare_ ? form_.members[0] : form_, object,
                          is_bare_ ? &rows.children[0] : &rows);
        }
        for (columns::Column& column : rows.children) {
            to.frame.columns.push_back(columns::share(std::move(column)));
        }
        return py::make_tuple(std::move(to), writer.failures());
    }

private:
    ValueForm form_;
    columns::Type type_;
    bool is_bare_;
};

}  // namespace

void bind_row_codec(py::module_& module) {
    py::class_<RowCodec>(module, "RowCodec")
        .def(py::init<const py::object&, bool>(), py::arg("row"), py::arg("is_bare"))
        .def("objects", &RowCodec::objects, py::arg("frame"))
        .def("frame", &RowCodec::frame, py::arg("objects"));
}

}  // namespace pabal::bindings

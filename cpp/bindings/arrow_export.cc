#include "bindings/arrow_export.h"

#include "bindings/arrow_interface.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

constexpr std::int64_t nullable_flag = 2;

// The private data of an exported schema or array. It keeps the column alive and owns the exported
// children; both are freed on release.
template <class T>
struct ExportedNode {
    std::shared_ptr<const ArrowColumn> column;
    std::vector<T> nodes;
    std::vector<T*> children;
    T dictionary{};
    const void* buffers[3] = {};  // Of an array.
};

// Fills the fields that schemas and arrays have in common.
template <class T>
ExportedNode<T>* export_node(const std::shared_ptr<const ArrowColumn>& column, T* out,
                             void export_child(const std::shared_ptr<const ArrowColumn>&, T*)) {
    auto* node = new ExportedNode<T>;
    node->column = column;
    node->nodes.resize(column->children.size());
    for (std::size_t index = 0; index < column->children.size(); ++index) {
        export_child(column->children[index], &node->nodes[index]);
        node->children.push_back(&node->nodes[index]);
    }
    if (column->dictionary) export_child(column->dictionary, &node->dictionary);
    *out = {};
    out->n_children = static_cast<std::int64_t>(node->children.size());
    out->children = node->children.data();
    out->dictionary = column->dictionary ? &node->dictionary : nullptr;
    out->private_data = node;
    out->release = [](T* exported) {
        auto* owned = static_cast<ExportedNode<T>*>(exported->private_data);
        for (T& child : owned->nodes) {
            if (child.release != nullptr) child.release(&child);
        }
        if (owned->dictionary.release != nullptr) owned->dictionary.release(&owned->dictionary);
        delete owned;
        exported->release = nullptr;
    };
    return node;
}

void export_schema(const std::shared_ptr<const ArrowColumn>& column, ArrowSchema* out) {
    export_node(column, out, export_schema);
    out->format = column->format.c_str();
    out->name = column->name.c_str();
    out->flags = column->nullable ? nullable_flag : 0;
}

void export_array(const std::shared_ptr<const ArrowColumn>& column, ArrowArray* out) {
    static const std::uint64_t nothing = 0;
    const void** buffers = export_node(column, out, export_array)->buffers;
    buffers[0] = column->valid.empty() ? nullptr : column->valid.data();
    buffers[1] = column->fixed.empty() ? static_cast<const void*>(&nothing) : column->fixed.data();
    buffers[2] = column->data.empty() ? static_cast<const void*>(&nothing) : column->data.data();
    out->length = column->length;
    out->null_count = column->null_count;
    out->n_buffers = column->buffer_count;
    out->buffers = buffers;
}

// The state of a stream with a single batch.
struct StreamState {
    std::shared_ptr<const ArrowColumn> column;
    bool given = false;
};

void export_stream(const std::shared_ptr<const ArrowColumn>& column, ArrowArrayStream* out) {
    *out = {};
    out->private_data = new StreamState{column, false};
    out->get_schema = [](ArrowArrayStream* stream, ArrowSchema* schema) {
        export_schema(static_cast<StreamState*>(stream->private_data)->column, schema);
        return 0;
    };
    out->get_next = [](ArrowArrayStream* stream, ArrowArray* array) {
        auto* state = static_cast<StreamState*>(stream->private_data);
        *array = {};
        if (!state->given) export_array(state->column, array);
        state->given = true;
        return 0;
    };
    out->get_last_error = [](ArrowArrayStream*) -> const char* { return nullptr; };
    out->release = [](ArrowArrayStream* stream) {
        delete static_cast<StreamState*>(stream->private_data);
        stream->release = nullptr;
    };
}

// Returns a capsule with Arrow's name. It releases its content if no consumer has taken it.
template <class T>
py::object capsule(T* content, const char* name) {
    PyObject* made = PyCapsule_New(content, name, [](PyObject* dying) {
        auto* left = static_cast<T*>(PyCapsule_GetPointer(dying, PyCapsule_GetName(dying)));
        if (left->release != nullptr) left->release(left);
        delete left;
    });
    if (made == nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(made);
}

}  // namespace

py::object schema_capsule(const std::shared_ptr<const ArrowColumn>& column) {
    auto* made = new ArrowSchema;
    export_schema(column, made);
    return capsule(made, "arrow_schema");
}

py::object array_capsule(const std::shared_ptr<const ArrowColumn>& column) {
    auto* made = new ArrowArray;
    export_array(column, made);
    return capsule(made, "arrow_array");
}

py::object stream_capsule(const std::shared_ptr<const ArrowColumn>& column) {
    auto* made = new ArrowArrayStream;
    export_stream(column, made);
    return capsule(made, "arrow_array_stream");
}

}  // namespace pabal::bindings

#include "application/table_queries.h"

namespace pabal::application {
namespace {

void copy_texts(columns::Column* column, columns::Arena* arena) {
    for (std::string_view& text : column->texts) text = arena->copy(text);
    for (columns::Column& child : column->children) copy_texts(&child, arena);
}

}  // namespace

Answer query_table(streams::Task* task, const Query& query) {
    columns::Arena scratch;
    Answer answer{Answer::Kind::rows,
                  query.limit ? task->scan(query.store, query.key, *query.limit, &scratch)
                              : task->get(query.store, query.key, &scratch),
                  std::make_shared<columns::Arena>()};
    for (std::string_view& key : answer.rows.keys) key = answer.arena->copy(key);
    for (columns::ColumnPtr& column : answer.rows.values.columns) {
        if (!column) continue;
        columns::Column copy = *column;
        copy_texts(&copy, answer.arena.get());
        column = columns::share(std::move(copy));
    }
    return answer;
}

}  // namespace pabal::application

#include "base/log.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <iterator>

namespace pabal {
namespace {

// Returns the length of a control character at the start of `text`, or 0. Some readers end a line
// at those of Unicode, and terminals obey them.
std::size_t control_bytes(std::string_view text) {
    if (static_cast<unsigned char>(text[0]) < ' ' || text[0] == 0x7F) return 1;
    if (text >= "\xc2\x80" && text < "\xc2\xa0") return 2;
    return text.starts_with("\u2028") || text.starts_with("\u2029") ? 3 : 0;
}

bool needs_quotes(std::string_view text) {
    return text.empty() || std::any_of(text.begin(), text.end(), [](unsigned char c) {
               return c <= ' ' || c == '"' || c == '=' || c == '\\' || c >= 0x7F;
           });
}

void append_text(std::string& line, std::string_view text) {
    if (!needs_quotes(text)) {
        line += text;
        return;
    }
    line += '"';
    for (std::size_t at = 0, control_end = 0; at < text.size(); ++at) {
        const char c = text[at];
        control_end = std::max(control_end, at + control_bytes(text.substr(at)));
        if (c == '"' || c == '\\') {
            line += '\\';
            line += c;
        } else if (c == '\n') {
            line += "\\n";
        } else if (at < control_end) {
            fmt::format_to(std::back_inserter(line), "\\x{:02x}", static_cast<unsigned char>(c));
        } else {
            line += c;
        }
    }
    line += '"';
}

}  // namespace

std::string_view log_level_name(LogLevel level) {
    constexpr std::string_view names[] = {"debug", "info", "warning", "error"};
    return names[static_cast<int>(level)];
}

void LogField::append_to(std::string& line) const {
    line += ' ';
    line += key_;
    line += '=';
    switch (kind_) {
        case Kind::text: append_text(line, text_); break;
        case Kind::boolean: line += integer_ ? "true" : "false"; break;
        case Kind::integer: fmt::format_to(std::back_inserter(line), "{}", integer_); break;
        case Kind::real: fmt::format_to(std::back_inserter(line), "{:.6g}", real_); break;
    }
}

Logger Logger::with(Fields fields) const {
    Logger child = *this;
    if (!sink_) return child;
    std::string inherited = inherited_ ? *inherited_ : std::string();
    for (const LogField& field : fields) field.append_to(inherited);
    child.inherited_ = std::make_shared<const std::string>(std::move(inherited));
    return child;
}

void Logger::write(LogLevel level, std::string_view event, Fields fields) const {
    std::string line = fmt::format("level={} event=", log_level_name(level));
    append_text(line, event);
    if (inherited_) line += *inherited_;
    for (const LogField& field : fields) field.append_to(line);
    sink_->write(level, line);
}

void StreamLogSink::write(LogLevel, std::string_view line) {
    std::string whole;
    if (wall_time_) {
        const std::int64_t milliseconds = wall_time_().milliseconds;
        const std::time_t seconds = milliseconds / 1000;
        std::tm utc{};
        char text[32];
        std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &utc));
        whole = fmt::format("time={}.{:03}Z ", text, milliseconds % 1000);
    }
    whole += line;
    whole += '\n';
    // A single call keeps lines of several threads apart.
    std::fwrite(whole.data(), 1, whole.size(), stream_);
    std::fflush(stream_);
}

}  // namespace pabal

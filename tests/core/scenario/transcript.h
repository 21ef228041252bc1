// Transcripts: text files of commands and the responses of a state machine, compared word for word
// and reviewed like prose. A block is a command line, further input lines if the command takes
// some, a line of four dashes, and the response up to the next blank line. Lines that begin with
// '#' before a command are comments. Starting the test program with --rewrite updates the files.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace pabal::scenario {

struct Command {
    std::string name;
    std::vector<std::string> words;             // Words without '='.
    std::map<std::string, std::string> values;  // NAME=VALUE.
    std::vector<std::string> input;             // The lines below the command.

    bool has(const std::string& word) const;
    std::string value(const std::string& name, const std::string& otherwise = "") const;
    std::int64_t number(const std::string& name, std::int64_t otherwise) const;
};

// Parses a line into words and values.
Command parse_command(const std::string& line);

// Responds to a command; the response may have several lines.
using Answer = std::function<std::string(const Command& command)>;

// Runs each *.txt of `directory` (below tests/core/scenario/) with a new responder.
void run_transcripts(const std::string& directory, const std::function<Answer()>& make_answer);

}  // namespace pabal::scenario

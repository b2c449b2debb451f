/// @file
/// Log output of Node and gossip::Memberlist.
#pragma once
#include <ginnel/require_cxx20.h>

#include <functional>
#include <string_view>

namespace ginnel {

/// The severity of a log line.
enum class LogLevel { kInfo, kWarning, kError };

/// Receives one line, without a newline. It runs like any other handler. The text is meant for
/// people and may change between versions.
using LogHandler = std::function<void(LogLevel level, std::string_view text)>;

}  // namespace ginnel

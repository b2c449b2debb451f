/// @file
/// Headers: text that travels with a message, request or reply, such as a trace context.
///
/// @code
///   node.send("bob", "jobs", data, {.headers = {{"traceparent", context}}}).value();
///   // in bob's handler:
///   if (const auto context = message.header("traceparent")) start_span(*context);
/// @endcode
#pragma once
#include <ginnel/require_cxx20.h>

#include <map>
#include <string>

namespace ginnel {

/// Header values by name. Ginnel gives no name a meaning, and compares names case-sensitively.
///
/// A name is 1 to 255 printable ASCII characters other than space and `:`. A value has no ASCII
/// control characters other than tab. Otherwise a call fails with kUsage. A message has at most 128
/// headers and 16 KiB of them, counting two extra bytes for each, and they count toward its 16 MiB.
/// Otherwise the call fails with kTooLarge.
using Headers = std::map<std::string, std::string>;

}  // namespace ginnel

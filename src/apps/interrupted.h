#pragma once
#include <ginnel/error.h>

namespace ginnel::apps {

// The result of a command that the user has ended with Ctrl-C.
inline Error interrupted_error() { return {Errc::kCancelled, "interrupted", ""}; }

}  // namespace ginnel::apps

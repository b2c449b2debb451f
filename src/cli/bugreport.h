// `ginnel bugreport`.
#pragma once
#include <string>
#include <string_view>

namespace ginnel::cli {

// Replaces join tokens and keys with "(hidden)". Any base64-encoded 32 bytes count as a key,
// including public keys.
std::string redacted(std::string_view text);

}  // namespace ginnel::cli

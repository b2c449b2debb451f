// Percent-encoding of URL path segments (RFC 3986 section 2.1).
#pragma once
#include <string>
#include <string_view>

namespace ginnel::local_api {

std::string percent_encoded(std::string_view text);
// Invalid escapes are left unchanged.
std::string percent_decoded(std::string_view text);

}  // namespace ginnel::local_api
